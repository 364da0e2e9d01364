package attach

import (
	"cmp"
	"slices"

	"github.com/warrenmq/warren/broker/group"
	"github.com/warrenmq/warren/broker/queue"
	"github.com/warrenmq/warren/store/oplog"
)

// session is the state that one group's Client keeps for a session of this node.
type session struct {
	key             queue.SessionKey
	pending         []pending
	last            uint64 // number of the last batch that was applied
	appliedAtAttach uint64 // the last that the leader had applied at the time of attaching, see unheard.go
	base            uint64 // number of the session's last batch before its numbering restarted, see transient.go
	newest          uint64 // number of its newest batch
	unsent          uint64 // the highest producer sequence number that may not have reached the group
	lostUnsent      uint64 // the same, when the group last forgot the session: see tellUnsent
	identify        []byte // its queue.Identify, see tellAccount
	stale           bool   // the group may know the session under its old numbers
	outdated        bool   // it had deliveries in an earlier era, whose numbers may now mean other messages
	consumers       map[uint32]*consumer
	resume          []queue.Seen // consumers whose missed deliveries the leader is to resend
	unreportedBytes int          // consumed bytes not yet reported to the leader
	asking          bool         // the session is watched, and reports when it has capacity
	ended           bool         // the session has ended, and is dropped once nothing is pending
	leaving         bool         // its Down was submitted to a leader, so it expects to be forgotten
	over            bool         // the group has applied its Down, and ignores its later batches
	unknown         bool         // the group has forgotten the session, which is told to end; none of its batches is submitted any more
	held            uint64       // number of the batch that waits for others, see ending.go; 0: none does
	down            *queue.Down  // a Down in this session's batch that was applied just now
	toldHeard       bool         // the group remembers refusals for this session
	refused         bool         // it has received a refusal since its last queue.Heard
	backlog         *backlog     // of the Client
	waiting         int          // this session's bytes in the backlog
}

// consumer tracks the deliveries to a consumer.
type consumer struct {
	seen uint64 // the last that reached the session
	lost bool   // there may be a gap before the next delivery: the leader must resend
}

// pending is a batch that is not answered.
type pending struct {
	batch    oplog.Batch
	place    uint64 // among all batches of the Client
	applied  bool
	handed   bool                // it was submitted to a leader
	again    bool                // it was submitted more than once
	requests []uint32            // without an answer
	attaches map[uint32]uint32   // the consumer being attached, by request
	detaches map[uint32]uint32   // the consumer being detached, by request
	leaves   []uint32            // the consumers of the channels that it closes
	deletes  []uint32            // the requests that delete a queue
	unheard  map[confirmKey]bool // messages whose answers may be lost, see unheard.go
	down     *queue.Down         // it ends sessions
	cost     int                 // what it counts for in the backlog
}

// addPending keeps a batch until it is answered.
func (s *session) addPending(b oplog.Batch, place uint64) error {
	p := pending{batch: b, place: place, applied: b.From.Seq == 0, cost: len(b.Data) + pendingCost} // batch number 0 is never answered
	s.backlog.note(s, p.cost)
	err := queue.Commands(b.Data, func(command queue.Command) {
		request := queue.RequestOf(command)
		if request != 0 {
			p.requests = append(p.requests, request)
		}
		switch command := command.(type) {
		case *queue.Attach:
			s.consumer(command.Consumer)
			note(&p.attaches, request, command.Consumer)
		case *queue.Detach:
			note(&p.detaches, request, command.Consumer)
		case *queue.Delete:
			p.deletes = append(p.deletes, request)
		case *queue.Leave:
			for _, seen := range command.Seen {
				delete(s.consumers, seen.Consumer)
				p.leaves = append(p.leaves, seen.Consumer)
			}
		case *queue.Down:
			p.down = command
		case *queue.Identify:
			s.identify = queue.Encode(command)
		case *queue.Unsent:
			s.unsent = max(s.unsent, command.Numbers.Highest())
		}
	})
	s.pending = append(s.pending, p)
	return err
}

// tellHeard prepends a queue.Heard to a batch if the group has refused something, so that the group can forget the refusals that the
// session has received. The first one announces that batches may be resubmitted.
func (s *session) tellHeard(b *oplog.Batch) {
	if s.toldHeard && !s.refused || b.From.Seq == 0 || s.key.Node == queue.Forwarders {
		return
	}
	heard := s.heard()
	s.toldHeard, s.refused = true, heard < s.last
	b.Data = append(queue.Encode(&queue.Heard{Seq: heard}), b.Data...)
}

