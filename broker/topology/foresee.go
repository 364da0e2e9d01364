package topology

import (
	"iter"
	"slices"

	"github.com/warrenmq/warren/broker/pattern"
)

// What patterns cost, whoever writes them pays: they are asked for names before the Editor has its turn, in which everybody else
// waits, and give it the answers then.

// answers has, for each pattern that has answered ahead, the function that makes it forget.
type answers []func()

func (a answers) forget() {
	for _, forget := range a {
		forget()
	}
}

// names are those of the queues and exchanges of the vhost that a policy applies to; of all, if it is nil.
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

// foreseePolicy asks what a change of a policy makes the Editor ask: the new pattern for all names, the other ones for what has the
// policy now. text is nil if the policy goes. It refuses a pattern that is too slow.
func (e *Editor) foreseePolicy(vhost, name string, operator bool, text *string) (all answers, err error) {
	v := e.Catalog().VHost(vhost)
	if v == nil {
		return nil, nil
	}
	if text != nil {
		f, err := pattern.Stored(*text).Foresee(v.names(nil))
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
		if f, err := p.pattern.Foresee(slices.Values(names)); err == nil {
			all = append(all, f)
		}
	}
	return all, nil
}

// foreseePolicies asks what a change of many policies may make the Editor ask, of the patterns that are not quick: the answers of all would
// fill the memory. What was planned is not refused for names that have come since.
func (e *Editor) foreseePolicies(vhost string, planned []PlannedPolicy) (all answers) {
	v := e.Catalog().VHost(vhost)
	if v == nil {
		return nil
	}
	for _, p := range planned {
		all, _ = v.foreseeSlow(all, pattern.Stored(p.record.Pattern))
	}
	for _, p := range slices.Concat(v.policies, v.operators) {
		all, _ = v.foreseeSlow(all, p.pattern)
	}
	return all
}

// foreseeSlow adds what a pattern answers for all names of the vhost, unless it is a quick one.
func (v *VHost) foreseeSlow(all answers, p *pattern.Pattern) (answers, error) {
	if p.Quick() {
		return all, nil
	}
	forget, err := p.Foresee(v.names(nil))
	return append(all, forget), err
}

// foreseeName asks the policies of a vhost for one name that is about to be there. Most answer so fast that they are not asked.
func (e *Editor) foreseeName(vhost, name string) (all answers) {
	v := e.Catalog().VHost(vhost)
	if v == nil {
		return nil
	}
	for _, p := range slices.Concat(v.policies, v.operators) {
		if p.pattern.Quick() {
			continue
		}
		if f, err := p.pattern.Foresee(slices.Values([]string{name})); err == nil {
			all = append(all, f)
		}
	}
	return all
}

// checkRights refuses patterns of permissions that cannot be read, or are too slow for the names of the vhost. Those that the user has already
// are not tried again: an import brings all of them.
func (e *Editor) checkRights(vhost, user string, texts ...string) error {
	v := e.Catalog().VHost(vhost)
	for _, text := range texts {
		p, err := pattern.Compile(text)
		if err == nil && v != nil && !v.Permission(user).has(text) {
			var tried answers
			tried, err = v.foreseeSlow(nil, p)
			tried.forget()
		}
		if err != nil {
			return &pattern.Error{Pattern: text, Err: err}
		}
	}
	return nil
}

// has reports whether one of the three patterns is written so. A nil permission has none.
func (p *Permission) has(text string) bool {
	return p != nil && (p.Configure.String() == text || p.Write.String() == text || p.Read.String() == text)
}
