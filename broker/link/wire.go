package link

import (
	"github.com/warrenmq/warren/broker/attach"
	"github.com/warrenmq/warren/broker/group"
	"github.com/warrenmq/warren/broker/peers"
	"github.com/warrenmq/warren/broker/queue"
	"github.com/warrenmq/warren/broker/queue/runs"
	"github.com/warrenmq/warren/store/oplog"
)

// A message between nodes is a type byte followed by numbers and strings in the encoding of package peers:
//
//	attach    group, epoch, first session; sessions: node, session, consumers: number, last delivery seen; the group's era as the
//	          sender knows it; 1 if the sender takes bundles. Trailing zeros of these two are left out
//	resume    as attach
//	attached  group, epoch; for each session the number of its last batch
//	refused   group, epoch, the leader or 0. Epoch 0: the sender no longer leads the group
//	propose   group, epoch, revision of the metadata, node, session, number, batch
//	events    group, epoch; node, session, events. A bundle repeats the last three, and may use flagShared
//	took      group, epoch, node, session, bytes
//	again     no fields: earlier messages may have been lost
//	leads     group: the sender has become its leader
//	gone      group, epoch, node, session, 0: the leader can drop its state for the session
const (
	kindAttach   = 1
	kindResume   = 2
	kindAttached = 3
	kindRefused  = 4
	kindPropose  = 5
	kindEvents   = 6
	kindTook     = 7
	kindAgain    = 8
	kindLeads    = 9
	kindGone     = 15
)

type attachMessage struct {
	group, epoch uint64
	first        uint64 // the first session of the node's current life
	era          uint64 // of the group, as the sender knows it
	sessions     []group.ResumingSession
	bundles      bool // the sender takes bundles
}

type proposeMessage struct {
	group uint64
	attach.Proposal
}

type eventsMessage struct {
	group, epoch uint64
	parcels      []group.Parcel
}

type tookMessage struct {
	group, epoch uint64
	key          queue.SessionKey
	bytes        int
}

func appendAttach(dst []byte, kind byte, m *attachMessage) []byte {
	dst = peers.AppendNumbers(append(dst, kind), m.group, m.epoch, m.first, uint64(len(m.sessions)))
	for _, s := range m.sessions {
		dst = peers.AppendNumbers(dst, s.Key.Node, s.Key.Session, uint64(len(s.Seen)))
		for _, seen := range s.Seen {
			dst = peers.AppendNumbers(dst, uint64(seen.Consumer), seen.Number)
		}
	}
	if m.bundles {
		return peers.AppendNumbers(dst, m.era, 1)
	}
	if m.era > 0 {
		dst = peers.AppendNumbers(dst, m.era)
	}
	return dst
}

func appendAttached(dst []byte, id, epoch uint64, last []uint64) []byte {
	return peers.AppendNumbers(peers.AppendNumbers(append(dst, kindAttached), id, epoch, uint64(len(last))), last...)
}

func appendRefused(dst []byte, id, epoch, leader uint64) []byte {
	return peers.AppendNumbers(append(dst, kindRefused), id, epoch, leader)
}

// proposeParts encodes a propose message without copying the batch.
func proposeParts(id, epoch, revision uint64, b *oplog.Batch) [][]byte {
	head := peers.AppendNumbers(append(make([]byte, 0, 64), kindPropose), id, epoch, revision, b.From.Node, b.From.Session, b.From.Seq, uint64(len(b.Data)))
	return [][]byte{head, b.Data}
}

func appendTook(dst []byte, id, epoch uint64, key queue.SessionKey, bytes int) []byte {
	return peers.AppendNumbers(append(dst, kindTook), id, epoch, key.Node, key.Session, uint64(bytes))
}

func appendGone(dst []byte, id, epoch uint64, key queue.SessionKey) []byte {
	return peers.AppendNumbers(append(dst, kindGone), id, epoch, key.Node, key.Session, 0)
}

// Flags of an event.
const (
	flagRedelivered = 1 << iota
	flagNoAck
	flagStream
	flagShared // in place of the records stands the number of an earlier event of the message, whose records begin with them
)

// appendEvent appends an event except for its records, which must follow.
func appendEvent(dst []byte, e *group.Event, flags byte) []byte {
	if e.Redelivered {
		flags |= flagRedelivered
	}
	if e.NoAck {
		flags |= flagNoAck
	}
	if e.Stream {
		flags |= flagStream
	}
	dst = append(dst, byte(e.Kind), byte(e.Outcome), flags)
	return peers.AppendNumbers(dst, uint64(e.Queue), uint64(e.Consumer), uint64(e.Request), uint64(e.Channel), e.Number, uint64(e.Count),
		e.Index, uint64(e.Offset), uint64(e.Stride), uint64(e.Deliveries), uint64(e.Acquired), e.Ready, uint64(len(e.Data)))
}

