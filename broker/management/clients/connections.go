package clients

import (
	"cmp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/warrenmq/warren/broker/management/api"
	"github.com/warrenmq/warren/broker/management/cluster"
	"github.com/warrenmq/warren/broker/management/fields"
	"github.com/warrenmq/warren/broker/management/history"
	"github.com/warrenmq/warren/broker/session"
)

// Routes returns the routes for connections, channels and consumers.
func (s *API) Routes() []api.Route {
	return api.Bind([]api.RouteOf[*request]{
		api.Get("/connections", api.AnyUser, (*request).listConnections, "The connections"),
		api.Get("/connections/username/{user}", api.OwnUser, (*request).listConnections, "The connections of a user"),
		api.Delete("/connections/username/{user}", api.OwnUserOrAdmin, (*request).closeConnections, "Close the connections of a user"),
		api.Get("/connections/{name}", api.AnyUser, api.Of((*request).connection, (*request).getConnection), "A connection"),
		api.Delete("/connections/{name}", api.AnyUser, api.Of((*request).closable, (*request).closeConnection), "Close a connection; the header X-Reason says why"),
		api.Get("/connections/{name}/channels", api.AnyUser, api.Of((*request).connection, (*request).listConnectionChannels), "The channels of a connection"),
		api.Get("/connections/{name}/sessions", api.AnyUser, api.Of((*request).connection, (*request).listConnectionSessions), "The AMQP 1.0 sessions of a connection: none"),
		api.Get("/channels", api.AnyUser, (*request).listChannels, "The channels"),
		api.Get("/channels/{name}", api.AnyUser, (*request).getChannel, "A channel"),
		api.Get("/consumers", api.AnyUser, api.InVHosts(api.VHostMonitor, (*request).listConsumers), "The consumers"),
		api.Get("/consumers/{vhost}", api.VHostMonitor, api.InVHosts(api.VHostMonitor, (*request).listConsumers), "The consumers of a vhost"),
		api.Get("/vhosts/{vhost}/connections", api.VHostUser, (*request).listConnections, "The connections to a vhost"),
		api.Get("/vhosts/{vhost}/channels", api.VHostUser, (*request).listChannels, "The channels to a vhost"),
	}, func(q *api.Request) *request { return &request{q, s} })
}

// connection finds the connection in the path, on any node. A user without monitoring rights may access only their own.
func (q *request) connection() (objectRef, error) { return q.findConnection(q.Monitors()) }

// closable is connection for closing: only administrators may close those of others.
func (q *request) closable() (objectRef, error) { return q.findConnection(q.Administrates()) }

// findConnection finds the connection in the path, among all or among the user's own.
func (q *request) findConnection(ofAnybody bool) (objectRef, error) {
	name, own := q.Values["name"], q.Principal.Name()
	found := q.gather(sessionsAsked{Name: name})
	if len(found) == 0 || name == "" { // an empty name matches all connections
		return objectRef{}, api.ErrNotFound
	}
	if !ofAnybody {
		if found = q.gather(sessionsAsked{Name: name, User: &own}); len(found) == 0 {
			return objectRef{}, api.ErrObject
		}
	}
	return q.nearest(found), nil
}

// nearest picks one of the connections or channels that have the same name, this node's if there is one. Names are made of addresses, which
// may repeat from node to node.
func (q *request) nearest(named []objectRef) objectRef {
	here := slices.IndexFunc(named, func(p objectRef) bool { return p.node == q.Nodes.Self })
	return named[max(here, 0)]
}

func (q *request) listConnections() (*api.Answer, error) { return q.list(false) }

func (q *request) getConnection(p objectRef) (*api.Answer, error) {
	return api.OK(q.refObjects([]objectRef{p})[0])
}

func (s *API) connectionObject(c *session.Session, a history.Ages) api.Object {
	i := c.Info()
	host, port := cluster.HostPort(i.Local)
	peerHost, peerPort := cluster.HostPort(i.Peer)
	client := i.Client.Decode()
	name, _ := client.Get("connection_name")
	o := api.Object{
		"name": i.Name, "node": s.Node, "user": i.User, "user_who_performed_action": i.User, "vhost": i.VHost,
		"protocol": "AMQP 0-9-1", "type": "network", "state": s.connectionState(&i), "auth_mechanism": i.Mechanism,
		"host": host, "port": port, "peer_host": peerHost, "peer_port": peerPort, "timeout": int(i.Heartbeat / time.Second),
		"frame_max": i.FrameMax, "channel_max": i.ChannelMax, "channels": i.Channels,
		"client_properties": fields.Object(client), "connected_at": i.ConnectedAt.UnixMilli(),
		"recv_cnt": i.PacketsIn, "send_cnt": i.PacketsOut, "send_pend": 0,
		"reductions": 0, "reductions_details": api.Object{"rate": api.Float(0)}, "garbage_collection": Garbage(),
		"ssl": i.TLS != nil,
	}
	s.history.AddConnection(o, &i, a)
	if name != nil {
		o["user_provided_name"] = fields.Value(name)
	}
	for _, f := range session.TLSFields(i.TLS) {
		if o[f.Key] = f.Value; f.Value == "" {
			o[f.Key] = nil
		}
	}
	if held := c.Held(); held != nil {
		o["held_back_by"], o["held_back_ms"] = held.By.String(), time.Since(held.Since).Milliseconds()
		if o["state"] == "running" {
			o["state"] = "flow" // RabbitMQ's state for a throttled connection
		}
	}
	return o
}

