package topology

import (
	"bytes"
	"encoding/json"
	"fmt"
	"maps"
	"slices"

	"github.com/benbjohnson/immutable"

	"github.com/warrenmq/warren/broker/matching"
	"github.com/warrenmq/warren/protocol"
	"github.com/warrenmq/warren/store/meta"
)

// builder builds the next Catalog from one event. It copies each affected vhost once and then changes the copy.
type builder struct {
	next      *Catalog
	vhosts    map[string]*VHost // this event's copies
	change    Change
	node      uint64
	stale     map[string][]policyChange // by vhost
	newVHosts map[string]bool           // vhosts that this event creates

	emptied  []*Exchange       // auto-delete exchanges that lost their last binding
	orphaned map[string]int64  // revisions of the keys that this event has orphaned
	byID     map[uint64]*Queue // this event's changes to Catalog.byID; nil: removed
}

// Change describes the effect of an event to listeners.
type Change struct {
	Catalog *Catalog
	Queues  []QueueChange
	Bound   []*Edge  // new bindings of exchanges that replay their history to them
	VHosts  []string // deleted; the Catalog may have a new one of the same name
	Users   []string // likewise
}

// QueueChange is a queue that was created (Before is nil), deleted (After is nil) or reconfigured.
type QueueChange struct{ Before, After *Queue }

// pairError is the error for a key-value pair that cannot be decoded.
type pairError struct {
	key string
	err error
}

func (e *pairError) Error() string { return fmt.Sprintf("metadata %s: %v", e.key, e.err) }

// build applies the changes of an event to c, which is left as it is. Its error is the pairError of the first pair that cannot be read.
func build(c *Catalog, e meta.Event, node uint64) (Change, error) {
	next := *c
	next.Revision = e.Revision
	for i := range e.Changes {
		next.Newest = max(next.Newest, e.Changes[i].Revision)
	}
	b := builder{
		next: &next, vhosts: map[string]*VHost{}, node: node, stale: map[string][]policyChange{}, newVHosts: map[string]bool{},
		orphaned: map[string]int64{}, byID: map[uint64]*Queue{},
	}
	parsed := parseChanges(e.Changes)
	for _, kv := range parsed { // parents first: they take their contents with them, which is cheaper than one by one
		if kv.Value == nil {
			b.remove(kv)
		} else if kv.Created > c.Revision {
			b.detectRecreated(c, kv)
		}
	}
	for _, kv := range parsed {
		if kv.Value == nil {
			continue
		}
		if err := b.put(kv); err != nil {
			return Change{}, &pairError{kv.Key, err}
		}
	}
	b.repolicy()
	b.orphanEmptied()
	b.keepOrphans()
	b.keepIDs()
	for name, v := range b.vhosts {
		if v == nil {
			next.vhosts = next.vhosts.Delete(name)
		} else {
			next.vhosts = next.vhosts.Set(name, v)
		}
	}
	if slices.ContainsFunc(parsed, func(kv parsedKV) bool { return kv.affectsLimits(c, &next) }) {
		next.Turn = e.Revision
	}
	b.change.Catalog = &next
	return b.change, nil
}

// keepIDs applies the event's changes to Catalog.byID. Each costs as much as several entries of a new map, so with many it builds one.
func (b *builder) keepIDs() {
	if len(b.byID) <= b.next.byID.Len()/4 {
		for id, q := range b.byID {
			if q == nil {
				b.next.byID = b.next.byID.Delete(id)
			} else {
				b.next.byID = b.next.byID.Set(id, q)
			}
		}
		return
	}
	all := immutable.NewMapBuilder[uint64, *Queue](nil)
	for q := range b.next.Machines {
		if _, changed := b.byID[q.ID]; !changed {
			all.Set(q.ID, q)
		}
	}
	for id, q := range b.byID {
		if q != nil {
			all.Set(id, q)
		}
	}
	b.next.byID = all.Map()
}

// parsedKV is a change with its key split into section and names.
type parsedKV struct {
	meta.KV
	section string
	names   []string
}

// affectsLimits reports whether the pair may have changed one of OwnLimits. A policy without limits can displace one that has some.
func (kv parsedKV) affectsLimits(before, after *Catalog) bool {
	had, paced := kv.limitsIn(before)
	has, paces := kv.limitsIn(after)
	return paced || paces || !maps.Equal(had, has) && slices.ContainsFunc(OwnLimits(), func(name string) bool {
		old, was := had[name]
		limit, is := has[name]
		return old != limit || was != is
	})
}

// limitsIn returns the limits of the pair's user or vhost, and whether that vhost Paces. Pairs that cannot carry limits have neither.
func (kv parsedKV) limitsIn(c *Catalog) (limits map[string]int64, paces bool) {
	switch kv.section {
	case sectionUser:
		if u := c.User(kv.names[0]); u != nil {
			return u.Limits, false
		}
	case sectionVHost, sectionPolicy, sectionOperator:
		if v := c.VHost(kv.names[0]); v != nil {
			return v.Limits, v.paces
		}
	}
	return nil, false
}

