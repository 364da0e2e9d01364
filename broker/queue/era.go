package queue

import "github.com/warrenmq/warren/broker/queue/runs"

// Era is proposed by each new leader of a group that was recovered or given up. The copy that began an era may lack the log's tail, and
// with it the deliveries and acks of any message that it has. All of those are therefore marked redelivered. From format.V3 on.
type Era struct{ Number uint64 }

func (e *Era) apply(s *Set) {
	if s.era != e.Number {
		s.era, s.eraBegan = e.Number, s.index
	}
}

// flagEarlierEra marks messages that are about to be delivered as redelivered if they are from before the current era. Marking them all
// when it begins would unpack the lanes.
func (s *Set) flagEarlierEra(r *runs.Run) {
	if r.Index < s.eraBegan {
		r.Flags |= runs.Redelivered
	}
}
