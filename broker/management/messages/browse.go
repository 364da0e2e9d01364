package messages

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"net/url"
	"slices"
	"strconv"
	"time"

	"github.com/warrenmq/warren/broker/browse"
	"github.com/warrenmq/warren/broker/management/api"
	"github.com/warrenmq/warren/broker/management/clients"
	"github.com/warrenmq/warren/broker/management/cluster"
	"github.com/warrenmq/warren/broker/queue"
	"github.com/warrenmq/warren/broker/topology"
	"github.com/warrenmq/warren/protocol"
)

// Limits for one response. For more, the client repeats the request from the position in "next".
const (
	browseDefault = 50
	browseMax     = 10_000
	browseBytes   = 16 << 20 // of bodies and properties shown; the last message may exceed it
)

// browseAsked asks a node with a copy of a queue for its messages.
type browseAsked struct {
	Queue    uint64 `json:"queue"`
	From     string `json:"from,omitempty"`
	Offset   int64  `json:"offset"`          // matching messages to skip; in a stream without Since, the offset to start at
	Since    int64  `json:"since,omitempty"` // in a stream, the earliest arrival time to start at
	Count    int64  `json:"count"`
	Match    string `json:"match,omitempty"`
	Encoding string `json:"encoding"`
	Truncate int64  `json:"truncate"`        // -1: bodies are not truncated
	Entry    uint64 `json:"entry,omitempty"` // the entry a follower must have applied before it answers; 0: the leader answers
}

// OfQueue implements cluster.Private.
func (b browseAsked) OfQueue() uint64 { return b.Queue }

// Knowing implements cluster.Search.
func (b browseAsked) Knowing(entry uint64) browseAsked {
	b.Entry = entry
	return b
}

// browseResult is the answer to browseAsked. Next is where to continue, "" at the end.
type browseResult struct {
	Messages []api.Object       `json:"messages"`
	Node     string             `json:"node"`    // the node that searched
	Holders  []clients.Consumer `json:"holders"` // of the unacknowledged messages; Queue is the index in Messages
	Looked   int64              `json:"looked"`
	Left     int64              `json:"left"` // rest of the offset, if time ran out while skipping
	Next     string             `json:"next"`
}

// browse shows messages of a queue without removing them.
func (q *request) browse(one *topology.Queue) (*api.Answer, error) {
	asked, err := readBrowsed(one, q.HTTP.URL.Query())
	if err != nil {
		return nil, err
	}
	q.record("queue.browse", one, asked.Match)
	look := cluster.AtLeader[browseAsked, browseResult]
	if asked.Match != "" {
		look = cluster.AtFollower
	}
	seen, err := look(q.Context(), q.askBrowse, one.Group, asked)
	if err != nil {
		return nil, err
	}
	for i := range seen.Holders {
		c := &seen.Holders[i]
		seen.Messages[c.Queue]["consumer_details"] = c.Object
	}
	q.clients.AddChannels(q.Context(), seen.Holders)
	o := api.Object{"messages": seen.Messages, "looked_at": seen.Looked, "searched_by": seen.Node}
	if seen.Next != "" {
		o["next"] = seen.Next
	}
	if seen.Left > 0 {
		o["offset"] = seen.Left
	}
	return api.OK(o)
}