// heard returns the batch number up to which the session has received all answers. A batch with parked messages is answered after later ones.
func (s *session) heard() uint64 {
	for i := range s.pending {
		if p := &s.pending[i]; !p.applied {
			return p.batch.From.Seq - 1
		}
	}
	return s.last
}

func note(of *map[uint32]uint32, request, consumer uint32) {
	if *of == nil {
		*of = map[uint32]uint32{}
	}
	(*of)[request] = consumer
}

func (s *session) consumer(id uint32) *consumer {
	if s.consumers == nil {
		s.consumers = map[uint32]*consumer{}
	}
	con := s.consumers[id]
	if con == nil {
		con = &consumer{}
		s.consumers[id] = con
	}
	return con
}

// resumption returns what a new leader needs to know about the session, and makes its consumers wait for the resent deliveries. A consumer
// whose Attach is unanswered is omitted: the client must first learn that it exists.
func (s *session) resumption() group.ResumingSession {
	coming := map[uint32]bool{}
	list := group.ResumingSession{Key: s.key}
	for _, con := range s.consumers {
		con.lost = true
	}
	for i := range s.pending {
		p := &s.pending[i]
		p.again = p.handed
		for _, id := range p.attaches {
			coming[id] = true
			s.consumer(id).lost = p.handed // if never submitted, it has missed nothing
		}
	}
	for id, con := range s.consumers {
		if !coming[id] {
			list.Seen = append(list.Seen, queue.Seen{Consumer: id, Number: con.seen})
		}
	}
	slices.SortFunc(list.Seen, func(a, b queue.Seen) int { return cmp.Compare(a.Consumer, b.Consumer) })
	return list
}

// filterEvents processes a leader's events, and returns those that are new.
func (s *session) filterEvents(events []group.Event) []group.Event {
	kept := events[:0]
	for i := range events {
		if e := &events[i]; !s.markAnswered(e) && isRepeatedAnswer(e) && !s.awaits(events[i:]) {
			continue
		}
		if s.acceptEvent(&events[i]) {
			kept = append(kept, events[i])
		}
	}
	s.trim()
	return kept
}

// isRepeatedAnswer reports whether an event answers messages of a batch that was already applied.
func isRepeatedAnswer(e *group.Event) bool {
	return (e.Kind == queue.Confirm || e.Kind == queue.Refuse) && e.Redelivered
}

// awaits reports whether the session has not yet received Applied for the batch that the first event belongs to; Applied follows the
// batch's answers. A batch that is submitted twice to one leader is answered twice.
func (s *session) awaits(events []group.Event) bool {
	at := slices.IndexFunc(events, func(e group.Event) bool { return e.Kind == queue.Applied })
	return at < 0 || slices.ContainsFunc(s.pending, func(p pending) bool { return p.batch.From.Seq == events[at].Number && !p.applied })
}

func (s *session) acceptEvent(e *group.Event) bool {
	switch e.Kind {
	case queue.Confirm, queue.Refuse:
		e.Redelivered = false
		s.refused = s.refused || e.Kind == queue.Refuse
	case queue.Deliver:
		return s.delivered(e)
	case queue.Resumed:
		con := s.consumers[e.Consumer]
		if con == nil {
			return false
		}
		con.seen, con.lost = e.Number-1, false
		e.Ready += s.credit(e.Consumer)
	case queue.Cancelled:
		if (s.consumers[e.Consumer] == nil || s.detachesAgain(e.Consumer)) && e.Outcome != queue.TimedOut { // a timeout may concern a basic.get holder
			return false
		}
		delete(s.consumers, e.Consumer)
	case queue.Applied:
		if s.lacksAnswers(e.Number) {
			return false
		}
		s.applied(e.Number)
		e.Number += s.base
	case queue.Answer, queue.Got:
		return s.answered(e)
	}
	return true
}

// detachesAgain reports whether the session submitted a Detach for a consumer to an earlier leader, and still awaits the answer. It is then
// expected that this leader does not know the consumer.
func (s *session) detachesAgain(consumer uint32) bool {
	for i := range s.pending {
		for _, id := range s.pending[i].detaches {
			if id == consumer && s.pending[i].again {
				return true
			}
		}
	}
	return false
}

