package queue

import (
	"errors"
	"slices"

	"github.com/warrenmq/warren/broker/message"
	"github.com/warrenmq/warren/broker/queue/runs"
	"github.com/warrenmq/warren/store/format"
	"github.com/warrenmq/warren/store/oplog"
)

// A consumer with a small prefetch would wait for an fsync between any two messages. The log of a standalone broker may therefore apply its
// acks before they are on disk (oplog.Batch.Early). A crash then also undoes the deliveries that those acks allowed, and these messages
// must be delivered again with the redelivered flag:
//
//  1. A consumer's first SettleEarly is synced like any command. From then on the machine knows that the consumer acks early.
//  2. Its session settles at most EarlyMax messages ahead of the disk, so at most that many deliveries can be undone.
//  3. An entry that contains only early commands fires no alarms, since they could deliver from other queues. It drops nothing for a length
//     limit, since deliveries would then come from further back. The next Tick does both.
//  4. When such a consumer is lost in a crash, the next EarlyMax messages of its queue are marked redelivered.
//
// A session that polls a queue with basic.get follows the same steps with Get.Early. A reader of a stream needs neither limit nor flags:
// its acks remove nothing, and it ends with the crash.

// EarlyMax is how many messages a consumer may settle ahead of the disk, or a session get from one queue. It is part of the format.
const EarlyMax = 256

// SettleEarly is a Settle that may be applied before it is on the disk. It is for classic queues and streams. From format.V3 on.
type SettleEarly Settle

func (a *SettleEarly) apply(s *Set) {
	if c := s.consumer(a.Consumer); c != nil && c.manual() && !c.getter && c.queue.config.Type == Classic {
		c.early = true
	}
	(*Settle)(a).apply(s)
}

// DownEarly is a Down that may be applied before it is on the disk. It is for a connection of a standalone broker that has no consumer in
// the group and holds none of its messages: it delivers nothing, and after a crash the next start ends the session anyway. From format.V3 on.
type DownEarly Down

func (d *DownEarly) apply(s *Set) { (*Down)(d).apply(s) }

// notePolling records that the current session gets messages from a queue ahead of the disk.
func (s *Set) notePolling(q *queue) {
	s.atLeast(format.V3)
	ses := s.session(s.from)
	if at, known := slices.BinarySearch(ses.polled, q.id); !known && q.config.Type == Classic {
		ses.polled = slices.DeleteFunc(slices.Insert(ses.polled, at, q.id), func(id ID) bool { return s.live(id) == nil })
	}
}

// Expendable reports whether a crash may take a message after its delivery, unless it was confirmed: it is transient, and no queue
// remembers its number or key.
func Expendable(m *message.Message) bool { return m.Flags&(message.FlagPersistent|perRecordFlags) == 0 }

// TakesEarly reports whether a queue is meant to get PublishEarly. A length limit would be enforced late.
func (c *Config) TakesEarly() bool {
	return c.Type == Classic && c.MaxLength == None && c.MaxLengthBytes == None
}

// PublishEarly is Publish for an Expendable message without a confirm, which may be applied before it is on the disk. It delivers no older
// message, so a crash that undoes it leaves nothing to flag. See Config.TakesEarly. From format.V3 on.
func (b *Batch) PublishEarly(channel uint16, targets []ID, m *message.Message) {
	b.publish(publishEarly, channel, 0, targets, m)
}

// isEarly reports whether a command may be applied before it is on the disk.
func isEarly(op Op, command []byte) bool {
	switch op {
	case OpPublish:
		return len(command) > commandHead && command[commandHead]&publishEarly != 0
	case OpGet:
		return command[len(command)-1] == ackEarly
	default:
		return op == OpSettleEarly || op == OpDownEarly
	}
}

// errNotEarly stops the scan in onlyEarly.
var errNotEarly = errors.New("queue: another command")

// onlyEarly reports whether an entry contains at least one early command and no other.
func onlyEarly(e *oplog.Entry) bool {
	for i := range e.Batches {
		data := e.Batches[i].Data
		err := each(data, func(op Op, command []byte) error {
			if !isEarly(op, command) {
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

// flagEarly marks as redelivered the messages that lost consumers may have received without the log recording it. polled names a queue
// once for each lost session that has polled it.
func (s *Set) flagEarly(lost []*consumer, polled []ID) {
	counts := map[ID]uint32{}
	for _, id := range polled {
		if s.live(id) != nil {
			counts[id] += EarlyMax
		}
	}
	for _, c := range lost {
		if c.early && !c.gone && c.prefetch > 0 { // without a prefetch count, acks release no delivery
			counts[c.queue.id] += EarlyMax
		}
	}
	for _, id := range sortedIDs(counts) {
		s.flagNext(s.queues[id], counts[id])
	}
}

// FlagUnlogged marks the messages of a queue as the next start would, and reports whether it has early consumers or pollers. Expired
// messages may be dropped. It is no command: it is for a Set that was read from a directory, and applies no more entries.
func (s *Set) FlagUnlogged(id ID) bool {
	q := s.live(id)
	if q == nil {
		return false
	}
	var polled []ID
	for _, ses := range s.sessions {
		if slices.Contains(ses.polled, id) {
			polled = append(polled, id)
		}
	}
	early := slices.DeleteFunc(slices.Concat(q.consumers, q.detached), func(c *consumer) bool { return !c.early })
	s.flagEarly(early, polled)
	return len(early)+len(polled) > 0
}

// flagNext marks the next n messages as redelivered. They keep their order.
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
