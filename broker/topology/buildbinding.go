package topology

import (
	"encoding/json"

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
	kind := toQueue
	if e.ToExchange {
		kind = toExchange
	}
	return key(sectionBinding, e.VHost, e.Source, kind, e.Destination, e.Key, string(e.Arguments))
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
		b.detach(v, have)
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
	if from.AutoDelete && b.next.orphans.Len() > 0 {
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

// changeIncoming changes the incoming bindings in a copy of an edge's destination, if the destination exists.
func (b *builder) changeIncoming(v *VHost, e *Edge, change func(edges) edges) {
	if e.ToExchange {
		if x := v.Exchange(e.Destination); x != nil {
			to := *x
			to.incoming = change(to.incoming)
			v.exchanges = v.exchanges.Set(to.Name, &to)
		}
	} else if q := v.Queue(e.Destination); q != nil {
		to := *q
		to.incoming = change(to.incoming)
		b.setQueue(v, &to)
	}
}

// detach removes an edge from copies of its source and destination.
func (b *builder) detach(v *VHost, e *Edge) {
	if source := v.Exchange(e.Source); source != nil {
		if have, ok := source.outgoing.Get(e.key); ok {
			from := *source
			from.Index = from.Index.Without(have.binding)
			from.outgoing = from.outgoing.Delete(e.key)
			v.exchanges = v.exchanges.Set(from.Name, &from)
			if from.AutoDelete && from.outgoing.Len() == 0 {
				b.emptied = append(b.emptied, &from)
			}
		}
	}
	b.changeIncoming(v, e, func(all edges) edges { return all.Delete(e.key) })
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
