// Package messages has the routes that publish, get, browse, move, export and import messages. Operations that AMQP supports use a
// connection from the broker to itself, as the requesting user.
//
//  1. request.dial opens that connection, to publish and get.
//  2. Browsing removes no message: a node with a copy of the queue searches it (API.searchFrom), preferably a follower.
//  3. Moves are jobs, which the queue's leader keeps: request.orderJob.
package messages

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/warrenmq/warren/broker/audit"
	"github.com/warrenmq/warren/broker/client"
	"github.com/warrenmq/warren/broker/management/api"
	"github.com/warrenmq/warren/broker/management/clients"
	"github.com/warrenmq/warren/broker/management/cluster"
	"github.com/warrenmq/warren/broker/topology"
	"github.com/warrenmq/warren/protocol"
)

// API answers requests about messages.
type API struct {
	*cluster.Self
	clients *clients.API
	gets    GetLimits

	askBrowse *cluster.Question[browseAsked, browseResult]
	askDeaths *cluster.Question[browseAsked, deathsResult]
	askExport *cluster.Question[exportAsked, exportPart]
	askJob    *cluster.Question[jobOrder, jobView]
	askJobs   *cluster.Question[struct{}, []jobView]
}

// New creates the API of a node.
func New(self *cluster.Self, c *clients.API, gets GetLimits) *API {
	const patience = 2 * (cluster.SearchTime + cluster.NodeTime)
	s := &API{Self: self, clients: c, gets: gets.bounded()}
	s.askBrowse = cluster.NewQuestion(self, "browse", patience, s.browseHere)
	s.askDeaths = cluster.NewQuestion(self, "deaths", patience, s.deathsHere)
	s.askExport = cluster.NewQuestion(self, "export", patience, s.exportHere)
	s.askJob = cluster.NewQuestion(self, "job", 2*cluster.NodeTime, s.jobHere)
	s.askJobs = cluster.NewQuestion(self, "jobs", 0, s.jobsHere)
	return s
}

// Routes returns this package's routes.
func (s *API) Routes() []api.Route {
	return api.Bind([]api.RouteOf[*request]{
		api.Delete("/queues/{vhost}/{name}", api.VHostUser, api.Of((*request).Queue, (*request).deleteQueue), "Delete a queue; if-empty=true and if-unused=true are conditions"),
		api.Delete("/queues/{vhost}/{name}/contents", api.VHostUser, api.Of((*request).Queue, (*request).purgeQueue), "Drop the messages of a queue"),
		api.Get("/queues/{vhost}/{name}/messages", api.VHostUser, api.Of((*request).readable, (*request).browse), "Look at the messages of a queue without taking them; match=... picks some. See docs/messages.md"),
		api.Get("/queues/{vhost}/{name}/messages/export", api.VHostUser, api.Of((*request).readable, (*request).exportMessages), "The messages of a queue as lines of JSON; match=... or messages=ID,ID picks some. See docs/messages.md"),
		api.Post("/queues/{vhost}/{name}/messages/import", api.VHostUser, (*request).importMessages, "Put messages that were exported into a queue. See docs/messages.md"),
		api.Post("/messages/import", api.AnyUser, (*request).importMessages, "Put messages that were exported into the queues that they were in; with to=origin, into those in which they died"),
		api.Get("/queues/{vhost}/{name}/deaths", api.VHostUser, api.Of((*request).readable, (*request).countDeaths), "Where the dead letters of a queue died, why and when; match=... picks some. See docs/messages.md"),
		api.Post("/queues/{vhost}/{name}/moves", api.VHostUser, api.Of((*request).Queue, (*request).moveMessages), "Move messages elsewhere, such as dead letters back to where they came from: begins a job. See docs/messages.md"),
		api.Post("/queues/{vhost}/{name}/get", api.VHostUser, (*request).getMessages, "Get messages from a queue"),
		api.Post("/exchanges/{vhost}/{name}/publish", api.VHostUser, (*request).publish, "Publish a message"),
		api.Get("/jobs", api.AnyUser, (*request).listJobs, "The jobs that move messages, and their progress. See docs/messages.md"),
		api.Get("/jobs/{job}", api.AnyUser, api.Of((*request).job, (*request).getJob), "A job"),
		api.Put("/jobs/{job}", api.AnyUser, api.Of((*request).job, (*request).setJob), "Pause or resume a job: state is paused or running"),
		api.Delete("/jobs/{job}", api.AnyUser, api.Of((*request).job, (*request).cancelJob), "Cancel a job; messages that are not in transit yet stay"),
	}, func(q *api.Request) *request { return &request{q, s} })
}

// request is a request, and the API that answers it.
type request struct {
	*api.Request
	*API
}

