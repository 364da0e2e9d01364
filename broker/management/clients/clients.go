// Package clients has the routes that list connections, channels and consumers, and that close connections. These are spread over all
// nodes, so all names are gathered first, and then only the objects to be shown.
//
//  1. request.gather asks the nodes for the names of connections or channels.
//  2. request.refObjects asks each node for the objects to be shown.
//  3. Consumers come from the groups; AddChannels asks the nodes which channels they belong to.
package clients

import (
	"cmp"
	"context"
	"slices"

	"github.com/warrenmq/warren/broker/management/api"
	"github.com/warrenmq/warren/broker/management/cluster"
	"github.com/warrenmq/warren/broker/management/history"
	"github.com/warrenmq/warren/broker/session"
	"github.com/warrenmq/warren/protocol"
)

// API answers requests about connections, channels and consumers.
type API struct {
	*cluster.Self
	history *history.Sampler

	askRefs      *cluster.Question[sessionsAsked, []objectRef]
	askObjects   *cluster.Question[objectsAsked, []api.Object]
	askClose     *cluster.Question[closeAsked, int]
	askOwners    *cluster.Question[[]uint64, map[uint64]owner]
	askConsumers *cluster.Question[consumersAsked, []Consumer]
}

// New creates the API of a node.
func New(self *cluster.Self, h *history.Sampler) *API {
	s := &API{Self: self, history: h}
	s.askRefs = cluster.NewQuestion(self, "places", 0, s.refsHere)
	s.askObjects = cluster.NewQuestion(self, "objects", 0, s.objectsHere)
	s.askClose = cluster.NewQuestion(self, "close", 0, s.closeHere)
	s.askOwners = cluster.NewQuestion(self, "owners", 0, s.ownersHere)
	s.askConsumers = cluster.NewQuestion(self, "consumers", 0, s.consumersHere)
	return s
}

// request is a request, and the API that answers it.
type request struct {
	*api.Request
	*API
}

// objectRef names a connection or channel, and the node that has it.
type objectRef struct {
	Name    string `json:"name"`
	Session uint64 `json:"session"`
	Channel uint16 `json:"channel,omitempty"` // 0: it is a connection
	node    uint64
}

// sessionsAsked asks a node for its connections or their channels. Empty fields do not filter.
type sessionsAsked struct {
	VHost    *string `json:"vhost,omitempty"`
	User     *string `json:"user,omitempty"`
	Name     string  `json:"name,omitempty"` // of a connection
	Channels bool    `json:"channels,omitempty"`
}

// objectsAsked asks a node for the objects of some connections or channels.
type objectsAsked struct {
	Places []objectRef `json:"places"`
	Query  string      `json:"query"`
}

// closeAsked asks a node to close connections.
type closeAsked struct {
	Of     sessionsAsked `json:"of"`
	Reason string        `json:"reason"`
}

// matching returns this node's connections that match the filter.
func (s *API) matching(asked *sessionsAsked) (list []*session.Session) {
	s.Registry.Each(func(c *session.Session) {
		i := c.Info()
		if asked.VHost != nil && i.VHost != *asked.VHost || asked.User != nil && i.User != *asked.User || asked.Name != "" && i.Name != asked.Name {
			return
		}
		list = append(list, c)
	})
	return list
}

// refsHere returns references to this node's matching connections, or to their channels.
func (s *API) refsHere(_ context.Context, asked sessionsAsked) ([]objectRef, error) {
	list := []objectRef{}
	for _, c := range s.matching(&asked) {
		i := c.Info()
		if !asked.Channels {
			list = append(list, objectRef{Name: i.Name, Session: i.ID})
			continue
		}
		for _, ch := range c.Channels() {
			list = append(list, objectRef{Name: session.ChannelName(i.Name, ch.Number), Session: i.ID, Channel: ch.Number})
		}
	}
	return list, nil
}

// objectsHere describes connections and channels of this node, in the requested order. One that has closed has only its name and node.
func (s *API) objectsHere(_ context.Context, asked objectsAsked) ([]api.Object, error) {
	ages := history.AgesOf(asked.Query)
	return api.Each(asked.Places, func(p objectRef) api.Object { return s.objectOf(&p, s.Registry.Find(p.Session), ages) }), nil
}

