package topology

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/warrenmq/warren/store/meta"
)

// pairs are those of the metadata, by key, and their revision.
func (w *world) pairs() (map[string]meta.KV, int64) {
	w.t.Helper()
	list, revision, err := w.memory.Load(ctx, nil)
	w.must(err)
	pairs := map[string]meta.KV{}
	for _, kv := range list {
		pairs[kv.Key] = kv
	}
	return pairs, revision
}

// missing is what a node makes of changes that it hears of as one, since its watch has fallen behind etcd's compaction.
func (w *world) missing(changes func()) Change {
	w.t.Helper()
	old := w.Catalog()
	before, _ := w.pairs()
	created, there := map[string]int64{}, maps.Clone(before) // as etcd keeps them
	_, _, err := w.memory.Load(ctx, func(e meta.Event) {
		for _, kv := range e.Changes {
			if _, was := there[kv.Key]; kv.Value == nil {
				delete(there, kv.Key)
			} else if !was {
				there[kv.Key], created[kv.Key] = kv, e.Revision
			}
		}
	})
	w.must(err)
	changes()
	after, revision := w.pairs()
	e := meta.Event{Revision: revision}
	for key := range before {
		if _, stays := after[key]; !stays {
			e.Changes = append(e.Changes, meta.KV{Key: key, Revision: revision})
		}
	}
	for key, kv := range after {
		if before[key].Revision != kv.Revision {
			kv.Created = created[key]
			e.Changes = append(e.Changes, kv)
		}
	}
	slices.SortFunc(e.Changes, func(a, b meta.KV) int { return strings.Compare(a.Key, b.Key) })
	change, err := build(old, e, w.Node)
	w.must(err)
	return change
}

// dumpHidden adds to dump what has no name: the machines that groups are to have, and what is to be swept.
func dumpHidden(c *Catalog) string {
	machines := map[uint64]string{}
	c.Machines(func(q *Queue) bool { machines[q.ID] = q.Name; return true })
	text := dump(c)
	for _, id := range slices.Sorted(maps.Keys(machines)) {
		text += fmt.Sprintf("machine %d %q\n", id, machines[id])
	}
	for it := c.orphans.Iterator(); !it.Done(); {
		key, _, _ := it.Next()
		text += fmt.Sprintf("orphan %q\n", key)
	}
	return text
}

// TestWhatWasMadeAnewWhileANodeWasBehind leaves nothing there of what had the name before.
func TestWhatWasMadeAnewWhileANodeWasBehind(t *testing.T) {
	for _, d := range deletions {
		for name, again := range map[string]func(*world){"in part": d.again, "as it was": d.make} {
			t.Run(d.name+" "+name, func(t *testing.T) {
				w := newWorld(t)
				d.make(w)
				change := w.missing(func() {
					w.must(d.remove(w.Editor))
					again(w)
				})
				if got, want := dumpHidden(change.Catalog), dumpHidden(w.Catalog()); got != want {
					t.Errorf("it has\n%s\nothers have\n%s", got, want)
				}
			})
		}
	}
}

// gone names what a change says has gone.
func gone(c Change) (list []string) {
	for _, q := range c.Queues {
		if q.After == nil {
			list = append(list, fmt.Sprint("queue ", q.Before.ID))
		}
	}
	for _, name := range c.VHosts {
		list = append(list, "vhost "+name)
	}
	for _, name := range c.Users {
		list = append(list, "user "+name)
	}
	return list
}

// TestANodeThatWasBehindHearsOfDeletions as others did, though the names are there again; and of none where something was only changed.
func TestANodeThatWasBehindHearsOfDeletions(t *testing.T) {
	for _, d := range deletions {
		t.Run(d.name, func(t *testing.T) {
			w := newWorld(t)
			d.make(w)
			var want []string
			w.Listen(func(c Change) { want = append(want, gone(c)...) })
			got := gone(w.missing(func() {
				w.must(d.remove(w.Editor))
				d.make(w)
				_, err := w.PutVHost(ctx, "/", func(r *VHostRecord) { r.Description = "changed" })
				w.must(err)
			}))
			slices.Sort(got)
			if slices.Sort(want); !slices.Equal(got, want) {
				t.Errorf("it hears of %q, others of %q", got, want)
			}
		})
	}
}

// copied is what a node makes of its metadata when all their pairs are written anew.
func (w *world) copied() Change {
	w.t.Helper()
	pairs, revision := w.pairs()
	e := meta.Event{Revision: revision + 1}
	for _, key := range slices.Sorted(maps.Keys(pairs)) {
		e.Changes = append(e.Changes, meta.KV{Key: key, Value: pairs[key].Value, Revision: e.Revision, Created: e.Revision})
	}
	change, err := build(w.Catalog(), e, w.Node)
	w.must(err)
	return change
}

// TestMetadataThatWereOnlyCopied cost no queue, though all their pairs are new.
func TestMetadataThatWereOnlyCopied(t *testing.T) {
	for _, d := range deletions {
		w := newWorld(t)
		d.make(w)
		change := w.copied()
		if list := gone(Change{Queues: change.Queues}); len(list) > 0 {
			t.Errorf("%s: %q have gone", d.name, list)
		}
	}
}