// authorize checks the user's permission for a queue or exchange. Like a connection, it also checks access to the vhost, because an auth
// back end's answer about a resource assumes that the user was admitted.
func (q *request) authorize(vhost string, o topology.Operation, kind, name string) *protocol.Error {
	if refusal := q.Principal.Authorize(q.Catalog, vhost, o, kind, name); refusal != nil {
		return refusal
	}
	if q.Catalog.VHost(vhost) == nil { // only an operator gets here; the caller reports the missing vhost
		return nil
	}
	return q.Principal.Enter(q.Catalog, vhost)
}

// mayRead checks that the user may read a queue.
func (q *request) mayRead(one *topology.Queue) error {
	return unauthorised(q.authorize(one.VHost, topology.Read, "queue", one.Name))
}

// mayTake checks that the user may access the messages of a queue.
func (q *request) mayTake(one *topology.Queue) error {
	if err := q.mayRead(one); err != nil {
		return err
	}
	return unauthorised(q.checkLockout(one.VHost))
}

// administers reports whether the user is the operator or an administrator.
func (q *request) administers() bool {
	return q.Principal.IsOperator() || q.Principal.HasTag(q.Catalog, api.TagAdministrator)
}

// locked reports whether the vhost or the user has a connection limit of 0, which is meant to block all access to messages.
func (q *request) locked(vhost string) bool {
	none := func(limit int64, limited bool) bool { return limited && limit == 0 }
	v, u := q.Catalog.VHost(vhost), q.Catalog.User(q.Principal.Name())
	return v != nil && none(v.Limit("max-connections")) || u != nil && none(u.Limit("max-connections"))
}

// checkLockout rejects a user who is locked out of a vhost. Administrators are exempt: they lock a vhost to move its messages undisturbed.
func (q *request) checkLockout(vhost string) *protocol.Error {
	if !q.locked(vhost) || q.administers() {
		return nil
	}
	return protocol.AccessRefused("max-connections is 0 for vhost '%s' or for user '%s'", vhost, q.Principal.Name())
}

// readable finds the queue in the path and checks that the user may read it. Only its own connection and the operator may read an exclusive queue.
func (q *request) readable() (*topology.Queue, error) {
	one, err := q.Queue()
	if err != nil {
		return nil, err
	}
	if err := q.mayTake(one); err != nil {
		return nil, err
	}
	if refusal := one.Locked(topology.Owner{}); refusal != nil && !q.Principal.IsOperator() {
		return nil, api.Refused(refusal)
	}
	return one, nil
}

// refuseSelection fails if the query selects messages as that of a search does. A route that ignored it would take them all.
func (q *request) refuseSelection(advice string) error {
	for _, name := range []string{"match", "messages", "count", "offset", "since"} {
		if q.HTTP.URL.Query().Has(name) {
			return api.BadRequest(fmt.Sprintf("%q in the query selects nothing here: %s", name, advice))
		}
	}
	return nil
}

// onlyParameters fails if the query has any other parameter, or one twice. A route that ignored it would take other messages than were meant.
func (q *request) onlyParameters(known ...string) error {
	for name, values := range q.HTTP.URL.Query() {
		switch {
		case !slices.Contains(known, name):
			return api.BadRequest(fmt.Sprintf("there is no parameter %q here; this route takes %s", name, cmp.Or(strings.Join(known, " or "), "none")))
		case len(values) > 1:
			return api.BadRequest(fmt.Sprintf("the parameter %q is given twice", name))
		}
	}
	return nil
}

// record writes to the audit log who has read or moved messages.
func (q *request) record(action string, one *topology.Queue, detail string) {
	q.Audit.Record(audit.Event{Action: action, User: q.Principal.Name(), From: q.Peer().String(), VHost: one.VHost, Name: one.Name, Detail: detail})
}

// dial opens an AMQP connection to the broker itself as the requesting user, so that the API enforces the same permissions as AMQP.
func (q *request) dial(vhost string) (*client.Conn, error) {
	ticket, cancel := q.Authority.Ticket(q.Principal)
	defer cancel()
	c, err := client.Open(q.Dial(q.Peer()), "TICKET", ticket, vhost)
	switch {
	case errors.Is(err, client.ErrVHost):
		return nil, api.ErrRefused
	case closedByBroker(err):
		return nil, api.Unavailable("the broker is stopping, or closes all connections: nothing was done")
	}
	return c, err
}

// closedByBroker reports whether the broker has ended its connection to itself, for no fault of the request.
func closedByBroker(err error) bool {
	refusal, refused := errors.AsType[*protocol.Error](err)
	return refused && refusal.Code == protocol.CodeConnectionForced || errors.Is(err, io.ErrClosedPipe) || errors.Is(err, io.EOF)
}

// dialAsClient is dial for publishing and getting. The connection counts toward no limit, but a limit of 0 is meant to block all access.
func (q *request) dialAsClient(vhost string) (*client.Conn, error) {
	if q.locked(vhost) {
		return nil, api.ErrRefused
	}
	return q.dial(vhost)
}
