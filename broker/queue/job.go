package queue

import (
	"maps"
	"math/bits"
	"slices"

	"github.com/warrenmq/warren/broker/queue/runs"
)

// A job moves the messages that were in a queue when the job started. The group's leader selects the messages and their targets, and
// proposes a Move for several at a time. The messages then stay in the queue's outbox, like dead letters, until their new queues have
// confirmed them.

// Job is the current state of a job.
type Job struct {
	Number       uint64 // among the jobs of its queue, from 1
	State        JobState
	Task         []byte     // what to do; opaque to the machine, encoded for the worker
	Begun, Ended int64      // log time in milliseconds; Ended is 0 until then
	At           runs.Place // it has examined everything before this place
	Last         uint64     // entry of the newest message that it covers
	Total        int64      // messages that the queue had when it began
	Looked       int64      // how many of them it has examined
	Moving       int64      // in the outbox
	Moved        int64      // have reached their targets
	Stayed       Stayed     // were selected but could not be moved
}

// Stay is the reason why a selected message was not moved.
type Stay uint8

// Reasons why a message was not moved.
const (
	StayHeld      Stay = iota // it is unacked, already consumed, or delayed
	StayNowhere               // it has no target queue
	StayForbidden             // the requester has no write permission for the target
	StayDeleted               // its target queue was deleted while it was in the outbox
	stays
)

// Stayed counts the messages that were not moved, by reason.
type Stayed [stays]int64

// Total returns the sum over all reasons.
func (c *Stayed) Total() (n int64) {
	for _, one := range c {
		n += one
	}
	return n
}

// JobState is the state of a job.
type JobState uint8

// States of a job.
const (
	JobRunning JobState = iota
	JobPaused
	JobDone
	JobCancelled
)

// String returns the state's display name.
func (s JobState) String() string { return [...]string{"running", "paused", "done", "cancelled"}[s] }

// Limits: the jobs remembered per queue, the unfinished jobs per queue, and the messages of one job in the outbox at a time.
const (
	jobsKept   = 16
	jobsOpen   = 64
	movingMost = 4096
)

// lookedAtAll reports whether the job has examined every message that it covers.
func (j *Job) lookedAtAll() bool { return j.At.Index > j.Last }

// Target is where messages are moved to.
type Target struct {
	Queues   []ID // none: the messages are dropped
	Home     bool // they are restored to how they were before being dead-lettered
	Publish  bool // they are sent as if they had been published to Exchange
	Exchange string
	KeySet   bool // and with Key as the routing key
	Key      string
}

// formerJob replaces the job numbers of a queue that was deleted and recreated under the same ID, so that the new queue's jobs do not count
// the old letters.
const formerJob = Everything

// move is the job and target of outbox messages that are not dead letters.
type move struct {
	job uint64
	Target
}

func (c *StartJob) apply(s *Set) {
	q := s.live(c.Queue)
	if q == nil || q.config.Type == Stream || q.config.Type == Relay || s.JobsFull(q.id) {
		return
	}
	jobs := s.jobs[q.id]
	j := &Job{Number: 1, Task: c.Task, Begun: s.logTime(), Last: s.index, Total: q.ready + q.unacked + q.waiting.Count}
	if n := len(jobs); n > 0 {
		j.Number = jobs[n-1].Number + 1
	}
	jobs = append(jobs, j)
	if len(jobs) > jobsKept {
		if i := slices.IndexFunc(jobs, (*Job).over); i >= 0 {
			jobs = slices.Delete(jobs, i, i+1)
		}
	}
	if s.jobs == nil {
		s.jobs = map[ID][]*Job{}
	}
	s.jobs[q.id] = jobs
	s.callWorker(q.id)
}

// JobsFull reports whether a queue has so many unfinished jobs that StartJob has no effect.
func (s *Set) JobsFull(id ID) bool {
	open := 0
	for _, j := range s.jobs[id] {
		if !j.over() {
			open++
		}
	}
	return open >= jobsOpen
}

// over reports whether the job has ended and has no messages in the outbox.
func (j *Job) over() bool { return j.State >= JobDone && j.Moving == 0 }

// job returns a job of a queue, nil if there is none of that number.
func (s *Set) job(id ID, number uint64) *Job {
	for _, j := range s.jobs[id] {
		if j.Number == number {
			return j
		}
	}
	return nil
}

