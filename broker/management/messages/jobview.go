package messages

import (
	"encoding/json"
	"fmt"

	"github.com/warrenmq/warren/broker/jobs"
	"github.com/warrenmq/warren/broker/management/api"
	"github.com/warrenmq/warren/broker/queue"
	"github.com/warrenmq/warren/broker/topology"
)

// jobView is a job as its leader sees it.
type jobView struct {
	Queue uint64    `json:"queue"`
	Job   queue.Job `json:"job"`
	Now   int64     `json:"now"`   // log time
	Full  []uint64  `json:"full"`  // target queues that reject the job's messages
	Wrong string    `json:"wrong"` // why the job was not started
	// NotLed means that the node does not lead the group, and has not proposed the start of the job.
	NotLed bool `json:"not_led,omitempty"`
}

func (v *jobView) object(c *topology.Catalog) api.Object {
	j := &v.Job
	o := api.Object{
		"id": fmt.Sprintf("%d-%d", v.Queue, j.Number), "state": j.State.String(), "total": j.Total, "looked_at": j.Looked, "moving": j.Moving,
		"moved": j.Moved, "stayed": j.Stayed.Total(), "began": j.Begun,
	}
	if because := stayedBecause(&j.Stayed); len(because) > 0 {
		o["stayed_because"] = because
	}
	if problem := v.problem(c); problem != "" {
		o["problem"] = problem
	}
	if one := c.QueueByID(v.Queue); one != nil {
		o["vhost"], o["queue"] = one.VHost, one.Name
	}
	var task jobs.Task
	if json.Unmarshal(j.Task, &task) == nil {
		o["user"], o["match"], o["to"] = task.User, task.Match, task.To
		if len(task.Messages) > 0 {
			o["named"] = len(task.Messages)
		}
	}
	until := v.Now
	if j.Ended != 0 {
		o["ended"], until = j.Ended, j.Ended
	}
	o["rate"] = api.Float(float64(j.Moved) * 1000 / float64(max(until-j.Begun, 1)))
	return o
}

// stayedBecause counts the messages that were not moved, by reason.
func stayedBecause(all *queue.Stayed) api.Object {
	o := api.Object{}
	for why, name := range map[queue.Stay]string{
		queue.StayHeld: "held", queue.StayNowhere: "nowhere_to_go", queue.StayForbidden: "forbidden", queue.StayDeleted: "queue_deleted",
	} {
		if all[why] > 0 {
			o[name] = all[why]
		}
	}
	return o
}

// problem describes what blocks the job's messages in flight, or returns "" if nothing does.
func (v *jobView) problem(c *topology.Catalog) string {
	for _, id := range v.Full {
		if q := c.QueueByID(id); q != nil {
			return fmt.Sprintf("the queue %q in vhost %q takes no more: it is full, or its nodes do not answer. Messages that wait for it: %d", q.Name, q.VHost, v.Job.Moving)
		}
	}
	return ""
}
