package messages

import (
	"bytes"
	"cmp"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/warrenmq/warren/broker/browse"
	"github.com/warrenmq/warren/broker/english"
	"github.com/warrenmq/warren/broker/group"
	"github.com/warrenmq/warren/broker/jobs"
	"github.com/warrenmq/warren/broker/management/api"
	"github.com/warrenmq/warren/broker/management/cluster"
	"github.com/warrenmq/warren/broker/queue"
	"github.com/warrenmq/warren/broker/topology"
	"github.com/warrenmq/warren/protocol"
	"github.com/warrenmq/warren/store/format"
	"github.com/warrenmq/warren/store/oplog"
)

// jobOrder is a request to a queue's leader concerning a job.
type jobOrder struct {
	Queue  uint64          `json:"queue"`
	Number uint64          `json:"number,omitempty"` // 0: start a new job
	Task   json.RawMessage `json:"task,omitempty"`
	State  string          `json:"state,omitempty"` // empty: only return the job's status
}

// moveMessages starts a job that moves messages out of a queue.
func (q *request) moveMessages(one *topology.Queue) (*api.Answer, error) {
	if err := q.refuseSelection(`name the messages in the body, by "match" or "messages"`); err != nil {
		return nil, err
	}
	if err := q.onlyParameters(); err != nil {
		return nil, err
	}
	task, err := q.task()
	if err != nil {
		return nil, err
	}
	if err := q.mayTake(one); err != nil {
		return nil, err
	}
	if refusal := one.Locked(topology.Owner{}); refusal != nil {
		return nil, api.Refused(refusal)
	}
	if err := q.mayMove(one, task); err != nil {
		return nil, err
	}
	if t := one.Config.Type; t == queue.Stream {
		return nil, api.BadRequest("a stream keeps its messages: none can be moved")
	}
	written, err := json.Marshal(task)
	if err != nil {
		return nil, err
	}
	to, _ := json.Marshal(task.To)
	which := "all messages"
	if len(task.Messages) > 0 {
		which = english.Count(len(task.Messages), "message")
	}
	q.record("queue.move", one, fmt.Sprintf("to %s: %s", to, cmp.Or(task.Match, which)))
	return q.orderJob(jobOrder{Queue: one.ID, Task: written}, 201)
}

// task reads from the body which messages to move, and where.
func (q *request) task() (*jobs.Task, error) {
	data, err := q.Raw(api.BodyMax)
	if err != nil {
		return nil, err
	}
	if _, err := api.Decode(data); err != nil { // the decoder below ignores what follows a stray brace
		return nil, api.BadRequest("the body is not JSON: " + err.Error())
	}
	var asked struct {
		Match    given[string]   `json:"match"`
		Messages given[[]string] `json:"messages"`
		To       jobs.To         `json:"to"`
	}
	d := json.NewDecoder(bytes.NewReader(data))
	d.DisallowUnknownFields()
	err = d.Decode(&asked)
	if _, mistyped := errors.AsType[*json.UnmarshalTypeError](err); mistyped {
		return nil, api.BadRequest(`the body is an object, in which "match" is a string and "messages" a list of strings`)
	} else if err != nil {
		return nil, api.BadRequest(err.Error())
	}
	match, named := asked.Match.value, asked.Messages.value
	switch selects := strings.TrimSpace(match) != "" || len(named) > 0; {
	case !selects && asked.Messages.there:
		return nil, api.BadRequest(`"messages" is empty: name at least one, or leave it out to select the whole queue`)
	case !selects && asked.Match.there && asked.To.Word == jobs.Nowhere:
		return nil, api.BadRequest(`"match" is empty: give a condition, or leave it out to delete the whole queue`)
	}
	task := &jobs.Task{User: q.Principal.Name(), Match: match, Messages: named, To: asked.To, Mark: rand.Text()}
	task.Checked = q.Principal.IsOperator() || !q.Principal.InCatalog()
	if err := task.Check(); err != nil {
		return nil, api.BadRequest(err.Error())
	}
	slices.SortFunc(task.Messages, byPlace)
	return task, nil
}

// given is a JSON field that tells being left out from being null or empty.
type given[T any] struct {
	value T
	there bool
}

