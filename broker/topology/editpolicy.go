package topology

import (
	"context"

	"github.com/warrenmq/warren/broker/topology/check"
	"github.com/warrenmq/warren/protocol"
)

// ErrNoVHost is returned for a change of something in a vhost that is not there.
var ErrNoVHost = &protocol.Error{Code: protocol.CodeNotFound, Text: "vhost_not_found"}

func policySection(operator bool) string {
	if operator {
		return sectionOperator
	}
	return sectionPolicy
}

func (v *VHost) policy(operator bool, name string) *Policy {
	return first(v.Policies(operator), func(p *Policy) bool { return p.Name == name })
}

// PutPolicy makes or replaces a policy, or an operator policy. It applies to what is there as soon as this returns.
func (e *Editor) PutPolicy(ctx context.Context, vhost, name string, operator bool, w PolicyWish) (created bool, err error) {
	record, refusal := w.check(operator)
	if refusal != nil {
		return false, refusal
	}
	foreseen, err := e.foreseePolicy(vhost, name, operator, &record.Pattern)
	if err != nil {
		return false, check.ValidationError(err.Error())
	}
	defer foreseen.forget()
	isThere := func(v *VHost) bool { return v.policy(operator, name) != nil }
	return e.putInVHost(ctx, vhost, key(policySection(operator), vhost, name), &record, isThere)
}

// DeletePolicy removes a policy. existed tells whether there was one.
func (e *Editor) DeletePolicy(ctx context.Context, vhost, name string, operator bool) (existed bool, err error) {
	foreseen, err := e.foreseePolicy(vhost, name, operator, nil)
	if err != nil {
		return false, err
	}
	defer foreseen.forget()
	return e.deleteKey(ctx, key(policySection(operator), vhost, name), func(c *Catalog) bool {
		v := c.VHost(vhost)
		return v != nil && v.policy(operator, name) != nil
	})
}
