package topology

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"slices"
	"strconv"

	"github.com/warrenmq/warren/broker/pattern"
	"github.com/warrenmq/warren/broker/queue"
)

// Policy applies settings to the queues or exchanges of a vhost whose names match. An operator policy does the same on top of whatever users set.
type Policy struct {
	VHost, Name string
	Operator    bool
	Revision    int64
	PolicyRecord
	values  map[string]any // Definition, decoded: string, bool, json.Number
	pattern *pattern.Pattern
}

// PolicyRecord is the stored form of a policy.
type PolicyRecord struct {
	Pattern    string          `json:"pattern"`
	ApplyTo    string          `json:"apply-to"` // one of ApplyTo
	Priority   int64           `json:"priority"`
	Fraction   float64         `json:"fraction,omitempty"` // of the priority, with its sign; from format.V3 on
	Definition json.RawMessage `json:"definition"`
}

// FullPriority returns the priority as it was set: an int64, or a float64 if it has a fraction.
func (r *PolicyRecord) FullPriority() any {
	if r.Fraction != 0 {
		return float64(r.Priority) + r.Fraction
	}
	return r.Priority
}

// What a policy may apply to.
const (
	applyToAll       = "all"
	applyToExchanges = "exchanges"
	applyToQueues    = "queues"
	applyToClassic   = "classic_queues"
	applyToQuorum    = "quorum_queues"
	applyToStreams   = "streams"
)

// ApplyTo lists what a policy may apply to.
var ApplyTo = []string{applyToAll, applyToExchanges, applyToQueues, applyToClassic, applyToQuorum, applyToStreams}

// applyToType maps a queue type to its apply-to value.
var applyToType = map[string]string{"classic": applyToClassic, "quorum": applyToQuorum, "stream": applyToStreams}

// Value returns a setting of the policy, nil if it does not set it. A nil policy sets nothing.
func (p *Policy) Value(name string) any {
	if p == nil {
		return nil
	}
	return p.values[name]
}

// LeaderLocator returns the leader locator of a queue about to be declared, from its arguments or its policy; "" if unspecified. The
// deprecated name is used if the current one is absent.
func (q *Queue) LeaderLocator(c *Catalog) string {
	var policy *Policy
	if v := c.VHost(q.VHost); v != nil {
		policy = first(v.policies, q.fits)
	}
	for _, name := range []string{"queue-leader-locator", "queue-master-locator"} {
		if said, ok := q.Table.Get("x-" + name); ok {
			locator, _ := said.(string) // a non-string counts as unspecified
			return locator
		}
		if locator, ok := policy.text(name); ok {
			return locator
		}
	}
	return ""
}

// text and number read a setting of that type.
func (p *Policy) text(name string) (string, bool) {
	s, ok := p.Value(name).(string)
	return s, ok
}

func (p *Policy) number(name string) (int64, bool) {
	n, isNumber := p.Value(name).(json.Number)
	if !isNumber {
		return 0, false
	}
	i, err := n.Int64() // clamped if out of range
	return i, err == nil || errors.Is(err, strconv.ErrRange)
}

// fits reports whether a policy would apply to the queue if no other took precedence.
func (q *Queue) fits(p *Policy) bool {
	meant := p.ApplyTo == applyToAll || p.ApplyTo == applyToQueues || p.ApplyTo == applyToType[q.Type]
	return meant && p.pattern.Match(q.Name) && p.suits(q.Type)
}

// suits reports whether a queue type supports every setting of the policy. One unsupported setting rules out the whole policy.
func (p *Policy) suits(queueType string) bool {
	return !slices.ContainsFunc(unsupported[queueType], func(name string) bool { return p.Value(name) != nil })
}

// unsupported are the settings that rule a policy out for a queue type. Others that a type has no use for, such as the
// consumer timeout of a classic queue, do not: as in RabbitMQ they are without effect there.
var unsupported = map[string][]string{
	"classic": {
		"max-age", "stream-max-segment-size-bytes", "initial-cluster-size", "delivery-limit", "dead-letter-strategy",
		"max-in-memory-length", "max-in-memory-bytes", "target-group-size",
	},
	"quorum": {"max-age", "stream-max-segment-size-bytes", "initial-cluster-size", "queue-mode", "queue-master-locator"},
	"stream": {
		"message-ttl", "expires", "max-length", "overflow", "dead-letter-exchange", "dead-letter-routing-key",
		"dead-letter-strategy", "delivery-limit", "max-in-memory-length", "max-in-memory-bytes", "queue-mode", "queue-master-locator",
		"target-group-size",
	},
}

// fits is like Queue.fits, for an exchange.
func (x *Exchange) fits(p *Policy) bool {
	return (p.ApplyTo == applyToAll || p.ApplyTo == applyToExchanges) && p.pattern.Match(x.Name)
}

func first(policies []*Policy, suits func(*Policy) bool) *Policy {
	if i := slices.IndexFunc(policies, suits); i >= 0 {
		return policies[i]
	}
	return nil
}

