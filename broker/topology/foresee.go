package topology

import (
	"iter"
	"slices"

	"github.com/warrenmq/warren/broker/pattern"
)

// What patterns cost, whoever writes them pays: they are asked for names before the Editor has its turn, in which everybody else
// waits, and give it the answers then.

// nothing is what there is to forget when nothing was foreseen.
func nothing() {}

// answers has, for each pattern that has answered ahead, the function that makes it forget.
type answers []func()

func (a answers) forget() {
	for _, forget := range a {
		forget()
	}
}

// names are those of all queues and exchanges of the vhost.
func (v *VHost) names(visit func(string) bool) {
	going := true
	v.Queues(func(q *Queue) bool { going = visit(q.Name); return going })
	if going {
		v.Exchanges(func(x *Exchange) bool { return visit(x.Name) })
	}
}

// foreseePolicy asks what a change of a policy makes the Editor ask: the new pattern for all names, the other ones for what has the
// policy now. text is nil if the policy goes. It refuses a pattern that is too slow.
func (e *Editor) foreseePolicy(vhost, name string, operator bool, text *string) (forget func(), err error) {
	v := e.Catalog().VHost(vhost)
	if v == nil {
		return nothing, nil
	}
	var all answers
	if text != nil {
		f, err := pattern.Stored(*text).Foresee(v.names)
		if err != nil {
			return nothing, err
		}
		all = append(all, f)
	}
	replaced := v.policy(operator, name)
	if replaced == nil {
		return all.forget, nil
	}
	for _, p := range v.Policies(operator) {
		if f, err := p.pattern.Foresee(v.namesWith(replaced)); err == nil && p != replaced {
			all = append(all, f)
		}
	}
	return all.forget, nil
}

// namesWith are those of the queues and exchanges that a policy applies to.
func (v *VHost) namesWith(p *Policy) iter.Seq[string] {
	return func(visit func(string) bool) {
		going := true
		v.Queues(func(q *Queue) bool {
			going = q.Policy != p && q.Operator != p || visit(q.Name)
			return going
		})
		if going {
			v.Exchanges(func(x *Exchange) bool { return x.Policy != p || visit(x.Name) })
		}
	}
}

// foreseeName asks the policies of a vhost for one name that is about to be there. Most answer so fast that they are not asked.
func (e *Editor) foreseeName(vhost, name string) (forget func()) {
	v := e.Catalog().VHost(vhost)
	if v == nil {
		return nothing
	}
	var all answers
	for _, p := range slices.Concat(v.policies, v.operators) {
		if p.pattern.Quick() {
			continue
		}
		if f, err := p.pattern.Foresee(slices.Values([]string{name})); err == nil {
			all = append(all, f)
		}
	}
	return all.forget
}

// checkRights refuses patterns of permissions that cannot be read, or are too slow for the names of the vhost.
func (e *Editor) checkRights(vhost string, texts ...string) error {
	v := e.Catalog().VHost(vhost)
	for _, text := range texts {
		p, err := pattern.Compile(text)
		if err == nil && v != nil {
			var forget func()
			forget, err = p.Foresee(v.names)
			forget()
		}
		if err != nil {
			return &pattern.Error{Pattern: text, Err: err}
		}
	}
	return nil
}
