package topology

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/warrenmq/warren/store/meta"
)

// commitTime is how long a transaction of etcdLike takes.
const commitTime = 5 * time.Millisecond

// etcdLike is the metadata of a cluster: a transaction takes time, and has the limits of etcd.
type etcdLike struct {
	*meta.Memory
	commits, spreads atomic.Int64
	away             atomic.Bool
	mute             atomic.Bool          // a transaction is made, and its answer lost
	cutOffAt         atomic.Int64         // it cannot be known whether the other nodes have a change behind this revision; 0: it can
	before           func(meta.Txn) error // may refuse a transaction, or overtake it
	pass             func(time.Duration)  // lets the test's own clock go on
}

// Commit implements meta.Store.
func (s *etcdLike) Commit(ctx context.Context, t meta.Txn, durable func(error)) (int64, error) {
	if s.away.Load() {
		<-ctx.Done()
	}
	s.pass(commitTime)
	written := map[string]bool{}
	for _, op := range t.Ops {
		if written[op.Key] {
			return 0, errors.New("a key is written twice")
		}
		written[op.Key] = true
	}
	if len(t.Guards)+len(t.Ops) > 127 && t.Ops[0].Value != nil {
		return 0, errors.New("too many operations")
	}
	if s.before != nil {
		if err := s.before(t); err != nil {
			return 0, err
		}
	}
	s.commits.Add(1)
	revision, err := s.Memory.Commit(ctx, t, durable)
	if s.mute.Load() {
		return 0, errors.New("no answer")
	}
	return revision, err
}

// Newest implements Others.
func (*etcdLike) Newest(context.Context) error { return nil }

// Spread implements Others.
func (s *etcdLike) Spread(_ context.Context, revision int64, certain bool) error {
	s.spreads.Add(1)
	if last := s.cutOffAt.Load(); certain && last != 0 && revision > last {
		return errors.New("too many nodes are silent")
	}
	return nil
}

// inCluster runs a test on a clock of its own, with a node that has the vhost / and the exchange x.
func inCluster(t *testing.T, test func(w *world, store *etcdLike)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		store := &etcdLike{Memory: meta.NewMemory(nil, 0), pass: func(d time.Duration) { time.Sleep(d) }}
		w := &world{t: t, memory: store.Memory, Editor: openBeside(t, store)}
		_, err := w.PutVHost(ctx, "/", nil)
		w.must(err)
		w.exchange("x", "fanout")
		test(w, store)
		time.Sleep(editTime) // for batches that nobody waits for
	})
}

// atOnce has so many clients do something, and gives what they heard.
func atOnce(clients int, do func(name string) error) (heard map[string]int) {
	var mu sync.Mutex
	var all sync.WaitGroup
	heard = map[string]int{}
	for i := range clients {
		all.Go(func() {
			word := "ok"
			if err := do(fmt.Sprint("q", i)); err != nil {
				word = err.Error()
			}
			mu.Lock()
			defer mu.Unlock()
			heard[word]++
		})
	}
	all.Wait()
	return heard
}

// subscribe declares a queue, and binds it to an exchange.
func (w *world) subscribe(exchange string) func(name string) error {
	return func(name string) error {
		if _, err := w.declareQueue(name); err != nil {
			return err
		}
		return w.Bind(ctx, to(exchange, name, "1"), &actor{}, nil)
	}
}

func (w *world) allHeardOK(heard map[string]int) {
	w.t.Helper()
	if len(heard) != 1 || heard["ok"] == 0 {
		w.t.Fatalf("the clients heard %v", heard)
	}
}

func TestACrowdSharesTransactions(t *testing.T) {
	inCluster(t, func(w *world, store *etcdLike) {
		const clients = 3000
		w.allHeardOK(atOnce(clients, w.subscribe("x")))
		if got := w.vhost().Exchange("x").outgoing.Len(); got != clients {
			t.Errorf("there are %d bindings", got)
		}
		w.allHeardOK(atOnce(clients, func(name string) error { return w.DeleteQueue(ctx, "/", name, 0, nil) }))
		if got := w.vhost().QueueCount(); got != 0 {
			t.Errorf("%d queues are left", got)
		}
		if commits, spreads := store.commits.Load(), store.spreads.Load(); max(commits, spreads) > 3*clients/20 {
			t.Errorf("%d changes took %d transactions, and the other nodes were told %d times", 3*clients, commits, spreads)
		}
	})
}

