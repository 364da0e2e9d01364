package attach

import (
	"fmt"
	"math"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/cockroachdb/datadriven"

	"github.com/warrenmq/warren/broker/group"
	"github.com/warrenmq/warren/broker/message"
	"github.com/warrenmq/warren/broker/queue"
	"github.com/warrenmq/warren/store/oplog"
)

// TestScripts runs testdata/*.txt: a Client of node 1 and a Server of node 2, for the same group. Each command tells one of them what has
// happened, and prints what is to be done.
func TestScripts(t *testing.T) {
	files, err := filepath.Glob("testdata/*.txt")
	if err != nil || len(files) == 0 {
		t.Fatal("no scripts", err)
	}
	for _, file := range files {
		t.Run(strings.TrimSuffix(filepath.Base(file), ".txt"), func(t *testing.T) {
			s := &script{server: NewServer(2)}
			s.begin(0)
			datadriven.RunTest(t, file, s.run)
		})
	}
}

// script is both cores, told what to do line by line.
type script struct {
	client *Client
	server *Server
	timers [Timers]uint64 // the newest number of each
	last   uint64         // number of the last wait for metadata
}

func (s *script) begin(owner uint64) {
	s.client = NewClient(Options{Group: 7, Node: 1, Owner: owner, Patience: 10e9, Backlog: 1 << 20})
}

// words are the arguments of a command.
type words struct {
	t *testing.T
	d *datadriven.TestData
}

func (w words) numbers(key string) (list []uint64) {
	for _, a := range w.d.CmdArgs {
		if a.Key != key {
			continue
		}
		for _, text := range a.Vals {
			n, err := strconv.ParseUint(text, 10, 64)
			if err != nil {
				w.d.Fatalf(w.t, "%v", err)
			}
			list = append(list, n)
		}
	}
	return list
}

func (w words) number(key string, or uint64) uint64 {
	if list := w.numbers(key); len(list) > 0 {
		return list[0]
	}
	return or
}

func (w words) session() queue.SessionKey {
	return queue.SessionKey{Node: w.number("node", 1), Session: w.number("s", 100)}
}

func (s *script) run(t *testing.T, d *datadriven.TestData) string {
	w := words{t, d}
	if strings.HasPrefix(d.Cmd, "server-") {
		s.tellServer(w)
		return s.render(s.server.Take(nil), nil)
	}
	said := s.tellClient(w)
	return s.render(s.client.Take(nil), said)
}

func (s *script) tellClient(w words) (said []group.Event) {
	c, node, epoch := s.client, w.number("from", 2), w.number("epoch", s.client.epoch)
	switch w.d.Cmd {
	case "owned":
		s.begin(w.number("by", 2))
	case "propose":
		batch := oplog.Batch{From: oplog.Origin{Node: 1, Session: w.number("s", 100), Seq: w.number("seq", 1)}, Data: commands(w)}
		said, err := c.Propose(batch, w.d.HasArg("remembers"))
		if err != nil {
			said = append(said, group.Event{Request: math.MaxUint32})
		}
		return said
	case "search":
		c.Search(Facts{Here: w.d.HasArg("here"), Members: w.numbers("members"), Leader: w.number("leader", 0)})
	case "attached":
		c.Attached(node, epoch, w.numbers("last"))
	case "refused":
		c.Refused(node, epoch, w.number("leader", 0))
	case "leads":
		c.Leads(node)
	case "lost":
		c.Lost(node)
	case "renewed":
		c.Renewed()
	case "renew":
		c.Renew(w.session())
	case "failed":
		c.Failed(node, epoch)
	case "hears":
		return c.Receive(node, epoch, w.session(), events(w))
	case "took":
		c.Took(w.session(), int(w.number("bytes", 0)))
	case "room":
		c.HasRoom(w.session())
	case "ended":
		c.Ended(w.session())
	case "lives":
		c.Lives(map[uint64]uint64{2: w.number("life", 1)})
	case "dies":
		c.Lives(map[uint64]uint64{1: 1})
	case "time-out":
		timer := map[string]Timer{"pause": Pause, "answer": Answer, "patience": Patience}[w.d.CmdArgs[0].Key]
		c.TimeOut(timer, s.timers[timer])
	default:
		w.d.Fatalf(w.t, "there is no %s", w.d.Cmd)
	}
	return nil
}

