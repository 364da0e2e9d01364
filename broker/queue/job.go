package queue

import (
	"maps"
	"math/bits"
	"slices"

	"github.com/warrenmq/warren/broker/ledger"
	"github.com/warrenmq/warren/broker/queue/runs"
)

// A job moves messages of a queue elsewhere, those that were in it when the job began. Whoever leads the group finds out which, and where they
// are to go, and proposes a Move for some at a time. From then on they are in the queue's outbox, as dead letters are, until their new queues
// have them.

// Job is a job as it stands.
type Job struct {
	Number       uint64 // among the jobs of its queue, from 1
	State        JobState
	Task         []byte     // what is to be done, in the words of whoever does it
	Begun, Ended int64      // log time in milliseconds; Ended is 0 until then
	At           runs.Place // it has looked at what lies before
	Last         uint64     // entry of the newest message that it takes
	Total        int64      // messages that the queue had when it began
	Looked       int64      // at so many of them
	Moving       int64      // are on their way
	Moved        int64      // are where they belong
	Stayed       Stayed     // were to be moved and could not
}

// Stay is why a message stayed that was to be moved.
type Stay uint8

// Reasons to stay.
const (
	StayHeld      Stay = iota // a consumer has it or has taken it, or it is held back until its time
	StayNowhere               // there is no queue that it could go to
	StayForbidden             // whoever asked may not write there
	StayDeleted               // its new queue was deleted while it was on its way
	stays
)

// Stayed counts messages by why they stayed.
type Stayed [stays]int64

// Total is how many they are.
func (c *Stayed) Total() (n int64) {
	for _, one := range c {
		n += one
	}
	return n
}

// JobState says whether a job goes on.
type JobState uint8

// States of a job.
const (
	JobRunning JobState = iota
	JobPaused
	JobDone
	JobCancelled
)

// String is the word for people.
func (s JobState) String() string { return [...]string{"running", "paused", "done", "cancelled"}[s] }

// Bounds on jobs: so many of a queue are remembered, so many are not ended at most, and so many messages of one are on their way at a time.
const (
	jobsKept   = 16
	jobsOpen   = 64
	movingMost = 4096
)

// Looked tells that the job has looked at everything that it takes.
func (j *Job) lookedAtAll() bool { return j.At.Index > j.Last }

// Target is where messages are moved to.
type Target struct {
	Queues   []ID // none: the messages are dropped
	Home     bool // they go as they were before they died
	Publish  bool // they go as if they had been published to Exchange
	Exchange string
	KeySet   bool // and with Key
	Key      string
}

// formerJob stands for a job of a queue that has ended, and began anew under its number: the jobs of the new one count nothing of it.
const formerJob = Everything

// move is why messages are in an outbox that have not died.
type move struct {
	job uint64
	Target
}

func (c *StartJob) apply(s *Set) {
	q := s.live(c.Queue)
	if q == nil || q.config.Type == Stream || q.config.Type == Relay {
		return
	}
	jobs, open := s.jobs[q.id], 0
	for _, j := range jobs {
		if !j.over() {
			open++
		}
	}
	if open >= jobsOpen {
		return
	}
	j := &Job{Number: 1, Task: c.Task, Begun: s.now, Last: s.index, Total: q.ready + q.unacked + q.waiting.Count}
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

// over reports whether nothing of the job goes on.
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
		j.Ended = s.now
	}
	s.advance(c.Queue, j) // it may have been paused behind its last message
}

// apply takes what is still ready of some messages out of a queue. A step that does not begin where the job is was proposed twice.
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
	s.settle(q)
	s.advance(q.id, j)
}

// send puts r, which is no longer counted anywhere, into the outbox, or drops it if it is to go nowhere.
func (s *Set) send(q *queue, j *Job, r runs.Run, to *move) {
	q.depart(&r)
	r.Flags &^= runs.Dedup
	if len(to.Queues) == 0 {
		j.Moved += int64(r.Count)
		s.releaseBytes(&r)
		return
	}
	j.Moving += int64(r.Count)
	s.post(q, dead{Run: r, reason: Moved, move: to})
}

// leaveOutbox notes that messages of a job are in the outbox no more: they have arrived, or come back.
func (s *Set) leaveOutbox(id ID, c *ledger.Chunk[dead], taken uint64, arrived bool) {
	if c.Item.move == nil {
		return
	}
	j, n := s.job(id, c.Item.move.job), int64(bits.OnesCount64(taken))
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

// advance ends a job that has nothing more to do, or has somebody go on with it.
func (s *Set) advance(id ID, j *Job) {
	if j.State == JobRunning && j.lookedAtAll() && j.Moving == 0 {
		j.State, j.Ended = JobDone, s.now
	}
	s.callWorker(id)
}

// apply puts messages of jobs back into their queue: those that they were to go to are gone.
func (c *TakeBack) apply(s *Set) {
	q := s.queues[c.Queue]
	if q == nil {
		return
	}
	q.ownExtras()
	q.outbox.Take(c.From, c.To, func(chunk *ledger.Chunk[dead], taken uint64) {
		openRuns(chunk.Item.Run, taken, func(r runs.Run) {
			q.outboxBytes -= r.Bytes()
			if q.deleted || chunk.Item.move == nil {
				s.releaseBytes(&r)
				return
			}
			s.giveBackUnseen(q, nil, r, q.reinsert)
		})
		s.leaveOutbox(q.id, chunk, taken, false)
	})
	s.afterOutbox(q)
}

// callWorker tells the leader that a job of a queue can go on, once for all of an entry.
func (s *Set) callWorker(id ID) {
	if _, can := s.NextJob(id); !can {
		return
	}
	if n := len(s.out); n > 0 && s.out[n-1].Kind == Work && s.out[n-1].Queue == id {
		return
	}
	s.emit(Effect{Kind: Work, Queue: id})
}

// NextJob returns the job of a queue that is to go on. They do so one after another. ok is false if none does, or if enough is under way.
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