// delivered reports whether a delivery contains new messages, and trims those already seen.
func (s *session) delivered(e *group.Event) bool {
	con, last := s.consumer(e.Consumer), e.Number+uint64(e.Count)-1
	if con.lost || last <= con.seen {
		return false
	}
	if old := con.seen + 1 - min(e.Number, con.seen+1); old > 0 {
		skip := uint32(old) * e.Stride
		e.Number += old
		e.Count -= uint32(old)
		e.Offset += skip
		e.Data = e.Data[skip:]
		if e.Stream {
			e.Ready += old
		}
	}
	con.seen = last
	return true
}

// credit returns the credit granted to a consumer in batches that are not applied yet.
func (s *session) credit(consumer uint32) (bytes uint64) {
	for i := range s.pending {
		if s.pending[i].applied {
			continue
		}
		_ = queue.Commands(s.pending[i].batch.Data, func(command queue.Command) {
			if credit, ok := command.(*queue.Credit); ok && credit.Consumer == consumer {
				bytes += uint64(credit.Bytes)
			}
		})
	}
	return bytes
}

func (s *session) applied(number uint64) {
	for i := range s.pending {
		p := &s.pending[i]
		if p.batch.From.Seq == number {
			p.applied, s.last, s.down = true, max(s.last, number), p.down
			for _, id := range p.leaves { // a delivery that crossed the Leave has listed them again
				delete(s.consumers, id)
			}
			return
		}
	}
}

// answered records an answer, and reports whether its request was pending.
func (s *session) answered(e *group.Event) bool {
	for i := range s.pending {
		p := &s.pending[i]
		at := slices.Index(p.requests, e.Request)
		if at < 0 {
			continue
		}
		p.requests = slices.Delete(p.requests, at, at+1)
		if slices.Contains(p.deletes, e.Request) {
			p.dropDeletion(e.Request)
		}
		if id, ok := p.detaches[e.Request]; ok {
			delete(s.consumers, id)
		}
		if id, ok := p.attaches[e.Request]; ok {
			delete(p.attaches, e.Request)
			s.attached(id, p.again, e.Outcome)
		}
		return true
	}
	return false
}

// dropDeletion removes an answered Delete from its batch, which may still be resubmitted. The machine would retry it, and delete a queue
// after the client was told that it stays.
func (p *pending) dropDeletion(request uint32) {
	rest, _ := queue.WithoutDeletion(p.batch.Data, request) // already parsed in Propose
	p.keepOnly(rest)
}

// keepOnly replaces the commands of a batch. An emptied batch gets a no-op, so that it keeps its number.
func (p *pending) keepOnly(rest []byte) {
	if len(rest) == 0 {
		rest = queue.Encode(&queue.Credit{})
	}
	p.batch.Data = rest
}

// attached records the answer to an Attach. If the Attach was resubmitted, some of the consumer's deliveries may have been lost.
func (s *session) attached(id uint32, again bool, outcome queue.Outcome) {
	switch {
	case outcome != queue.Done:
		delete(s.consumers, id)
	case again:
		con := s.consumer(id)
		con.lost = true
		s.resume = append(s.resume, queue.Seen{Consumer: id, Number: con.seen})
	}
}

// trim forgets the batches at the front that are answered.
func (s *session) trim() {
	n := 0
	for n < len(s.pending) && s.pending[n].applied && len(s.pending[n].requests) == 0 {
		n++
	}
	for i := range s.pending[:n] {
		s.backlog.note(s, -s.pending[i].cost)
	}
	clear(s.pending[:n])
	s.pending = s.pending[n:]
	if len(s.pending) == 0 {
		s.pending = nil
	}
}

// drop forgets all batches.
func (s *session) drop() {
	s.backlog.note(s, -s.waiting)
	s.pending = nil
}

// forgotten answers all pending batches of a session that the group has forgotten, and marks it as unknown. Only its end is answered as
// done: a client must not conclude that a queue is empty, or an ack applied, when the group was never asked. Unless the session asked to be
// forgotten, it also gets queue.Forgotten.
func (s *session) forgotten(id uint64) (events []group.Event) {
	events = s.answerEnds(id)
	for i := range s.pending {
		p := &s.pending[i]
		for _, request := range p.requests {
			events = append(events, group.Event{Kind: queue.Answer, To: s.key, Request: request, Outcome: queue.Unavailable, Group: id})
		}
		if !p.applied {
			events = append(events, group.Event{Kind: queue.Applied, To: s.key, Number: p.batch.From.Seq + s.base, Group: id})
		}
	}
	if !s.leaving {
		events = append(events, group.Event{Kind: queue.Forgotten, To: s.key, Group: id})
	}
	s.drop()
	s.unknown, s.held = true, 0
	return events
}
