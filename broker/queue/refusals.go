package queue

import "slices"

// In a cluster, a session resubmits a batch whose outcome it has not received. An accepted message is or was in the queue, but a refused
// one leaves no trace. The machine therefore remembers refusals until the session reports that it has received them.

// refusal is a range of refused messages in a batch. One with count 0 marks this batch and all earlier ones as having unknown outcomes:
// they were applied before the upgrade to format.V3 was finalised.
type refusal struct {
	seq     uint64 // of the batch
	channel uint16
	first   uint64
	count   uint32
}

// apply starts recording refusals for a session, and drops those that it has received.
func (h *Heard) apply(s *Set) {
	ses := s.session(s.from)
	if !ses.asksAgain && h.Seq+1 < s.seq {
		ses.refusals = []refusal{{seq: s.seq - 1}}
	}
	ses.asksAgain = true
	ses.refusals = slices.DeleteFunc(ses.refusals, func(r refusal) bool { return r.seq <= h.Seq })
	if len(ses.refusals) == 0 {
		ses.refusals = nil
	}
}

// recordRefusal records that messages of the current session were refused.
func (s *Set) recordRefusal(channel uint16, number uint64, count uint32) {
	ses := s.sessions[s.from]
	if ses == nil || !ses.asksAgain {
		return
	}
	if n := len(ses.refusals); n > 0 {
		if r := &ses.refusals[n-1]; r.seq == s.seq && r.channel == channel && r.first+uint64(r.count) == number {
			r.count += count
			return
		}
	}
	ses.refusals = append(ses.refusals, refusal{s.seq, channel, number, count})
}

// remembers reports whether the refusals of a batch are known.
func (ses *session) remembers(seq uint64) bool {
	return ses.asksAgain && (len(ses.refusals) == 0 || ses.refusals[0].count > 0 || ses.refusals[0].seq < seq)
}

// wasRefused reports whether a message was refused when its batch was first applied.
func (ses *session) wasRefused(seq uint64, channel uint16, number uint64) bool {
	for _, r := range ses.refusals {
		if r.seq == seq && r.channel == channel && number >= r.first && number-r.first < uint64(r.count) {
			return true
		}
	}
	return false
}

// publishedAgain repeats the answer for a run of an already applied batch, except for messages that are parked.
func (s *Set) publishedAgain(p *publish, number uint64, count uint32) uint64 {
	ses := s.sessions[s.from]
	knows := ses != nil && ses.remembers(s.seq)
	waiting := s.parked.batches[batchKey{s.from, s.seq}] > 0
	all := taken
	if !knows && s.refuses(p) { // the outcome is unknown, and a nack promises nothing
		all = refused
	}
	if !waiting && (!knows || len(ses.refusals) == 0) {
		return s.respond(p, number, count, all)
	}
	for range count {
		one := all
		switch {
		case waiting && s.awaits(p.channel, number):
			one = waits
		case knows && ses.wasRefused(s.seq, p.channel, number):
			one = refused
		}
		number = s.respond(p, number, 1, one)
	}
	return number
}