// detectRecreated reports a user or vhost of c as deleted if its pair was created after c: a lagging watch does not deliver the deletion.
// Its contents are removed only by their own pairs, so that no queue is lost if the metadata were merely copied.
func (b *builder) detectRecreated(c *Catalog, kv parsedKV) {
	switch name := kv.names[0]; {
	case kv.section == sectionUser && c.User(name) != nil:
		b.change.Users = append(b.change.Users, name)
	case kv.section == sectionVHost && c.VHost(name) != nil:
		b.change.VHosts = append(b.change.VHosts, name)
	}
}

func parseChanges(changes []meta.KV) []parsedKV {
	parsed := make([]parsedKV, 0, len(changes))
	for _, kv := range changes {
		section, names := splitKey(kv.Key)
		if _, known := order[section]; known && len(names) > 0 {
			parsed = append(parsed, parsedKV{KV: kv, section: section, names: names})
		}
	}
	slices.SortStableFunc(parsed, func(a, b parsedKV) int { return order[a.section] - order[b.section] })
	return parsed
}

// vhost returns this event's copy of a vhost, nil if there is no such vhost.
func (b *builder) vhost(name string) *VHost {
	if v, ok := b.vhosts[name]; ok {
		return v
	}
	old := b.next.VHost(name)
	if old == nil {
		return nil
	}
	v := *old
	b.vhosts[name] = &v
	return &v
}

func (b *builder) put(kv parsedKV) error {
	switch kv.section {
	case sectionGlobal:
		b.next.globals = b.next.globals.Set(kv.names[0], &Parameter{Name: kv.names[0], Revision: kv.Revision, Value: kv.Value})
		return nil
	case sectionUser:
		u := &User{Name: kv.names[0], Revision: kv.Revision, since: b.next.Revision}
		if have := b.next.User(u.Name); have != nil && !slices.Contains(b.change.Users, u.Name) {
			u.since = have.since
		}
		b.next.users = b.next.users.Set(u.Name, u)
		return json.Unmarshal(kv.Value, &u.UserRecord)
	case sectionVHost:
		return b.putVHost(kv)
	}
	if len(kv.names) < 2 {
		return nil
	}
	v := b.vhost(kv.names[0])
	if v == nil || b.userMissing(kv) {
		b.orphan(kv.Key, kv.Revision)
		return nil
	}
	b.clearOrphan(kv.Key)
	switch kv.section {
	case sectionPermission:
		return b.putPermission(v, kv)
	case sectionTopic:
		return b.putTopicPermission(v, kv)
	case sectionParameter:
		return b.putParameter(v, kv)
	case sectionPolicy, sectionOperator:
		return b.putPolicy(v, kv)
	case sectionExchange:
		return b.putExchange(v, kv)
	case sectionQueue:
		return b.putQueue(v, kv)
	}
	return b.putBinding(v, kv)
}

// userMissing reports whether a pair is a permission of a user that does not exist.
func (b *builder) userMissing(kv parsedKV) bool {
	return (kv.section == sectionPermission || kv.section == sectionTopic) && b.next.User(kv.names[1]) == nil
}

func (b *builder) putVHost(kv parsedKV) error {
	v := b.vhost(kv.names[0])
	if v == nil {
		v = &VHost{
			Name:              kv.names[0],
			consumerTimeoutMs: b.next.consumerTimeoutMs,
			exchanges:         newSorted[*Exchange](),
			queues:            newSorted[*Queue](),
			permissions:       newSorted[*Permission](),
			topics:            newSorted[*TopicPermission](),
			parameters:        newSorted[*Parameter](),
		}
		b.vhosts[v.Name], b.newVHosts[v.Name] = v, true
	}
	if b.newVHosts[v.Name] || slices.Contains(b.change.VHosts, v.Name) {
		v.since = b.next.Revision
	}
	v.Revision = kv.Revision
	v.VHostRecord = VHostRecord{}
	return json.Unmarshal(kv.Value, &v.VHostRecord)
}

func (b *builder) putParameter(v *VHost, kv parsedKV) error {
	if len(kv.names) != 3 {
		return nil
	}
	p := &Parameter{VHost: v.Name, Component: kv.names[1], Name: kv.names[2], Revision: kv.Revision, Value: kv.Value}
	v.parameters = v.parameters.Set(pair(p.Component, p.Name), p)
	return nil
}

