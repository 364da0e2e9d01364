package queue

import (
	"github.com/warrenmq/warren/store/format"
)

// A resubmitted batch may have been applied already, and its answers may have been lost. Publishes are answered again in respond; this file
// answers the other commands.

// answerAgain answers a command of an already applied batch. It infers the outcome from the current state as far as possible.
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
			c.apply(s) // it was refused, or the queue was recreated: the requester is still waiting
			return
		}
		s.answer(c.Request, Done, 0)
	case *Declare, *Down, *DownEarly, *Leave:
		s.answer(RequestOf(c), Done, 0)
	case *Purge:
		outcome := Done
		if s.live(c.Queue) == nil {
			outcome = NoQueue
		}
		s.answer(c.Request, outcome, 0)
	}
}

// Without returns the outcome of a request whose group is gone, along with all its queues.
func Without(c Command) Outcome {
	switch c.(type) {
	case *Attach, *Get, *Purge:
		return NoQueue
	}
	return Done
}

// attachedAlready infers the outcome of an Attach that was already applied. If the consumer is missing and nothing blocks it now, the queue
// did not exist at the time: the requester will find that it exists and retry. Before format.V3 that case was reported as ExclusiveUse.
func (s *Set) attachedAlready(a *Attach) Outcome {
	if s.consumer(a.Consumer) != nil {
		return Done
	}
	if q := s.live(a.Queue); q != nil && (s.format < format.V3 || q.inUse(a.Exclusive && q.config.Type == Classic)) {
		return ExclusiveUse
	}
	return NoQueue
}

// getAgain answers a repeated Get with the holder's unacked message. A message that was taken with no-ack is gone.
func (s *Set) getAgain(g *Get) {
	c := s.consumer(g.Consumer)
	if c == nil || !c.getter || c.queue.id != g.Queue || c.unacked.Len() == 0 {
		s.answer(g.Request, s.emptyGetOutcome(g), 0)
		return
	}
	number, _ := c.unacked.First()
	held, _ := c.unacked.Front()
	s.got(c, g, number, held.Item.Part(uint32(number-held.First), 1), false)
}

// emptyGetOutcome returns the reason why a Get has no message.
func (s *Set) emptyGetOutcome(g *Get) Outcome {
	switch q := s.live(g.Queue); {
	case q == nil:
		return NoQueue
	case q.config.SingleActive && q.config.Type == Quorum:
		return SingleActive
	}
	return Empty
}