func (s *API) connectionState(i *session.Info) string {
	switch alarm, _ := s.Alarms.Cleared(); {
	case i.Closing:
		return "closing"
	case i.Blocked:
		return "blocked"
	case alarm != nil:
		return "blocking" // it will be blocked when it publishes
	}
	return "running"
}

// Garbage returns the garbage_collection object of an Erlang process, with all values 0.
func Garbage() api.Object {
	return api.Object{"max_heap_size": 0, "min_bin_vheap_size": 0, "min_heap_size": 0, "fullsweep_after": 0, "minor_gcs": 0}
}

// closedBy is the default reason sent to a client whose connection is closed.
const closedBy = "Closed via management plugin"

// closeOnNode gracefully closes the matching connections of a node.
func (q *request) closeOnNode(node uint64, of sessionsAsked) error {
	if _, err := q.askClose.Of(q.Context(), node, closeAsked{of, q.HTTP.Header.Get("X-Reason")}); err != nil {
		return api.ErrSilent
	}
	return nil
}

func (q *request) closeConnection(p objectRef) (*api.Answer, error) {
	asked := sessionsAsked{Name: p.Name}
	if own := q.Principal.Name(); !q.Administrates() {
		asked.User = &own
	}
	return api.Done(q.closeOnNode(p.node, asked))
}

// closeConnections goes on after a node that does not answer, and then fails.
func (q *request) closeConnections() (*api.Answer, error) {
	var failed error
	for _, node := range append(q.Others(), q.Nodes.Self) {
		failed = cmp.Or(q.closeOnNode(node, q.conditions()), failed)
	}
	return api.Done(failed)
}

func (q *request) listConnectionSessions(objectRef) (*api.Answer, error) { return api.OK([]any{}) }

func (q *request) listChannels() (*api.Answer, error) { return q.list(true) }

func (q *request) listConnectionChannels(p objectRef) (*api.Answer, error) {
	named := q.gather(sessionsAsked{Name: p.Name, Channels: true})
	return api.OK(q.refList(slices.DeleteFunc(named, func(ch objectRef) bool { return ch.node != p.node || ch.Session != p.Session })))
}

func (s *API) channelObject(of session.Info, ch *session.ChannelInfo, a history.Ages) api.Object {
	host, port := cluster.HostPort(of.Peer)
	o := api.Object{
		"name": session.ChannelName(of.Name, ch.Number), "number": ch.Number, "user": of.User,
		"user_who_performed_action": of.User, "vhost": of.VHost, "node": s.Node,
		"connection_details": api.Object{"name": of.Name, "peer_host": host, "peer_port": port},
		"consumer_count":     ch.Consumers, "prefetch_count": ch.Prefetch, "confirm": ch.Confirm,
		"transactional": ch.Transactional, "messages_unacknowledged": ch.Unacked,
		"messages_unconfirmed": ch.Unconfirmed, "messages_uncommitted": ch.Uncommitted, "acks_uncommitted": ch.UncommittedAcks,
		"pending_raft_commands": 0, "cached_segments": 0, "state": "running", "reductions": 0,
		"reductions_details": api.Object{"rate": api.Float(0)}, "garbage_collection": Garbage(),
	}
	if ch.Global > 0 {
		o["global_prefetch_count"] = ch.Global
	}
	s.history.AddChannel(o, ch, a)
	return o
}

func (q *request) getChannel() (*api.Answer, error) {
	connection, number, isChannel := cutChannel(q.Values["name"])
	if !isChannel {
		return nil, api.ErrNotFound
	}
	q.Values["name"] = connection
	if _, err := q.connection(); err != nil {
		return nil, err
	}
	asked := q.conditions()
	asked.Name, asked.Channels = connection, true
	named := slices.DeleteFunc(q.gather(asked), func(p objectRef) bool { return int(p.Channel) != number })
	if len(named) == 0 {
		return nil, api.ErrNotFound
	}
	p := q.nearest(named)
	o := q.refObjects([]objectRef{p})[0]
	o["consumer_details"] = q.consumersOn(o, p)
	o["publishes"], o["deliveries"] = []any{}, []any{}
	return api.OK(o)
}

// cutChannel splits a channel's name into the connection's name and the channel number.
func cutChannel(name string) (connection string, number int, ok bool) {
	connection, rest, found := strings.Cut(name, " (")
	digits, closed := strings.CutSuffix(rest, ")")
	number, err := strconv.Atoi(digits)
	return connection, number, found && closed && err == nil
}

// consumersOn describes the consumers of a channel.
func (q *request) consumersOn(channel api.Object, p objectRef) []api.Object {
	own := []api.Object{}
	vhost, _ := channel["vhost"].(string)
	v := q.Catalog.VHost(vhost)
	if count, _ := api.Number(channel["consumer_count"]); v == nil || count == 0 {
		return own
	}
	asked, node := consumersAsked{VHosts: []string{vhost}, Session: p.Session}, q.Names()(p.node)
	for _, o := range q.consumers(q.Context(), slices.Collect(v.Queues), asked) {
		if on, _ := o["channel_details"].(api.Object); on["name"] == p.Name && on["node"] == node {
			own = append(own, o)
		}
	}
	return own
}