// TestACrowdIsServedOneByOne where changes cannot share transactions, however long that takes; and others need not wait for it.
func TestACrowdIsServedOneByOne(t *testing.T) {
	inCluster(t, func(w *world, store *etcdLike) {
		w.Old = func() bool { return true }
		const clients = 2 * int(editTime/commitTime)
		go func() {
			store.pass(commitTime)
			began := time.Now()
			if _, err := w.PutVHost(ctx, "other", nil); err != nil || time.Since(began) > time.Second {
				t.Errorf("a vhost is made in %v: %v", time.Since(began), err)
			}
		}()
		w.allHeardOK(atOnce(clients, w.subscribe("x")))
		if got := store.commits.Load(); got < 2*int64(clients) {
			t.Errorf("nodes of the release were sent %d transactions for %d changes", got, 2*clients)
		}
	})
}

func TestACrowdHearsInTimeThatTheStoreIsAway(t *testing.T) {
	inCluster(t, func(w *world, store *etcdLike) {
		store.away.Store(true)
		began := time.Now()
		for word := range atOnce(1000, w.subscribe("x")) {
			if !strings.Contains(word, unavailableText) {
				t.Errorf("a client heard %s", word)
			}
		}
		if took := time.Since(began); took > editTime+2*commitTime {
			t.Errorf("the last one heard it after %v", took)
		}
		store.away.Store(false)
		w.allHeardOK(atOnce(1000, w.subscribe("x")))
	})
}

func TestACrowdKeepsToLimits(t *testing.T) {
	const room = 100
	for what, limit := range map[string]func(*world){
		"queues of a vhost": func(w *world) { w.must(w.SetVHostLimit(ctx, "/", "max-queues", json.Number(fmt.Sprint(room)))) },
		"vhosts":            func(w *world) { w.VHostLimit = 1 + room },
		"all queues":        func(w *world) { w.QueueLimit = room },
		"exchanges":         func(w *world) { w.ExchangeLimit = int64(w.vhost().ExchangeCount()) + room },
	} {
		inCluster(t, func(w *world, _ *etcdLike) {
			limit(w)
			declare := func(name string) error { _, err := w.declareQueue(name); return err }
			if what == "exchanges" {
				declare = func(name string) error { return w.declareExchange(name, "direct") }
			}
			if what == "vhosts" {
				declare = func(name string) error { _, err := w.PutVHost(ctx, name, nil); return err }
			}
			if got := atOnce(3*room, declare)["ok"]; got != room {
				t.Errorf("%s: %d were let in", what, got)
			}
		})
	}
}

// TestBindingsWhoseOrderCountsHaveOne: a ring goes by their ranks, and what is remembered is replayed to a binding by its revision.
func TestBindingsWhoseOrderCountsHaveOne(t *testing.T) {
	for kind, place := range map[string]func(*Edge) int64{
		"x-consistent-hash": func(e *Edge) int64 { return e.binding.Rank },
		"x-recent-history":  func(e *Edge) int64 { return e.Revision },
	} {
		inCluster(t, func(w *world, _ *etcdLike) {
			w.exchange("ordered", kind)
			w.allHeardOK(atOnce(50, w.subscribe("ordered")))
			places := map[int64]bool{}
			for e := range w.vhost().Exchange("ordered").Outgoing {
				places[place(e)] = true
			}
			if len(places) != 50 {
				t.Errorf("%s: 50 bindings have %d places", kind, len(places))
			}
		})
	}
}

// TestOneChangeDoesNotFailItsBatch: whether another node has overtaken it, or the store refuses it.
func TestOneChangeDoesNotFailItsBatch(t *testing.T) {
	inCluster(t, func(w *world, store *etcdLike) {
		other := &world{t: t, Editor: open(t, store.Memory)}
		store.before = func(txn meta.Txn) error {
			for _, op := range txn.Ops {
				switch op.Key {
				case "queue/%2F/q7":
					other.queue("q7")
				case "queue/%2F/q9":
					return errors.New("full")
				}
			}
			return nil
		}
		heard := atOnce(100, func(name string) error { _, err := w.declareQueue(name); return err })
		if heard["ok"] != 99 || w.vhost().QueueCount() != 99 {
			t.Errorf("there are %d queues, and the clients heard %v", w.vhost().QueueCount(), heard)
		}
	})
}

// TestABindingWhoseAnswerWasLostWaitsForTheOtherNodes: one that routes without it would confirm messages that no queue gets.
func TestABindingWhoseAnswerWasLostWaitsForTheOtherNodes(t *testing.T) {
	inCluster(t, func(w *world, store *etcdLike) {
		w.allHeardOK(atOnce(50, func(name string) error { _, err := w.declareQueue(name); return err }))
		store.mute.Store(true)
		store.cutOffAt.Store(w.Catalog().Revision)
		for _, which := range []string{"first", "second"} {
			heard := atOnce(50, w.subscribe("x"))
			if made := w.vhost().Exchange("x").outgoing.Len(); made != 50 || heard["ok"] > 0 {
				t.Errorf("there are %d bindings, and the %s time the clients heard %v", made, which, heard)
			}
		}
	})
}

