package queue

import (
	"github.com/warrenmq/warren/broker/message"
	"github.com/warrenmq/warren/broker/queue/runs"
	"github.com/warrenmq/warren/store/format"
)

// applyPublish puts the messages of a command into its queues: as one run if they are alike, else run by run.
func (s *Set) applyPublish(p *publish) error {
	if err := s.publishAll(p); err != nil || p.again {
		return err
	}
	for i := range len(p.targets) / 8 {
		if q := s.queues[p.target(i)]; q != nil {
			s.processQueue(q)
		}
	}
	return nil
}

func (s *Set) publishAll(p *publish) error {
	if p.stride == 0 {
		return s.publishEach(p)
	}
	var h message.Head
	if uint64(len(p.records)) != uint64(p.stride)*uint64(p.count) {
		return ErrCommand
	}
	if stride, err := readHead(p.records, &h); err != nil || stride != p.stride {
		return ErrCommand
	}
	s.publishRun(p, p.number, &h, runs.Run{Index: s.index, Offset: p.at + runs.RecordGap, Stride: p.stride, Count: p.count})
	return nil
}

// readHead reads the head of the first record in records, and returns the distance to the next one.
func readHead(records []byte, h *message.Head) (stride uint32, err error) {
	if len(records) < runs.RecordGap || uint64(len(records)) < runs.RecordGap+uint64(le.Uint32(records)) {
		return 0, ErrCommand
	}
	stride = runs.RecordGap + le.Uint32(records)
	if err := message.ParseHead(records[runs.RecordGap:stride], h); err != nil {
		return 0, ErrCommand
	}
	if uint64(h.Size)+uint64(h.Properties) > uint64(stride) {
		return 0, ErrCommand
	}
	return stride, nil
}

// publishEach publishes records that are not all alike, and merges adjacent ones that are into runs.
func (s *Set) publishEach(p *publish) error {
	var first, h message.Head
	var r runs.Run
	number := p.number
	at, count := p.at, uint32(0)
	for rest := p.records; len(rest) > 0; count++ {
		stride, err := readHead(rest, &h)
		if err != nil {
			return err
		}
		if r.Count > 0 && r.Stride == stride && alike(&first, &h) {
			r.Count++
		} else {
			number = s.publishRun(p, number, &first, r)
			first, r = h, runs.Run{Index: s.index, Offset: at + runs.RecordGap, Stride: stride, Count: 1}
		}
		at += stride
		rest = rest[stride:]
	}
	if count != p.count {
		return ErrCommand
	}
	s.publishRun(p, number, &first, r)
	return nil
}

// alike reports whether two neighbours may share a run.
func alike(a, b *message.Head) bool {
	return a.Flags == b.Flags && a.Flags&perRecordFlags == 0 && a.Priority == b.Priority && a.Size == b.Size &&
		a.Properties == b.Properties && a.Expiration == b.Expiration
}

// publishRun puts one run into all targets and confirms or nacks it. It returns the number of the next message.
func (s *Set) publishRun(p *publish, number uint64, h *message.Head, r runs.Run) uint64 {
	if r.Count == 0 {
		return number
	}
	if p.again {
		return s.publishedAgain(p, number, r.Count)
	}
	if p.shared {
		r.ShareAmong(len(p.targets) / 8)
	}
	if s.mayRefuse(p, h, r.Count) {
		return s.publishSingly(p, number, h, r)
	}
	s.countPublished(p, h, &r)
	careful := s.refuses(p)
	all := taken
	for i := range len(p.targets) / 8 {
		id := p.target(i)
		q := s.queues[id]
		if q == nil {
			all = s.parkRun(p, id, number, r, all)
			continue
		}
		s.enqueue(p, q, h, r)
		if careful { // the next run's limit check depends on the result
			s.processQueue(q)
		}
	}
	return s.respond(p, number, r.Count, all)
}

// publishResult is the combined result of a publish over all its target queues.
type publishResult uint8

const (
	taken   publishResult = iota
	refused               // by at least one queue
	waits                 // parked for a queue, which will answer later
)

