package topology

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"maps"
	"math"
	"regexp"
	"slices"

	"github.com/warrenmq/warren/broker/redact"
	"github.com/warrenmq/warren/broker/topology/check"
	"github.com/warrenmq/warren/protocol"
	"github.com/warrenmq/warren/store/meta"
)

// Event is a change of the metadata as RabbitMQ's event exchange reports it (queue.created, ...).
type Event struct {
	Name   string
	Fields protocol.Table
}

// ActorField names the user that caused an event. An Event has it only if that is not the requester of the change.
const ActorField = "user_who_performed_action"

type actorKey struct{}

// By returns a context that attributes changes to user.
func By(ctx context.Context, user string) context.Context {
	return context.WithValue(ctx, actorKey{}, user)
}

// by returns the user to whom a context attributes changes, by default internalUser.
func by(ctx context.Context) string {
	if user, ok := ctx.Value(actorKey{}).(string); ok {
		return user
	}
	return internalUser
}

// transition is the context in which the events of a committed transaction are built.
type transition struct {
	before, after *Catalog // the Catalog it was planned on, and one that includes it
	queueType     string   // default for vhosts that specify none
}

// events returns the events for the ops of a transaction. As in RabbitMQ, a deleted queue follows its bindings, and a deleted vhost all that
// was in it.
func (t *transition) events(ops []meta.Op) []Event {
	var first, queues, vhosts []Event
	for _, op := range ops {
		section, names := splitKey(op.Key)
		switch tell := eventBuilders[section]; {
		case tell == nil:
		case section == sectionQueue && op.Value == nil:
			queues = append(queues, tell(t, names, nil)...)
		case section == sectionVHost && op.Value == nil:
			vhosts = append(vhosts, tell(t, names, nil)...)
		default:
			first = append(first, tell(t, names, op.Value)...)
		}
	}
	return append(append(first, queues...), vhosts...)
}

// churn counts the queues that the ops of a transaction create and delete.
func churn(before *Catalog, ops []meta.Op) (created, deleted uint64) {
	for _, op := range ops {
		section, names := splitKey(op.Key)
		if section != sectionQueue {
			continue
		}
		switch was := before.VHost(names[0]).Queue(names[1]) != nil; {
		case was && op.Value == nil:
			deleted++
		case !was && op.Value != nil:
			created++
		}
	}
	return created, deleted
}

// eventBuilders build the events for an op, by the section of its key. A nil value is a deletion.
var eventBuilders = map[string]func(t *transition, names []string, value []byte) []Event{
	sectionVHost:      vhostEvents,
	sectionUser:       userEvents,
	sectionPermission: permissionEvents,
	sectionTopic:      topicPermissionEvents,
	sectionPolicy:     userPolicyEvents,
	sectionOperator:   operatorPolicyEvents,
	sectionParameter: func(_ *transition, names []string, value []byte) []Event {
		return parameterEvents(value, field("component", names[1]), field("name", names[2]), field("vhost", names[0]))
	},
	sectionGlobal: func(_ *transition, names []string, value []byte) []Event {
		return parameterEvents(value, field("component", "global"), field("name", names[0]))
	},
	sectionExchange: exchangeEvents,
	sectionQueue:    queueEvents,
	sectionBinding:  bindingEvents,
}

func field(key string, value any) protocol.Field { return protocol.Field{Key: key, Value: value} }

func one(name string, fields ...protocol.Field) []Event { return []Event{{name, fields}} }

// record decodes a record that this process has just encoded. Numbers in untyped values stay json.Number: they may not fit a float64.
func record[R any](value []byte) (r R) {
	d := json.NewDecoder(bytes.NewReader(value))
	d.UseNumber()
	if err := d.Decode(&r); err != nil {
		bug("a record that was written cannot be read: %v", err)
	}
	return r
}