func readBrowsed(one *topology.Queue, query url.Values) (asked browseAsked, err error) {
	asked = browseAsked{Queue: one.ID, From: query.Get("from"), Match: query.Get("match"), Encoding: query.Get("encoding"), Count: browseDefault, Truncate: -1}
	for _, n := range []struct {
		name        string
		into        *int64
		least, most int64
	}{{"offset", &asked.Offset, 0, math.MaxInt64}, {"since", &asked.Since, 0, math.MaxInt64}, {"count", &asked.Count, 1, browseMax}, {"truncate", &asked.Truncate, 0, math.MaxInt64}} {
		text := query.Get(n.name)
		if text == "" {
			continue
		}
		value, err := strconv.ParseInt(text, 10, 64)
		if err != nil || value < n.least || value > n.most {
			return asked, api.BadRequest(fmt.Sprintf("%s is %q, and has to be a number from %d to %d", n.name, text, n.least, n.most))
		}
		*n.into = value
	}
	if asked.From != "" {
		if _, err := browse.PlaceOf(asked.From); err != nil {
			return asked, api.BadRequest("from: " + err.Error())
		}
	}
	if asked.Since > 0 && one.Config.Type != queue.Stream {
		return asked, api.BadRequest("since is for streams: match=age < 1h finds new messages of other queues")
	}
	if e := asked.Encoding; e != "" && e != "auto" && e != "base64" {
		return asked, api.BadRequest("Unsupported encoding. Please use auto or base64.")
	}
	_, err = browse.Parse(asked.Match)
	return asked, api.Wrong(err)
}

// browseHere browses this node's copy of a queue.
func (s *API) browseHere(ctx context.Context, asked browseAsked) (seen browseResult, err error) {
	seen.Messages, seen.Holders, seen.Node = []api.Object{}, []clients.Consumer{}, s.Node
	bytes := 0
	search, err := s.look(ctx, &asked, func(m *browse.Message) bool {
		if asked.Offset > 0 {
			asked.Offset--
			return true
		}
		if m.State == queue.StateUnacked {
			seen.Holders = append(seen.Holders, clients.Consumer{
				Queue: uint64(len(seen.Messages)), Node: m.Holder.Session.Node, Session: m.Holder.Session.Session, Channel: m.Channel,
				Object: api.Object{"consumer_tag": m.Tag, "since": m.Since},
			})
		}
		seen.Messages = append(seen.Messages, messageObject(m, asked.Encoding, asked.Truncate))
		bytes += len(m.Props) + len(m.Body)
		if asked.Truncate >= 0 {
			bytes -= max(0, len(m.Body)-int(asked.Truncate))
		}
		return int64(len(seen.Messages)) < asked.Count && bytes < browseBytes
	})
	if err != nil {
		return seen, err
	}
	seen.Looked, seen.Left, seen.Next = search.Looked, asked.Offset, next(search)
	return seen, nil
}

// look visits messages in this node's copy of a queue.
func (s *API) look(ctx context.Context, asked *browseAsked, visit func(*browse.Message) bool) (*browse.Search, error) {
	search, err := s.searchFrom(ctx, asked)
	if err != nil {
		return nil, err
	}
	from := search.End
	err = search.Next(ctx, s.Clock(), time.Now().Add(cluster.SearchTime), visit)
	if err != nil && search.End == from { // a client would ask for the same empty page for ever
		return nil, api.ErrSilent
	}
	err = cmp.Or(err, search.Why)
	if err != nil && search.Follows { // the leader's copy may be readable
		return nil, api.ErrSilent
	}
	if err != nil {
		s.Logger.Warn().Err(err).Uint64("queue", asked.Queue).Msg("not all messages of a queue can be read")
	}
	return search, nil
}

// next returns the position at which a search continues, "" at the end.
func next(search *browse.Search) string {
	if search.Done {
		return ""
	}
	return browse.Name(search.End)
}

// searchFrom creates a search in this node's copy of a queue, and seeks to its start. If skipping requires reading messages, the offset is left in asked.
func (s *API) searchFrom(ctx context.Context, asked *browseAsked) (search *browse.Search, err error) {
	one := s.Editor.Catalog().QueueByID(asked.Queue)
	if one == nil {
		return nil, api.ErrNotFound
	}
	search = &browse.Search{Queue: queue.ID(one.ID)}
	if search.Keys, err = s.Keys.VHost(ctx, one.VHost); err != nil {
		return nil, api.Unavailable(err.Error())
	}
	if search.Match, err = browse.Parse(asked.Match); err != nil {
		return nil, api.BadRequest(err.Error())
	}
	if search.Follows = asked.Entry != 0; search.Follows {
		search.Group, err = s.Follower(ctx, one.Group, asked.Entry)
	} else if search.Group = s.Group(one.Group); search.Group == nil {
		err = api.ErrSilent
	}
	if err != nil {
		return nil, err
	}
	if asked.From != "" {
		if search.End, err = browse.PlaceOf(asked.From); err != nil {
			return nil, api.BadRequest(err.Error())
		}
	}
	switch skip := asked.Offset; {
	case asked.From == "" && asked.Since > 0:
		err = search.SeekTime(ctx, asked.Since)
	case skip == 0:
	case one.Config.Type == queue.Stream:
		asked.Offset, err = 0, search.SeekOffset(ctx, uint64(skip))
	case search.Match == nil:
		asked.Offset, err = 0, search.Skip(ctx, skip)
	}
	if err != nil {
		return nil, api.ErrSilent
	}
	return search, nil
}

