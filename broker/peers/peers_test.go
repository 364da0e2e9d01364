package peers

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/rs/zerolog"

	"github.com/warrenmq/warren/store/format"
)

// patience bounds every wait for what must happen.
const patience = 20 * time.Second

// town is four nodes, each of which can send to the others.
type town struct {
	t       *testing.T
	brokers map[uint64]*Brokers
	lines   map[[2]uint64]chan []byte
	heard   chan string
	answers map[Kind]Answerer
	logged  bytes.Buffer
	running sync.WaitGroup
}

// old is an upgrade that is not finalised.
type old struct{ format.Done }

// Format implements format.Upgrade.
func (old) Format() format.Version { return format.V2 }

func newTown(t *testing.T, upgrade format.Upgrade, answers map[Kind]Answerer) *town {
	t.Helper()
	w := &town{t: t, brokers: map[uint64]*Brokers{}, lines: map[[2]uint64]chan []byte{}, heard: make(chan string, 64), answers: answers}
	nodes := []uint64{1, 2, 3, 4}
	for _, node := range nodes {
		w.brokers[node] = New(Env{
			Node: node, Lane: port{w, node}, Aside: port{w, node}, Answers: answers, Upgrade: upgrade, Logger: zerolog.New(&w.logged),
			Nodes: func() []uint64 {
				return slices.DeleteFunc(slices.Clone(nodes), func(other uint64) bool { return other == node })
			},
			Alarms: func() (byte, uint64) { return byte(node), 1000 * node },
			Alarmed: func(from uint64, alarms byte, room uint64) {
				w.heard <- fmt.Sprintf("%d to %d: alarms %d, room %d", from, node, alarms, room)
			},
			Counts: func(all bool) []byte { return fmt.Appendf(nil, "%d of all %v", node, all) },
			Told: func(from uint64, counts []byte) error {
				w.heard <- fmt.Sprintf("%d to %d: %s", from, node, counts)
				return nil
			},
			Replied: func(names []string, key, props, body []byte) {
				w.heard <- fmt.Sprintf("to %d: %s %q %s %s", node, names, key, props, body)
			},
		})
	}
	for _, from := range nodes {
		for _, to := range nodes {
			line := make(chan []byte, 256)
			w.lines[[2]uint64{from, to}] = line
			w.running.Go(func() {
				for data := range line {
					w.brokers[to].Receive(from, data)
				}
			})
		}
	}
	t.Cleanup(func() {
		for _, b := range w.brokers {
			b.Close()
		}
		for _, line := range w.lines {
			close(line)
		}
		w.running.Wait()
	})
	return w
}

// port is the town as a node's Carrier.
type port struct {
	*town
	node uint64
}

// Send implements Carrier.
func (p port) Send(to uint64, parts ...[]byte) error {
	line := p.lines[[2]uint64{p.node, to}]
	if line == nil {
		return errors.New("there is no such node")
	}
	line <- slices.Concat(parts...)
	return nil
}

// hears waits until all of this was heard, and nothing else.
func (w *town) hears(want ...string) {
	w.t.Helper()
	for left := slices.Clone(want); len(left) > 0; {
		select {
		case heard := <-w.heard:
			at := slices.Index(left, heard)
			if at < 0 {
				w.t.Fatalf("%q is heard, not one of %q", heard, left)
			}
			left = slices.Delete(left, at, at+1)
		case <-time.After(patience):
			w.t.Fatalf("nobody hears %q", left)
		}
	}
}

// TestRequests are answered by the node that is asked, refused if it cannot, and over when the connection is; in the form of today, and in
// the one that nodes of the version before understand.
func TestRequests(t *testing.T) {
	for name, upgrade := range map[string]format.Upgrade{"before": old{}, "now": format.Done{}} {
		t.Run(name, func(t *testing.T) { requests(t, upgrade) })
	}
}