func vhostEvents(t *transition, names []string, value []byte) []Event {
	name := names[0]
	if value == nil {
		return t.vhostDeletion(name)
	}
	r, before := record[VHostRecord](value), t.before.VHost(name)
	shown := protocol.Table{
		field("name", name), field("description", r.Description), field("default_queue_type", cmp.Or(r.DefaultQueueType, t.queueType, "classic")),
		field("tags", protocol.ArrayOf(r.Tags)), field("tracing", r.Tracing), field("protected_from_deletion", r.Protected),
	}
	switch {
	case before == nil:
		return one("vhost.created", shown...)
	case before.Description != r.Description || before.DefaultQueueType != r.DefaultQueueType || !slices.Equal(before.Tags, r.Tags):
		return one("vhost.updated", shown...)
	case before.ListsLimits() && !r.ListsLimits():
		return limitsCleared(name)
	case before.ListsLimits() == r.ListsLimits() && maps.Equal(before.Limits, r.Limits):
		return nil
	}
	return []Event{
		{"parameter.set", protocol.Table{field("component", ComponentLimits), field("name", "limits"), field("vhost", name), {Key: "value", Value: limitTable(r.Limits)}}},
		{"vhost.limits.set", append(limitTable(r.Limits), field("name", "limits"), field("vhost", name))},
	}
}

// vhostDeletion returns the events for a deleted vhost. Its limits are part of its record, and a parameter in RabbitMQ.
func (t *transition) vhostDeletion(name string) (list []Event) {
	if before := t.before.VHost(name); before != nil && before.ListsLimits() {
		list = limitsCleared(name)
	}
	return append(list, Event{"vhost.deleted", protocol.Table{field("name", name)}},
		Event{"vhost.down", protocol.Table{field("name", name), field(ActorField, internalUser)}})
}

func limitsCleared(vhost string) []Event {
	return []Event{
		{"parameter.cleared", protocol.Table{field("component", ComponentLimits), field("name", "limits"), field("vhost", vhost)}},
		{"vhost.limits.cleared", protocol.Table{field("name", "limits"), field("vhost", vhost)}},
	}
}

func userEvents(t *transition, names []string, value []byte) (list []Event) {
	name := field("name", names[0])
	if value == nil {
		return one("user.deleted", name)
	}
	r, before := record[UserRecord](value), t.before.User(names[0])
	tags := Event{"user.tags.set", protocol.Table{name, {Key: "tags", Value: protocol.ArrayOf(r.Tags)}}}
	switch {
	case before == nil:
		return []Event{{"user.created", protocol.Table{name}}, tags}
	case before.PasswordHash != "" && r.PasswordHash == "":
		list = []Event{{"user.password.cleared", protocol.Table{name}}, tags}
	case before.PasswordHash != r.PasswordHash:
		list = []Event{{"user.password.changed", protocol.Table{name}}, tags}
	case !slices.Equal(before.Tags, r.Tags):
		list = []Event{tags}
	}
	if maps.Equal(before.Limits, r.Limits) {
		return list
	}
	event := "user.limits.set"
	if len(r.Limits) == 0 {
		event = "user.limits.cleared"
	}
	return append(list, Event{event, append(limitTable(r.Limits), field("name", "limits"), field("username", names[0]))})
}

func permissionEvents(_ *transition, names []string, value []byte) []Event {
	whose := protocol.Table{field("user", names[1]), field("vhost", names[0])}
	if value == nil {
		return one("permission.deleted", whose...)
	}
	r := record[permissionRecord](value)
	return one("permission.created", append(whose, field("configure", r.Configure), field("write", r.Write), field("read", r.Read))...)
}

func topicPermissionEvents(_ *transition, names []string, value []byte) []Event {
	whose := protocol.Table{field("user", names[1]), field("vhost", names[0])}
	if value == nil {
		return one("topic.permission.deleted", whose...)
	}
	r := record[topicRecord](value)
	return one("topic.permission.created", append(whose, field("exchange", names[2]), field("write", r.Write), field("read", r.Read))...)
}

