package queue

import (
	"reflect"
	"slices"

	"github.com/warrenmq/warren/broker/queue/runs"
)

// work applies a command about jobs.
func (m *model) work(c Command) {
	switch c := c.(type) {
	case *StartJob:
		m.startJob(c)
	case *SetJob:
		if j := m.job(c.Queue, c.Job); j != nil && j.Ended == 0 && c.State != JobDone {
			if j.State = c.State; c.State == JobCancelled {
				j.Ended = m.now
			}
		}
	case *Move:
		m.move(c)
	case *TakeBack:
		if q := m.queues[c.Queue]; q != nil {
			m.leaveOutbox(q, c.From, c.To, func(d *modelDead) {
				if d.ends(false); d.job != nil && !q.deleted {
					d.m.key, d.m.cameBack = "", true
					m.comeBack(q, nil, d.m, CauseUndelivered)
				}
			})
			m.afterOutbox(q)
		}
	}
	for _, q := range m.queues {
		m.endJobs(q)
	}
}

// startJob begins a job of a queue, which forgets one that has ended if it has had many.
func (m *model) startJob(c *StartJob) {
	q := m.live(c.Queue)
	if q == nil || q.c.Type == Stream || q.c.Type == Relay {
		return
	}
	j := &Job{Number: 1, Task: c.Task, Begun: m.now, Last: m.entry, Total: int64(q.count()+len(q.waiting)) + int64(m.unacked(q))}
	if n := len(q.jobs); n > 0 {
		j.Number = q.jobs[n-1].Number + 1
	}
	if q.jobs = append(q.jobs, j); len(q.jobs) > jobsKept {
		over := func(j *Job) bool { return j.Ended > 0 && j.Moving == 0 }
		if i := slices.IndexFunc(q.jobs, over); i >= 0 {
			q.jobs = slices.Delete(q.jobs, i, i+1)
		}
	}
}

func (m *model) job(id ID, number uint64) *Job {
	if q := m.live(id); q != nil {
		for _, j := range q.jobs {
			if j.Number == number {
				return j
			}
		}
	}
	return nil
}

// move takes messages out of a queue, those that are ready, oldest first.
func (m *model) move(c *Move) {
	q, j := m.live(c.Queue), m.job(c.Queue, c.Job)
	if j == nil || j.State != JobRunning || j.At != c.From {
		return
	}
	j.At, j.Looked = c.To, j.Looked+c.Looked
	for why, n := range c.Stayed {
		j.Stayed[why] += n
	}
	for i := range c.Parts {
		for _, id := range m.at(&c.Parts[i]) {
			all := slices.Concat(q.returned, q.ready)
			at := slices.IndexFunc(all, func(msg *modelMessage) bool { return msg.id == id })
			if at < 0 {
				j.Stayed[StayHeld]++
				continue
			}
			q.take(all[at])
			if len(c.Targets[c.Parts[i].To].Queues) == 0 {
				j.Moved++
				continue
			}
			j.Moving++
			m.post(q, modelDead{m: all[at], reason: Moved, job: j})
		}
	}
	m.settle(q)
}

// leaveOutbox takes messages out of an outbox.
func (m *model) leaveOutbox(q *modelQueue, from, to uint64, visit func(d *modelDead)) {
	all := q.outbox
	q.outbox = nil
	for i := range all {
		if d := &all[i]; d.number >= from && d.number <= to {
			visit(d)
		} else {
			q.outbox = append(q.outbox, *d)
		}
	}
	m.endJobs(q)
}

// ends notes that a message is no longer on its way.
func (d *modelDead) ends(arrived bool) {
	switch {
	case d.job == nil:
		return
	case arrived:
		d.job.Moved++
	default:
		d.job.Stayed[StayDeleted]++
	}
	d.job.Moving--
}

// endJobs ends the jobs that have looked at everything and moved it.
func (m *model) endJobs(q *modelQueue) {
	for _, j := range q.jobs {
		if j.State == JobRunning && j.At.Index > j.Last && j.Moving == 0 {
			j.State, j.Ended = JobDone, m.now
		}
	}
}

// job is what an operator, or whoever leads, does about a job: mostly its next step, sometimes one that comes twice.
func (g *generator) job() Command {
	id := g.queue()
	q := g.model.live(id)
	if q == nil || len(q.jobs) == 0 || g.chance(5) {
		return &StartJob{Queue: id, Task: []byte("task")}
	}
	j := q.jobs[len(q.jobs)-1]
	switch n := g.rng.IntN(10); {
	case n == 0 || j.State == JobPaused:
		return &SetJob{Queue: id, Job: j.Number, State: pick(g, JobRunning, JobRunning, JobPaused, JobCancelled)}
	case j.State != JobRunning:
		return &StartJob{Queue: id, Task: []byte("task")}
	case n == 1:
		first := q.buried - min(q.buried, uint64(g.rng.IntN(10)))
		return &TakeBack{Queue: id, From: first, To: first + uint64(g.rng.IntN(10))}
	}
	return g.move(id, j)
}

func (g *generator) move(id ID, j *Job) *Move {
	c := &Move{Queue: id, Job: j.Number, From: j.At, Targets: []Target{{}, {Queues: []ID{g.queue()}, Home: true}, {Queues: []ID{1, 2}, Publish: true, Exchange: "x"}}}
	if g.chance(5) {
		c.From.Offset++
	}
	list, more := g.look(id, j.At, pick(g, 1, 3, 200))
	for i := range list {
		one := &list[i]
		c.Looked += int64(one.Count)
		if c.To = one.End(); g.chance(30) {
			c.Stayed[g.rng.IntN(int(stays))]++
			continue
		}
		one.Skip(uint32(g.rng.IntN(int(one.Count))))
		c.Parts = append(c.Parts, runs.Part{Place: one.Place, Stride: one.Stride, Count: 1 + uint32(g.rng.IntN(int(one.Count))), To: uint32(g.rng.IntN(3))})
	}
	if !more {
		c.To = runs.Place{Index: j.Last + 1}
	}
	return c
}

func (d *duel) compareJobs(id ID) {
	var want []Job
	if q := d.model.live(id); q != nil {
		for _, j := range q.jobs {
			want = append(want, *j)
		}
	}
	if got := d.set.Jobs(id); len(got)+len(want) > 0 && !reflect.DeepEqual(got, want) {
		d.fail("jobs of queue %d:\n got  %+v\n want %+v", id, got, want)
	}
}
