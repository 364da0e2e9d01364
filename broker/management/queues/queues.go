// Package queues has the routes that show and declare queues. A queue's statistics are kept by its leader, so they are collected from the
// groups on all nodes.
//
//  1. API.List builds queue objects in chunks: request.describeAll asks each node once per chunk.
//  2. Sorting by a field needs that field of all queues: API.queueKeys returns it without building objects.
//  3. With very many queues, counters are cached for as long as clients keep requesting them (tallies).
package queues

import (
	"context"
	"fmt"
	"strconv"

	"github.com/warrenmq/warren/broker/browse"
	"github.com/warrenmq/warren/broker/group"
	"github.com/warrenmq/warren/broker/management/api"
	"github.com/warrenmq/warren/broker/management/clients"
	"github.com/warrenmq/warren/broker/management/cluster"
	"github.com/warrenmq/warren/broker/management/fields"
	"github.com/warrenmq/warren/broker/management/history"
	"github.com/warrenmq/warren/broker/queue"
	"github.com/warrenmq/warren/broker/topology"
)

// API answers requests about queues.
type API struct {
	*cluster.Self
	history *history.Sampler
	clients *clients.API
	tallies tallies
	heads   *browse.Heads

	askQueues *cluster.Question[queuesAsked, map[uint64]api.Object]
	askCount  *cluster.Question[countAsked, map[uint64]float64]
	askRates  *cluster.Question[[]int, map[uint64]float64]
}

// New creates the API of a node.
func New(self *cluster.Self, h *history.Sampler, c *clients.API) *API {
	s := &API{Self: self, history: h, clients: c, heads: browse.NewHeads()}
	s.askQueues = cluster.NewQuestion(self, "queues", 0, s.queuesHere)
	s.askCount = cluster.NewQuestion(self, "count", 0, s.countHere)
	s.askRates = cluster.NewQuestion(self, "rates", 0, s.ratesHere)
	return s
}

// Routes returns this package's routes.
func (s *API) Routes() []api.Route {
	return api.Bind([]api.RouteOf[*request]{
		api.Get("/queues", api.AnyUser, api.InVHosts(api.VHostUser, (*request).listQueues), "The queues; type=..., policy=... and operator_policy=... pick some"),
		api.Get("/queues/detailed", api.AnyUser, api.InVHosts(api.VHostUser, (*request).listQueues), "The queues, with all details"),
		api.Get("/queues/{vhost}", api.VHostUser, api.InVHosts(api.VHostUser, (*request).listQueues), "The queues of a vhost"),
		api.Get("/queues/{vhost}/{name}", api.VHostUser, api.Of((*request).Queue, (*request).getQueue), "A queue"),
		api.Put("/queues/{vhost}/{name}", api.VHostUser, api.WithBody((*request).putQueue), "Declare a queue"),
		api.Post("/queues/{vhost}/{name}/actions", api.Administrator, (*request).actOnQueue, "Run an action on a queue; no action is supported"),
		api.Get("/users/{user}/queues", api.AnyUser, (*request).listQueuesOfUser, "The queues that a user has declared"),
	}, func(q *api.Request) *request { return &request{q, s} })
}

// request is a request, and the API that answers it.
type request struct {
	*api.Request
	*API
}

// listQueues lists queues, filtered by type=stream, policy=NAME or operator_policy=NAME in the query.
func (q *request) listQueues(vhosts []*topology.VHost) (*api.Answer, error) {
	queues, names := q.QueueList(vhosts)
	for _, f := range plainFields {
		wanted := q.HTTP.URL.Query().Get(f.name)
		if wanted != "" && (f.name == "type" || f.name == "policy" || f.name == "operator_policy") {
			queues, names = filterQueues(queues, func(one *topology.Queue) bool { return f.of(one) == any(wanted) })
		}
	}
	return api.OK(q.List(q.Request, queues, names))
}

// filterQueues returns the wanted queues and their names.
func filterQueues(queues []*topology.Queue, wanted func(*topology.Queue) bool) (list []*topology.Queue, names []string) {
	for _, one := range queues {
		if wanted(one) {
			list, names = append(list, one), append(names, one.Name)
		}
	}
	return list, names
}

func (q *request) listQueuesOfUser() (*api.Answer, error) {
	all, _ := q.QueueList(q.Visible(api.VHostUser))
	own, names := filterQueues(all, func(one *topology.Queue) bool { return one.User == q.Values["user"] })
	return api.OK(q.List(q.Request, own, names))
}

