package queue

import "github.com/warrenmq/warren/broker/queue/runs"

// StartJob starts a job on a queue. From format.V3 on, like the other commands in this file.
type StartJob struct {
	Queue ID
	Task  []byte
}

// SetJob pauses, resumes or cancels a job. After a cancel, messages that are not yet in the outbox stay in the queue.
type SetJob struct {
	Queue ID
	Job   uint64
	State JobState
}

// Move is one step of a job, covering the messages between two places.
type Move struct {
	Queue    ID
	Job      uint64
	From, To runs.Place
	Looked   int64  // messages examined
	Stayed   Stayed // those that were selected but cannot be moved
	Targets  []Target
	Parts    []runs.Part // in the order of the log
}

// Take adds messages to a step; to is the index of their target.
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

// TakeBack reports that the messages From..To, which a job has put into a queue's outbox, have lost their targets.
type TakeBack struct {
	Queue    ID
	From, To uint64
}
