package topology

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
)

// deed is something that a client asks of a node.
type deed struct {
	name string
	do   func(*Editor) error
}

// deeds are about so few things that any two may meet.
func deeds(t *testing.T) (all []deed) {
	add := func(name string, do func(*Editor) error) { all = append(all, deed{name, do}) }
	second := func(_ any, err error) error { return err }
	for _, q := range []string{"p", "q"} {
		add("declare "+q, func(e *Editor) error {
			return second(e.DeclareQueue(ctx, QueueDeclaration{VHost: "/", Name: q, Durable: true}, &actor{}, nil))
		})
		add("delete "+q, func(e *Editor) error { return e.DeleteQueue(ctx, "/", q, 0, nil) })
	}
	for x, autoDelete := range map[string]bool{"auto": true, "plain": false} {
		add("declare "+x, func(e *Editor) error {
			return e.DeclareExchange(ctx, ExchangeDeclaration{VHost: "/", Name: x, Type: "fanout", Durable: true, AutoDelete: autoDelete}, &actor{}, nil)
		})
		add("delete "+x, func(e *Editor) error { return e.DeleteExchange(ctx, "/", x, false, &actor{}, nil) })
		add("delete unused "+x, func(e *Editor) error { return e.DeleteExchange(ctx, "/", x, true, &actor{}, nil) })
	}
	for _, b := range []BindingRequest{to("auto", "p", ""), to("auto", "q", ""), to("plain", "q", ""), toX("auto", "plain", "")} {
		add("bind "+b.Source+" "+b.Destination, func(e *Editor) error { return e.Bind(ctx, b, &actor{}, nil) })
		add("unbind "+b.Source+" "+b.Destination, func(e *Editor) error { return e.Unbind(ctx, b, &actor{}, nil) })
	}
	add("user", func(e *Editor) error { return second(e.PutUser(ctx, "u", func(*UserRecord) error { return nil })) })
	add("no user", func(e *Editor) error { return second(e.DeleteUser(ctx, "u")) })
	add("permission", func(e *Editor) error { return second(e.PutPermission(ctx, "/", "u", ".*", ".*", ".*")) })
	add("policy", func(e *Editor) error {
		return second(e.PutPolicy(ctx, "/", "all", false, wish(t, ".*", `{"max-length":1}`)))
	})
	add("no policy", func(e *Editor) error { return second(e.DeletePolicy(ctx, "/", "all", false)) })
	slices.SortFunc(all, func(a, b deed) int { return strings.Compare(a.name, b.name) })
	return all
}

// outcome is what two were told, and what there is behind the next change.
func (w *world) outcome(first, second error) string {
	w.t.Helper()
	_, err := w.PutGlobal(ctx, "next", 1)
	w.must(err)
	revisions := func(c *Catalog) map[string]int64 {
		all := map[string]int64{}
		c.VHost("/").pairs(func(key string, revision int64) { all[key] = revision })
		return all
	}
	if known, stored := revisions(w.Catalog()), revisions(w.anew()); !maps.Equal(known, stored) {
		return fmt.Sprintf("revisions by which no guard holds: %v, stored are %v", known, stored)
	}
	return fmt.Sprintf("%v; %v\n%s", first, second, names(w.Catalog()))
}

// past makes a world by the deeds whose names begin so.
func past(t *testing.T, all []deed, steps []string) *world {
	w := newWorld(t)
	for _, step := range steps {
		for _, d := range all {
			if strings.HasPrefix(d.name, step) {
				w.must(d.do(w.Editor))
			}
		}
	}
	return w
}

// TestTwoNodesAtOnce: a change that another node overtakes ends as if one had come after the other.
func TestTwoNodesAtOnce(t *testing.T) {
	if testing.Short() {
		t.Skip("long")
	}
	synctest.Test(t, func(t *testing.T) {
		all := deeds(t)
		for _, steps := range [][]string{nil, {"declare", "user"}, {"declare", "bind auto q"}, {"declare", "bind auto p", "user", "permission", "policy"}} {
			for _, a := range all {
				for _, b := range all {
					overtake(t, func() *world { return past(t, all, steps) }, a, b)
				}
			}
		}
	})
}

