package queue

import (
	"fmt"

	"github.com/warrenmq/warren/broker/queue/runs"
	"github.com/warrenmq/warren/store/format"
)

// Format tells what the machine computes and writes by now.
func (s *Set) Format() format.Version { return s.format }

// apply has nothing to do: a Raise may fail, and counts also when it comes again, so applyCommand sees to it.
func (*Raise) apply(*Set) {}

// raise brings the machine to a format. What differs between two formats asks s.format where it differs; what the state has to gain
// for it is done here.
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
				s.settle(q) // who held what was dropped has room now
			}
		}
	}
	return nil
}

// since is the format that has brought a command.
func (op Op) since() format.Version {
	if op > OpRaise {
		return format.V3
	}
	return format.V2
}

// atLeast brings the machine to a format that all members know, as who wrote the command has made sure: the leader may not have said so
// yet, and snapshots of the format before would forget what the command says.
func (s *Set) atLeast(needed format.Version) {
	if s.format < needed {
		_ = s.raise(needed) // it refuses only what this program does not know
	}
}

// forgetReach forgets what snapshots did not have before: members that were restored from one have to compute the same.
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
