package messages

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"time"

	"github.com/warrenmq/warren/broker/audit"
	"github.com/warrenmq/warren/broker/english"
	"github.com/warrenmq/warren/broker/forward"
	"github.com/warrenmq/warren/broker/jobs"
	"github.com/warrenmq/warren/broker/jsonline"
	"github.com/warrenmq/warren/broker/management/api"
	"github.com/warrenmq/warren/broker/message"
	"github.com/warrenmq/warren/broker/plaintext"
	"github.com/warrenmq/warren/broker/queue"
	"github.com/warrenmq/warren/broker/topology"
	"github.com/warrenmq/warren/protocol"
)

// Imported messages are deposited in batches of up to this many messages or bytes. A single message may be larger.
const (
	importCount = 1000
	importBytes = 4 << 20
	importTime  = time.Minute // timeout for one batch
	refusedMax  = 100         // rejected lines after which the import stops
	lineHead    = 1 << 20     // bytes allowed in a line in addition to the body
)

// deathsRoom is by how many bytes a dead letter's properties may exceed a frame: dead-lettering adds to those that just fitted.
const deathsRoom = 4096

// refusedLine is a line whose message was rejected.
type refusedLine struct {
	Line   int    `json:"line"`
	Reason string `json:"reason"`
}

// messageImport puts messages into queues.
type messageImport struct {
	*request
	place   func(*jsonline.Message) error // redirects a message; nil: it goes to its original queue
	part    []jsonline.Message            // the next batch
	lines   []int                         // line numbers of the batch
	bytes   int                           // bytes of bodies and properties in the batch
	done    int                           // messages that are in their queues
	refused []refusedLine
	next    int // the first unprocessed line; 0: none
}

// importMessages puts messages into queues, from lines of JSON as exportMessages writes them. Invalid lines are reported, and the others are imported.
func (q *request) importMessages() (*api.Answer, error) {
	in := &messageImport{request: q, refused: []refusedLine{}}
	if err := in.chooseTarget(); err != nil {
		return nil, err
	}
	err := in.run()
	_ = http.NewResponseController(q.Writer).SetWriteDeadline(time.Now().Add(api.WriteTime))
	q.Audit.Record(audit.Event{
		Action: "queue.import", User: q.Principal.Name(), From: q.Peer().String(), VHost: q.Values["vhost"], Name: q.Values["name"],
		Detail: english.Count(in.done, "message"),
	})
	o := api.Object{"messages": in.done, "refused": in.refused}
	if in.next > 0 {
		o["next"] = in.next
	}
	if err != nil {
		o["error"], o["reason"] = "interrupted", fmt.Sprintf("%v; of the lines before line %d, %s", err, in.next,
			english.Count(in.done, "message is in its queue", "messages are in their queues"))
		return &api.Answer{Status: http.StatusServiceUnavailable, Body: o}, nil
	}
	return api.OK(o)
}

// chooseTarget determines where messages go: to the queue in the path, to the queues in which they died, or to the queues they were exported from.
func (in *messageImport) chooseTarget() error {
	if err := in.onlyParameters("to"); err != nil {
		return err
	}
	to := in.HTTP.URL.Query().Get("to")
	switch _, named := in.Values["name"]; {
	case named && to != "":
		return api.BadRequest("the path names the queue: to is for /api/messages/import")
	case named:
		one, err := in.Queue()
		if err != nil {
			return err
		}
		if refusal := in.authorize(one.VHost, topology.Write, "queue", one.Name); refusal != nil {
			return api.Unauthorised(refusal.Text)
		}
		in.place = func(m *jsonline.Message) error {
			m.VHost, m.Queue, m.Held = one.VHost, one.Name, false
			return nil
		}
	case to == jobs.Origin:
		in.place = func(m *jsonline.Message) error {
			home, died := forward.HomeOf(&m.Message)
			if !died {
				return errors.New("the message has not died")
			}
			m.Queue, m.Held = home.Queue, false
			forward.Revive(&m.Message)
			return nil
		}
	case to != "":
		return api.BadRequest(`to is "origin", or left out`)
	}
	return nil
}

// run processes the lines. An error means that the lines from next on were not imported.
func (in *messageImport) run() error {
	from := &lineReader{from: bufio.NewReaderSize(plaintext.Reader(in.Upload()), 1<<20), most: int(2*in.MessageMax()) + lineHead}
	control := http.NewResponseController(in.Writer)
	for len(in.refused) < refusedMax {
		_ = control.SetReadDeadline(time.Now().Add(api.ReadTime))
		text, err := from.next()
		switch {
		case errors.Is(err, io.EOF):
			return in.deposit()
		case errors.Is(err, errLongLine):
			in.refuse(from.count, err)
		case err != nil:
			if err := in.deposit(); err != nil {
				return err
			}
			in.next = from.count
			return errors.New("the request's body ends within a line")
		case len(bytes.TrimSpace(text)) > 0:
			in.take(from.count, text)
		}
		if len(in.part) == importCount || in.bytes >= importBytes {
			if err := in.deposit(); err != nil {
				return err
			}
		}
	}
	in.next = from.count + 1
	return in.deposit()
}

