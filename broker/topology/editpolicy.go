package topology

import (
	"context"
	"maps"
	"slices"

	"github.com/warrenmq/warren/broker/pattern"
	"github.com/warrenmq/warren/broker/topology/check"
	"github.com/warrenmq/warren/protocol"
	"github.com/warrenmq/warren/store/meta"
)

// ErrNoVHost is returned for a change in a vhost that does not exist.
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

// PutPolicy creates or replaces a policy or operator policy. It applies to existing objects as soon as the call returns.
func (e *Editor) PutPolicy(ctx context.Context, vhost, name string, operator bool, w PolicyWish) (created bool, err error) {
	record, refusal := e.checkPolicy(&w, operator)
	if refusal != nil {
		return false, refusal
	}
	foreseen, err := e.precomputePolicy(vhost, name, operator, &record.Pattern)
	if err != nil {
		return false, check.ValidationError(err.Error())
	}
	defer foreseen.forget()
	isThere := func(v *VHost) bool { return v.policy(operator, name) != nil }
	return e.putInVHost(ctx, vhost, key(policySection(operator), vhost, name), &record, isThere)
}

// PlannedPolicy is a validated policy that has not been written yet.
type PlannedPolicy struct {
	VHost    string
	name     string
	operator bool
	record   PolicyRecord
}

// PlanPolicy validates a policy as PutPolicy does, but changes nothing.
func (e *Editor) PlanPolicy(vhost, name string, operator bool, w PolicyWish) (PlannedPolicy, error) {
	record, refusal := e.checkPolicy(&w, operator)
	p := PlannedPolicy{vhost, name, operator, record}
	if refusal != nil {
		return p, refusal
	}
	v := e.Catalog().VHost(vhost)
	if v == nil {
		return p, ErrNoVHost
	}
	foreseen, err := v.precomputeIfSlow(nil, pattern.Stored(record.Pattern))
	if err != nil {
		return p, check.ValidationError(err.Error())
	}
	foreseen.forget()
	return p, e.checkOldNodesCanRead([]meta.Op{p.op()})
}

func (p PlannedPolicy) key() string { return key(policySection(p.operator), p.VHost, p.name) }
func (p PlannedPolicy) op() meta.Op { return put(p.key(), &p.record, false) }

// Places reports whether the policy affects the placement of new queues; see Queue.Copies and Queue.LeaderLocator.
func (p PlannedPolicy) Places() bool {
	definition := record[map[string]any](p.record.Definition)
	return definition[targetGroupSize] != nil || definition[initialClusterSize] != nil ||
		definition["queue-leader-locator"] == "client-local" || definition["queue-master-locator"] == "client-local"
}

// PutPolicies creates or replaces policies, in one transaction per vhost, so that its queues never see only some of them. A store that
// cannot take so large a transaction writes them in order. Of two with the same name the later wins; an unchanged policy is not written.
func (e *Editor) PutPolicies(ctx context.Context, planned []PlannedPolicy) error {
	byVHost := map[string][]PlannedPolicy{}
	for _, p := range planned {
		byVHost[p.VHost] = append(byVHost[p.VHost], p)
	}
	for _, vhost := range slices.Sorted(maps.Keys(byVHost)) {
		if err := e.putPoliciesOf(ctx, vhost, byVHost[vhost]); err != nil {
			return err
		}
	}
	return nil
}

func (e *Editor) putPoliciesOf(ctx context.Context, vhost string, planned []PlannedPolicy) error {
	defer e.precomputePolicies(vhost, planned).forget()
	last := map[string]int{} // index in planned, by key
	for i, p := range planned {
		last[p.key()] = i
	}
	return e.edit(ctx, nil, func(c *Catalog) (meta.Txn, error) {
		v := c.VHost(vhost)
		if v == nil {
			return meta.Txn{}, ErrNoVHost
		}
		txn, found := meta.Txn{Guards: []meta.Guard{v.guard()}}, meta.Txn{}
		for i, p := range planned {
			switch have := v.policy(p.operator, p.name); {
			case last[p.key()] != i:
			case have.equalsRecord(&p.record) && !e.doubts.has(p.key()):
				found.Guards = append(found.Guards, meta.Guard{Key: p.key(), Revision: have.Revision})
			default:
				txn.Ops = append(txn.Ops, p.op())
			}
		}
		if len(txn.Ops) == 0 {
			return found, nil
		}
		return txn, nil
	})
}

// DeletePolicy removes a policy. existed reports whether there was one.
func (e *Editor) DeletePolicy(ctx context.Context, vhost, name string, operator bool) (existed bool, err error) {
	foreseen, err := e.precomputePolicy(vhost, name, operator, nil)
	if err != nil {
		return false, err
	}
	defer foreseen.forget()
	return e.deleteKey(ctx, key(policySection(operator), vhost, name), func(c *Catalog) bool {
		v := c.VHost(vhost)
		return v != nil && v.policy(operator, name) != nil
	})
}
