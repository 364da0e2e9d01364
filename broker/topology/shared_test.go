package topology

import (
	"context"
	"encoding/json"
	"errors"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/warrenmq/warren/store/meta"
)

// elsewhere is the metadata as a node has them that hears of nothing until it asks.
type elsewhere struct {
	*meta.Memory
	watch  func(meta.Event)
	behind []meta.Event
	unsure error            // what asking says
	spread map[bool][]int64 // by whether it had to be certain
}

// Load implements meta.Store.
func (s *elsewhere) Load(ctx context.Context, watch func(meta.Event)) ([]meta.KV, int64, error) {
	s.watch = watch
	return s.Memory.Load(ctx, func(e meta.Event) { s.behind = append(s.behind, e) })
}

func (s *elsewhere) hear() {
	for _, e := range s.behind {
		s.watch(e)
	}
	s.behind = nil
}

// Commit implements meta.Store.
func (s *elsewhere) Commit(ctx context.Context, t meta.Txn, durable func(error)) (int64, error) {
	revision, err := s.Memory.Commit(ctx, t, durable)
	s.hear()
	return revision, err
}

// Newest implements Others.
func (s *elsewhere) Newest(context.Context) error {
	if s.unsure == nil {
		s.hear()
	}
	return s.unsure
}

// Spread implements Others.
func (s *elsewhere) Spread(_ context.Context, revision int64, certain bool) error {
	if s.spread == nil {
		s.spread = map[bool][]int64{}
	}
	s.spread[certain] = append(s.spread[certain], revision)
	return nil
}

// openBeside opens the editor of a node that is not the only one.
func openBeside(t *testing.T, node interface {
	meta.Store
	Others
}) *Editor {
	return open(t, node, func(o *Options) { o.Others = node })
}

// TestNobodyIsAnsweredByOldMetadata: a node has not heard of what others have done meanwhile, as it was frozen. What it says is there is there, and
// what it says is gone is gone.
func TestNobodyIsAnsweredByOldMetadata(t *testing.T) {
	bindings := func(w *world) (n int) {
		w.vhost().Exchange("x").Outgoing(func(*Edge) bool { n++; return true })
		return n
	}
	for what, scene := range map[string]struct {
		meanwhile, then func(w *world)
		holds           func(w *world) bool
	}{
		"a queue was deleted, and is declared": {
			func(w *world) { w.must(w.DeleteQueue(ctx, "/", "q", 0, nil)) }, func(w *world) { w.queue("q") },
			func(w *world) bool { return w.vhost().Queue("q") != nil },
		},
		"a queue was declared, and is bound": {
			func(w *world) { w.queue("new") }, func(w *world) { w.bind(to("x", "new", "")) }, func(w *world) bool { return bindings(w) == 1 },
		},
		"a queue was declared, and is deleted": {
			func(w *world) { w.queue("new") }, func(w *world) { w.must(w.DeleteQueue(ctx, "/", "new", 0, nil)) },
			func(w *world) bool { return w.vhost().Queue("new") == nil },
		},
		"a queue was bound, and is unbound": {
			func(w *world) { w.bind(to("x", "q", "")) }, func(w *world) { w.unbind(to("x", "q", "")) }, func(w *world) bool { return bindings(w) == 0 },
		},
	} {
		t.Run(what, func(t *testing.T) {
			w := newWorld(t)
			w.queue("q")
			w.exchange("x", "fanout")
			frozen := &world{t: t, memory: w.memory, Editor: openBeside(t, &elsewhere{Memory: w.memory})}
			scene.meanwhile(w)
			if scene.then(frozen); !scene.holds(w) {
				t.Error("it was answered, and is not so")
			}
		})
	}
}

// TestWhatIsThereIsThereForEverybody: who finds that another node has just made what he wants is answered when all know of it.
func TestWhatIsThereIsThereForEverybody(t *testing.T) {
	w := newWorld(t)
	w.queue("q")
	w.exchange("x", "fanout")
	w.bind(to("x", "q", ""))
	queue, exchange := w.vhost().Queue("q").Revision, w.vhost().Exchange("x").Revision
	node := &elsewhere{Memory: w.memory}
	other := &world{t: t, memory: w.memory, Editor: openBeside(t, node)}
	other.queue("q")
	other.exchange("x", "fanout")
	other.bind(to("x", "q", ""))
	w.must(other.AwaitSpread(ctx, w.vhost().Queue("q")))
	if want := []int64{queue, exchange, w.Catalog().Newest, queue}; !slices.Equal(node.spread[true], want) {
		t.Errorf("what is there is spread at %v, not with certainty at %v", node.spread, want)
	}
}

// TestANodeThatCannotKnowRefuses instead of guessing.
func TestANodeThatCannotKnowRefuses(t *testing.T) {
	w := newWorld(t)
	w.queue("q")
	other := openBeside(t, &elsewhere{Memory: w.memory, unsure: errors.New("nobody answers")})
	_, err := other.DeclareQueue(ctx, QueueDeclaration{VHost: "/", Name: "q", Durable: true}, &actor{}, nil)
	want(t, "a queue that may be gone", err, "405 RESOURCE_LOCKED - the metadata store cannot take changes: nobody answers")
	want(t, "a queue that may be there", other.DeleteQueue(ctx, "/", "none", 0, nil), "405 RESOURCE_LOCKED - the metadata store cannot take changes: nobody answers")
}

