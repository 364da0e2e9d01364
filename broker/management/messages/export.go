package messages

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/warrenmq/warren/broker/browse"
	"github.com/warrenmq/warren/broker/group"
	"github.com/warrenmq/warren/broker/jobs"
	"github.com/warrenmq/warren/broker/jsonline"
	"github.com/warrenmq/warren/broker/management/api"
	"github.com/warrenmq/warren/broker/management/cluster"
	"github.com/warrenmq/warren/broker/message"
	"github.com/warrenmq/warren/broker/queue"
	"github.com/warrenmq/warren/broker/topology"
)

// exportBytes is the size of one part of an export. The last message may exceed it.
const exportBytes = 4 << 20

// exportAsked asks a node for some messages of a queue, as lines of JSON.
type exportAsked struct {
	browseAsked
	Messages []string `json:"messages,omitempty"` // only these, in queue order
	NoBCC    bool     `json:"no_bcc,omitempty"`   // leave out the routing keys that consumers never see
	Last     uint64   `json:"last,omitempty"`     // newest entry to export; 0: the current newest, which the answer reports
}

// exportPart is the answer to exportAsked.
type exportPart struct {
	Lines []byte `json:"lines"`
	Next  string `json:"next"` // where to continue, "" at the end
	Last  uint64 `json:"last"`
	// Unreadable means that the leader cannot read a message. An error would reach another node as no answer.
	Unreadable bool `json:"unreadable,omitempty"`
}

// Knowing implements cluster.Search.
func (e exportAsked) Knowing(entry uint64) exportAsked {
	e.Entry = entry
	return e
}

// exportMessages sends the messages currently in a queue as lines of JSON, without removing them.
func (q *request) exportMessages(one *topology.Queue) (*api.Answer, error) {
	if err := q.onlyParameters("match", "messages"); err != nil {
		return nil, err
	}
	query := q.HTTP.URL.Query()
	asked := exportAsked{Queue: one.ID, Match: query.Get("match")}
	asked.NoBCC = !q.Principal.IsOperator() && !q.Principal.HasTag(q.Catalog, "administrator")
	if query.Has("messages") { // an empty list is an error, not the whole queue
		asked.Messages = strings.Split(query.Get("messages"), ",")
	}
	check := jobs.Task{Match: asked.Match, Messages: asked.Messages, To: jobs.To{Word: jobs.Nowhere}}
	if err := check.Check(); err != nil {
		return nil, api.BadRequest(err.Error())
	}
	slices.SortFunc(asked.Messages, byPlace)
	q.record("queue.export", one, asked.Match)
	era := q.Nodes.Era(one.Group)
	body := &exportBody{more: func(ctx context.Context) (part exportPart, err error) {
		q.Catalog = q.Editor.Catalog() // an export may last for hours
		if err := q.mayTake(one); err != nil {
			return part, err
		}
		if part, err = cluster.AtFollower(ctx, q.askExport, one.Group, asked); q.Nodes.Era(one.Group) != era {
			return part, errNewEra
		} else if part.Unreadable {
			return part, errUnexported
		} else if err == nil {
			asked.From, asked.Last = part.Next, part.Last
		}
		return part, err
	}}
	var err error
	if body.part, err = body.more(q.Context()); err != nil {
		return nil, err
	}
	if body.part.Next != "" && !q.HTTP.ProtoAtLeast(1, 1) {
		return nil, errNoChunks
	}
	return &api.Answer{Status: http.StatusOK, Body: api.Stream(body.write), Download: "messages.jsonl"}, nil
}

