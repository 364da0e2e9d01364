package forward

import (
	"context"
	"fmt"
	"maps"
	"math"
	"slices"
	"testing"
	"testing/synctest"

	"github.com/rs/zerolog"

	"github.com/warrenmq/warren/broker/dispatch"
	"github.com/warrenmq/warren/broker/group"
	"github.com/warrenmq/warren/broker/message"
	"github.com/warrenmq/warren/broker/queue"
	"github.com/warrenmq/warren/broker/topology"
	"github.com/warrenmq/warren/protocol"
	"github.com/warrenmq/warren/store/meta"
	"github.com/warrenmq/warren/store/oplog"
)

// narrow is the way to a group that takes so much at once and refuses what is more.
type narrow struct {
	share   int
	limit   int
	octets  int      // that are under way
	numbers []uint64 // of the letters that are
	arrived []uint64 // in the order in which they came
	refused int
	batches int // that were taken
}

// Handle implements dispatch.Groups.
func (n *narrow) Handle(uint64) (dispatch.Handle, error) { return n, nil }

// Share implements dispatch.Handle.
func (n *narrow) Share() int { return n.share }

// Propose implements dispatch.Handle.
func (n *narrow) Propose(b oplog.Batch) error {
	if n.octets >= n.limit {
		n.refused++
		return dispatch.ErrRefused
	}
	n.octets += len(b.Data)
	n.batches++
	return queue.Publishes(b.Data, func(_ uint16, number uint64, count uint32) {
		for i := range uint64(count) {
			n.numbers, n.arrived = append(n.numbers, number+i), append(n.arrived, number+i)
		}
	})
}

// confirm answers the oldest that is under way.
func (n *narrow) confirm(f *Forwarder, id queue.ID) {
	n.octets -= n.octets / len(n.numbers)
	number := n.numbers[0]
	n.numbers = n.numbers[1:]
	f.confirmed(id, 1, number)
}

// confirmed takes what a group says of a letter.
func (f *Forwarder) confirmed(id queue.ID, by, number uint64) {
	f.answered(&group.Event{Group: by, Kind: queue.Confirm, To: f.queues[id].key, Number: number, Count: 1})
}

// Letters of the tests.
const (
	letters = 64
	octets  = 256 << 10
)

// outboxOf makes a queue of whose messages all are dead letters, for the queue "target".
func outboxOf(t *testing.T, to dispatch.Groups) (f *Forwarder, id queue.ID) {
	t.Helper()
	f, ids := outboxesOf(t, to, 1)
	return f, ids[0]
}

// outboxesOf makes so many.
func outboxesOf(t *testing.T, to dispatch.Groups, queues int) (f *Forwarder, ids []queue.ID) {
	t.Helper()
	return outboxesOn(t, &faultyLog{}, to, queues)
}

// outboxesOn makes them in a log of the host.
func outboxesOn(t *testing.T, host oplog.Host, to dispatch.Groups, queues int) (f *Forwarder, ids []queue.ID) {
	t.Helper()
	ctx := context.Background()
	editor, err := topology.Open(ctx, meta.NewMemory(nil, 0), topology.Options{
		Node: 1, Place: func(*topology.Catalog, *topology.Queue) uint64 { return 1 },
	})
	must(t, err)
	_, err = editor.PutVHost(ctx, "/", nil)
	must(t, err)
	arguments := protocol.Table{{Key: "x-max-length", Value: int32(0)}, {Key: "x-dead-letter-exchange", Value: ""}, {Key: "x-dead-letter-routing-key", Value: "target"}}
	for i := range queues {
		from, err := editor.DeclareQueue(ctx, topology.QueueDeclaration{VHost: "/", Name: fmt.Sprint("source", i), Arguments: arguments.Raw()}, topology.Unlimited("anybody"), nil)
		must(t, err)
		ids = append(ids, queue.ID(from.ID))
	}
	_, err = editor.DeclareQueue(ctx, topology.QueueDeclaration{VHost: "/", Name: "target"}, topology.Unlimited("anybody"), nil)
	must(t, err)
	inboxes := group.NewInboxes(1)
	source, err := group.Open(1, host, []uint64{1}, inboxes, group.Hooks{
		Catalog: editor.Catalog, DeadLetters: func(*group.Group, queue.ID) {}, QueueGone: func(_ queue.ID, done func()) { done() },
		Fatal: func(err error) { t.Error(err) },
	}, zerolog.Nop())
	must(t, err)
	t.Cleanup(func() { must(t, source.Close()) })
	declared := make(chan struct{}) // earlier messages would wait for their queues, and nothing here wakes an outbox that was found empty
	must(t, source.Ask(func(*queue.Set) { close(declared) }))
	<-declared
	for n := range uint64(letters) {
		var b queue.Batch
		m := message.Message{Priority: message.NoPriority, RoutingKey: []byte("source"), Body: make([]byte, octets)}
		b.Publish(1, n+1, ids, &m)
		must(t, source.Propose(oplog.Batch{Data: b.Bytes()}))
	}
	f = New(&Env{
		Catalog: editor.Catalog, Groups: to, Inboxes: inboxes, Clock: func() int64 { return 1000 },
		Reply: func(string, *message.Message, []string) bool { return false }, Logger: zerolog.Nop(),
	}, source, func(func()) {}) // the test runs it
	for _, id := range ids {
		f.outbox(id).more = true
		f.fetch(id)
	}
	return f, ids
}

