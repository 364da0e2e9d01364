package topology

import (
	"cmp"
	"encoding/json"
	"iter"
	"slices"
	"strings"

	"github.com/warrenmq/warren/broker/matching"
	"github.com/warrenmq/warren/broker/pattern"
	"github.com/warrenmq/warren/protocol"
)

// Kinds of destinations in a binding's key.
const (
	toQueue    = "q"
	toExchange = "x"
)

// bindingRecord is the stored value of a binding; the rest is in its key.
type bindingRecord struct {
	// Rank is the matching.Binding.Rank, from format.V3 on. If absent, the rank is the binding's revision, which copying the metadata does not preserve.
	Rank int64 `json:"rank,omitempty"`
}

// edge parses a binding's key.
func edge(kv parsedKV) *Edge {
	if len(kv.names) != 6 {
		return nil
	}
	return &Edge{
		VHost: kv.names[0], Source: kv.names[1], ToExchange: kv.names[2] == toExchange, Destination: kv.names[3],
		Key: kv.names[4], Arguments: protocol.RawTable(kv.names[5]), Revision: kv.Revision, key: kv.Key,
	}
}

// metaKey is the key of a binding in the metadata store.
func (e *Edge) metaKey() string {
	return key(sectionBinding, e.VHost, e.Source, e.kind(), e.Destination, e.Key, string(e.Arguments))
}

// kind is the kind of the edge's destination, as its key has it.
func (e *Edge) kind() string {
	if e.ToExchange {
		return toExchange
	}
	return toQueue
}

func (b *builder) putBinding(v *VHost, kv parsedKV) error {
	e := edge(kv)
	if e == nil {
		return nil
	}
	source := v.Exchange(e.Source)
	target := v.target(e)
	if source == nil || target == nil {
		b.orphan(kv.Key, kv.Revision)
		return nil
	}
	e.binding = &matching.Binding{Key: e.Key, Arguments: e.Arguments, Target: target}
	if source.routing.Ranked {
		record := bindingRecord{Rank: kv.Revision}
		if err := json.Unmarshal(kv.Value, &record); err != nil {
			return err
		}
		e.binding.Rank = record.Rank
	}
	if have, exists := source.outgoing.Get(e.key); exists { // nodes of format.V2 may write it again
		if have.binding.Rank == e.binding.Rank {
			e.binding = have.binding
			b.link(v, *source, e) // updates its revision, which guards need
			return nil
		}
		b.detach(v, []*Edge{have})
		source = v.Exchange(e.Source)
	}
	if refusal := source.routing.Prepare(e.binding); refusal != nil {
		return refusal
	}
	b.attach(v, source, e)
	return nil
}

// target returns an edge's destination, nil if that does not exist.
func (v *VHost) target(e *Edge) *matching.Target {
	if e.ToExchange {
		if x := v.Exchange(e.Destination); x != nil {
			return x.target
		}
		return nil
	}
	if q := v.Queue(e.Destination); q != nil {
		return q.Target
	}
	return nil
}

// attach adds a new edge to the source exchange's index and links it.
func (b *builder) attach(v *VHost, source *Exchange, e *Edge) {
	from := *source
	from.Index = from.Index.With(e.binding)
	if from.AutoDelete {
		b.clearOrphan(from.key())
	}
	if from.kind.Memory == matching.Remembers {
		b.change.Bound = append(b.change.Bound, e)
	}
	b.link(v, from, e)
}

// link adds an edge to copies of its source and destination.
func (b *builder) link(v *VHost, from Exchange, e *Edge) {
	from.outgoing = from.outgoing.Set(e.key, e)
	v.exchanges = v.exchanges.Set(from.Name, &from)
	b.changeIncoming(v, e, func(all edges) edges { return all.Set(e.key, e) })
}

// changeIncoming changes the incoming bindings in a copy of an edge's destination, if the destination exists and they differ.
func (b *builder) changeIncoming(v *VHost, e *Edge, change func(edges) edges) {
	if e.ToExchange {
		if x := v.Exchange(e.Destination); x != nil {
			if changed := change(x.incoming); changed != x.incoming {
				to := *x
				to.incoming = changed
				v.exchanges = v.exchanges.Set(to.Name, &to)
			}
		}
	} else if q := v.Queue(e.Destination); q != nil {
		if changed := change(q.incoming); changed != q.incoming {
			to := *q
			to.incoming = changed
			b.setQueue(v, &to)
		}
	}
}