func userPolicyEvents(t *transition, names []string, value []byte) []Event {
	return t.policyEvents(false, "policy.cleared", names, value)
}

// operatorPolicyEvents also emits a parameter event, because an operator policy is a parameter in RabbitMQ.
func operatorPolicyEvents(t *transition, names []string, value []byte) []Event {
	list := t.policyEvents(true, "operator.policy.cleared", names, value)
	if list == nil {
		return nil
	}
	return append(parameterEvents(value, field("component", ComponentOperator), field("name", names[1]), field("vhost", names[0])), list...)
}

// policyEvents returns the event for a policy, then one for each queue to which it applied or applies. Setting a policy to its current value yields none.
func (t *transition) policyEvents(operator bool, cleared string, names []string, value []byte) []Event {
	before, after := t.before.VHost(names[0]), t.after.VHost(names[0])
	ofPolicy, ofQueue, says := cleared, "queue.policy.cleared", protocol.Table{}
	if value != nil {
		r := record[PolicyRecord](value)
		if before != nil && before.policy(operator, names[1]).equalsRecord(&r) {
			return nil
		}
		ofPolicy, ofQueue, says = "policy.set", "queue.policy.updated", protocol.Table{
			field("pattern", r.Pattern), field("apply-to", r.ApplyTo), field("priority", r.FullPriority()),
			field("definition", fieldOf(masked(record[any](r.Definition)), 0)),
		}
	}
	list := one(ofPolicy, append(protocol.Table{field("name", names[1]), field("vhost", names[0])}, says...)...)
	if before == nil || after == nil {
		return list
	}
	for q := range after.Queues {
		if was := before.Queue(q.Name); was != nil && (was.follows(operator, names[1]) || q.follows(operator, names[1])) {
			which := protocol.Table{field("name", q.Name), field("vhost", q.VHost), field("type", check.QueueTypes[q.Type])}
			list = append(list, Event{ofQueue, append(which, says...)})
		}
	}
	return list
}

// equalsRecord reports whether p is not nil and equals r.
func (p *Policy) equalsRecord(r *PolicyRecord) bool {
	return p != nil && p.Pattern == r.Pattern && p.ApplyTo == r.ApplyTo && p.FullPriority() == r.FullPriority() && bytes.Equal(p.Definition, r.Definition)
}

// follows reports whether the policy, or the operator policy, of that name is in force for the queue.
func (q *Queue) follows(operator bool, name string) bool {
	p := q.Policy
	if operator {
		p = q.Operator
	}
	return p != nil && p.Name == name
}

func parameterEvents(value []byte, which ...protocol.Field) []Event {
	if value == nil {
		return one("parameter.cleared", which...)
	}
	name, _ := which[1].Value.(string)
	shown := masked(map[string]any{name: record[any](value)}).(map[string]any)[name]
	return one("parameter.set", append(which, field("value", fieldOf(shown, 0)))...)
}

func exchangeEvents(t *transition, names []string, value []byte) []Event {
	which := protocol.Table{field("name", names[1]), field("vhost", names[0])}
	if value == nil {
		return one("exchange.deleted", which...)
	}
	if t.before.VHost(names[0]).Exchange(names[1]) != nil {
		return nil
	}
	r, policy := record[ExchangeRecord](value), ""
	if x := t.after.VHost(names[0]).Exchange(names[1]); x != nil && x.Policy != nil {
		policy = x.Policy.Name
	}
	return one("exchange.created", append(which, field("type", r.Type), field("durable", r.Durable),
		field("auto_delete", r.AutoDelete), field("internal", r.Internal),
		field("arguments", Terms(r.Arguments.Decode())), field("policy", policy))...)
}