// goOn sends what is fetched, until nothing more is.
func (f *Forwarder) goOn() {
	for f.askGroup(); f.asking; f.askGroup() {
		f.mu.Lock()
		for len(f.letters) == 0 {
			f.arrived.Wait()
		}
		fetched := f.letters
		f.letters = nil
		f.mu.Unlock()
		f.sendAll(fetched)
	}
}

// TestLargeLettersStayInOrder: many at once are more than the way to their target takes. The forwarder waits with what goes
// beyond its share, as a session does: who is refused comes later than those behind it.
func TestLargeLettersStayInOrder(t *testing.T) {
	to := &narrow{share: 1 << 20, limit: 4 << 20}
	f, id := outboxOf(t, to)
	for f.goOn(); len(to.numbers) > 0; f.goOn() {
		if to.octets > to.share+octets+1024 {
			t.Fatalf("%d octets are under way, and %d were refused", to.octets, to.refused)
		}
		to.confirm(f, id)
	}
	if to.refused > 0 || len(to.arrived) != letters || !slices.IsSorted(to.arrived) {
		t.Errorf("%d refused; %v", to.refused, to.arrived)
	}
	if o := f.queues[id]; o.bytes != 0 {
		t.Errorf("%d octets count as under way", o.bytes)
	}
}

// TestLettersForAGroupWithoutALeader hold up nothing behind them: nobody knows when they are confirmed.
func TestLettersForAGroupWithoutALeader(t *testing.T) {
	to := &narrow{share: 1 << 20, limit: letters * (octets + 1024)}
	f, id := outboxOf(t, to)
	f.goOn()
	before := len(to.arrived)
	if before == letters {
		t.Fatal("all letters are sent at once")
	}
	f.Post([]group.Event{{Kind: queue.DontWait, To: f.queues[id].key}})
	for i := range f.events {
		f.answered(&f.events[i])
	}
	if f.goOn(); len(to.arrived) <= before {
		t.Fatalf("%d letters were sent, as before", len(to.arrived))
	}
	for len(to.numbers) > 0 {
		to.confirm(f, id)
		f.goOn()
	}
	if o := f.queues[id]; len(to.arrived) != letters || o.bytes != 0 {
		t.Errorf("%d letters were sent; %d octets count as under way", len(to.arrived), o.bytes)
	}
}

// TestALetterForTwoGroups: a group that is handed a letter twice answers twice, and not for the other one.
func TestALetterForTwoGroups(t *testing.T) {
	f, id := outboxOf(t, &narrow{share: 1 << 20, limit: letters * (octets + 1024)})
	f.goOn()
	o := f.queues[id]
	o.flight[1000] = letter{parts: []part{{group: 1}, {group: 2}}}
	f.confirmed(id, 1, 1000)
	f.confirmed(id, 1, 1000)
	if _, waits := o.flight[1000]; !waits {
		t.Fatal("the letter counts as arrived, and one group has not answered")
	}
	f.confirmed(id, 2, 1000)
	if _, waits := o.flight[1000]; waits {
		t.Error("the letter has arrived, and is waited for")
	}
}

// served counts the outboxes of which letters are under way.
func (f *Forwarder) served() (outboxes int) {
	for _, o := range f.queues {
		outboxes += min(len(o.flight), 1)
	}
	return outboxes
}