// applyPolicy finds the policies of a queue and merges them with its arguments.
func (b *builder) applyPolicy(q *Queue, v *VHost) {
	q.Policy = first(v.policies, q.fits)
	q.Operator = first(v.operators, q.fits)
	q.Config = b.share(q.config(v.consumerTimeoutMs))
}

// share returns a pointer to config. Consecutive queues with equal configurations share one copy.
func (b *builder) share(config queue.Config) *queue.Config {
	if b.next.shared == nil || *b.next.shared != config {
		b.next.shared = new(config)
	}
	return b.next.shared
}

// setPolicy gives an exchange its policy. The default exchange takes no alternate from it, as in RabbitMQ.
func (x *Exchange) setPolicy(p *Policy) {
	x.Policy, x.Alternate = p, ""
	if value, ok := x.Table.Get(argAlternate); ok {
		x.Alternate, _ = value.(string)
	} else if name, ok := x.Policy.text(argAlternate); ok && x.Name != "" && !x.coversAllVHosts() {
		x.Alternate = name
	}
}

// coversAllVHosts reports whether x is the event or log exchange. Policies cannot give these an alternate exchange: a policymaker of one
// vhost could otherwise read messages meant only for users who may bind to them.
func (x *Exchange) coversAllVHosts() bool {
	return x.Name == "amq.rabbitmq.event" || x.Name == "amq.rabbitmq.log"
}

const argAlternate = "alternate-exchange"

func (b *builder) putPolicy(v *VHost, kv parsedKV) error {
	p := &Policy{VHost: v.Name, Name: kv.names[1], Operator: kv.section == sectionOperator, Revision: kv.Revision}
	if err := json.Unmarshal(kv.Value, &p.PolicyRecord); err != nil {
		return err
	}
	p.pattern = pattern.Stored(p.Pattern)
	d := json.NewDecoder(bytes.NewReader(p.Definition))
	d.UseNumber()
	if err := d.Decode(&p.values); err != nil {
		return err
	}
	b.setPolicies(v, p.Name, p.Operator, p)
	return nil
}

// setPolicies replaces the policy of that name, drops it if p is nil, and keeps the list in order.
func (b *builder) setPolicies(v *VHost, name string, operator bool, p *Policy) {
	list := &v.policies
	if operator {
		list = &v.operators
	}
	c := policyChange{operator: operator, before: v.policy(operator, name), after: p}
	next := slices.DeleteFunc(slices.Clone(*list), func(have *Policy) bool { return have == c.before })
	if p != nil {
		at, _ := slices.BinarySearchFunc(next, p, (*Policy).compare)
		next = slices.Insert(next, at, p)
	}
	*list = next
	if p.paces() || c.before.paces() {
		v.paces = slices.ContainsFunc(v.policies, (*Policy).paces) || slices.ContainsFunc(v.operators, (*Policy).paces)
	}
	b.stale[v.Name] = append(b.stale[v.Name], c)
}

// compare orders policies by precedence: higher priority first, then by name.
func (p *Policy) compare(with *Policy) int {
	return cmp.Or(cmp.Compare(with.Priority, p.Priority), cmp.Compare(with.Fraction, p.Fraction), cmp.Compare(p.Name, with.Name))
}

// policyChange is a policy that was created (before is nil), deleted (after is nil) or replaced.
type policyChange struct {
	operator      bool
	before, after *Policy
}

// reconsider returns the policy that applies to an object after changes. It searches the whole list only if the object's current policy has changed.
func reconsider(has *Policy, list []*Policy, changes []policyChange, operator bool, suits func(*Policy) bool) *Policy {
	if has != nil && slices.ContainsFunc(changes, func(c policyChange) bool { return c.before == has }) {
		return first(list, suits)
	}
	for _, c := range changes {
		if c.operator == operator && c.after != nil && (has == nil || c.after.compare(has) < 0) && suits(c.after) && slices.Contains(list, c.after) {
			has = c.after
		}
	}
	return has
}

// repolicy reapplies policies to the objects of vhosts whose policies changed. Objects of a new vhost are already up to date.
func (b *builder) repolicy() {
	for name, changes := range b.stale {
		v := b.vhosts[name]
		if v == nil || b.newVHosts[name] {
			continue
		}
		for q := range v.Queues {
			policy, operator := reconsider(q.Policy, v.policies, changes, false, q.fits), reconsider(q.Operator, v.operators, changes, true, q.fits)
			if policy != q.Policy || operator != q.Operator {
				after := *q
				after.Policy, after.Operator, after.couldExpire = policy, operator, q.MayExpire()
				after.Config = b.share(after.config(v.consumerTimeoutMs))
				b.setQueue(v, &after)
				b.change.Queues = append(b.change.Queues, QueueChange{Before: q, After: &after})
			}
		}
		for x := range v.Exchanges {
			policy := reconsider(x.Policy, v.policies, changes, false, x.fits)
			if policy != x.Policy {
				after := *x
				after.setPolicy(policy)
				v.exchanges = v.exchanges.Set(x.Name, &after)
			}
		}
	}
}

// Values returns the settings of the policy: string, bool, json.Number. The caller must not change them.
func (p *Policy) Values() map[string]any { return p.values }
