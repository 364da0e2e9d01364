package queue

import "github.com/warrenmq/warren/broker/queue/runs"

// StartJob begins a job of a queue. From format.V3 on, as are these others.
type StartJob struct {
	Queue ID
	Task  []byte
}

// SetJob pauses a job, lets it go on, or cancels it: what has not begun to move stays.
type SetJob struct {
	Queue ID
	Job   uint64
	State JobState
}

// Move is a step of a job, which has looked at the messages between two places.
type Move struct {
	Queue    ID
	Job      uint64
	From, To runs.Place
	Looked   int64  // so many
	Stayed   Stayed // of them were to be moved and cannot be
	Targets  []Target
	Parts    []runs.Part // in the order of the log
}

// Take adds messages to a step, which go to one of its targets.
func (c *Move) Take(s *Stretch, to uint32) {
	if n := len(c.Parts); n > 0 {
		last := &c.Parts[n-1]
		if last.Index == s.Index && last.Offset+last.Stride*last.Count == s.Offset && last.Stride == s.Stride && last.To == to {
			last.Count += s.Count
			return
		}
	}
	c.Parts = append(c.Parts, runs.Part{Place: s.Place, Stride: s.Stride, Count: s.Count, To: to})
}

// TakeBack says that the messages From..To of a queue's outbox, which a job has put there, have nowhere to go any more.
type TakeBack struct {
	Queue    ID
	From, To uint64
}