// List returns a list of queues, whose objects are built in chunks.
func (s *API) List(asked *api.Request, queues []*topology.Queue, names []string) *api.List {
	q := &request{asked, s}
	l := &api.List{Names: names, Paged: true}
	bare := q.Asked("disable_stats")
	totals := q.Asked("enable_queue_totals")
	places := q.locations()
	if !bare {
		l.Keys = func(indexes []int, field []string) (api.Column, bool) {
			return q.queueKeys(q.Context(), api.Pick(queues, indexes), field)
		}
	}
	l.Show = func(indexes []int) []api.Object {
		part := api.Pick(queues, indexes)
		out := make([]api.Object, len(part))
		for i, one := range part {
			out[i] = q.queueBasics(one, places)
			if !bare {
				dropNull(out[i], "policy", "operator_policy")
			}
		}
		switch {
		case !bare:
			q.describeAll(out, part, inList)
			for _, o := range out {
				dropNull(o, "head_message_timestamp")
			}
		case totals:
			q.describeAll(out, part, onlyCounts)
		}
		return out
	}
	return l
}

// dropNull removes the named fields if they are null. Lists omit such fields.
func dropNull(o api.Object, names ...string) {
	for _, name := range names {
		if o[name] == nil {
			delete(o, name)
		}
	}
}

// queueNumbers is a queue's statistics, from its group.
type queueNumbers struct {
	queue.Info
	head uint64 // timestamp of the first message of a classic queue, in seconds since the epoch; 0: none, or not wanted
}

// askQueueNumbers asks the groups about queues. Those whose group does not answer are left out.
func (s *API) askQueueNumbers(ctx context.Context, queues []*topology.Queue, detail int) map[uint64]queueNumbers {
	ids := map[uint64][]*topology.Queue{}
	for _, q := range queues {
		ids[q.Group] = append(ids[q.Group], q)
	}
	all := make(map[uint64]queueNumbers, len(queues))
	for _, g := range s.Groups() {
		of := ids[g.ID]
		if len(of) == 0 {
			continue
		}
		complete := g.Damage() == nil // a queue that it lacks is empty: it was just declared, or has just ended
		part, err := group.Asked(ctx, g, func(set *queue.Set) map[uint64]queue.Info {
			infos := make(map[uint64]queue.Info, len(of))
			for _, q := range of {
				if info, ok := set.Info(queue.ID(q.ID)); ok || complete {
					infos[q.ID] = info
				}
			}
			return infos
		})
		if err != nil {
			continue
		}
		var heads map[queue.ID]uint64
		if detail != onlyCounts {
			heads = s.heads.Timestamps(ctx, g, withHeads(of, part))
		}
		for id, info := range part {
			all[id] = queueNumbers{info, heads[queue.ID(id)]}
		}
	}
	return all
}

// withHeads returns the queues whose first message is of interest: classic ones that have one.
func withHeads(queues []*topology.Queue, infos map[uint64]queue.Info) (ids []queue.ID) {
	for _, q := range queues {
		if i := infos[q.ID]; q.Type == classicType && i.Ready+i.Unacked > 0 {
			ids = append(ids, queue.ID(q.ID))
		}
	}
	return ids
}

// queueBasics returns the fields of a queue that are known without asking its group.
func (s *API) queueBasics(q *topology.Queue, places func(group uint64) *groupLocation) api.Object {
	p := places(q.Group)
	o := api.Object{"node": p.at(), "internal": false, "internal_owner": false}
	for i := range plainFields {
		o[plainFields[i].name] = plainFields[i].of(q)
	}
	damage := s.Damaged()
	o["state"] = stateOf(q, damage, p)
	if err := damage[q.Group]; !group.Serves(err) {
		o["damage"] = cluster.OneLine(err)
	}
	if q.Type != classicType {
		o["leader"], o["members"], o["online"] = p.leader, p.members, p.online
	}
	if q.Type == "quorum" {
		o["delivery_limit"] = q.Config.DeliveryLimit
		if q.Config.DeliveryLimit < 0 {
			o["delivery_limit"] = "unlimited"
		}
		o["delayed_retry"] = delayedRetry(q.Config)
	}
	return o
}

func delayedRetry(c *queue.Config) string {
	kind := [...]string{queue.RetryAll: "all", queue.RetryFailed: "failed", queue.RetryReturned: "returned"}[c.Retry]
	if kind == "" {
		return "disabled"
	}
	return fmt.Sprintf("%s (min: %dms, max: %dms)", kind, c.RetryMinMs, c.RetryMaxMs)
}

func addNumbers(o api.Object, fields []queueCounter, q *topology.Queue, i *queue.Info) {
	for at := range fields {
		o[fields[at].name] = fields[at].of(q, i)
	}
}

// addQueueStats adds the statistics from a queue's machine.
func (s *API) addQueueStats(o api.Object, q *topology.Queue, n *queueNumbers, a history.Ages) {
	i := &n.Info
	addNumbers(o, queueCounters, q, i)
	s.history.AddQueue(o, q, &i.Stats, a)
	o["reductions"], o["reductions_details"] = 0, api.Object{"rate": api.Float(0)}
	switch q.Type {
	case "stream":
		o["segments"], o["readers"] = max(i.Segments, 1), api.Object{s.Node: i.Consumers}
		o["first_timestamp"] = 0
		return
	case "quorum":
		addQuorumStats(o, s.Node, i)
	default:
		o["storage_version"], o["head_message_timestamp"] = 2, nil
		if n.head != 0 {
			o["head_message_timestamp"] = n.head
		}
		o["messages_ready_ram"], o["messages_unacknowledged_ram"] = i.Ready, i.Unacked
	}
	addNumbers(o, octetCounters, q, i)
}

