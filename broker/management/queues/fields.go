package queues

import (
	"context"
	"slices"
	"strings"

	"github.com/warrenmq/warren/broker/management/api"
	"github.com/warrenmq/warren/broker/management/fields"
	"github.com/warrenmq/warren/broker/management/history"
	"github.com/warrenmq/warren/broker/queue"
	"github.com/warrenmq/warren/broker/topology"
)

// plainFields are the fields of a queue that come from its declaration and its policies. They and the counters below are defined once, both
// to build objects and to sort lists without building objects.
var plainFields = []struct {
	name string
	of   func(q *topology.Queue) any
}{
	{"name", func(q *topology.Queue) any { return q.Name }},
	{"vhost", func(q *topology.Queue) any { return q.VHost }},
	{"type", func(q *topology.Queue) any { return q.Type }},
	{"durable", func(q *topology.Queue) any { return q.Durable }},
	{"auto_delete", func(q *topology.Queue) any { return q.AutoDelete }},
	{"exclusive", func(q *topology.Queue) any { return q.Exclusive }},
	{"policy", func(q *topology.Queue) any { return policyName(q.Policy) }},
	{"operator_policy", func(q *topology.Queue) any { return policyName(q.Operator) }},
	{"effective_policy_definition", func(q *topology.Queue) any { return effectivePolicy(q.Policy, q.Operator) }},
	{"arguments", func(q *topology.Queue) any { return fields.Object(q.Table) }},
}

// queueCounter is a numeric field whose value comes from the queue's machine.
type queueCounter struct {
	name string
	of   counter
}

// counter computes a number from the machine's information about a queue.
type counter func(q *topology.Queue, i *queue.Info) any

// countFields is how many of queueCounters a list without statistics shows.
const countFields = 3

// queueCounters are the counters that every queue has.
var queueCounters = []queueCounter{
	{"messages_ready", func(_ *topology.Queue, i *queue.Info) any { return i.Ready }},
	{"messages_unacknowledged", func(_ *topology.Queue, i *queue.Info) any { return i.Unacked }},
	{"messages", allMessages},
	{"consumers", func(_ *topology.Queue, i *queue.Info) any { return i.Consumers }},
	{"memory", func(_ *topology.Queue, i *queue.Info) any { return i.MemoryBytes() }},
}

// octetCounters are the counters that streams lack.
var octetCounters = []queueCounter{
	{"message_bytes", allBytes},
	{"message_bytes_ready", func(_ *topology.Queue, i *queue.Info) any { return i.ReadyBytes }},
	{"message_bytes_unacknowledged", func(_ *topology.Queue, i *queue.Info) any { return i.UnackedBytes }},
	{"messages_ram", allMessages},
	{"message_bytes_ram", allBytes},
	{"messages_persistent", ifDurable(allMessages)},
	{"message_bytes_persistent", ifDurable(allBytes)},
	{"consumer_capacity", capacity},
	{"consumer_utilisation", capacity},
}

// DelayedField is the field for the number of delayed messages in a queue.
const DelayedField = "messages_delayed"

func delayedMessages(_ *topology.Queue, i *queue.Info) any { return i.Delayed }

// Delayed returns the number of delayed messages of each queue. Unknown counts are 0.
func (s *API) Delayed(ctx context.Context, queues []*topology.Queue) map[uint64]float64 {
	if len(queues) == 0 {
		return nil
	}
	held, _ := s.count(ctx, queues, DelayedField, delayedMessages, false)
	return held
}

func allMessages(_ *topology.Queue, i *queue.Info) any { return i.Messages() }

func allBytes(_ *topology.Queue, i *queue.Info) any { return i.MessageBytes() }

func capacity(_ *topology.Queue, i *queue.Info) any { return share(i.Capacity) }

func ifDurable(of counter) counter {
	return func(q *topology.Queue, i *queue.Info) any {
		if !q.Durable {
			return 0
		}
		return of(q, i)
	}
}