// UnmarshalJSON implements json.Unmarshaler.
func (g *given[T]) UnmarshalJSON(data []byte) error {
	if g.there {
		return errors.New(`"match" or "messages" is given twice`)
	}
	g.there = true
	return json.Unmarshal(data, &g.value)
}

// byPlace compares two validated message IDs by their order in the queue.
func byPlace(a, b string) int {
	x, _ := browse.PlaceOf(a)
	y, _ := browse.PlaceOf(b)
	return x.Compare(y)
}

// mayMove checks that the user may write to the target.
func (q *request) mayMove(from *topology.Queue, task *jobs.Task) error {
	to := &task.To
	vhost := cmp.Or(to.VHost, from.VHost)
	v := q.Catalog.VHost(vhost)
	switch {
	case to.Word == jobs.Nowhere:
		return nil
	case to.Word != "":
		return q.checkPerMessageTargets(task, `where messages are to go: "to": {"queue": "..."}`)
	case v == nil:
		return api.BadRequest("there is no vhost " + vhost)
	case !q.Principal.MayEnter(q.Catalog, vhost): // first, so that errors reveal nothing of its contents
		return unauthorised(q.Principal.Outside(vhost))
	case q.checkLockout(vhost) != nil:
		return unauthorised(q.checkLockout(vhost))
	case to.ByExchange && v.Exchange(to.Exchange) == nil:
		return api.BadRequest("there is no exchange " + to.Exchange)
	case to.ByExchange:
		return q.mayPublish(v.Exchange(to.Exchange), task)
	case v.Queue(to.Queue) == nil:
		return api.BadRequest("there is no queue " + to.Queue)
	case v.Queue(to.Queue).ID == from.ID:
		return api.BadRequest("the messages are in this queue already")
	}
	return unauthorised(q.Principal.Authorize(q.Catalog, vhost, topology.Write, "queue", to.Queue))
}

// mayPublish checks that the user may publish to the target exchange, with the new routing key.
func (q *request) mayPublish(x *topology.Exchange, task *jobs.Task) error {
	key := task.To.RoutingKey
	if refusal := q.Principal.Authorize(q.Catalog, x.VHost, topology.Write, "exchange", x.Name); refusal != nil {
		return unauthorised(refusal)
	}
	if x.Internal {
		return api.Unauthorised(fmt.Sprintf("cannot publish to internal exchange '%s' in vhost '%s'", x.Name, x.VHost))
	}
	if x.Type == "topic" && key == nil {
		return q.checkPerMessageTargets(task, `with which routing key messages are to go: "to": {"exchange": "...", "routing_key": "..."}`)
	}
	if x.Type != "topic" {
		task.NoTopic = task.Checked && !q.Principal.IsOperator()
		return nil
	}
	return unauthorised(q.Principal.AuthorizeTopic(q.Catalog, x.VHost, topology.Write, x.Name, *key))
}

// checkPerMessageTargets handles a task whose targets depend on the messages. The job can check permissions only against the Catalog, so a
// user who is not in it must be an administrator, or specify the missing part of the target.
func (q *request) checkPerMessageTargets(task *jobs.Task, missing string) error {
	if task.Checked && !q.Principal.HasTag(q.Catalog, api.TagAdministrator) {
		return api.BadRequest("a user whose permissions come from another back end must specify " + missing)
	}
	return nil
}

// unauthorised converts an AMQP error to a 401 failure. Nil stays nil.
func unauthorised(refusal *protocol.Error) error {
	if refusal == nil {
		return nil
	}
	return api.Unauthorised(refusal.Text)
}

func (q *request) orderJob(order jobOrder, status int) (*api.Answer, error) {
	view, err := q.askLeader(order)
	if err != nil {
		return nil, err
	}
	return &api.Answer{Status: status, Body: view.object(q.Catalog)}, nil
}

// errJobUncertain is no refusal: the command that starts the job may still be committed.
var errJobUncertain = &api.Failure{
	Status: api.ErrSilent.Status, Kind: api.ErrSilent.Kind,
	Reason: "the queue's group did not answer in time, and the job may still start: check list_jobs before you try again",
}