func (c *SetJob) apply(s *Set) {
	j := s.job(c.Queue, c.Job)
	if j == nil || j.State >= JobDone || c.State == JobDone {
		return
	}
	if j.State = c.State; c.State == JobCancelled {
		j.Ended = s.logTime()
	}
	s.advance(c.Queue, j) // it may have been paused after its last message
}

// apply removes those of the listed messages that are still ready. A step that does not start at the job's position is a duplicate.
func (c *Move) apply(s *Set) {
	q, j := s.live(c.Queue), s.job(c.Queue, c.Job)
	if q == nil || j == nil || j.State != JobRunning || j.At != c.From {
		return
	}
	j.At = c.To
	j.Looked += c.Looked
	for why, n := range c.Stayed {
		j.Stayed[why] += n
	}
	to := make([]move, len(c.Targets))
	for i := range to {
		to[i] = move{j.Number, c.Targets[i]}
	}
	wanted := int64(0)
	for i := range c.Parts {
		wanted += int64(c.Parts[i].Count)
	}
	for _, p := range q.extract(c.Parts) {
		wanted -= int64(p.Count)
		s.send(q, j, p.Run, &to[p.to])
	}
	j.Stayed[StayHeld] += wanted
	s.processQueue(q)
	s.advance(q.id, j)
}

// send puts r into the outbox, or drops it if it has no target queues. r must already be removed from the queue's counts.
func (s *Set) send(q *queue, j *Job, r runs.Run, to *move) {
	q.releaseDedupKeys(&r)
	r.Flags &^= runs.Dedup
	if len(to.Queues) == 0 {
		j.Moved += int64(r.Count)
		s.releaseBytes(&r)
		return
	}
	j.Moving += int64(r.Count)
	s.addToOutbox(q, r, departure{reason: Moved, move: to})
}

// leaveOutbox updates a job's counts when its messages leave the outbox, because they have arrived or were taken back.
func (s *Set) leaveOutbox(id ID, c *runs.Chunk[departure], taken uint64, arrived bool) {
	if c.Item.Note.move == nil {
		return
	}
	j, n := s.job(id, c.Item.Note.move.job), int64(bits.OnesCount64(taken))
	if j == nil {
		return
	}
	j.Moving -= n
	if arrived {
		j.Moved += n
	} else {
		j.Stayed[StayDeleted] += n
	}
	s.advance(id, j)
}

// advance ends a job that has nothing left to do, and requests work for the job that can proceed.
func (s *Set) advance(id ID, j *Job) {
	if j.State == JobRunning && j.lookedAtAll() && j.Moving == 0 {
		j.State, j.Ended = JobDone, s.logTime()
	}
	s.callWorker(id)
}

// apply puts a job's messages back into their queue, because their target queues are gone.
func (c *TakeBack) apply(s *Set) {
	q := s.queues[c.Queue]
	if q == nil {
		return
	}
	q.ownExtras()
	reach := q.overtakenBy(nil)
	q.outbox.Take(c.From, c.To, func(chunk *runs.Chunk[departure], taken uint64) {
		chunk.Item.Select(taken, func(r runs.Run) {
			q.outboxBytes -= r.Bytes()
			if q.deleted || chunk.Item.Note.move == nil {
				s.releaseBytes(&r)
				return
			}
			s.requeueUndelivered(reach, r, q.reinsert)
		})
		s.leaveOutbox(q.id, chunk, taken, false)
	})
	s.afterOutbox(q)
}

// callWorker notifies the leader that a job of a queue can proceed, once per entry.
func (s *Set) callWorker(id ID) {
	if _, can := s.NextJob(id); !can {
		return
	}
	if n := len(s.out); n > 0 && s.out[n-1].Kind == Work && s.out[n-1].Queue == id {
		return
	}
	s.emit(Effect{Kind: Work, Queue: id})
}

// NextJob returns the job of a queue that is to proceed; jobs run one at a time. ok is false if none can, or if it has enough messages in flight.
func (s *Set) NextJob(id ID) (j Job, ok bool) {
	for _, j := range s.jobs[id] {
		if j.State == JobRunning {
			return *j, !j.lookedAtAll() && j.Moving < movingMost
		}
	}
	return j, false
}

// Jobs returns the jobs of a queue, oldest first.
func (s *Set) Jobs(id ID) []Job {
	list := make([]Job, len(s.jobs[id]))
	for i, j := range s.jobs[id] {
		list[i] = *j
	}
	return list
}

// Working returns the queues that have or had jobs, in order.
func (s *Set) Working() []ID { return slices.Sorted(maps.Keys(s.jobs)) }