// share formats a fraction. 0 and 1 are shown as integers.
func share(part float64) any {
	if part == 0 || part == 1 {
		return int(part)
	}
	return api.Float(part)
}

func addQuorumStats(o api.Object, node string, i *queue.Info) {
	o["open_files"], o["publishers"] = api.Object{node: 0}, 0
	o["messages_dlx"], o["message_bytes_dlx"] = i.Dead, i.DeadBytes
	o["messages_delayed"], o["messages_ready_returned"] = i.Delayed, i.Returned
	byPriority, active := api.Object{}, 0
	for p, n := range i.Priorities {
		if n > 0 {
			byPriority[strconv.Itoa(p)] = n
			active++
		}
	}
	o["messages_by_priority"], o["messages_active_priorities"] = byPriority, active
}

// addOwner adds the connection an exclusive queue belongs to.
func (s *API) addOwner(o api.Object, q *topology.Queue) {
	if !q.Exclusive {
		return
	}
	if c := s.Registry.Find(q.Owner.Session); c != nil {
		owner := c.Info()
		host, port := cluster.HostPort(owner.Peer)
		o["owner_pid_details"] = api.Object{"name": owner.Name, "peer_host": host, "peer_port": port}
	}
}

func (q *request) getQueue(one *topology.Queue) (*api.Answer, error) {
	o := q.queueBasics(one, q.locations())
	if q.Asked("disable_stats") {
		if q.Asked("enable_queue_totals") {
			q.describeAll([]api.Object{o}, []*topology.Queue{one}, onlyCounts)
		}
		return api.OK(o)
	}
	q.describeAll([]api.Object{o}, []*topology.Queue{one}, inFull)
	o["consumer_details"] = q.clients.ConsumersOf(q.Context(), one)
	o["incoming"], o["deliveries"], o["garbage_collection"] = []any{}, []any{}, clients.Garbage()
	return api.OK(o)
}

func tagOrNull(tag string) any {
	if tag == "" {
		return nil
	}
	return tag
}

func (q *request) putQueue(body api.Object) (*api.Answer, error) {
	return api.Created(q.Declare(q.Request, q.Values["vhost"], q.Values["name"], body))
}

// Declare declares a queue from its JSON description.
func (s *API) Declare(q *api.Request, vhost, name string, body api.Object) (created bool, err error) {
	d := topology.QueueDeclaration{VHost: vhost, Name: name}
	for key, into := range map[string]*bool{"durable": &d.Durable, "auto_delete": &d.AutoDelete, "exclusive": &d.Exclusive} {
		if *into, err = api.Flag(body, key); err != nil {
			return false, err
		}
	}
	if node := body["node"]; node != nil && node != "" {
		name, _ := node.(string)
		leader, is := s.Named(name)
		if !is {
			return false, api.BadRequest(fmt.Sprintf("Node %s is not a cluster member", api.Shown(node)))
		}
		d.Leader = leader.ID
	}
	if d.Exclusive { // there is no connection it could belong to
		d.Exclusive, d.Durable = false, false
	}
	if d.Arguments, err = fields.Arguments(body); err != nil {
		return false, err
	}
	if refusal := d.GenerateName(); refusal != nil {
		return false, refusal
	}
	if err := s.Editor.CatchUp(q.Context()); err != nil {
		return false, err
	}
	created = s.Editor.Catalog().VHost(vhost).Queue(topology.CleanName(name)) == nil
	declared, err := s.declare(q, d)
	if err == nil && !created && s.Revisit != nil {
		if created, err = s.Revisit(q.Context(), declared); created {
			_, err = s.declare(q, d)
		}
	}
	if err == nil {
		s.Registry.Board.Churn.QueuesDeclared.Add(1)
	}
	return created, err
}

// declare creates a queue in the metadata, or returns the existing one.
func (s *API) declare(q *api.Request, d topology.QueueDeclaration) (declared *topology.Queue, err error) {
	err = q.Act(func(by topology.Actor) (err error) {
		declared, err = s.Editor.DeclareQueue(q.Context(), d, by, nil)
		return err
	})
	return declared, err
}

// actOnQueue rejects every action as unknown.
func (q *request) actOnQueue() (*api.Answer, error) {
	if _, err := q.Queue(); err != nil {
		return nil, api.Missing("queue_not_found")
	}
	body, err := q.Body("action")
	if err != nil {
		return nil, err
	}
	return nil, api.BadRequest([]any{"unknown", body["action"]})
}
