package queue

import (
	"errors"

	"github.com/warrenmq/warren/broker/queue/runs"
	"github.com/warrenmq/warren/store/oplog"
)

// A consumer with a small prefetch would wait for a sync between every two messages. So the log of a broker that is alone may apply its
// acknowledgements before they are on the disk (oplog.Batch.Early). A crash then takes back the deliveries that they made room for, too, and
// those messages have to come again with the flag redelivered:
//
//  1. The first SettleEarly of a consumer is synced like any command. From then on the machine knows what to expect of it.
//  2. Its session lets no more than EarlyMax messages be settled ahead of the disk, so no more than that can be delivered.
//  3. An entry of nothing but SettleEarly lets no alarm go off, which could deliver from other queues. That is left to the Tick.
//  4. When such a consumer is lost in a crash, the next EarlyMax messages of its queue are flagged.

// EarlyMax is how many messages a consumer may settle ahead of the disk. It is part of the format.
const EarlyMax = 256

// SettleEarly is a Settle that may be applied before it is on the disk. It is for classic queues. From format.V3 on.
type SettleEarly Settle

func (a *SettleEarly) apply(s *Set) {
	if c := s.consumer(a.Consumer); c != nil && c.manual() && !c.getter && c.queue.config.Type == Classic {
		c.early = true
	}
	(*Settle)(a).apply(s)
}

// errNotEarly ends the search of onlyEarly.
var errNotEarly = errors.New("queue: another command")

// onlyEarly reports whether an entry has no other commands than SettleEarly, and some of these.
func onlyEarly(e *oplog.Entry) bool {
	for i := range e.Batches {
		data := e.Batches[i].Data
		err := each(data, func(op Op, _ []byte) error {
			if op != OpSettleEarly {
				return errNotEarly
			}
			return nil
		})
		if err != nil || len(data) == 0 {
			return false
		}
	}
	return len(e.Batches) > 0
}

// flagEarly flags the messages that lost consumers may have been given without a record.
func (s *Set) flagEarly(lost []*consumer) {
	counts := map[ID]uint32{}
	for _, c := range lost {
		if c.early && !c.gone {
			counts[c.queue.id] += EarlyMax
		}
	}
	for _, id := range sortedIDs(counts) {
		s.flagNext(s.queues[id], counts[id])
	}
}

// flagNext flags the n messages that are to be delivered next. They keep their places.
func (s *Set) flagNext(q *queue, n uint32) {
	var next []runs.Run
	for s.expire(q); n > 0; s.expire(q) {
		r, from := q.front()
		if r == nil {
			break
		}
		taken := q.takeFront(from, min(n, r.Count))
		next, n = append(next, taken), n-taken.Count
	}
	for _, r := range next {
		r.Flags |= runs.Redelivered
		q.putBack(r)
	}
}