// askLeader has the leader of a job's queue carry out an order.
func (q *request) askLeader(order jobOrder) (jobView, error) {
	view, err := q.sendOrder(order)
	switch {
	case errors.Is(err, cluster.ErrNotLed):
		return view, err
	case err == nil && view.Wrong != "":
		return view, api.BadRequest(view.Wrong)
	case order.Number == 0 && view.Job.Number == 0 && (err == nil || errors.Is(err, api.ErrSilent) || errors.Is(err, group.ErrNoAnswer)):
		return view, errJobUncertain
	case err != nil:
		return view, err
	case view.Job.Number == 0:
		return view, api.ErrNotFound
	}
	return view, nil
}

// sendOrder sends an order to the leader of its queue. The start of a job is repeated only if it was certainly not proposed.
func (q *request) sendOrder(order jobOrder) (view jobView, err error) {
	ctx, id := q.Context(), q.Catalog.QueueByID(order.Queue).Group
	if order.Number != 0 {
		return cluster.AtLeader(ctx, q.askJob, id, order)
	}
	cluster.AcrossHandover(ctx, func() bool {
		if view, err = cluster.AtLeaderOnce(ctx, q.askJob, id, order); view.NotLed {
			err = cluster.ErrNotLed
		}
		return errors.Is(err, cluster.ErrNotLed)
	})
	return view, err
}

// notLed is the answer to an order on a node that does not lead the queue.
func (o *jobOrder) notLed() (jobView, error) {
	if o.Number == 0 {
		return jobView{NotLed: true}, nil // another node cannot tell an error from a lost answer
	}
	return jobView{}, api.ErrSilent
}

// carry proposes an order, and waits until it is applied. A change of state is not awaited from the next leader, since it can be repeated.
func (o *jobOrder) carry(ctx context.Context, g *group.Group, b *queue.Batch) error {
	deposed := false
	err := g.CarryCopy(ctx, b, func(set *queue.Set) bool {
		deposed = o.Number != 0 && !g.Leading()
		return deposed || slices.ContainsFunc(set.Jobs(queue.ID(o.Queue)), o.done)
	})
	if err == nil && deposed {
		return api.ErrSilent
	}
	return err
}

// jobHere carries out an order for a queue that is led here, and returns the job's resulting status.
func (s *API) jobHere(ctx context.Context, order jobOrder) (view jobView, err error) {
	one := s.Editor.Catalog().QueueByID(order.Queue)
	if one == nil {
		return view, nil
	}
	g, id := s.Group(one.Group), queue.ID(one.ID)
	if g == nil {
		return order.notLed()
	}
	view, err = group.Asked(ctx, g, func(set *queue.Set) jobView {
		if order.Number == 0 {
			return jobView{Wrong: whyNoJob(set, id)}
		}
		return order.among(s.jobsOf(g, set, id))
	})
	var b queue.Batch
	switch {
	case errors.Is(err, group.ErrResigned):
		return order.notLed()
	case err != nil || view.Wrong != "":
		return view, err
	case order.Number == 0:
		b.Add(&queue.StartJob{Queue: id, Task: order.Task})
	case order.State == "" || view.Job.Number == 0:
		return view, nil
	default:
		b.Add(&queue.SetJob{Queue: id, Job: order.Number, State: jobStates[order.State]})
	}
	if err := order.carry(ctx, g, &b); errors.Is(err, oplog.ErrNotLeading) {
		return order.notLed()
	} else if err != nil {
		return view, api.ErrSilent
	}
	return group.AskedCopy(ctx, g, func(set *queue.Set) jobView { return order.among(s.jobsOf(g, set, id)) })
}

// among returns the job that the order concerns; the zero value if it is not in the list.
func (o *jobOrder) among(list []jobView) jobView {
	for _, v := range list {
		if v.Job.Number == o.Number || o.Number == 0 && bytes.Equal(v.Job.Task, o.Task) {
			return v
		}
	}
	return jobView{}
}

// whyNoJob returns why no job can be started on a queue, or "" if one can.
func whyNoJob(set *queue.Set, id queue.ID) string {
	switch {
	case set.Format() < format.V3:
		return "messages can be moved once the upgrade of the cluster is finalised: rabbitmqctl enable_feature_flag all"
	case set.JobsFull(id):
		return "the queue has too many jobs that have not ended"
	}
	return ""
}