func (s *script) tellServer(w words) {
	from, epoch := w.number("from", 1), w.number("epoch", 1)
	switch strings.TrimPrefix(w.d.Cmd, "server-") {
	case "leads":
		s.server.Leads(!w.d.HasArg("no"))
	case "ask":
		s.server.Ask(from, epoch, w.number("first", 0), false, []group.ResumingSession{{Key: queue.SessionKey{Node: 1, Session: queue.NodeRecord}}, {Key: w.session()}})
	case "attach":
		sessions := []group.ResumingSession{{Key: queue.SessionKey{Node: 1, Session: queue.NodeRecord}}, {Key: w.session()}}
		s.server.Attach(from, epoch, sessions, []uint64{0, w.number("last", 0)})
	case "propose":
		batch := oplog.Batch{From: oplog.Origin{Node: 1, Session: w.number("s", 100), Seq: w.number("seq", 1)}, Data: commands(w)}
		s.server.Propose(from, Proposal{epoch, int64(w.number("knows", 1)), batch}, 1)
	case "advanced":
		s.server.Advanced(int64(w.number("revision", 2)))
	case "time-out":
		s.server.TimeOut(s.last)
	case "failed":
		s.server.Failed(from, epoch)
	case "send":
		s.server.Send(from, w.session(), int(w.number("bytes", 0)))
	case "room":
		s.server.Room(from, w.session())
	case "took":
		s.server.Took(from, epoch, w.session(), int(w.number("bytes", 0)))
	case "gone":
		s.server.Gone(from, epoch, w.session())
	case "end":
		s.server.End(&queue.Down{Node: from, Last: w.number("through", queue.Everything), Lost: true})
	case "down":
		s.server.NodeDown(from)
	case "lost":
		s.server.Lost(from)
	default:
		w.d.Fatalf(w.t, "there is no %s", w.d.Cmd)
	}
}

// commands is a batch: messages with their numbers, and requests.
func commands(w words) []byte {
	var b queue.Batch
	for _, n := range w.numbers("publish") {
		b.Publish(1, n, []queue.ID{1}, &message.Message{Priority: message.NoPriority, Body: make([]byte, w.number("size", 1))})
	}
	for _, n := range w.numbers("get") {
		b.Add(&queue.Get{Queue: 1, Consumer: uint32(n), Request: uint32(n)})
	}
	for _, n := range w.numbers("consume") {
		b.Add(&queue.Attach{Queue: 1, Consumer: uint32(n), Request: uint32(n)})
	}
	for _, n := range w.numbers("ack") {
		b.Add(&queue.Settle{Consumer: uint32(n), From: 1, To: 1})
	}
	for _, n := range w.numbers("credit") {
		b.Add(&queue.Credit{Consumer: 1, Bytes: uint32(n)})
	}
	for _, n := range w.numbers("cancel") {
		b.Add(&queue.Detach{Consumer: uint32(n), Request: 1000 + uint32(n)})
	}
	for _, n := range w.numbers("down") {
		b.Add(&queue.Down{Node: 1, First: n, Last: w.number("through", n), Request: uint32(n)})
	}
	return slices.Clone(b.Bytes())
}

// events is what a leader says: which batch was applied, which messages are confirmed, which requests answered, what is delivered.
func events(w words) (list []group.Event) {
	add := func(e queue.Effect, data int) {
		list = append(list, group.Event{Effect: e, Group: 7, Data: make([]byte, data)})
	}
	for _, n := range w.numbers("confirm") {
		add(queue.Effect{Kind: queue.Confirm, Number: n, Count: 1, Redelivered: w.d.HasArg("again")}, 0)
	}
	for _, n := range w.numbers("refuse") {
		add(queue.Effect{Kind: queue.Refuse, Number: n, Count: 1}, 0)
	}
	for _, n := range w.numbers("answer") {
		add(queue.Effect{Kind: queue.Answer, Request: uint32(n)}, 0)
	}
	for _, n := range w.numbers("deliver") {
		add(queue.Effect{Kind: queue.Deliver, Consumer: 1, Number: n, Count: 1, Stride: 50}, 50)
	}
	for _, n := range w.numbers("resumed") {
		add(queue.Effect{Kind: queue.Resumed, Consumer: 1, Number: n}, 0)
	}
	for _, n := range w.numbers("cancelled") {
		add(queue.Effect{Kind: queue.Cancelled, Consumer: uint32(n)}, 0)
	}
	for _, n := range w.numbers("applied") {
		add(queue.Effect{Kind: queue.Applied, Number: n}, 0)
	}
	return list
}