func overtake(t *testing.T, past func() *world, a, b deed) {
	w := past()
	before := w.Catalog()
	var other error
	store := &meanwhile{w.memory, func() { other = b.do(w.Editor) }}
	own := a.do(open(t, store))
	if store.do != nil { // a had nothing to do
		return
	}
	ab, ba := past(), past()
	early := b.do(ba.Editor)
	got, wanted := w.outcome(own, other), []string{ab.outcome(a.do(ab.Editor), b.do(ab.Editor)), ba.outcome(a.do(ba.Editor), early)}
	if !slices.Contains(wanted, got) || strings.HasPrefix(got, "revisions") {
		t.Errorf("%q is overtaken by %q, with\n%s\nThat ends in %s\nnot in %s", a.name, b.name, names(before), got, strings.Join(wanted, "\nor "))
	}
}

// TestABindingThatIsWrittenAgainCanGo, and so can its ends.
func TestABindingThatIsWrittenAgainCanGo(t *testing.T) {
	for _, last := range []string{"unbind auto q", "delete q", "delete auto"} {
		synctest.Test(t, func(t *testing.T) {
			all, again := deeds(t), to("auto", "q", "")
			w := past(t, all, []string{"declare", "bind auto q"})
			w.write(again.edge().key, "{}")
			if got, wanted := w.outcome(nil, nil), past(t, all, []string{"declare", "bind auto q"}).outcome(nil, nil); got != wanted {
				t.Errorf("there is %s\nnot %s", got, wanted)
			}
			w.must(all[slices.IndexFunc(all, func(d deed) bool { return d.name == last })].do(w.Editor))
		})
	}
}

// TestAnExchangeThatGoesBehindAnEmptiedOneIsDeclaredAnew: a node has died with the queue at the end of their chain, and removed nothing itself.
func TestAnExchangeThatGoesBehindAnEmptiedOneIsDeclaredAnew(t *testing.T) {
	w, auto := newWorld(t), func(d *ExchangeDeclaration) { d.AutoDelete = true }
	last := to("second", "q", "")
	w.queue("q")
	declare := func() {
		w.exchange("first", "fanout", auto)
		w.exchange("second", "fanout", auto)
		w.bind(toX("first", "second", ""), last)
	}
	declare()
	_, err := w.memory.Commit(ctx, metaDrop(last.edge().key), nil)
	w.must(err)
	declare()
}

// TestAnEmptiedExchangeIsBoundJustInTime, on a node that has not heard that it is to go.
func TestAnEmptiedExchangeIsBoundJustInTime(t *testing.T) {
	w, gone, late := past(t, deeds(t), []string{"declare", "bind auto q"}), to("auto", "q", ""), to("auto", "p", "")
	sweeper := open(t, &meanwhile{w.memory, func() { w.write(late.edge().key, "{}") }}) // it has to see the binding go
	_, err := w.memory.Commit(ctx, metaDrop(gone.edge().key), nil)
	w.must(err)
	_, err = sweeper.PutGlobal(ctx, "next", 1)
	w.must(err)
	if x := w.vhost().Exchange("auto"); x == nil || x.Unbound() {
		t.Errorf("left is\n%s", names(w.Catalog()))
	}
}

// TestALateDeletionSparesTheNextQueueOfThatName, which another node declares between its plan and its commit.
func TestALateDeletionSparesTheNextQueueOfThatName(t *testing.T) {
	w := newWorld(t)
	old := w.queue("q")
	late := open(t, &meanwhile{w.memory, func() {
		w.must(w.DeleteQueue(ctx, "/", "q", old.ID, nil))
		w.queue("q")
	}})
	if w.must(late.DeleteQueue(ctx, "/", "q", old.ID, nil)); w.vhost().Queue("q") == nil {
		t.Error("the new queue is gone")
	}
}
