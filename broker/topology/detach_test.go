package topology

import (
	"math/rand/v2"
	"strconv"
	"testing"
	"testing/synctest"

	"github.com/warrenmq/warren/store/meta"
)

// tangle binds a few exchanges to each other and to queues of the same names, many times over.
func (w *world) tangle(r *rand.Rand) {
	kinds := []string{"direct", "fanout", "topic", "headers", "x-modulus-hash", "x-consistent-hash"}
	name := func() string { return strconv.Itoa(r.IntN(len(kinds))) }
	for i, kind := range kinds {
		w.exchange(strconv.Itoa(i), kind)
		w.queue(strconv.Itoa(i))
	}
	for range 1 << r.IntN(10) {
		b := to(name(), name(), strconv.Itoa(1+r.IntN(20)))
		if kind := w.vhost().Exchange(b.Source).Type; kind != "x-consistent-hash" && r.IntN(3) == 0 {
			b.Key = "a"
		}
		b.ToExchange = r.IntN(3) == 0
		w.bind(b)
	}
}

// TestBindingsThatGoTogetherLeaveWhatAStartFinds, also if the deletion breaks off.
func TestBindingsThatGoTogetherLeaveWhatAStartFinds(t *testing.T) {
	for seed := range uint64(60) {
		r := rand.New(rand.NewPCG(seed, 0))
		w := newWorld(t)
		w.tangle(r)
		for step := range 6 {
			e, name := w.half(r.IntN(2)*(1+r.IntN(50))), strconv.Itoa(r.IntN(6))
			if r.IntN(2) == 0 { // an error is the break
				_ = e.DeleteQueue(ctx, "/", name, 0, nil)
			} else {
				_ = e.DeleteExchange(ctx, "/", name, false, &actor{}, nil)
			}
			if got, want := dumpHidden(w.Catalog()), dumpHidden(w.anew()); got != want {
				t.Fatalf("seed %d, step %d: it has\n%s\na start finds\n%s", seed, step, got, want)
			}
		}
	}
}

// TestChangesDuringALargeDeletion leave its remaining parts to the node that makes it, unless they could inherit some, or it has stopped.
func TestChangesDuringALargeDeletion(t *testing.T) {
	deleteQueue := func(e *Editor) error { return e.DeleteQueue(ctx, "/", "a/q", 0, nil) }
	deleteExchange := func(e *Editor) error { return e.DeleteExchange(ctx, "/", "a/x", false, &actor{}, nil) }
	deleteVHost := func(e *Editor) error { _, err := e.DeleteVHost(ctx, "/"); return err }
	unrelated := func(w *world) {
		w.queue("a")
		w.exchange("b", "fanout")
		w.bind(to("b", "a", "1"))
		w.must(w.DeleteQueue(ctx, "/", "a", 0, nil))
	}
	for name, c := range map[string]struct {
		remove func(*Editor) error
		change func(*world)
		sweeps bool
	}{
		"beside a queue":     {deleteQueue, unrelated, false},
		"beside an exchange": {deleteExchange, unrelated, false},
		"beside a vhost":     {deleteVHost, func(w *world) { w.queue("a/q", func(d *QueueDeclaration) { d.VHost = "other" }) }, false},
		"the same queue":     {deleteQueue, func(w *world) { w.queue("a/q") }, true},
		"the same exchange":  {deleteExchange, func(w *world) { w.exchange("a/x", "direct") }, true},
		"the same vhost":     {deleteVHost, func(w *world) { _, err := w.PutVHost(ctx, "/", nil); w.must(err) }, true},
		"it has stopped":     {deleteQueue, func(w *world) { w.swept = w.swept.Add(-editTime); w.queue("a") }, true},
	} {
		synctest.Test(t, func(t *testing.T) {
			w := newWorld(t)
			_, err := w.PutVHost(ctx, "other", nil)
			w.must(err)
			w.exchange("a/x", "direct")
			w.queue("a/q")
			for i := range manyOps + 1 {
				w.bind(to("a/x", "a/q", strconv.Itoa(i)))
			}
			if c.remove(w.half(1)) == nil {
				t.Fatalf("%s: it is whole", name)
			}
			c.change(w)
			found := w.anew()
			if left := found.orphans.Len(); (left == 0) != c.sweeps {
				t.Errorf("%s: %d orphans are left", name, left)
			}
			if q := found.VHost("/").Queue("a/q"); q != nil && q.BindingCount() > 0 {
				t.Errorf("%s: %d bindings are back", name, q.BindingCount())
			}
		})
	}
}

// largeDeletions are the keys whose removal takes all bindings of manyBindings with it.
var largeDeletions = map[string]string{
	"exchange": key(sectionExchange, "/", "x"), "queue": key(sectionQueue, "/", "0"), "vhost": key(sectionVHost, "/"),
}

// manyBindings returns a Catalog in which one exchange has so many bindings, spread over so many queues.
func manyBindings(t testing.TB, bindings, queues int) *Catalog {
	w := newWorld(t)
	w.exchange("x", "topic")
	for i := range bindings {
		w.queue(strconv.Itoa(i % queues))
		w.bind(to("x", strconv.Itoa(i%queues), "a."+strconv.Itoa(i)))
	}
	return w.Catalog()
}

// applyDeletion applies the first part of a large deletion.
func applyDeletion(t testing.TB, c *Catalog, key string) {
	if _, err := build(c, meta.Event{Revision: c.Revision + 1, Changes: []meta.KV{{Key: key}}}, 1); err != nil {
		t.Fatal(err)
	}
}

// TestALargeDeletionCopiesNoMapForEachBinding: a cluster confirms nothing while its nodes apply it.
func TestALargeDeletionCopiesNoMapForEachBinding(t *testing.T) {
	const bindings = 2000
	c := manyBindings(t, bindings, 1)
	for name, key := range largeDeletions {
		if n := testing.AllocsPerRun(1, func() { applyDeletion(t, c, key) }); n > 2*bindings {
			t.Errorf("%s: %v allocations for %d bindings", name, n, bindings)
		}
	}
}

func BenchmarkApplyingALargeDeletion(b *testing.B) {
	const bindings = 30_000
	for _, queues := range []int{1, bindings} {
		c := manyBindings(b, bindings, queues)
		for _, name := range []string{"exchange", "queue", "vhost"} {
			b.Run(name+"/"+strconv.Itoa(queues), func(b *testing.B) {
				for b.Loop() {
					applyDeletion(b, c, largeDeletions[name])
				}
			})
		}
	}
}