// TestTheNextChangeHasItsTurn before all nodes know of the one before: a node that is silent holds up each change for a second, and not all of them
// one after another.
func TestTheNextChangeHasItsTurn(t *testing.T) {
	node := &silent{Memory: meta.NewMemory(nil, 0), spreads: make(chan struct{}), over: make(chan struct{})}
	w := &world{t: t, memory: node.Memory, Editor: openBeside(t, node)}
	const changes = 4
	made := make(chan error, changes)
	for i, name := range []string{"a", "a", "a", "b"} { // a new vhost goes in a batch, a change of it alone
		go func() {
			_, err := w.PutVHost(ctx, name, func(v *VHostRecord) { v.Description = strconv.Itoa(i) })
			made <- err
		}()
		<-node.spreads
	}
	if len(made) > 0 {
		t.Error("a change is answered before all nodes know of it")
	}
	close(node.over)
	for range changes {
		w.must(<-made)
	}
}

// silent is the metadata where a node does not say what it knows.
type silent struct {
	*meta.Memory
	spreads, over chan struct{}
}

// Newest implements Others.
func (*silent) Newest(context.Context) error { return nil }

// Spread implements Others.
func (s *silent) Spread(context.Context, int64, bool) error {
	s.spreads <- struct{}{}
	<-s.over
	return nil
}

// overtaken is a node whose change comes right behind one of another node, of which it has not heard.
type overtaken struct {
	elsewhere
	first func()
}

// Commit implements meta.Store.
func (s *overtaken) Commit(ctx context.Context, t meta.Txn, durable func(error)) (int64, error) {
	if first := s.first; first != nil {
		s.first = nil
		first()
	}
	return s.elsewhere.Commit(ctx, t, durable)
}

// TestTwoNodesTakeTheLastBindingsAtOnce: each has seen one that stays. The auto-delete exchange is gone when both are answered, with those that
// were there only for it.
func TestTwoNodesTakeTheLastBindingsAtOnce(t *testing.T) {
	for what, take := range map[string]func(w *world, queue string){
		"unbind": func(w *world, queue string) { w.unbind(to("x", queue, "")) },
		"delete": func(w *world, queue string) { w.must(w.DeleteQueue(ctx, "/", queue, 0, nil)) },
	} {
		t.Run(what, func(t *testing.T) {
			w := newWorld(t)
			for _, name := range []string{"before", "x"} {
				w.exchange(name, "fanout", func(d *ExchangeDeclaration) { d.AutoDelete = true })
			}
			w.queue("a")
			w.queue("b")
			w.bind(toX("before", "x", ""), to("x", "a", ""), to("x", "b", ""))
			node := &overtaken{Memory: w.memory, first: func() { take(w, "a") }}
			take(&world{t: t, memory: w.memory, Editor: openBeside(t, node)}, "b")
			if v := w.vhost(); v.Exchange("x") != nil || v.Exchange("before") != nil {
				t.Errorf("an exchange has stayed: %s", names(w.Catalog()))
			}
		})
	}
}

// TestAClearedPolicyHasToReachAllNodes, as one that is set has: a node without the change drops messages by it.
func TestAClearedPolicyHasToReachAllNodes(t *testing.T) {
	for _, operator := range []bool{false, true} {
		w := newWorld(t)
		w.write(key(policySection(operator), "/", "p"), `{"pattern":"","apply-to":"queues","definition":{"max-length":1}}`)
		node := &elsewhere{Memory: w.memory}
		editor := openBeside(t, node)
		for _, first := range []bool{true, false} { // the operator may not have been answered
			node.spread = nil
			existed, err := editor.DeletePolicy(ctx, "/", "p", operator)
			if w.must(err); existed != first || !slices.Equal(node.spread[true], []int64{w.Catalog().Revision}) {
				t.Errorf("operator %v, first %v: it existed %v, and was spread at %v", operator, first, existed, node.spread)
			}
		}
	}
}

// TestTwoNodesTakeTheLastPlaceAtOnce under a limit: the later one is refused.
func TestTwoNodesTakeTheLastPlaceAtOnce(t *testing.T) {
	queue := func(w *world, name string) error { _, err := w.declareQueue(name); return err }
	exchange := func(w *world, name string) error {
		return w.DeclareExchange(ctx, ExchangeDeclaration{VHost: "/", Name: name, Type: "fanout", Durable: true}, Unlimited("u"), nil)
	}
	vhost := func(w *world, name string) error { _, err := w.PutVHost(ctx, name, nil); return err }
	for what, scene := range map[string]struct {
		limit func(*world)
		make  func(w *world, name string) error
	}{
		"queues of a vhost": {func(w *world) { w.must(w.SetVHostLimit(ctx, "/", "max-queues", json.Number("1"))) }, queue},
		"all queues":        {func(w *world) { w.QueueLimit = 1 }, queue},
		"exchanges":         {func(w *world) { w.ExchangeLimit = int64(w.vhost().ExchangeCount()) + 1 }, exchange},
		"vhosts":            {func(w *world) { w.VHostLimit = 2 }, vhost},
	} {
		t.Run(what, func(t *testing.T) {
			w := newWorld(t)
			node := &overtaken{Memory: w.memory}
			later := &world{t: t, memory: w.memory, Editor: openBeside(t, node)}
			scene.limit(later)
			node.first = func() { w.must(scene.make(w, "a")) }
			if err := scene.make(later, "b"); err == nil || !strings.Contains(err.Error(), "is reached") {
				t.Errorf("the later one hears %v", err)
			}
		})
	}
}