// TestADeletionIsNotMadeBehindItsDeadline, which ends while it waits for its batch or is in it: the queue may have messages by then.
func TestADeletionIsNotMadeBehindItsDeadline(t *testing.T) {
	for _, within := range []time.Duration{commitTime / 2, 3 * commitTime / 2} {
		inCluster(t, func(w *world, _ *etcdLike) {
			w.queue("kept")
			var others sync.WaitGroup
			for _, name := range []string{"ahead", "beside"} {
				others.Go(func() { w.queue(name) })
				synctest.Wait()
			}
			bounded, cancel := context.WithTimeout(ctx, within)
			defer cancel()
			err := w.DeleteQueue(bounded, "/", "kept", 0, nil)
			if others.Wait(); err == nil || w.vhost().QueueCount() != 3 {
				t.Errorf("within %v: the deletion heard %v, and there are %s", within, err, names(w.Catalog()))
			}
		})
	}
}

// TestChangesAtOnceAreAsIfOneByOne: whatever the clients of a node do with the same few names, nothing is ever left without what it belongs to,
// and the events add up to what is there.
func TestChangesAtOnceAreAsIfOneByOne(t *testing.T) {
	for seed := range uint64(20) {
		inCluster(t, func(w *world, _ *etcdLike) {
			told := map[string]int{}
			w.Changed = func(_ string, done func() []Event) {
				for _, e := range done() {
					told[e.Name]++
				}
			}
			w.Listen(func(c Change) {
				if c.Catalog.orphans.Len() > 0 {
					t.Errorf("seed %d: revision %d has orphans", seed, c.Catalog.Revision)
				}
			})
			exchanges := w.vhost().ExchangeCount()
			var clients sync.WaitGroup
			for client := range uint64(30) {
				clients.Go(func() { w.changeAtRandom(rand.New(rand.NewPCG(seed, client))) })
			}
			clients.Wait()
			there := map[string]int{"queue": w.vhost().QueueCount(), "exchange": w.vhost().ExchangeCount() - exchanges}
			for x := range w.vhost().Exchanges {
				there["binding"] += x.outgoing.Len()
			}
			for kind, n := range there {
				if told[kind+".created"] == 0 || told[kind+".created"]-told[kind+".deleted"] != n {
					t.Errorf("seed %d: there are %v, and told was %v", seed, there, told)
				}
			}
		})
	}
}

// changeAtRandom makes changes, of which many are refused.
func (w *world) changeAtRandom(r *rand.Rand) {
	for range 30 {
		queue, exchange := fmt.Sprint("q", r.IntN(12)), fmt.Sprint("x", r.IntN(4))
		switch r.IntN(10) {
		case 0, 1:
			_, _ = w.declareQueue(queue)
		case 2:
			_ = w.declareExchange(exchange, "fanout", func(d *ExchangeDeclaration) { d.AutoDelete = exchange < "x2" })
		case 3:
			_ = w.DeleteQueue(ctx, "/", queue, 0, nil)
		case 4:
			_ = w.DeleteExchange(ctx, "/", exchange, r.IntN(4) > 0, &actor{}, nil)
		case 5:
			_ = w.Unbind(ctx, to(exchange, queue, ""), &actor{}, nil)
		default:
			_ = w.Bind(ctx, to(exchange, queue, ""), &actor{}, nil)
		}
	}
}

// TestNothingNewIsAnsweredThatOtherNodesMayLack: they would confirm its messages and drop them.
func TestNothingNewIsAnsweredThatOtherNodesMayLack(t *testing.T) {
	inCluster(t, func(w *world, store *etcdLike) {
		w.queue("q")
		store.cutOffAt.Store(w.Catalog().Revision)
		_, declared := w.declareQueue("new")
		if bound := w.Bind(ctx, to("x", "q", ""), &actor{}, nil); declared == nil || bound == nil {
			w.t.Errorf("the declaration ends with %v, the binding with %v", declared, bound)
		}
	})
}

// TestADeclarationHearsOfNoDeletion, although it fails with one that is ahead of it in the line.
func TestADeclarationHearsOfNoDeletion(t *testing.T) {
	inCluster(t, func(w *world, store *etcdLike) {
		q, err := w.declareQueue("owned")
		w.must(err)
		store.away.Store(true)
		go func() {
			if err := w.DeleteQueues(ctx, "/", []uint64{q.ID}, nil); !strings.Contains(fmt.Sprint(err), undecidedText) {
				t.Errorf("the deletion heard %v", err)
			}
		}()
		store.pass(time.Second)
		for word, clients := range atOnce(2*linePlaces, w.subscribe("x")) {
			if !strings.Contains(word, unavailableText) || strings.Contains(word, undecidedText) {
				t.Errorf("%d clients heard %s", clients, word)
			}
		}
	})
}