func (s *script) render(todo []Action, said []group.Event) string {
	lines := []string{}
	for i := range said {
		lines = append(lines, "hears "+describe(&said[i]))
	}
	for i := range todo {
		lines = append(lines, s.describe(&todo[i]))
	}
	if len(lines) == 0 {
		return "-\n"
	}
	return strings.Join(lines, "\n") + "\n"
}

func describe(e *group.Event) string {
	switch e.Kind {
	case queue.Confirm:
		return fmt.Sprintf("confirm %d", e.Number)
	case queue.Refuse:
		return fmt.Sprintf("refuse %d", e.Number)
	case queue.Answer:
		return fmt.Sprintf("answer %d: %d", e.Request, e.Outcome)
	case queue.Deliver:
		return fmt.Sprintf("delivery %d", e.Number)
	case queue.Resumed:
		return fmt.Sprintf("resumed at %d with a window of %d", e.Number, e.Ready)
	case queue.Applied:
		return fmt.Sprintf("applied %d", e.Number)
	case queue.Cancelled:
		return fmt.Sprintf("cancelled %d", e.Consumer)
	case queue.DontWait:
		return "nobody waits"
	case queue.Forgotten:
		return "forgotten"
	}
	return "an error: the batch is not taken"
}

func (s *script) describe(a *Action) string {
	to := fmt.Sprintf("%d, epoch %d", a.Node, a.Epoch)
	batch := fmt.Sprintf("%d#%d", a.Batch.From.Session, a.Batch.From.Seq)
	_ = queue.Commands(a.Batch.Data, func(c queue.Command) {
		if heard, is := c.(*queue.Heard); is {
			batch += fmt.Sprint(", has heard ", heard.Seq)
		} else if a.Batch.From.Seq == 0 {
			batch = strings.TrimPrefix(fmt.Sprintf("%+v", c), "&")
		}
	})
	switch a.Kind {
	case HandIn:
		return "hand in to " + to + ": " + batch
	case Ask:
		return "ask " + to + ": " + sessions(a.Sessions)
	case Resume:
		return "resume from " + to + ": " + sessions(a.Sessions)
	case Taken:
		return fmt.Sprintf("tell %s: %d took %d", to, a.Session.Session, a.Bytes)
	case Release:
		return fmt.Sprintf("tell %s: forget %d", to, a.Session.Session)
	case Search:
		return "search"
	case Watch:
		return fmt.Sprint("watch ", a.Session.Session)
	case Tell:
		words := []string{}
		for i := range a.Events {
			words = append(words, describe(&a.Events[i]))
		}
		return fmt.Sprintf("tell %d: %s", a.Session.Session, strings.Join(words, ", "))
	case Wait:
		return s.wait(a)
	case Stop:
		return "stop the timer for " + [...]string{"a pause", "an answer", "a leader"}[a.Timer]
	case Report:
		return fmt.Sprintf("report %+v", *a.News)
	case Propose:
		return "propose for " + to + ": " + batch
	case Attach:
		return "attach " + to + ": " + sessions(a.Sessions)
	case Refuse:
		return "refuse " + to
	case Wake:
		return fmt.Sprint("wake the group for ", a.Session.Session)
	}
	return "?"
}

func (s *script) wait(a *Action) string {
	if a.Timer == Barrier {
		s.last = a.Number
		return fmt.Sprintf("wait %v for metadata", a.After)
	}
	s.timers[a.Timer] = a.Number
	return fmt.Sprintf("wait %v for %s", a.After, [...]string{"a pause", "an answer", "a leader"}[a.Timer])
}

func sessions(list []group.ResumingSession) string {
	words := []string{}
	for _, one := range list {
		if one.Key.Session == queue.NodeRecord {
			continue
		}
		word := fmt.Sprint(one.Key.Session)
		for _, seen := range one.Seen {
			word += fmt.Sprintf(" (consumer %d has %d)", seen.Consumer, seen.Number)
		}
		words = append(words, word)
	}
	slices.Sort(words)
	return strings.Join(words, ", ")
}
