package queue

import (
	"github.com/warrenmq/warren/store/format"
)

// A batch that comes again was applied before, and its answers may be lost. Publishes answer for themselves, see respond;
// here is what the other commands say.

// answerAgain answers a command of a batch that was applied before, as far as the state shows how it went.
func (s *Set) answerAgain(c Command) {
	switch c := c.(type) {
	case *Attach:
		s.answer(c.Request, s.attachedAlready(c), 0)
	case *Detach:
		s.answerFor(c.Consumer, c.Request, Done, 0)
	case *Get:
		s.getAgain(c)
	case *Delete:
		if s.live(c.Queue) != nil {
			c.apply(s) // it was refused, or the queue has come back: whoever asks still waits
			return
		}
		s.answer(c.Request, Done, 0)
	case *Declare, *Down, *Leave:
		s.answer(RequestOf(c), Done, 0)
	case *Purge:
		outcome := Done
		if s.live(c.Queue) == nil {
			outcome = NoQueue
		}
		s.answer(c.Request, outcome, 0)
	}
}

// Without returns how a request ends if its group is gone, and all queues in it.
func Without(c Command) Outcome {
	switch c.(type) {
	case *Attach, *Get, *Purge:
		return NoQueue
	}
	return Done
}

// attachedAlready tells what became of an Attach. Where nothing stands in the consumer's way now, there was no queue then: whoever asked finds out that
// there is one, and asks anew. Before format.V3 an exclusive consumer was blamed.
func (s *Set) attachedAlready(a *Attach) Outcome {
	if s.consumer(a.Consumer) != nil {
		return Done
	}
	if q := s.live(a.Queue); q != nil && (s.format < format.V3 || q.inUse(a.Exclusive && q.config.Type == Classic)) {
		return ExclusiveUse
	}
	return NoQueue
}

// getAgain gives the message that a holder has in its hands. What was taken without acknowledgement is gone.
func (s *Set) getAgain(g *Get) {
	c := s.consumer(g.Consumer)
	if c == nil || !c.getter || c.queue.id != g.Queue || c.unacked.Len() == 0 {
		s.answer(g.Request, s.gotNothing(g), 0)
		return
	}
	number, _ := c.unacked.First()
	held, _ := c.unacked.Front()
	s.got(c, g, number, held.Item.Part(uint32(number-held.First), 1), false)
}

// gotNothing tells why.
func (s *Set) gotNothing(g *Get) Outcome {
	switch q := s.live(g.Queue); {
	case q == nil:
		return NoQueue
	case q.config.SingleActive && q.config.Type == Quorum:
		return SingleActive
	}
	return Empty
}