// take adds a line's message to the next batch.
func (in *messageImport) take(line int, text []byte) {
	m, err := jsonline.Parse(text)
	if err == nil && in.place != nil {
		err = in.place(&m)
	}
	if err == nil {
		err = in.check(&m)
	}
	if err != nil {
		in.refuse(line, err)
		return
	}
	in.part, in.lines, in.bytes = append(in.part, m), append(in.lines, line), in.bytes+len(m.Body)+len(m.Props)
}

func (in *messageImport) refuse(line int, why error) {
	in.refused = append(in.refused, refusedLine{line, why.Error()})
}

// check returns an error if the user may not publish a message to its queue. It uses the newest Catalog, because the request body may take
// a long time to arrive.
func (in *messageImport) check(m *jsonline.Message) error {
	in.Catalog = in.Editor.Catalog()
	if size, most := uint64(len(m.Body)), in.MessageMax(); size > most {
		return fmt.Errorf("the message has %d bytes; %d are the most", size, most)
	}
	room := int64(in.FrameMax()) - protocol.HeaderOverhead
	if _, died := forward.HomeOf(&m.Message); died {
		room += deathsRoom
	}
	if int64(len(m.Props)) > room {
		return fmt.Errorf("its properties have %d bytes, more than a client with frame_max %d can receive", len(m.Props), in.FrameMax())
	}
	p := in.Principal
	if id, is := protocol.Properties(m.Props).UserID(); is && string(id) != p.Name() && !p.HasTag(in.Catalog, "impersonator", "administrator") {
		return fmt.Errorf("its user_id is %q: to say so takes the tag impersonator or administrator", id)
	}
	if err := in.mayPut(m); err != nil {
		return err
	}
	return in.withinLimits(m)
}

// mayPut returns an error if the user may not put anything into a message's queue. Otherwise it ties the message to that queue.
func (in *messageImport) mayPut(m *jsonline.Message) error {
	kind := "queue"
	if m.Held {
		kind = "exchange"
	}
	if refusal := cmp.Or(in.authorize(m.VHost, topology.Write, kind, m.Queue), in.checkLockout(m.VHost)); refusal != nil {
		return errors.New(refusal.Text)
	}
	v := in.Catalog.VHost(m.VHost)
	switch {
	case v == nil:
		return fmt.Errorf("there is no vhost %q", m.VHost)
	case m.Held && v.Exchange(m.Queue) == nil, !m.Held && v.Queue(m.Queue) == nil:
		return fmt.Errorf("there is no %s %q in vhost %q", kind, m.Queue, m.VHost)
	case m.Held && v.Exchange(m.Queue).Memory == nil:
		return fmt.Errorf("the exchange %q in vhost %q holds no messages", m.Queue, m.VHost)
	case m.Held && v.Exchange(m.Queue).Internal && !in.Principal.IsOperator():
		return fmt.Errorf("cannot publish to internal exchange '%s' in vhost '%s'", m.Queue, m.VHost)
	case m.Held:
		m.QueueID = v.Exchange(m.Queue).Memory.ID
		return nil
	}
	if refusal := v.Queue(m.Queue).Locked(topology.Owner{}); refusal != nil {
		return errors.New(refusal.Text)
	}
	m.QueueID = v.Queue(m.Queue).ID
	return nil
}

// deposit puts the batch into its queues. On failure, next is the batch's first line.
func (in *messageImport) deposit() error {
	if len(in.part) == 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(in.Context(), importTime)
	defer cancel()
	refused, err := in.Deposit(ctx, in.part)
	if err != nil {
		in.next = in.lines[0]
		return err
	}
	for _, i := range refused {
		m, why := &in.part[i], "it is full, or its nodes do not answer"
		if m.Flags&message.FlagDedup != 0 {
			why += ", or it has a message with the same deduplication key"
		}
		in.refuse(in.lines[i], fmt.Errorf("the queue %q in vhost %q takes no more: %s", m.Queue, m.VHost, why))
	}
	in.countUsage(refused)
	in.done += len(in.part) - len(refused)
	in.part, in.lines, in.bytes = in.part[:0], in.lines[:0], 0
	return nil
}

// countUsage bills the batch's accepted messages as published. The local operator is not billed.
func (in *messageImport) countUsage(refused []int) {
	if in.Usage == nil || !in.Usage.Tally.Counts() || in.Principal.IsOperator() {
		return
	}
	for i := range in.part {
		if m := &in.part[i]; !slices.Contains(refused, i) {
			used := queue.Usage{Published: 1, PublishedBytes: int64(m.Length() - message.FixedSize)}
			in.Usage.Tally.Add(queue.Account{VHost: m.VHost, User: in.Principal.Name()}, &used)
		}
	}
}

// lineReader reads lines, and counts them.
type lineReader struct {
	from  *bufio.Reader
	most  int // maximum line length in bytes
	count int
	line  []byte
}

var errLongLine = errors.New("the line is longer than that of the largest message that the broker takes")

// next returns the next line, which is valid until the next call, or io.EOF at the end.
func (r *lineReader) next() ([]byte, error) {
	r.line, r.count = r.line[:0], r.count+1
	long := false
	for {
		part, err := r.from.ReadSlice('\n')
		if long = long || len(r.line)+len(part) > r.most; !long {
			r.line = append(r.line, part...)
		}
		switch {
		case errors.Is(err, bufio.ErrBufferFull):
			continue
		case errors.Is(err, io.EOF) && (len(r.line) > 0 || long), err == nil:
			if long {
				return nil, errLongLine
			}
			return r.line, nil
		}
		return nil, err
	}
}
