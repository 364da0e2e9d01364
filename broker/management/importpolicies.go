package management

import (
	"slices"

	"github.com/warrenmq/warren/broker/management/api"
	"github.com/warrenmq/warren/broker/topology"
)

// importing is a request that imports a file.
//
// A limit drops what is above it as soon as it holds. So the policies of the file are checked where they stand, and written together: one may
// lift another's limit, or give it a dead-letter exchange. They are written last, when that exchange has its bindings; but see putEarlyPolicies.
type importing struct {
	*request
	policies []topology.PlannedPolicy // not written yet
	before   *topology.Catalog        // when the file was read: a protected user that the file brings is not in it
}

func (q *importing) importPolicy(o api.Object, w []string) error {
	q.cutKey(o["definition"], "dead-letter-routing-key")
	return q.planPolicy(w[0], w[1], false, o)
}

func (q *importing) importOwnPolicy(o api.Object, w []string) error {
	operator, _ := o["operator"].(bool)
	return q.planPolicy(w[0], w[1], operator, o)
}

// planPolicy checks a policy, and keeps it. Operator policies that may not be changed stay as they are: an export has them too, and has to come back.
func (q *importing) planPolicy(vhost, name string, operator bool, o api.Object) error {
	if operator && q.FixedOperatorPolicies && !q.Principal.IsOperator() {
		q.Logger.Warn().Str("vhost", vhost).Str("name", name).Msg("an operator policy of the definitions is left out: they may not be changed over HTTP")
		return nil
	}
	p, err := q.Editor.PlanPolicy(vhost, name, operator, policyWish(o))
	if err == nil {
		q.policies = append(q.policies, p)
	}
	return err
}

// putEarlyPolicies writes the policies of the vhosts where they go before the queues: there is no backlog to lose, or they place new queues.
func (q *importing) putEarlyPolicies() error {
	catalog, first := q.Editor.Catalog(), map[string]bool{}
	for _, p := range q.policies {
		if v := catalog.VHost(p.VHost); p.Places() || v != nil && v.QueueCount() == 0 {
			first[p.VHost] = true
		}
	}
	early := slices.DeleteFunc(slices.Clone(q.policies), func(p topology.PlannedPolicy) bool { return !first[p.VHost] })
	q.policies = slices.DeleteFunc(q.policies, func(p topology.PlannedPolicy) bool { return first[p.VHost] })
	return q.Editor.PutPolicies(q.Context(), early)
}