func queueEvents(t *transition, names []string, value []byte) []Event {
	which := protocol.Table{field("name", names[1]), field("vhost", names[0])}
	before := t.before.VHost(names[0]).Queue(names[1])
	if value == nil {
		if before != nil {
			which = append(which, field("type", check.QueueTypes[before.Type]))
		}
		return one("queue.deleted", which...)
	}
	if before != nil {
		return nil
	}
	r := record[QueueRecord](value)
	which = append(which, field("type", check.QueueTypes[r.Type]), field("durable", r.Durable),
		field("auto_delete", r.AutoDelete), field("arguments", Terms(r.Arguments.Decode())))
	switch r.Type {
	case "classic":
		which = append(which, field("exclusive", r.Exclusive), field("owner_pid", ""))
	case "quorum":
		which = append(which, field("exclusive", r.Exclusive))
	}
	return one("queue.created", which...)
}

func bindingEvents(t *transition, names []string, value []byte) []Event {
	kind := "queue"
	if names[2] == "x" {
		kind = "exchange"
	}
	event := "binding.created"
	if value == nil {
		event = "binding.deleted"
	}
	list := one(event, field("vhost", names[0]), field("source_name", names[1]), field("source_kind", "exchange"),
		field("destination_name", names[3]), field("destination_kind", kind), field("routing_key", names[4]),
		field("arguments", Terms(protocol.RawTable(names[5]).Decode())))
	if value == nil && kind == "queue" && t.unbindsItself(names[0], names[3]) {
		list[0].Fields = append(list[0].Fields, field(ActorField, internalUser))
	}
	return list
}

// unbindsItself reports whether a classic queue or a stream was deleted: RabbitMQ removes their bindings in its own name.
func (t *transition) unbindsItself(vhost, name string) bool {
	q := t.before.VHost(vhost).Queue(name)
	return q != nil && q.Type != "quorum" && t.after.QueueByID(q.ID) == nil
}

// Terms formats the fields of a table as RabbitMQ does in an event.
func Terms(t protocol.Table) protocol.Array {
	list := protocol.Array{}
	for _, f := range t {
		list = append(list, "{"+protocol.ErlangBinary([]byte(f.Key))+","+protocol.TypeName(f.Value)+","+protocol.ErlangTerm(f.Value)+"}")
	}
	return list
}

func limitTable(limits map[string]int64) protocol.Table {
	var t protocol.Table
	for name, n := range limits {
		t = append(t, field(name, n))
	}
	return t.Sorted()
}

// secretNames matches the names of values that must not be disclosed.
var secretNames = regexp.MustCompile(`(?i)pass|secret|token|private`)

// masked returns a value with its secrets masked: consumers of events need not know them.
func masked(value any) any {
	switch v := value.(type) {
	case string:
		return redact.URLs(v)
	case []any:
		for i := range v {
			v[i] = masked(v[i])
		}
	case map[string]any:
		for name, inner := range v {
			if _, isText := inner.(string); isText && secretNames.MatchString(name) {
				v[name] = "***"
			} else {
				v[name] = masked(inner)
			}
		}
	}
	return value
}

// depthMax is how deeply nested a value an event shows.
const depthMax = 32

// fieldOf converts decoded JSON to a field value. It cuts off what a field table cannot hold: long keys and deep nesting.
func fieldOf(value any, depth int) any {
	if depth > depthMax {
		return "..."
	}
	switch v := value.(type) {
	case json.Number:
		return numberField(v)
	case []any:
		array := protocol.Array{}
		for _, element := range v {
			array = append(array, fieldOf(element, depth+1))
		}
		return array
	case map[string]any:
		t := protocol.Table{}
		for _, name := range slices.Sorted(maps.Keys(v)) {
			t = append(t, field(check.Shortened(name), fieldOf(v[name], depth+1)))
		}
		return t
	}
	return value
}

// numberField converts a number to an integer if it is whole, else to a float. One that fits neither stays text.
func numberField(number json.Number) any {
	if n, err := number.Int64(); err == nil {
		return n
	}
	switch f, err := number.Float64(); {
	case err != nil:
		return number.String()
	case f == math.Trunc(f) && math.Abs(f) < math.MaxInt64:
		return int64(f)
	default:
		return f
	}
}
