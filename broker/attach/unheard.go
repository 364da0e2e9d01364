package attach

import (
	"github.com/warrenmq/warren/broker/group"
	"github.com/warrenmq/warren/broker/queue"
)

// A batch with some parked messages is answered in parts, and queue.Applied comes with the last. If the node reattaches between the parts,
// the first may be lost, and is repeated only when the batch is applied again. A batch from before the attachment therefore counts as
// applied only once each of its messages has been answered since.

// confirmKey identifies a message that is to be confirmed.
type confirmKey struct {
	channel uint16
	number  uint64
}

// noteUnheard records the messages of the batches up to last that the leader has applied without the session having received Applied.
func (s *session) noteUnheard(last uint64) {
	if n := len(s.pending); n > 0 && s.key.Node == queue.Forwarders { // the leader does not count its batches, and may have applied all
		last = s.pending[n-1].batch.From.Seq
	}
	s.appliedAtAttach = last
	for i := range s.pending {
		p := &s.pending[i]
		if p.unheard = nil; p.applied || p.batch.From.Seq > last {
			continue
		}
		p.unheard = map[confirmKey]bool{}
		_ = queue.Publishes(p.batch.Data, func(channel uint16, number uint64, count uint32) { // the machine has already parsed it
			for n := range uint64(count) {
				p.unheard[confirmKey{channel, number + n}] = true
			}
		})
	}
}

// markAnswered removes the messages that an event answers from the unheard sets, and reports whether it found any.
func (s *session) markAnswered(e *group.Event) bool {
	if e.Kind != queue.Confirm && e.Kind != queue.Refuse {
		return false
	}
	for i := 0; i < len(s.pending) && s.pending[i].batch.From.Seq <= s.appliedAtAttach; i++ {
		unheard := s.pending[i].unheard
		before := len(unheard)
		for n := uint64(0); n < uint64(e.Count) && len(unheard) > 0; n++ {
			delete(unheard, confirmKey{e.Channel, e.Number + n})
		}
		if len(unheard) < before {
			return true
		}
	}
	return false
}

// lacksAnswers reports whether a batch still has unheard messages.
func (s *session) lacksAnswers(seq uint64) bool {
	for i := 0; i < len(s.pending) && seq <= s.appliedAtAttach; i++ {
		if p := &s.pending[i]; p.batch.From.Seq == seq {
			return len(p.unheard) > 0
		}
	}
	return false
}
