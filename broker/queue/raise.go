package queue

import (
	"fmt"

	"github.com/warrenmq/warren/broker/queue/runs"
	"github.com/warrenmq/warren/store/format"
)

// Format returns the format by which the machine currently computes and writes snapshots.
func (s *Set) Format() format.Version { return s.format }

// apply does nothing. applyCommand handles a Raise, because it can fail and also takes effect in a resubmitted batch.
func (*Raise) apply(*Set) {}

// raise upgrades the machine to a format and migrates its state. Behaviour that differs between formats checks s.format at the place where it differs.
func (s *Set) raise(to format.Version) error {
	if to > format.Newest {
		return fmt.Errorf("the queues of this group are in format %d: that takes %s", to, format.Needs(to))
	}
	before := s.format
	s.format = max(before, to)
	if before < format.V3 && to >= format.V3 {
		s.forgetReach()
		s.parked.separate()
		for _, id := range s.ids() {
			if q := s.queues[id]; q.config.Type == Stream {
				s.keepHeld(q)
				s.processQueue(q) // readers whose unacked messages were dropped have capacity again
			}
		}
	}
	return nil
}

// since returns the format that introduced a command.
func (op Op) since() format.Version {
	if op > OpRaise {
		return format.V3
	}
	return format.V2
}

// atLeast raises the machine to the format that a command needs. The command's sender has made sure that all members support it, but the
// leader may not have proposed the Raise yet, and a snapshot in the older format would lose the command's effect.
func (s *Set) atLeast(needed format.Version) {
	if s.format < needed {
		_ = s.raise(needed) // it fails only for a format that this binary does not know
	}
}

// forgetReach clears the reach fields, which older snapshots lack, so that members restored from such a snapshot have the same state as the others.
func (s *Set) forgetReach() {
	for _, q := range s.queues {
		q.reach = runs.Place{}
		for _, list := range [...][]*consumer{q.consumers, q.detached} {
			for _, c := range list {
				c.reach = runs.Place{}
			}
		}
	}
}