// respond confirms or nacks messages unless they are parked, and returns the number of the next message.
//
// A batch that was already applied is answered again, since the first answer may have been lost. The repeated answer has Redelivered set,
// so that a session that received the first one does not count both.
func (s *Set) respond(p *publish, number uint64, count uint32, all publishResult) uint64 {
	if all == refused && !p.confirm && p.waited != nil && s.takeConfirm(p.waited) {
		p.confirm, number = true, p.waited.number
	}
	if !p.confirm {
		return 0
	}
	switch all {
	case refused:
		if !p.again {
			s.recordRefusal(p.channel, number, count)
		}
		s.emit(Effect{Kind: Refuse, To: s.from, Channel: p.channel, Number: number, Count: count, Redelivered: p.again})
	case taken:
		if p.waited != nil && s.transferConfirm(p.waited) {
			break
		}
		s.confirm(p, number, count)
	}
	return number + uint64(count)
}

// confirm confirms messages. From format.V3 on, it extends the last effect if that confirms the ones before them in the same command.
// Confirms of different batches must stay apart: a route counts each for one batch.
func (s *Set) confirm(p *publish, number uint64, count uint32) {
	if n := len(s.out); n > 0 && n == p.confirmEnd && s.format >= format.V3 {
		if last := &s.out[n-1]; last.Number+uint64(last.Count) == number {
			last.Count += count
			return
		}
	}
	s.emit(Effect{Kind: Confirm, To: s.from, Channel: p.channel, Number: number, Count: count, Redelivered: p.again})
	p.confirmEnd = len(s.out)
}

// enqueue makes r ready in q.
func (s *Set) enqueue(p *publish, q *queue, h *message.Head, r runs.Run) {
	q.stats.Published += uint64(r.Count)
	doubtful := h.Flags&message.FlagLetter != 0 && s.format >= format.V3 && q.letters.mayHaveForgotten(&h.Letter)
	switch {
	case q.deleted || q.checkAndRecordRepeat(h, r.Index, s.format, s.unsent(p, h)):
		return
	case q.config.Type == Relay:
		s.relay(q, h, r)
		return
	case q.config.Type == Stream:
		s.appendToStream(q, h, r)
		return
	case h.Flags&message.FlagDedup != 0 && q.config.Dedup:
		r.Flags |= runs.Dedup
		q.ownExtras()
		q.keys.Hold(h.Dedup, r.Place())
	}
	r.Size = q.size(h)
	r.Priority = q.lane(h)
	if h.Flags&message.FlagPersistent != 0 {
		r.Flags |= runs.Persistent
	}
	if h.Flags&message.FlagRedelivered != 0 || doubtful {
		r.Flags |= runs.Redelivered
	}
	if h.Flags&message.FlagCounts != 0 {
		r.Deliveries = h.Deliveries
		if r.Deliveries > 0 {
			r.Flags |= runs.Redelivered
		}
	}
	r.Expires = s.deadline(q, h)
	s.retainBytes(&r)
	if s.dropsNewMessages(q) {
		s.deadLetter(q, r, ExpiredTTL)
		return
	}
	s.add(q, r)
}

// dropsNewMessages reports whether a classic queue with a length limit drops new messages: its TTL is zero, and messages from before the
// TTL was set are still waiting for a consumer. New ones queued after them would count toward the limit and push them out. From format.V3
// on.
func (s *Set) dropsNewMessages(q *queue) bool {
	c := q.config
	if c.MessageTTLMs != 0 || c.DeadLetter || c.Type != Classic || c.MaxLength == None && c.MaxLengthBytes == None || s.format < format.V3 {
		return false
	}
	r, _ := q.front()
	return r != nil && !s.over(r)
}

// size is the bytes that a message counts for. In a quorum queue this includes its properties.
func (q *queue) size(h *message.Head) uint32 {
	if q.config.Type == Quorum {
		return h.Size + h.Properties
	}
	return h.Size
}

// TTLMax keeps deadlines from overflowing.
const TTLMax = 1 << 60

// deadline returns when a message that arrives now expires, by the shorter of its own TTL and the queue's.
func (s *Set) deadline(q *queue, h *message.Head) int64 {
	ttl := q.config.MessageTTLMs
	if h.Flags&message.FlagExpiration != 0 && (ttl == None || h.Expiration < uint64(ttl)) {
		ttl = int64(min(h.Expiration, TTLMax))
	}
	if ttl == None {
		return 0
	}
	return max(s.now+min(ttl, TTLMax), 1)
}