func requests(t *testing.T, upgrade format.Upgrade) {
	begun, end := make(chan struct{}, slowMost+1), make(chan struct{})
	said := func(r Request, done func([]byte, bool)) {
		switch string(r.Body) {
		case "never":
			begun <- struct{}{}
			<-end
		case "what":
			done(nil, false)
			return
		}
		done(fmt.Appendf(nil, "%d, %d: %s", r.Kind, r.Group, r.Body), true)
	}
	w := newTown(t, upgrade, map[Kind]Answerer{
		Waits: {Answer: said}, Relay: {Answer: said, Slow: true}, API: {Answer: said, Slow: true}, Counts: {Answer: said}, Release: {Answer: said},
	})
	defer close(end)
	ctx := context.Background()
	ask := func(node, of uint64, r Request) (string, error) {
		said, err := w.brokers[node].Ask(ctx, of, r)
		return string(said), err
	}
	for _, r := range []Request{
		{Waits, 0, []byte("a name")}, {Relay, 0, []byte("{}")}, {API, 0, []byte(`{"ask":"queues"}`)}, {Counts, 7, []byte("12345678")},
		{Release, 7, []byte("12345678123456781")},
	} {
		for _, node := range []uint64{1, 2} { // a node may ask itself
			if got, err := ask(1, node, r); got != fmt.Sprintf("%d, %d: %s", r.Kind, r.Group, r.Body) || err != nil {
				t.Errorf("%v: %q, %v", r, got, err)
			}
		}
	}
	if got, err := ask(1, 2, Request{Kind: API, Body: []byte("what")}); !errors.Is(err, ErrNoAnswer) {
		t.Errorf("%q, %v", got, err)
	}
	if got, err := ask(1, 9, Request{Kind: API}); !errors.Is(err, ErrNoAnswer) {
		t.Errorf("a node that is not there says %q, %v", got, err)
	}
	over := make(chan error, slowMost)
	for range slowMost {
		go func() {
			_, err := ask(1, 2, Request{Kind: API, Body: []byte("never")})
			over <- err
		}()
	}
	for range slowMost {
		select {
		case <-begun:
		case err := <-over:
			t.Fatalf("a request within the limit: %v", err)
		}
	}
	if got, err := ask(3, 2, Request{Kind: API, Body: []byte("hello")}); !errors.Is(err, ErrNoAnswer) {
		t.Errorf("a node that has enough to answer says %q, %v", got, err)
	}
	if got, err := ask(3, 2, Request{Kind: Waits, Body: []byte("quick")}); got != "1, 0: quick" || err != nil {
		t.Errorf("a node that has enough to answer says %q, %v, to what takes no time", got, err)
	}
	w.brokers[1].Lost(2)
	for range slowMost {
		select {
		case err := <-over:
			if !errors.Is(err, ErrNoAnswer) {
				t.Errorf("the connection breaks: %v", err)
			}
		case <-time.After(patience):
			t.Fatal("a request waits for an answer that cannot come")
		}
	}
	soon, cancel := context.WithTimeout(ctx, 10*time.Millisecond)
	defer cancel()
	if _, err := w.brokers[3].Ask(soon, 1, Request{Kind: Relay, Body: []byte("never")}); !errors.Is(err, context.DeadlineExceeded) {
		t.Errorf("nobody answers: %v", err)
	}
	select {
	case <-begun:
	case <-time.After(patience):
		t.Fatal("the request does not arrive")
	}
}

// TestAnAnsweredRequestHoldsNoSlot: requests sent one after another are never refused, however late the answerers' goroutines end.
func TestAnAnsweredRequestHoldsNoSlot(t *testing.T) {
	end := make(chan struct{})
	defer close(end)
	w := newTown(t, format.Done{}, map[Kind]Answerer{API: {Slow: true, Answer: func(_ Request, done func([]byte, bool)) {
		done(nil, true)
		<-end
	}}})
	for n := range 2 * slowMost {
		if _, err := w.brokers[1].Ask(t.Context(), 2, Request{Kind: API}); err != nil {
			t.Fatalf("request %d: %v", n+1, err)
		}
	}
}

// TestAlarmsOfAnOldFormatSetLettersNoLimit: they name no room.
func TestAlarmsOfAnOldFormatSetLettersNoLimit(t *testing.T) {
	w := newTown(t, old{}, nil)
	w.brokers[3].Found(1)
	w.hears(fmt.Sprint("3 to 1: alarms 3, room ", uint64(math.MaxUint64)), "3 to 1: 3 of all true")
}

// TestNotices are told to every other node that lives, and everything to one that is found.
func TestNotices(t *testing.T) {
	w := newTown(t, nil, nil)
	w.brokers[2].TellAlarms()
	w.hears("2 to 1: alarms 2, room 2000", "2 to 3: alarms 2, room 2000", "2 to 4: alarms 2, room 2000")
	w.brokers[2].TellCounts()
	w.hears("2 to 1: 2 of all false", "2 to 3: 2 of all false", "2 to 4: 2 of all false")
	w.brokers[3].Found(1)
	w.hears("3 to 1: alarms 3, room 3000", "3 to 1: 3 of all true")
	if !w.brokers[4].Reply([]uint64{1}, []string{"name"}, []byte("name"), []byte("props"), []byte("body")) {
		t.Error("a reply is not on its way")
	}
	w.hears(`to 1: [name] "name" props body`)
	if !w.brokers[4].Reply([]uint64{1, 2, 9}, []string{"a", "b", "c"}, nil, []byte("props"), []byte("body")) {
		t.Error("a reply to several nodes is not on its way")
	}
	w.hears(`to 1: [a b c] "" props body`, `to 2: [a b c] "" props body`)
	if w.brokers[4].Reply([]uint64{9}, []string{"name"}, []byte("name"), nil, nil) {
		t.Error("a reply to a node that is not there is on its way")
	}
}

// FuzzReceive: whatever a node sends, nothing panics.
func FuzzReceive(f *testing.F) {
	for _, r := range []Request{{Waits, 0, []byte("a name")}, {Counts, 7, []byte("12345678")}, {API, 0, []byte("{}")}} {
		f.Add(encodeLegacy(1, &r))
		f.Add((&Brokers{Env: Env{Upgrade: format.Done{}}}).form(1, &r))
	}
	f.Add(AppendBytes(AppendBytes(AppendBytes([]byte{sayReply}, []byte("name")), nil), []byte("body")))
	f.Fuzz(func(_ *testing.T, data []byte) {
		b := New(Env{
			Lane: nobody{}, Aside: nobody{}, Alarmed: func(uint64, byte, uint64) {}, Told: func(uint64, []byte) error { return nil },
			Replied: func(_ []string, _, _, _ []byte) {}, Logger: zerolog.Nop(),
		})
		b.Receive(2, data)
		b.Close()
	})
}

type nobody struct{}

// Send implements Carrier.
func (nobody) Send(uint64, ...[]byte) error { return nil }