// queueKeys returns one field of each queue without building objects; ok is false if that is impossible. It is valid only for lists that
// include statistics.
func (s *API) queueKeys(ctx context.Context, queues []*topology.Queue, field []string) (c api.Column, ok bool) {
	for _, plain := range plainFields {
		if plain.name == field[0] {
			return api.ColumnOf(queues, func(q *topology.Queue) any { return api.Dig(plain.of(q), field[1:]) }), true
		}
	}
	if len(field) == 1 {
		damage, places := s.Damaged(), s.locations()
		switch field[0] {
		case "state":
			return api.ColumnOf(queues, func(q *topology.Queue) any { return stateOf(q, damage, places(q.Group)) }), true
		case "node":
			return api.ColumnOf(queues, func(q *topology.Queue) any { return places(q.Group).at() }), true
		}
	}
	if rates := history.RateFields(field); rates != nil {
		c := api.Column{Numbers: s.history.QueueRates(queues, rates)}
		for _, said := range s.askRates.Others(ctx, rates) {
			for i, q := range queues {
				if rate, led := said[q.ID]; led {
					c.Numbers[i] = rate
				}
			}
		}
		return c, true
	}
	if count := counterOf(field); count != nil {
		return s.counterColumn(ctx, queues, strings.Join(field, "."), count), true
	}
	return api.Column{}, false
}

// counterOf returns the counter for a field, or nil if the field is not a counter.
func counterOf(field []string) counter {
	if len(field) == 2 && field[0] == "message_stats" {
		kinds := history.KindsOf(field[1])
		if kinds == nil {
			return nil
		}
		return func(_ *topology.Queue, i *queue.Info) any {
			counts, sum := history.QueueCounts(&i.Stats), uint64(0)
			for _, k := range kinds {
				sum += counts[k]
			}
			return sum
		}
	}
	if len(field) != 1 {
		return nil
	}
	if field[0] == DelayedField {
		return delayedMessages
	}
	for _, c := range queueCounters {
		if c.name == field[0] {
			return c.of
		}
	}
	for _, c := range octetCounters {
		if c.name == field[0] {
			return func(q *topology.Queue, i *queue.Info) any {
				if q.Type == "stream" {
					return 0
				}
				return c.of(q, i)
			}
		}
	}
	return nil
}

// effectivePolicy merges a queue's policy and operator policy. If both have a setting, the stricter value wins, or else the operator's.
func effectivePolicy(policy, operator *topology.Policy) api.Object {
	o := api.Object{}
	for _, p := range []*topology.Policy{policy, operator} {
		if p == nil {
			continue
		}
		for name, value := range p.Values() {
			o[name] = merged(name, o[name], value)
		}
	}
	return o
}

// lowest are the settings for which the lower value wins, highest those for which the higher value wins.
var (
	lowest = []string{
		"message-ttl", "expires", "max-length", "max-length-bytes", "max-in-memory-length", "max-in-memory-bytes",
		"delivery-limit", "delayed-retry-max", "max-publish-rate", "max-publish-bytes-rate", "max-deliver-rate", "max-deliver-bytes-rate",
		"max-message-size", "max-headers", "max-headers-size",
	}
	highest = []string{"target-group-size", "delayed-retry-min"}
)

// merged returns the effective value of a setting, given the policy's (have) and the operator policy's (want).
func merged(name string, have, want any) any {
	a, isNumber := api.Integer(have)
	b, isAlso := api.Integer(want)
	if !isNumber || !isAlso {
		return want
	}
	less := a < b
	if name == "delivery-limit" && (a < 0 || b < 0) { // unlimited
		less = !less
	}
	if slices.Contains(lowest, name) && less || slices.Contains(highest, name) && !less {
		return have
	}
	return want
}

// policyName returns the name of a policy, or nil if there is none.
func policyName(p *topology.Policy) any {
	if p == nil {
		return nil
	}
	return p.Name
}