// reader reads messages.
type reader struct{ *peers.Reader }

func (r reader) key() queue.SessionKey {
	return queue.SessionKey{Node: r.Number(), Session: r.Number()}
}

func (r reader) attach() *attachMessage {
	m := &attachMessage{group: r.Number(), epoch: r.Number(), first: r.Number()}
	for range r.Count(3) {
		s := group.ResumingSession{Key: r.key()}
		for range r.Count(2) {
			s.Seen = append(s.Seen, queue.Seen{Consumer: uint32(r.Number()), Number: r.Number()})
		}
		m.sessions = append(m.sessions, s)
	}
	if len(r.Data) > 0 {
		m.era = r.Number()
	}
	m.bundles = len(r.Data) > 0 && r.Number() == 1
	return m
}

func (r reader) propose() *proposeMessage {
	m := &proposeMessage{group: r.Number()}
	m.Epoch, m.Revision = r.Number(), int64(r.Number())
	m.Batch.From = oplog.Origin{Node: r.Number(), Session: r.Number(), Seq: r.Number()}
	m.Batch.Data = r.Bytes()
	return m
}

func (r reader) took() *tookMessage {
	return &tookMessage{group: r.Number(), epoch: r.Number(), key: r.key(), bytes: int(r.Number())}
}

func (r reader) events() *eventsMessage {
	m := &eventsMessage{group: r.Number(), epoch: r.Number()}
	records := make([][]byte, 0, 64) // of the events so far
	for !r.Bad && (m.parcels == nil || len(r.Data) > 0) {
		p := group.Parcel{To: r.key(), Events: make([]group.Event, r.Count(16))}
		for i := range p.Events {
			e := &p.Events[i]
			e.Group, e.To = m.group, p.To
			r.event(e, records)
			records = append(records, e.Data)
		}
		m.parcels = append(m.parcels, p)
	}
	return m
}

func (r reader) event(e *group.Event, earlier [][]byte) {
	e.Kind, e.Outcome = queue.Kind(r.Byte()), queue.Outcome(r.Byte())
	flags := r.Byte()
	e.Redelivered, e.NoAck, e.Stream = flags&flagRedelivered != 0, flags&flagNoAck != 0, flags&flagStream != 0
	e.Queue, e.Consumer, e.Request = queue.ID(r.Number()), uint32(r.Number()), uint32(r.Number())
	e.Channel, e.Number, e.Count = uint16(r.Number()), r.Number(), uint32(r.Number())
	e.Index, e.Offset, e.Stride = r.Number(), uint32(r.Number()), uint32(r.Number())
	e.Deliveries, e.Acquired, e.Ready = uint32(r.Number()), uint32(r.Number()), r.Number()
	if flags&flagShared != 0 {
		e.Data = r.shared(earlier)
	} else {
		e.Data = r.Bytes()
	}
	r.Bad = r.Bad || !validEvent(e)
}

// shared reads a reference to the records of an earlier event.
func (r reader) shared(earlier [][]byte) []byte {
	length, event := r.Number(), r.Number()
	if event >= uint64(len(earlier)) || length > uint64(len(earlier[event])) {
		r.Bad = true
		return nil
	}
	return earlier[event][:length:length]
}

// unreadable is the wire value for queue.Unavailable, a group's answer to a Get whose message it cannot read. Nodes of every version drop a
// message that contains Unavailable, with all its events. No other answer has the outcome TimedOut.
const unreadable = queue.TimedOut

// replaceOutcome replaces the outcome from with to in all answers.
func replaceOutcome(events []group.Event, from, to queue.Outcome) {
	for i := range events {
		if e := &events[i]; e.Kind == queue.Answer && e.Outcome == from {
			e.Outcome = to
		}
	}
}

// validEvent reports whether an event is of a kind that groups send, and its records match its count and stride.
func validEvent(e *group.Event) bool {
	if e.Kind < queue.Deliver || e.Kind > queue.Active || e.Outcome > queue.TimedOut || e.Number+uint64(e.Count) < e.Number {
		return false
	}
	if e.Kind != queue.Deliver && e.Kind != queue.Got {
		return len(e.Data) == 0
	}
	return e.Count > 0 && e.Stride > runs.RecordGap && uint64(len(e.Data)) == uint64(e.Count)*uint64(e.Stride)-runs.RecordGap
}
