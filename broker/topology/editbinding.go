package topology

import (
	"context"
	"strings"

	"github.com/warrenmq/warren/broker/matching"
	"github.com/warrenmq/warren/broker/topology/check"
	"github.com/warrenmq/warren/protocol"
	"github.com/warrenmq/warren/store/meta"
)

// BindingRequest is a binding to create or remove.
type BindingRequest struct {
	VHost       string
	Source      string
	ToExchange  bool
	Destination string
	Key         string
	Arguments   protocol.RawTable // borrowed
	Owner       Owner             // the requesting connection
}

// Bind creates a binding. An existing one is not an error.
func (e *Editor) Bind(ctx context.Context, w BindingRequest, by Actor, durable func(error)) error {
	w.Source, w.Destination = CleanName(w.Source), CleanName(w.Destination)
	made := "" // the key of the binding, if it is new
	err := e.editInLine(ctx, durable, func(c *Catalog) (meta.Txn, error) {
		made = ""
		v, refusal := e.allowBinding(c, w, by)
		if refusal != nil {
			return meta.Txn{}, refusal
		}
		source := v.Exchange(w.Source)
		if source == nil {
			return meta.Txn{}, protocol.NotFound("no %s", check.ExchangeName(w.VHost, w.Source))
		}
		guard, lasting, refusal := e.destination(v, w)
		if refusal != nil {
			return meta.Txn{}, refusal
		}
		edge := w.edge()
		if have, exists := source.outgoing.Get(edge.key); exists {
			return existsPlan(edge.key, have.Revision), nil
		}
		if refusal := check.Overlong("routing key", w.Key); refusal != nil {
			return meta.Txn{}, refusal
		}
		binding := &matching.Binding{Key: w.Key, Arguments: w.Arguments, Target: v.target(edge)}
		if refusal := source.routing.Prepare(binding); refusal != nil {
			return meta.Txn{}, refusal
		}
		if refusal := source.checkQueueType(v, w); refusal != nil {
			return meta.Txn{}, refusal
		}
		with := guard.Key // a transient binding belongs to the node of one of its ends, whichever node binds
		if lasting {
			with = source.key()
		}
		op := put(edge.key, e.nextBinding(source), !e.outlivesNode(&source.ExchangeRecord) || !lasting)
		op.With, made = with, edge.key
		return meta.Txn{Guards: []meta.Guard{guard, {Key: source.key(), Revision: source.Revision}, {Key: edge.key}}, Ops: []meta.Op{op}}, nil
	})
	if err == nil && made != "" {
		e.waitForReplay(ctx, e.Catalog().VHost(w.VHost).Exchange(w.Source), made)
	}
	return err
}

// waitForReplay waits until the exchange has replayed its history to a new binding.
func (e *Editor) waitForReplay(ctx context.Context, source *Exchange, key string) {
	if e.AwaitReplay == nil || source == nil || source.Remembering() != matching.Remembers {
		return
	}
	if edge, exists := source.outgoing.Get(key); exists {
		e.AwaitReplay(ctx, source.Memory, edge.Revision)
	}
}

// nextBinding returns the record of a new binding, ranked after all others if their order matters.
func (e *Editor) nextBinding(source *Exchange) (record bindingRecord) {
	if !source.routing.Ranked || !e.finalised() {
		return record
	}
	for edge := range source.Outgoing {
		record.Rank = max(record.Rank, edge.binding.Rank)
	}
	record.Rank++
	return record
}

func (w *BindingRequest) edge() *Edge {
	e := &Edge{
		VHost: w.VHost, Source: w.Source, ToExchange: w.ToExchange, Destination: w.Destination, Key: w.Key,
		Arguments: w.Arguments.Canonical(),
	}
	e.key = e.metaKey()
	return e
}

// allowBinding makes the checks that do not require source and destination to exist.
func (e *Editor) allowBinding(c *Catalog, w BindingRequest, by Actor) (*VHost, *protocol.Error) {
	v := c.VHost(w.VHost)
	if v == nil {
		return nil, protocol.NotFound("no vhost '%s'", w.VHost)
	}
	kind := "queue"
	if w.ToExchange {
		kind = "exchange"
	} else if strings.HasPrefix(w.Destination, DirectReplyTo+".") {
		return nil, protocol.AccessRefused("cannot bind or unbind to a volatile (direct reply-to) queue")
	}
	if refusal := by.Authorize(c, v.Name, Write, kind, w.Destination); refusal != nil {
		return nil, refusal
	}
	if w.Source == "" || w.ToExchange && w.Destination == "" {
		return nil, DefaultExchange("")
	}
	if refusal := by.Authorize(c, v.Name, Read, "exchange", w.Source); refusal != nil {
		return nil, refusal
	}
	if source := v.Exchange(w.Source); source != nil && source.Type == "topic" {
		return v, by.AuthorizeTopic(c, v.Name, Read, w.Source, w.Key)
	}
	return v, nil
}

// destination returns the guard for a binding's destination, and whether the destination survives a restart.
func (e *Editor) destination(v *VHost, w BindingRequest) (guard meta.Guard, lasting bool, refusal *protocol.Error) {
	if w.ToExchange {
		x := v.Exchange(w.Destination)
		if x == nil {
			return guard, false, protocol.NotFound("no %s", check.ExchangeName(v.Name, w.Destination))
		}
		return meta.Guard{Key: x.key(), Revision: x.Revision}, e.outlivesNode(&x.ExchangeRecord), nil
	}
	q := v.Queue(w.Destination)
	if q == nil {
		return guard, false, protocol.NotFound("no %s", check.QueueName(v.Name, w.Destination))
	}
	if refusal := q.Locked(w.Owner); refusal != nil {
		return guard, false, refusal
	}
	return meta.Guard{Key: key(sectionQueue, v.Name, q.Name), Revision: q.Revision}, q.Lasting(), nil
}

// checkQueueType rejects a binding to a queue of a type that the exchange type does not support.
func (x *Exchange) checkQueueType(v *VHost, w BindingRequest) *protocol.Error {
	q := v.Queue(w.Destination)
	if x.Type != "x-local-random" || w.ToExchange || q == nil || q.Type == "classic" {
		return nil
	}
	return protocol.PreconditionFailed("Queue type %s not valid for this exchange type", check.QueueTypes[q.Type])
}

// Unbind removes a binding. A missing binding, source or destination is not an error. Call WaitUntilRouted first.
func (e *Editor) Unbind(ctx context.Context, w BindingRequest, by Actor, durable func(error)) error {
	w.Source, w.Destination = CleanName(w.Source), CleanName(w.Destination)
	return e.edit(ctx, durable, func(c *Catalog) (meta.Txn, error) {
		v, refusal := e.allowBinding(c, w, by)
		if refusal != nil {
			return meta.Txn{}, refusal
		}
		source := v.Exchange(w.Source)
		if source == nil {
			return meta.Txn{}, nil
		}
		edge, exists := source.outgoing.Get(w.edge().key)
		if !exists {
			return meta.Txn{}, nil
		}
		if _, _, refusal := e.destination(v, w); refusal != nil {
			return meta.Txn{}, refusal
		}
		r := e.removalIn(c, v)
		r.guard(edge.key, edge.Revision)
		r.edge(edge)
		return r.txn, nil
	})
}