// exportHere exports one part from this node's copy of a queue.
func (s *API) exportHere(ctx context.Context, asked exportAsked) (part exportPart, err error) {
	search, err := s.searchFrom(ctx, &asked.browseAsked)
	if err != nil {
		return part, err
	}
	if part.Last = cmp.Or(asked.Last, asked.Entry); part.Last == 0 {
		if part.Last, err = group.Asked(ctx, search.Group, (*queue.Set).Entry); err != nil {
			return part, api.ErrSilent
		}
	}
	search.Last = part.Last
	one := s.Editor.Catalog().QueueByID(asked.Queue)
	if one == nil {
		return part, api.ErrNotFound
	}
	var lines bytes.Buffer
	w := jsonline.NewWriter(&lines)
	visit := func(m *browse.Message) bool {
		line := jsonline.Message{VHost: one.VHost, Queue: one.Name, Message: m.Message}
		if m.Redelivered || m.State == queue.StateUnacked {
			line.Flags |= message.FlagRedelivered
		}
		if asked.NoBCC {
			line.Flags, line.Hidden = line.Flags&^message.FlagHidden, nil
		}
		err = w.Write(&line)
		return err == nil && lines.Len() < exportBytes
	}
	if search.Pick(ctx, s.Clock(), time.Now().Add(cluster.SearchTime), asked.Messages, visit) != nil {
		return part, api.ErrSilent
	}
	if search.Deleted && search.End.Index != 0 { // at the start, the queue may just not be declared here yet
		return part, api.ErrNotFound
	}
	if err = errors.Join(err, search.Why); err != nil {
		s.Logger.Error().Err(err).Str("queue", one.Name).Msg("messages cannot be exported, because one of them cannot be read")
		if search.Follows { // the leader's copy may be intact
			return part, errUnexported
		}
		return exportPart{Unreadable: true}, nil
	}
	part.Lines, part.Next = lines.Bytes(), next(search)
	return part, nil
}

var errUnexported = &api.Failure{
	Status: http.StatusInternalServerError, Kind: "unreadable",
	Reason: "a message of the queue cannot be read; its leader's log has more, and warren store export writes those that can be read",
}

var errNewEra = &api.Failure{
	Status: http.StatusConflict, Kind: "conflict", Reason: "the queue's group was recovered or given up meanwhile, and may have lost messages: export it again",
}

var errNoChunks = &api.Failure{
	Status: http.StatusHTTPVersionNotSupported, Kind: "http_version_not_supported",
	Reason: "this export needs HTTP/1.1, since HTTP/1.0 would not show if it was cut off. If nginx is in between, set proxy_http_version 1.1",
}

// exportBody streams an export to the client, part by part.
type exportBody struct {
	part exportPart // the next to be sent
	more func(context.Context) (exportPart, error)
}

// Timeout and retry interval of an export while its queue has no leader.
const (
	exportPatience = time.Minute
	exportPause    = 500 * time.Millisecond
)

// write sends all parts. On failure it aborts the connection, so that the client cannot mistake a partial export for a complete one.
func (b *exportBody) write(ctx context.Context, w http.ResponseWriter) {
	w.Header().Set("Content-Type", "application/x-ndjson")
	if b.part.Next == "" {
		w.Header().Set("Content-Length", strconv.Itoa(len(b.part.Lines)))
	}
	w.WriteHeader(http.StatusOK)
	control := http.NewResponseController(w)
	for {
		_ = control.SetWriteDeadline(time.Now().Add(api.WriteTime)) // per part
		if _, err := w.Write(b.part.Lines); err != nil {
			return // the client is gone
		}
		if b.part.Next == "" {
			return
		}
		if err := b.next(ctx); err != nil {
			_ = control.Flush()
			panic(http.ErrAbortHandler) //nolint:forbidigo // net/http cuts a connection so
		}
	}
}

// next fetches the next part, and retries while the queue has no leader.
func (b *exportBody) next(ctx context.Context) error {
	for until := time.Now().Add(exportPatience); ; {
		part, err := b.more(ctx)
		if err == nil {
			b.part = part
			return nil
		}
		if !errors.Is(err, api.ErrSilent) || time.Now().After(until) {
			return err
		}
		select {
		case <-time.After(exportPause):
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}