// TestACopiedExchangeKeepsWhatItHolds, and gives its bindings nothing a second time.
func TestACopiedExchangeKeepsWhatItHolds(t *testing.T) {
	for _, kind := range []string{"x-delayed-message", "x-message-deduplication", "x-recent-history"} {
		w := newWorld(t)
		w.exchange("x", kind, func(d *ExchangeDeclaration) {
			d.Arguments = fields("x-delayed-type", "direct", "x-cache-size", int32(10))
		})
		w.queue("q")
		w.bind(to("x", "q", ""), toX("amq.fanout", "x", ""))
		change := w.copied()
		if list := gone(Change{Queues: change.Queues}); len(list) > 0 || len(change.Bound) > 0 {
			t.Errorf("%s: %q have gone, and %d bindings are new", kind, list, len(change.Bound))
		}
		if x := change.Catalog.VHost("/").Exchange("x"); x.Revision != change.Catalog.Revision || x.outgoing.Len() != 1 || x.incoming.Len() != 1 {
			t.Errorf("%s: the copy is\n%s", kind, dumpHidden(change.Catalog))
		}
	}
}

// TestWhatIsMadeAgainInOneStepIsNewer, unlike what is only changed.
func TestWhatIsMadeAgainInOneStepIsNewer(t *testing.T) {
	w := newWorld(t)
	c, first := w.Catalog(), w.Catalog().Revision+1
	for i, created := range []int64{first, first, first + 2} {
		e := meta.Event{Revision: first + int64(i)}
		for _, section := range []string{sectionUser, sectionVHost} {
			e.Changes = append(e.Changes, meta.KV{Key: section + "/a", Value: []byte("{}"), Revision: e.Revision, Created: created})
		}
		change, err := build(c, e, w.Node)
		w.must(err)
		c = change.Catalog
		if user, vhost, want := c.User("a").NewerThan(first), c.VHost("a").NewerThan(first), created > first; user != want || vhost != want {
			t.Errorf("step %d: the user is newer: %v, the vhost: %v", i, user, vhost)
		}
	}
}

// TestANodeThatFollowsInLeapsRoutesAsOneThatStarts, also if the metadata were copied in between; and its earlier Catalogs stay as they were.
func TestANodeThatFollowsInLeapsRoutesAsOneThatStarts(t *testing.T) {
	seeds := uint64(10)
	if testing.Short() {
		seeds = 2
	}
	for seed := range seeds {
		random, w := rand.New(rand.NewPCG(3, seed)), newWorld(t)
		c := w.Catalog()
		had, _ := w.pairs()
		for leap := range 30 {
			for range 1 + random.IntN(30) {
				w.anyChange(random)
			}
			pairs, revision := w.pairs()
			e, copied := meta.Event{Revision: revision}, random.IntN(5) == 0
			for key := range had {
				if _, stays := pairs[key]; !stays {
					e.Changes = append(e.Changes, meta.KV{Key: key, Revision: revision})
				}
			}
			for key, kv := range pairs {
				if copied || had[key].Revision != kv.Revision {
					e.Changes = append(e.Changes, kv)
				}
			}
			slices.SortFunc(e.Changes, func(a, b meta.KV) int { return strings.Compare(a.Key, b.Key) })
			before := dumpHidden(c)
			change, err := build(c, e, w.Node)
			if w.must(err); dumpHidden(c) != before {
				t.Fatalf("seed %d, leap %d: the earlier Catalog has changed", seed, leap)
			}
			c, had = change.Catalog, pairs
			want := dumpHidden(open(t, meta.NewMemory(slices.Collect(maps.Values(pairs)), revision)).Catalog())
			for _, got := range []string{dumpHidden(c), dumpHidden(w.Catalog())} {
				if got != want {
					t.Fatalf("seed %d, leap %d: it has\n%s\none that starts has\n%s", seed, leap, got, want)
				}
			}
		}
	}
}

// anyChange is randomChange with more kinds of exchanges, and with policies, permissions and the vhost itself. It may be refused.
func (w *world) anyChange(random *rand.Rand) {
	pick := func(words string) string { list := strings.Fields(words); return list[random.IntN(len(list))] }
	x := pick("x0 x1 x2 x3 x4")
	switch n := random.IntN(200); {
	case n == 0:
		_, _ = w.DeleteVHost(ctx, "/")
		_, _ = w.PutVHost(ctx, "/", nil)
	case n < 4:
		_, _ = w.DeleteUser(ctx, "u")
	case n < 10:
		_, _ = w.PutUser(ctx, "u", func(*UserRecord) error { return nil })
		_, _ = w.PutPermission(ctx, "/", "u", x, x, x)
		_, _ = w.PutTopicPermission(ctx, "/", "u", x, x, x)
	case n < 20:
		w.policy(pick("a b op"), pick("all queues exchanges"), pick(". 1 [23]"), random.Int64N(2), fmt.Sprintf(`{"alternate-exchange":%q,"max-length":%d}`, x, n))
	case n < 25:
		name := pick("a b op")
		_, _ = w.DeletePolicy(ctx, "/", name, name == "op")
	case n < 55:
		kind := pick("x-consistent-hash x-modulus-hash x-delayed-message x-delayed-message x-message-deduplication x-recent-history")
		_ = w.declareExchange(x, kind, func(d *ExchangeDeclaration) {
			d.Arguments = fields("x-delayed-type", pick("x-consistent-hash x-modulus-hash"), "x-cache-size", int32(10))
		})
	case n < 100:
		_ = w.Bind(ctx, to(x, pick("q0 q1 q2"), pick("1 2 3")), &actor{}, nil)
	case n < 115:
		_ = w.Bind(ctx, toX(x, pick("x0 x1"), pick("1 2 3")), &actor{}, nil)
	default:
		w.randomChange(random)
	}
}