func (b *builder) putExchange(v *VHost, kv parsedKV) error {
	x := &Exchange{Name: kv.names[1], VHost: v.Name, Revision: kv.Revision, outgoing: noEdges, incoming: noEdges}
	if err := json.Unmarshal(kv.Value, &x.ExchangeRecord); err != nil {
		return err
	}
	if have := v.Exchange(x.Name); have != nil && have.Behind != nil && x.Behind != nil && *have.Behind == *x.Behind {
		same := *have // the metadata were only copied: the hidden queue keeps its messages
		same.Revision = kv.Revision
		v.exchanges = v.exchanges.Set(x.Name, &same)
		return nil
	}
	kind, ok := matching.Lookup(x.Type)
	if !ok {
		return fmt.Errorf("exchange type %q is not known", x.Type)
	}
	index, refusal := kind.New(x.Arguments)
	if refusal != nil {
		return refusal
	}
	x.kind, x.routing, x.Index, x.Table = kind, kind.Routing(x.Arguments), index, x.Arguments.Decode()
	x.target = &matching.Target{Name: x.Name, Exchange: true}
	x.setPolicy(first(v.policies, x.fits))
	b.removeExchange(v, x.Name)
	if x.Behind != nil {
		b.addMemoryQueue(v, x)
	}
	v.exchanges = v.exchanges.Set(x.Name, x)
	return nil
}

func (b *builder) putQueue(v *VHost, kv parsedKV) error {
	q := &Queue{Name: kv.names[1], VHost: v.Name, Revision: kv.Revision, incoming: noEdges}
	if err := json.Unmarshal(kv.Value, &q.QueueRecord); err != nil {
		return err
	}
	before := v.Queue(q.Name)
	switch {
	case before == nil:
	case before.ID == q.ID:
		q.incoming = before.incoming
	default: // deleted and redeclared while the watch was lagging
		b.removeQueue(v, q.Name)
		before = nil
	}
	b.shareDeclared(q)
	q.Target = &matching.Target{Name: q.Name, Queue: q.ID, Group: q.Group, Local: q.Owner.Node == 0 || q.Owner.Node == b.node}
	b.applyPolicy(q, v)
	b.setQueue(v, q)
	b.change.Queues = append(b.change.Queues, QueueChange{Before: before, After: q})
	return nil
}

// declared holds the fields that many queues have in common.
type declared struct {
	queueType, user string
	arguments       protocol.RawTable
	table           protocol.Table
}

// shareDeclared decodes a queue's arguments. Consecutive queues with identical declarations share one copy.
func (b *builder) shareDeclared(q *Queue) {
	d := b.next.declared
	if d == nil || d.queueType != q.Type || d.user != q.User || !bytes.Equal(d.arguments, q.Arguments) {
		d = &declared{q.Type, q.User, q.Arguments, q.Arguments.Decode()}
		b.next.declared = d
	}
	q.Type, q.User, q.Arguments, q.Table = d.queueType, d.user, d.arguments, d.table
}

func (b *builder) setQueue(v *VHost, q *Queue) {
	v.queues = v.queues.Set(q.Name, q)
	b.byID[q.ID] = q
}

func (b *builder) remove(kv parsedKV) {
	name := kv.names[0]
	switch kv.section {
	case sectionGlobal:
		b.next.globals = b.next.globals.Delete(name)
		return
	case sectionUser:
		b.next.users = b.next.users.Delete(name)
		b.orphanPermissions(name)
		b.change.Users = append(b.change.Users, name)
		return
	case sectionVHost:
		b.removeVHost(name)
		return
	}
	b.clearOrphan(kv.Key)
	v := b.vhost(name)
	if v == nil || len(kv.names) < 2 {
		return
	}
	name = kv.names[1]
	switch kv.section {
	case sectionPermission:
		v.permissions = v.permissions.Delete(name)
	case sectionTopic:
		v.topics = v.topics.Delete(pair(name, kv.names[2]))
	case sectionParameter:
		v.parameters = v.parameters.Delete(pair(name, kv.names[2]))
	case sectionPolicy, sectionOperator:
		b.setPolicies(v, name, kv.section == sectionOperator, nil)
	case sectionExchange:
		b.removeExchange(v, name)
	case sectionQueue:
		b.removeQueue(v, name)
	case sectionBinding:
		if e := edge(kv); e != nil {
			b.detach(v, []*Edge{e})
		}
	}
}

func (b *builder) removeExchange(v *VHost, name string) {
	if x := v.Exchange(name); x != nil {
		v.exchanges = v.exchanges.Delete(name)
		b.orphanEdges(v, x.outgoing, x.incoming)
		b.forgetMemory(v, x)
	}
}

func (b *builder) removeQueue(v *VHost, name string) {
	if q := v.Queue(name); q != nil {
		v.queues = v.queues.Delete(name)
		b.byID[q.ID] = nil
		b.orphanEdges(v, q.incoming)
		b.change.Queues = append(b.change.Queues, QueueChange{Before: q})
	}
}

// removeVHost removes a vhost and whatever is left in it.
func (b *builder) removeVHost(name string) {
	v := b.vhost(name)
	if v == nil {
		return
	}
	for q := range v.Queues {
		b.byID[q.ID] = nil
		b.change.Queues = append(b.change.Queues, QueueChange{Before: q})
	}
	v.Exchanges(func(x *Exchange) bool { b.forgetMemory(v, x); return true })
	v.pairs(b.orphan)
	b.vhosts[name] = nil
	b.change.VHosts = append(b.change.VHosts, name)
}