// TestManyOutboxesTakeTurns: together they have no more under way than a few, and none waits until another is empty.
func TestManyOutboxesTakeTurns(t *testing.T) {
	to := &narrow{share: dispatch.Window, limit: math.MaxInt}
	f, ids := outboxesOf(t, to, 50)
	for round := 0; len(to.arrived) < len(ids)*letters; round++ {
		if f.goOn(); to.octets == 0 || to.octets > loadMax+2*octets {
			t.Fatalf("%d octets are under way after %d letters", to.octets, len(to.arrived))
		}
		to.octets = 0
		for _, id := range ids {
			if o := f.queues[id]; round == 1 && o.next == 0 {
				t.Errorf("outbox %d has not had its turn", id)
			}
			for _, number := range slices.Collect(maps.Keys(f.queues[id].flight)) {
				f.confirmed(id, 1, number)
			}
		}
	}
	if f.load.bytes != 0 {
		t.Errorf("%d octets count as under way", f.load.bytes)
	}
}

// TestLettersThatNobodyAnswersLetOthersGo after a while.
func TestLettersThatNobodyAnswersLetOthersGo(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, ids := outboxesOf(t, &narrow{share: dispatch.Window, limit: math.MaxInt}, 50)
		if f.goOn(); f.served() == 0 || f.served() == len(ids) {
			t.Fatalf("%d outboxes are served at once", f.served())
		}
		f.pass() // which waits for loadPatience
		if f.goOn(); f.served() != len(ids) {
			t.Errorf("%d outboxes are served", f.served())
		}
	})
}

// TestAnOutboxThatIsForgottenBeginsAnew, as when its group is led here again: a turn from before would pass over its first letters for good.
func TestAnOutboxThatIsForgottenBeginsAnew(t *testing.T) {
	to := &narrow{share: 1 << 20, limit: math.MaxInt}
	f, id := outboxOf(t, to)
	f.goOn()
	to.confirm(f, id)
	to.confirm(f, id)
	if len(f.line) == 0 {
		t.Fatal("no turn waits")
	}
	f.forget(id)
	first := to.arrived[0]
	to.arrived = nil
	f.outbox(id).more = true
	f.fetch(id)
	if f.goOn(); len(to.arrived) == 0 || to.arrived[0] != first {
		t.Errorf("it goes on with %v", to.arrived)
	}
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// TestLettersKeepTheirOrderWhileTheCatalogMayBeStale, as on a node that was frozen for a second.
func TestLettersKeepTheirOrderWhileTheCatalogMayBeStale(t *testing.T) {
	for lapse := range 6 {
		synctest.Test(t, func(t *testing.T) {
			to := &narrow{share: 1 << 20, limit: math.MaxInt}
			f, id := outboxOf(t, to)
			asked := 0
			f.env.MayRoute = func() bool { return false }
			if f.goOn(); len(to.arrived) > 0 {
				t.Fatal("letters are routed by a stale Catalog")
			}
			f.env.MayRoute = func() bool { asked++; return asked != lapse }
			for len(to.arrived) < letters {
				f.pass()
				for f.goOn(); len(to.numbers) > 0; f.goOn() {
					to.confirm(f, id)
				}
			}
			if len(to.arrived) != letters || !slices.IsSorted(to.arrived) {
				t.Errorf("lapse at check %d: %v", lapse, to.arrived)
			}
		})
	}
}

// coldLog is a log that has only the entry in memory that was read last.
type coldLog struct {
	faultyLog
	cached uint64
	reads  int // from the disk
}

func (l *coldLog) Open(id uint64, members []uint64, m oplog.Machine) (oplog.Log, error) {
	_, err := l.faultyLog.Open(id, members, m)
	return l, err
}

func (l *coldLog) Near(s oplog.Span) ([]byte, bool) {
	if s.Index != l.cached {
		return nil, false
	}
	return l.Log.Near(s)
}

func (l *coldLog) Read(s oplog.Span) ([]byte, error) {
	if s.Index != l.cached {
		l.cached = s.Index
		l.reads++
	}
	return l.Log.Read(s)
}

// TestManyOutboxesShareTheirReads, as when a policy sets a TTL on queues that were filled side by side.
func TestManyOutboxesShareTheirReads(t *testing.T) {
	log, to := &coldLog{}, &narrow{share: dispatch.Window, limit: math.MaxInt}
	f, ids := outboxesOn(t, log, to, 20)
	for len(to.arrived) < len(ids)*letters {
		f.goOn()
		for _, id := range ids {
			for _, number := range slices.Collect(maps.Keys(f.queues[id].flight)) {
				f.confirmed(id, 1, number)
			}
		}
	}
	if log.reads > letters {
		t.Errorf("%d reads from the disk for at most %d entries", log.reads, letters)
	}
}
