package attach

import (
	"cmp"
	"slices"

	"github.com/warrenmq/warren/broker/group"
	"github.com/warrenmq/warren/broker/queue"
	"github.com/warrenmq/warren/store/oplog"
)

// session is a session of this node, as the Client of one group knows it.
type session struct {
	key       queue.SessionKey
	pending   []pending
	last      uint64 // number of the last batch that was applied
	doubted   uint64 // and of the last that the leader had applied at the attachment, see unheard.go
	base      uint64 // number of the session's last batch before its numbers began anew, see transient.go
	newest    uint64 // and of its last one
	stale     bool   // the group may know the session under its old numbers
	outdated  bool   // it has had deliveries in an era before: their numbers may stand for other messages now
	consumers map[uint32]*consumer
	resume    []queue.Seen // consumers of which the leader is to say again what they lack
	owed      int          // bytes that the leader was not told of yet, as taken
	asking    bool         // the session is watched: it says when it has room
	ended     bool         // the session has ended: it goes once nothing of it is pending
	leaving   bool         // a leader was given its end: that the group forgets it is what it has asked for
	unknown   bool         // the group has forgotten the session, which is told to end: nothing of it is handed in any more
	held      uint64       // number of the batch that waits for others, see ending.go; 0: none does
	down      *queue.Down  // it was applied just now, and was this session's
	toldHeard bool         // the group remembers for it what it refuses
	refused   bool         // it has heard of a refusal since it told the group what it has heard
	backlog   *backlog     // of the Client
	waiting   int          // what of it is this session's
}

// consumer is how far the deliveries to a consumer have come.
type consumer struct {
	seen uint64 // the last that reached the session
	lost bool   // what comes next may have a gap before it: the leader is to say again
}

// pending is a batch that is not answered.
type pending struct {
	batch    oplog.Batch
	place    uint64 // among all batches of the Client
	applied  bool
	handed   bool              // some leader was given it
	again    bool              // it was handed in more than once
	requests []uint32          // without an answer
	attaches map[uint32]uint32 // the consumer that begins, by request
	detaches map[uint32]uint32 // the consumer that ends, by request
	deletes  []uint32          // the requests that delete a queue
	unheard  map[numbered]bool // messages whose answers may be lost, see unheard.go
	down     *queue.Down       // it ends sessions
	cost     int               // what it counts for in the backlog
}

// note keeps a batch until it is answered.
func (s *session) note(b oplog.Batch, place uint64) error {
	p := pending{batch: b, place: place, applied: b.From.Seq == 0, cost: len(b.Data) + pendingCost} // 0 is answered by nobody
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
			}
		case *queue.Down:
			p.down = command
		}
	})
	s.pending = append(s.pending, p)
	return err
}

// tellHeard says in front of a batch up to where its session has heard the answers, if the group has refused something: then it
// need not remember that any longer. The first time it says that batches may come again.
func (s *session) tellHeard(b *oplog.Batch) {
	if s.toldHeard && !s.refused || b.From.Seq == 0 || s.key.Node == queue.Forwarders {
		return
	}
	heard := s.heard()
	s.toldHeard, s.refused = true, heard < s.last
	b.Data = append(queue.Encode(&queue.Heard{Seq: heard}), b.Data...)
}

// heard returns the number up to which the session has heard all answers. A batch whose messages wait for their queue is answered behind
// later ones.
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

// resumption returns what a new leader has to know of the session. Its consumers wait for what is said again. One whose Attach is
// not answered is not among them: the client must hear first that it is there.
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
			s.consumer(id).lost = p.handed // else nobody has told it anything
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

// take lets in what is new of a leader's events, and gives that.
func (s *session) take(events []group.Event) []group.Event {
	kept := events[:0]
	for i := range events {
		if e := &events[i]; !s.hears(e) && saidAgain(e) && !s.awaits(events[i:]) {
			continue
		}
		if s.takes(&events[i]) {
			kept = append(kept, events[i])
		}
	}
	s.trim()
	return kept
}

// saidAgain reports whether an event answers messages of a batch that was applied before.
func saidAgain(e *group.Event) bool {
	return (e.Kind == queue.Confirm || e.Kind == queue.Refuse) && e.Redelivered
}

// awaits reports whether nobody has heard yet that the batch was applied that the first event is about: that it was comes behind
// its answers. Handed in twice to one leader, a batch is answered twice.
func (s *session) awaits(events []group.Event) bool {
	at := slices.IndexFunc(events, func(e group.Event) bool { return e.Kind == queue.Applied })
	return at < 0 || slices.ContainsFunc(s.pending, func(p pending) bool { return p.batch.From.Seq == events[at].Number && !p.applied })
}

func (s *session) takes(e *group.Event) bool {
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
		if (s.consumers[e.Consumer] == nil || s.detachesAgain(e.Consumer)) && e.Outcome != queue.TimedOut { // which may be about what was got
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

// detachesAgain reports whether the session itself has ended a consumer with a leader before, and waits for the answer. That this leader
// does not know the consumer is no news then.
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

// delivered reports whether a delivery has something new, and cuts off what is not.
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

// credit is what a consumer was given back in batches that are not applied.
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
			return
		}
	}
}

// answered notes an answer, and tells whether anybody waits for it.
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

// dropDeletion takes a deletion that is answered out of its batch, which may still be handed in again. The machine would try it anew, and
// delete a queue of which the client has heard that it stays.
func (p *pending) dropDeletion(request uint32) {
	rest, _ := queue.WithoutDeletion(p.batch.Data, request) // which was read when it came
	p.keepOnly(rest)
}

// keepOnly replaces the commands of a batch. One without any keeps its number.
func (p *pending) keepOnly(rest []byte) {
	if len(rest) == 0 {
		rest = queue.Encode(&queue.Credit{})
	}
	p.batch.Data = rest
}

// attached notes that a consumer is there. If that was said before, some of its deliveries may be lost.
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

// forgotten answers everything for a session that the group no longer knows, from now on. Its end is all that is done: nobody may take a queue
// for empty, or an acknowledgement for taken, because nobody was asked. Unless it has asked to be forgotten, it hears that it was.
func (s *session) forgotten(id uint64) (events []group.Event) {
	events = s.answerEnds(id)
	for i := range s.pending {
		p := &s.pending[i]
		for _, request := range p.requests {
			events = append(events, group.Event{Effect: queue.Effect{Kind: queue.Answer, To: s.key, Request: request, Outcome: queue.Unavailable}, Group: id})
		}
		if !p.applied {
			events = append(events, group.Event{Effect: queue.Effect{Kind: queue.Applied, To: s.key, Number: p.batch.From.Seq + s.base}, Group: id})
		}
	}
	if !s.leaving {
		events = append(events, group.Event{Effect: queue.Effect{Kind: queue.Forgotten, To: s.key}, Group: id})
	}
	s.drop()
	s.unknown, s.held = true, 0
	return events
}
