package jobs

import (
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"github.com/warrenmq/warren/broker/browse"
	"github.com/warrenmq/warren/broker/group"
	"github.com/warrenmq/warren/broker/queue"
	"github.com/warrenmq/warren/broker/queue/runs"
)

// Limits on one step: the number of messages moved, and the time spent searching.
const (
	stepMost = 1000
	stepTime = 200 * time.Millisecond
)

// stepInput is the machine's state that a worker needs for its next step.
type stepInput struct {
	job     queue.Job
	origin  queue.Origin
	can     bool // the job can proceed
	leading bool
}

// step advances a job by one step. more reports whether another may follow immediately.
func (w *Workers) step(at key) (more bool, err error) {
	o, err := group.Asked(w.ctx, at.group, func(s *queue.Set) (o stepInput) {
		o.job, o.can = s.NextJob(at.queue)
		o.origin, _ = s.Origin(at.queue)
		o.leading = at.group.Leading()
		return o
	})
	if errors.Is(err, group.ErrNoAnswer) { // a stalled leader will not report the job again
		return w.mayLead(at.group), err
	}
	if err != nil || !o.can || !o.leading {
		return false, err // the leader is notified of the job
	}
	move := &queue.Move{Queue: at.queue, Job: o.job.Number, From: o.job.At}
	var task Task
	if err := json.Unmarshal(o.job.Task, &task); err != nil {
		return w.giveUp(at, &o, fmt.Errorf("the task cannot be read: %w", err))
	}
	match, err := browse.Parse(task.Match)
	if err != nil {
		return w.giveUp(at, &o, err)
	}
	keys, err := w.env.Keys.VHost(w.ctx, o.origin.VHost)
	if err != nil {
		return true, err // retried after a pause
	}
	if w.env.MayRoute != nil && !w.env.MayRoute() {
		return true, errors.New("the node does not know whether its metadata are the newest")
	}
	r := &router{catalog: w.env.Catalog(), rates: w.env.Rates, task: &task, from: &o.origin, move: move, targets: map[string]uint32{}}
	search := &browse.Search{Group: at.group, Queue: at.queue, Match: match, Keys: keys, End: o.job.At, Last: o.job.Last}
	err = search.Pick(w.ctx, w.env.Clock(), time.Now().Add(stepTime), task.Messages, r.take)
	if err != nil && search.End == o.job.At && !search.Done {
		return true, err
	}
	if search.Unread > 0 { // their targets cannot be determined
		move.Stayed[queue.StayNowhere] += search.Unread
		w.env.Logger.Error().Err(search.Why).Str("queue", o.origin.Name).Uint64("job", o.job.Number).Int64("messages", search.Unread).
			Msg("a job leaves messages that cannot be read")
	}
	if move.To, move.Looked = search.End, search.Looked; search.Done {
		move.To = runs.Place{Index: o.job.Last + 1}
	}
	var b queue.Batch
	b.Add(move)
	return true, at.group.Carry(w.ctx, &b, o.over(at.queue))
}

// mayLead reports whether a group is led here, or is too stalled to say.
func (w *Workers) mayLead(g *group.Group) bool {
	leading, err := group.AskedCopy(w.ctx, g, func(*queue.Set) bool { return g.Leading() })
	return leading || errors.Is(err, group.ErrNoAnswer)
}

// over returns a function that reports whether the job has advanced or stopped running.
func (o *stepInput) over(id queue.ID) func(*queue.Set) bool {
	return func(s *queue.Set) bool {
		for _, j := range s.Jobs(id) {
			if j.Number == o.job.Number {
				return j.At != o.job.At || j.State != queue.JobRunning
			}
		}
		return true
	}
}

// giveUp cancels a job that cannot be carried out.
func (w *Workers) giveUp(at key, o *stepInput, why error) (bool, error) {
	w.env.Logger.Error().Err(why).Str("queue", o.origin.Name).Uint64("job", o.job.Number).Msg("a job is cancelled")
	var b queue.Batch
	b.Add(&queue.SetJob{Queue: at.queue, Job: o.job.Number, State: queue.JobCancelled})
	return true, at.group.Carry(w.ctx, &b, o.over(at.queue))
}
