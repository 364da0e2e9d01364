package topology

import (
	"iter"
	"slices"

	"github.com/warrenmq/warren/broker/pattern"
)

// The requester of a change pays for its slow patterns. They are matched against names before Editor.turn is taken, since all other changes
// wait while it is held. Under the lock the cached results are used.

// precomputed holds, for each pattern with cached results, the function that drops them.
type precomputed []func()

func (a precomputed) forget() {
	for _, forget := range a {
		forget()
	}
}

// names yields the names of the vhost's queues and exchanges to which a policy applies; all names if with is nil.
func (v *VHost) names(with *Policy) iter.Seq[string] {
	return func(visit func(string) bool) {
		for q := range v.Queues {
			if (with == nil || q.Policy == with || q.Operator == with) && !visit(q.Name) {
				return
			}
		}
		for x := range v.Exchanges {
			if (with == nil || x.Policy == with) && !visit(x.Name) {
				return
			}
		}
	}
}

// precomputePolicy caches the matches that a policy change will need: the new pattern against all names, and the other patterns against the
// objects that currently have the policy. text is nil for a deletion. It rejects a pattern that is too slow.
func (e *Editor) precomputePolicy(vhost, name string, operator bool, text *string) (all precomputed, err error) {
	v := e.Catalog().VHost(vhost)
	if v == nil {
		return nil, nil
	}
	if text != nil {
		f, err := pattern.Stored(*text).Precompute(v.names(nil))
		if err != nil {
			return nil, err
		}
		all = append(all, f)
	}
	replaced := v.policy(operator, name)
	if replaced == nil {
		return all, nil
	}
	names := slices.Collect(v.names(replaced))
	for _, p := range v.Policies(operator) {
		if p == replaced {
			continue
		}
		if f, err := p.pattern.Precompute(slices.Values(names)); err == nil {
			all = append(all, f)
		}
	}
	return all, nil
}

// precomputePolicies caches the matches that a change of many policies may need, but only for patterns that are not Quick: the results for
// all would use too much memory. A planned policy is not rejected because of names added since.
func (e *Editor) precomputePolicies(vhost string, planned []PlannedPolicy) (all precomputed) {
	v := e.Catalog().VHost(vhost)
	if v == nil {
		return nil
	}
	for _, p := range planned {
		all, _ = v.precomputeIfSlow(all, pattern.Stored(p.record.Pattern))
	}
	for _, p := range slices.Concat(v.policies, v.operators) {
		all, _ = v.precomputeIfSlow(all, p.pattern)
	}
	return all
}

// precomputeIfSlow caches a pattern's results for all names of the vhost, unless the pattern is Quick.
func (v *VHost) precomputeIfSlow(all precomputed, p *pattern.Pattern) (precomputed, error) {
	if p.Quick() {
		return all, nil
	}
	forget, err := p.Precompute(v.names(nil))
	return append(all, forget), err
}

// precomputeName caches the results of a vhost's policy patterns for a name about to be declared. Most patterns are Quick and are skipped.
func (e *Editor) precomputeName(vhost, name string) (all precomputed) {
	v := e.Catalog().VHost(vhost)
	if v == nil {
		return nil
	}
	for _, p := range slices.Concat(v.policies, v.operators) {
		if p.pattern.Quick() {
			continue
		}
		if f, err := p.pattern.Precompute(slices.Values([]string{name})); err == nil {
			all = append(all, f)
		}
	}
	return all
}

// checkRights rejects permission patterns that are invalid or too slow for the vhost's names. Patterns that the user already has are not
// timed again, because an import repeats all of them.
func (e *Editor) checkRights(vhost, user string, texts ...string) error {
	v := e.Catalog().VHost(vhost)
	for _, text := range texts {
		p, err := pattern.Compile(text)
		if err == nil && v != nil && !v.Permission(user).has(text) {
			var tried precomputed
			tried, err = v.precomputeIfSlow(nil, p)
			tried.forget()
		}
		if err != nil {
			return &pattern.Error{Pattern: text, Err: err}
		}
	}
	return nil
}

// has reports whether one of the three patterns has this text. A nil permission has none.
func (p *Permission) has(text string) bool {
	return p != nil && (p.Configure.String() == text || p.Write.String() == text || p.Read.String() == text)
}