func (s *API) objectOf(p *objectRef, c *session.Session, a history.Ages) api.Object {
	switch {
	case c == nil:
	case p.Channel == 0:
		return s.connectionObject(c, a)
	default:
		if ch, open := c.Channel(p.Channel); open {
			return s.channelObject(c.Info(), &ch, a)
		}
	}
	return api.Object{"name": p.Name, "node": s.Node}
}

// closeHere closes this node's matching connections, and returns their number.
func (s *API) closeHere(_ context.Context, asked closeAsked) (int, error) {
	list := s.matching(&asked.Of)
	for _, c := range list {
		c.Close(&protocol.Error{Code: protocol.CodeConnectionForced, Text: cmp.Or(asked.Reason, closedBy)})
	}
	return len(list), nil
}

// conditions returns the filter for the request's path. A user without monitoring rights sees only their own connections.
func (q *request) conditions() sessionsAsked {
	var asked sessionsAsked
	if vhost, inVHost := q.Values["vhost"]; inVHost {
		asked.VHost = &vhost
	}
	if user, ofUser := q.Values["user"]; ofUser {
		asked.User = &user
	}
	if own := q.Principal.Name(); !q.Monitors() {
		if asked.User != nil && *asked.User != own {
			own = "" // matches no user
		}
		asked.User = &own
	}
	return asked
}

// list answers with the connections, or their channels, that the request selects. The header X-Vhost stands in for a vhost in the path.
func (q *request) list(channels bool) (*api.Answer, error) {
	asked := q.conditions()
	if vhost := q.HTTP.Header.Get("X-Vhost"); asked.VHost == nil && vhost != "" {
		asked.VHost = &vhost
	}
	asked.Channels = channels
	return api.OK(q.refList(q.gather(asked)))
}

// gather returns the matching connections or channels of all nodes, sorted by name.
func (q *request) gather(asked sessionsAsked) (all []objectRef) {
	for node, list := range q.askRefs.All(q.Context(), asked) {
		for _, p := range list {
			p.node = node
			all = append(all, p)
		}
	}
	slices.SortFunc(all, func(a, b objectRef) int {
		return cmp.Or(cmp.Compare(a.Name, b.Name), cmp.Compare(a.node, b.node))
	})
	return all
}

// refList returns a list whose objects are fetched in chunks, with one question per node and chunk.
func (q *request) refList(all []objectRef) *api.List {
	return api.NewList(all, func(p objectRef) string { return p.Name }, q.refObjects).Pages()
}

func (q *request) refObjects(part []objectRef) []api.Object {
	out := make([]api.Object, len(part))
	at := map[uint64][]int{} // indexes into part, by node
	questions := map[uint64]objectsAsked{}
	for i, p := range part {
		at[p.node] = append(at[p.node], i)
		asked := questions[p.node]
		asked.Places, asked.Query = append(asked.Places, p), q.HTTP.URL.RawQuery
		questions[p.node] = asked
	}
	var said map[uint64][]api.Object
	q.Await(func() { said = q.askObjects.Each(q.Context(), questions) })
	for node, where := range at {
		for i, to := range where {
			if list := said[node]; i < len(list) {
				out[to] = list[i]
			} else {
				out[to] = api.Object{"name": part[to].Name}
			}
		}
	}
	return out
}

// owner identifies a connection and its user.
type owner struct {
	Name string `json:"name"`
	Host string `json:"host"`
	Port int    `json:"port"`
	User string `json:"user"`
}

// ownersHere returns the owners of this node's connections, by session ID.
func (s *API) ownersHere(_ context.Context, ids []uint64) (map[uint64]owner, error) {
	all := map[uint64]owner{}
	for _, id := range ids {
		if c := s.Registry.Find(id); c != nil {
			i := c.Info()
			host, port := cluster.HostPort(i.Peer)
			all[id] = owner{i.Name, host, port, i.User}
		}
	}
	return all, nil
}