// jobsOf returns the jobs of a queue.
func (s *API) jobsOf(g *group.Group, set *queue.Set, id queue.ID) (list []jobView) {
	var full []uint64
	if s.Refused != nil {
		if letter := s.Refused(g.ID, id); letter != 0 {
			set.Outbox(id, letter, func(d queue.DeadLetter) bool {
				for i := 0; d.To != nil && i < len(d.To.Queues); i++ {
					full = append(full, uint64(d.To.Queues[i]))
				}
				return false
			})
		}
	}
	for _, j := range set.Jobs(id) {
		v := jobView{Queue: uint64(id), Job: j, Now: s.Clock()}
		if j.Moving > 0 {
			v.Full = full
		}
		list = append(list, v)
	}
	return list
}

// done reports whether a job shows that the order was carried out.
func (o *jobOrder) done(j queue.Job) bool {
	if o.Number == 0 {
		return bytes.Equal(j.Task, o.Task)
	}
	return j.Number == o.Number && (j.State == jobStates[o.State] || j.Ended != 0)
}

// jobStates are the states that a user can request.
var jobStates = map[string]queue.JobState{"running": queue.JobRunning, "paused": queue.JobPaused, "cancelled": queue.JobCancelled}

// jobsHere returns the jobs of the queues that are led here.
func (s *API) jobsHere(ctx context.Context, _ struct{}) (list []jobView, err error) {
	for _, g := range s.Groups() {
		part, err := group.Asked(ctx, g, func(set *queue.Set) (part []jobView) {
			for _, id := range set.Working() {
				part = append(part, s.jobsOf(g, set, id)...)
			}
			return part
		})
		if err != nil {
			return list, err
		}
		list = append(list, part...)
	}
	return list, nil
}

// listJobs lists the jobs of the queues that the user may read.
func (q *request) listJobs() (*api.Answer, error) {
	said, err := q.askJobs.Everywhere(q.Context(), struct{}{})
	if err != nil {
		return nil, api.ErrSilent
	}
	all := slices.Concat(said...)
	slices.SortFunc(all, func(a, b jobView) int {
		return cmp.Or(cmp.Compare(b.Job.Begun, a.Job.Begun), cmp.Compare(a.Queue, b.Queue), cmp.Compare(b.Job.Number, a.Job.Number))
	})
	list := []api.Object{}
	for i := range all {
		if one := q.Catalog.QueueByID(all[i].Queue); one != nil && q.mayRead(one) == nil {
			list = append(list, all[i].object(q.Catalog))
		}
	}
	return api.OK(api.ListOf(list))
}

// job finds the job in the path, and returns an order without an action.
func (q *request) job() (order jobOrder, err error) {
	queue, number, _ := strings.Cut(q.Values["job"], "-")
	id, wrong := strconv.ParseUint(queue, 10, 64)
	order.Queue = id
	order.Number, err = strconv.ParseUint(number, 10, 64)
	one := q.Catalog.QueueByID(id)
	if wrong != nil || err != nil || order.Number == 0 || one == nil {
		return order, api.ErrNotFound
	}
	return order, q.mayRead(one)
}

func (q *request) getJob(order jobOrder) (*api.Answer, error) { return q.orderJob(order, 200) }

func (q *request) setJob(order jobOrder) (*api.Answer, error) {
	body, err := q.Body("state")
	if err != nil {
		return nil, err
	}
	order.State, _ = body["state"].(string)
	if order.State != "paused" && order.State != "running" {
		return nil, api.BadRequest("state is paused or running")
	}
	if order.State == "running" {
		if err := q.mayResume(order); err != nil {
			return nil, err
		}
	}
	return q.orderJob(order, 200)
}

// mayResume refuses to resume another user's job, because the job writes with that user's permissions. Any user who may read the queue may
// stop its jobs, just as they may purge it.
func (q *request) mayResume(order jobOrder) error {
	if q.administers() {
		return nil
	}
	order.State = ""
	view, err := q.askLeader(order)
	if err != nil {
		return err
	}
	var task jobs.Task
	if json.Unmarshal(view.Job.Task, &task) != nil || task.User != q.Principal.Name() {
		return api.Unauthorised("only the user who began a job, or an administrator, may let it go on")
	}
	return q.mayTake(q.Catalog.QueueByID(order.Queue))
}

func (q *request) cancelJob(order jobOrder) (*api.Answer, error) {
	order.State = "cancelled"
	return q.orderJob(order, 200)
}