func messageObject(m *browse.Message, encoding string, truncate int64) api.Object {
	f := found{head: protocol.BasicGetOk{Redelivered: m.Redelivered, Exchange: m.Exchange, RoutingKey: m.RoutingKey}, props: m.Props}
	f.size, f.body = uint64(len(m.Body)), truncated(m.Body, truncate)
	o := f.object(encoding)
	delete(o, "message_count")
	o["id"], o["state"] = browse.Name(m.Place), m.State.String()
	for name, n := range map[string]int64{"came": m.CameMs, "due": m.Due, "expires": m.Expires, "delivery_count": int64(m.Stretch.Deliveries)} {
		if n != 0 {
			o[name] = n
		}
	}
	if m.InStream() {
		o["offset"] = m.Number
	}
	return o
}

// deathsMax is the maximum number of distinct queue and reason pairs in one response. For more, the client repeats the request from the
// position in "next".
const deathsMax = 1000

// deaths summarises the dead letters with the same original queue and reason.
type deaths struct {
	Queue  string `json:"died_in"`
	Reason string `json:"reason"`
	Count  int64  `json:"count"`
	First  int64  `json:"first"` // when the first of them died, in milliseconds since the epoch
	Last   int64  `json:"last"`
}

// deathsResult is the result of scanning a queue for dead letters.
type deathsResult struct {
	Deaths  []deaths `json:"deaths"`
	Matched int64    `json:"matched"` // dead letters or not
	Looked  int64    `json:"looked_at"`
	Next    string   `json:"next,omitempty"`
}

// countDeaths reports where, why and when the dead letters in a queue died.
func (q *request) countDeaths(one *topology.Queue) (*api.Answer, error) {
	asked, err := readBrowsed(one, q.HTTP.URL.Query())
	if err != nil {
		return nil, err
	}
	q.record("queue.browse", one, asked.Match)
	found, err := cluster.AtFollower(q.Context(), q.askDeaths, one.Group, asked)
	if err != nil {
		return nil, err
	}
	return api.OK(found)
}

func (s *API) deathsHere(ctx context.Context, asked browseAsked) (found deathsResult, err error) {
	kinds := map[[2]string]*deaths{}
	search, err := s.look(ctx, &asked, func(m *browse.Message) bool {
		found.Matched++
		d, died := browse.DeathOf(m)
		if !died {
			return true
		}
		kind := kinds[[2]string{d.Queue, d.Reason}]
		if kind == nil {
			kind = &deaths{Queue: d.Queue, Reason: d.Reason, First: d.TimeMs}
			kinds[[2]string{d.Queue, d.Reason}] = kind
		}
		kind.Count++
		kind.First, kind.Last = min(kind.First, d.TimeMs), max(kind.Last, d.TimeMs)
		return len(kinds) < deathsMax
	})
	if err != nil {
		return found, err
	}
	found.Deaths, found.Looked, found.Next = []deaths{}, search.Looked, next(search)
	for _, kind := range kinds {
		found.Deaths = append(found.Deaths, *kind)
	}
	slices.SortFunc(found.Deaths, func(a, b deaths) int {
		return cmp.Or(cmp.Compare(b.Count, a.Count), cmp.Compare(a.Queue, b.Queue), cmp.Compare(a.Reason, b.Reason))
	})
	return found, nil
}
