package queue

import "github.com/warrenmq/warren/broker/queue/runs"

// Last is the number of the last batch of a session that was applied; 0 if the session is not known.
func (s *Set) Last(key SessionKey) uint64 {
	if ses := s.sessions[key]; ses != nil {
		return ses.last
	}
	return 0
}

// Oldest returns the lowest session number of each node that has sessions here.
func (s *Set) Oldest() map[uint64]uint64 {
	nodes := map[uint64]uint64{}
	for key := range s.sessions {
		if key.Node == Forwarders || key.Session == NodeRecord {
			continue
		}
		if oldest, ok := nodes[key.Node]; !ok || key.Session < oldest {
			nodes[key.Node] = key.Session
		}
	}
	return nodes
}

// Resume appends the effects that a session missed when it lost the leader or the connection to it. seen lists the consumers that the
// session knows, each with the last delivery it received. Each consumer gets Resumed, followed by its later unacked deliveries under their
// original numbers; an unknown consumer gets Cancelled. The state does not change.
func (s *Set) Resume(key SessionKey, seen []Seen, out []Effect) []Effect {
	ses := s.sessions[key]
	for _, known := range seen {
		var c *consumer
		if ses != nil {
			c = ses.consumers[known.Consumer]
		}
		if c == nil {
			out = append(out, Effect{Kind: Cancelled, To: key, Consumer: known.Consumer})
			continue
		}
		out = c.resume(known.Number+1, out)
	}
	return out
}

// resume appends the consumer's unacked deliveries from number next on. A no-ack consumer has none.
func (c *consumer) resume(next uint64, out []Effect) []Effect {
	at := len(out)
	out = append(out, Effect{Kind: Resumed, To: c.session.key, Consumer: c.id, Number: next})
	if c.noAck {
		out[at].Number = c.next
	}
	bytes := max(c.window, 0)
	c.unacked.From(next, func(chunk *runs.Chunk[deliveryTime]) bool {
		eachFrom(chunk, next, func(number uint64, r runs.Run) {
			bytes += int64(r.Count) * (int64(r.Stride) + DeliveryOverhead)
			out = append(out, c.delivery(number, r, &chunk.Item.Run))
		})
		return true
	})
	out[at].Ready = uint64(bytes)
	return out
}

// eachFrom visits the open messages of a chunk from a number on: as few runs as possible, each with its first number.
func eachFrom[N any](c *runs.Chunk[N], from uint64, visit func(number uint64, r runs.Run)) {
	skip := from - min(from, c.First)
	c.Item.Select(c.Open>>skip<<skip, func(r runs.Run) { visit(c.First+uint64((r.Offset-c.Item.Offset)/r.Stride), r) })
}

// delivery rebuilds the effect of an earlier delivery of messages in one run.
func (c *consumer) delivery(number uint64, r runs.Run, of *runs.Run) Effect {
	e := Effect{
		Kind: Deliver, To: c.session.key, Queue: c.queue.id, Consumer: c.id, Channel: c.channel, NoAck: c.noAck,
		Number: number, Count: r.Count, Index: r.Index, Offset: r.Offset, Stride: r.Stride,
	}
	if c.queue.config.Type == Stream {
		if e.Stream = true; r.Due > 0 {
			e.Ready = uint64(of.Due-1) + uint64((r.Offset-of.Offset)/r.Stride)
		} else {
			e.Ready = c.queue.stream.OffsetOf(&r)
		}
		return e
	}
	e.Redelivered, e.Deliveries, e.Acquired = r.Flags&runs.Redelivered != 0, c.queue.failures(&r), r.Acquired
	return e
}