// detach removes distinct edges from those of their sources and destinations that exist. Each of these is copied once: no node of a
// cluster routes until it has applied a change, and one deletion may take 100,000 bindings with it.
func (b *builder) detach(v *VHost, list []*Edge) {
	for same := range groupEdges(list, bySource) {
		if source := v.Exchange(same[0].Source); source != nil {
			b.detachFrom(v, *source, same)
		}
	}
	for same := range groupEdges(list, byDestination) {
		b.changeIncoming(v, same[0], func(all edges) edges { return without(all, same) })
	}
}

// detachFrom removes edges from a copy of their source.
func (b *builder) detachFrom(v *VHost, from Exchange, list []*Edge) {
	had := from.outgoing
	if from.outgoing = without(had, list); from.outgoing == had {
		return
	}
	if from.Unbound() {
		from.Index, _ = from.kind.New(from.Arguments) // checked when it was added
	} else {
		for _, e := range list {
			if have, ok := had.Get(e.key); ok {
				from.Index = from.Index.Without(have.binding)
			}
		}
	}
	v.exchanges = v.exchanges.Set(from.Name, &from)
	if from.AutoDelete && from.Unbound() {
		b.emptied = append(b.emptied, &from)
	}
}

// without returns all less the distinct edges of a list: the same map if it has none of them.
func without(all edges, list []*Edge) edges {
	lacks := func(e *Edge) bool { _, has := all.Get(e.key); return !has }
	if len(list) == all.Len() && !slices.ContainsFunc(list, lacks) {
		return noEdges
	}
	for _, e := range list {
		all = all.Delete(e.key)
	}
	return all
}

// groupEdges sorts a list, and visits each run of edges that compare equal.
func groupEdges(list []*Edge, compare func(a, b *Edge) int) iter.Seq[[]*Edge] {
	return func(visit func([]*Edge) bool) {
		slices.SortFunc(list, compare)
		for rest := list; len(rest) > 0; {
			n := 1
			for n < len(rest) && compare(rest[0], rest[n]) == 0 {
				n++
			}
			if !visit(rest[:n]) {
				return
			}
			rest = rest[n:]
		}
	}
}

func bySource(a, b *Edge) int { return strings.Compare(a.Source, b.Source) }

func byDestination(a, b *Edge) int {
	return cmp.Or(strings.Compare(a.Destination, b.Destination), strings.Compare(a.kind(), b.kind()))
}

// permissionRecord is the stored form of a permission, topicRecord that of a topic permission.
type permissionRecord struct {
	Configure string `json:"configure"`
	Write     string `json:"write"`
	Read      string `json:"read"`
}

type topicRecord struct {
	Write string `json:"write"`
	Read  string `json:"read"`
}

func (b *builder) putPermission(v *VHost, kv parsedKV) error {
	var record permissionRecord
	if err := json.Unmarshal(kv.Value, &record); err != nil {
		return err
	}
	p := &Permission{User: kv.names[1], VHost: v.Name, Revision: kv.Revision}
	p.Configure, p.Write, p.Read = storedRight(record.Configure), storedRight(record.Write), storedRight(record.Read)
	v.permissions = v.permissions.Set(p.User, p)
	return nil
}

// storedRight compiles a stored permission pattern.
func storedRight(text string) *pattern.Pattern {
	if text == "" {
		return pattern.Empty
	}
	return pattern.Stored(text)
}

func (b *builder) putTopicPermission(v *VHost, kv parsedKV) error {
	if len(kv.names) != 3 {
		return nil
	}
	var record topicRecord
	if err := json.Unmarshal(kv.Value, &record); err != nil {
		return err
	}
	p := &TopicPermission{
		User: kv.names[1], VHost: v.Name, Exchange: kv.names[2], Revision: kv.Revision,
		Write: record.Write, Read: record.Read,
	}
	p.write, p.read = pattern.Stored(p.filled(record.Write)), pattern.Stored(p.filled(record.Read))
	v.topics = v.topics.Set(pair(p.User, p.Exchange), p)
	return nil
}