// NeedsRoom reports whether a message that no consumer has room for may be dropped or refused at once, or push another out.
func (c *Config) NeedsRoom() bool {
	return c.Type != Stream && (c.MaxLength != None || c.MaxLengthBytes != None || c.MessageTTLMs == 0)
}

// refuses reports whether any target is configured in a way that can reject publishes.
func (s *Set) refuses(p *publish) bool {
	for i := range len(p.targets) / 8 {
		if q := s.queues[p.target(i)]; q != nil && (q.refuses() || q.config.Dedup && !q.deleted) {
			return true
		}
	}
	return false
}

// mayRefuse reports whether any target could reject one of count messages.
func (s *Set) mayRefuse(p *publish, h *message.Head, count uint32) bool {
	for i := range len(p.targets) / 8 {
		if q := s.queues[p.target(i)]; q != nil && (q.wouldReject(h, count) || q.deleted && s.reroutes(s.from)) {
			return true
		}
	}
	return false
}

// refuses reports whether the queue rejects publishes when it is full.
func (q *queue) refuses() bool {
	return q.config.Overflow != DropHead && !q.deleted && (q.config.MaxLength != None || q.config.MaxLengthBytes != None)
}

// wouldReject reports whether the queue would reject the last of count messages.
func (q *queue) wouldReject(h *message.Head, count uint32) bool {
	if q.isRepeat(h) {
		return false
	}
	if q.duplicate(h) {
		return true
	}
	if !q.refuses() {
		return false
	}
	c := q.config
	return c.MaxLength != None && q.limited()+int64(count) > c.MaxLength ||
		c.MaxLengthBytes != None && q.limitedBytes()+int64(count)*int64(q.size(h)) > c.MaxLengthBytes
}

// publishSingly is publishRun message by message, for queues whose limit depends on the message before.
func (s *Set) publishSingly(p *publish, number uint64, h *message.Head, r runs.Run) uint64 {
	for r.Count > 0 {
		one := r.Take(1)
		all := s.checkAdmission(p, h)
		if all != refused {
			s.countPublished(p, h, &one)
		}
		for i := range len(p.targets) / 8 {
			id := p.target(i)
			switch q := s.queues[id]; {
			case q == nil:
				all = s.parkRun(p, id, number, one, all)
			case q.wouldReject(h, 1):
				s.refuseFull(q, h, one)
			default:
				s.enqueue(p, q, h, one)
				s.processQueue(q)
			}
		}
		number = s.respond(p, number, 1, all)
	}
	return number
}

// checkAdmission returns refused if any target rejects the message, otherwise taken.
func (s *Set) checkAdmission(p *publish, h *message.Head) publishResult {
	for i := range len(p.targets) / 8 {
		if q := s.queues[p.target(i)]; q != nil && (q.wouldReject(h, 1) && !s.confirmsRejectedLetter(q, h) || q.deleted && s.reroutes(s.from)) {
			return refused
		}
	}
	return taken
}

// confirmsRejectedLetter reports whether a letter is confirmed even though the queue rejects it, because the queue dead-letters it or
// already has a message with its deduplication key. After a nack the forwarder would retry it endlessly, and each retry would dead-letter
// another copy. From format.V3 on.
func (s *Set) confirmsRejectedLetter(q *queue, h *message.Head) bool {
	return s.format >= format.V3 && h.Flags&message.FlagLetter != 0 &&
		(q.duplicate(h) || q.config.Overflow == RejectPublishDLX && q.config.DeadLetter)
}

// refuseFull refuses a message for a full queue, and dead-letters it if the policy says so.
func (s *Set) refuseFull(q *queue, h *message.Head, one runs.Run) {
	if s.confirmsRejectedLetter(q, h) {
		q.recordLetter(&h.Letter, s.index, s.format)
	}
	s.refuse(q, h)
	if q.config.Overflow != RejectPublishDLX && !q.duplicate(h) {
		return
	}
	one.Size = q.size(h)
	one.Priority = q.lane(h)
	s.retainBytes(&one)
	s.deadLetter(q, one, MaxLength)
}
