package queue

import "slices"

// A session of a cluster may hand in a batch again, because it has not heard how it went. What was taken is in the queue, or was;
// what was refused left no trace. So the machine remembers refusals until the session has heard of them.

// refusal is messages of a batch that were refused. One without any says that nothing is known of this batch and those before it: they came
// before the upgrade to format.V3 was finalised.
type refusal struct {
	seq     uint64 // of the batch
	channel uint16
	first   uint64
	count   uint32
}

// apply begins to remember for a session, and forgets what it has heard.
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

// remember notes that messages of the session at hand were refused.
func (s *Set) remember(channel uint16, number uint64, count uint32) {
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

// remembers reports whether what was refused of a batch is known.
func (ses *session) remembers(seq uint64) bool {
	return ses.asksAgain && (len(ses.refusals) == 0 || ses.refusals[0].count > 0 || ses.refusals[0].seq < seq)
}

// wasRefused reports whether a message of the batch at hand was refused when it came first.
func (ses *session) wasRefused(seq uint64, channel uint16, number uint64) bool {
	for _, r := range ses.refusals {
		if r.seq == seq && r.channel == channel && number >= r.first && number-r.first < uint64(r.count) {
			return true
		}
	}
	return false
}

// publishedAgain answers for a run of a batch that was applied before, but for messages that wait.
func (s *Set) publishedAgain(p *publish, number uint64, count uint32) uint64 {
	ses := s.sessions[s.from]
	knows := ses != nil && ses.remembers(s.seq)
	waiting := s.parked.batches[batchKey{s.from, s.seq}] > 0
	all := taken
	if !knows && s.refuses(p) { // nobody knows how it went: refused promises nothing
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
