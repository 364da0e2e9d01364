package management

import (
	"slices"

	"github.com/warrenmq/warren/broker/management/api"
	"github.com/warrenmq/warren/broker/topology"
)

// importing is a request that imports a definitions file.
//
// A limit drops the messages above it as soon as it takes effect. The file's policies are therefore validated in their turn but written
// together, since one may lift another's limit or add a dead-letter exchange. They are written last, when that exchange has its bindings;
// but see putEarlyPolicies.
type importing struct {
	*request
	by       importer
	policies []topology.PlannedPolicy // not written yet
	before   *topology.Catalog        // as of the start of the import, so without the file's own protected users
}

// policyName identifies a policy.
type policyName struct {
	vhost, name string
	operator    bool
}

func (q *importing) importPolicy(o api.Object, w []string) error {
	q.truncateKey(o["definition"], "dead-letter-routing-key")
	return q.planPolicy(w[0], w[1], false, o)
}

func (q *importing) importOwnPolicy(o api.Object, w []string) error {
	operator, _ := o["operator"].(bool)
	return q.planPolicy(w[0], w[1], operator, o)
}

// planPolicy validates a policy and saves it for later. If operator policies may not be changed, they are skipped without an error: an
// export contains them, and must be importable.
func (q *importing) planPolicy(vhost, name string, operator bool, o api.Object) error {
	if operator && q.FixedOperatorPolicies && !q.Principal.IsOperator() {
		q.Logger.Warn().Str("vhost", vhost).Str("name", name).Msg("an operator policy of the definitions is left out: they may not be changed over HTTP")
		return nil
	}
	p, err := q.Editor.PlanPolicy(vhost, name, operator, policyWish(o))
	if err == nil {
		q.policies, q.by.policies[policyName{vhost, name, operator}] = append(q.policies, p), true
	}
	return err
}

// putEarlyPolicies writes the policies of those vhosts in which they should precede the queues: a policy controls the placement of new queues,
// or the vhost has no backlog to lose.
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
