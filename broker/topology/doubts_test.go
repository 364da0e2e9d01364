package topology

import (
	"context"
	"encoding/json"
	"errors"
	"testing"

	"github.com/warrenmq/warren/store/meta"
)

// giveUp has a change fail for want of an answer. The store takes nothing from then on, and holds the transaction that is returned.
func (w *world) giveUp(store *etcdLike, change func(*world) error) (sent meta.Txn) {
	w.t.Helper()
	store.before = func(t meta.Txn) error {
		if len(t.Ops) > 0 {
			sent = t
		}
		return meta.ErrUnavailable
	}
	if change(w) == nil {
		w.t.Fatal("the change was answered")
	}
	return sent
}

var limitWish = PolicyWish{Pattern: "^q$", Definition: map[string]any{"max-length": json.Number("1")}}

func putLimit(w *world) error {
	_, err := w.PutPolicy(ctx, "/", "new", false, limitWish)
	return err
}

func importLimit(w *world) error {
	p, err := w.PlanPolicy("/", "old", false, limitWish)
	w.must(err)
	return w.PutPolicies(ctx, []PlannedPolicy{p})
}

func clearPolicy(name string) func(*world) error {
	return func(w *world) error {
		_, err := w.DeletePolicy(ctx, "/", name, false)
		return err
	}
}

func putUser(name string) func(*world) error {
	return func(w *world) error {
		_, err := w.PutUser(ctx, name, func(*UserRecord) error { return nil })
		return err
	}
}

func bindQueue(w *world) error { return w.Bind(ctx, to("x", "q", "1"), &actor{}, nil) }

func deleteQueue(w *world) error { return w.DeleteQueue(ctx, "/", "q", 0, nil) }

// takenBack are changes, each with the request that asks for things as they were before it.
var takenBack = map[string]struct{ change, back func(*world) error }{
	"a binding":         {func(w *world) error { return w.Unbind(ctx, to("x", "q", "1"), &actor{}, nil) }, bindQueue},
	"a queue":           {deleteQueue, func(w *world) error { _, err := w.declareQueue("q"); return err }},
	"a queue's binding": {deleteQueue, bindQueue},
	"an exchange": {
		func(w *world) error { return w.DeleteExchange(ctx, "/", "x", false, &actor{}, nil) },
		func(w *world) error { return w.declareExchange("x", "fanout") },
	},
	"a new policy":     {putLimit, clearPolicy("new")},
	"a cleared policy": {clearPolicy("old"), importLimit},
	"a new user":       {putUser("new"), func(w *world) error { _, err := w.DeleteUser(ctx, "new"); return err }},
	"a new permission": {
		func(w *world) error { _, err := w.PutPermission(ctx, "/", "old", ".*", ".*", ".*"); return err },
		func(w *world) error { _, err := w.DeletePermission(ctx, "/", "old"); return err },
	},
}

// TestWhatAnUnansweredChangeMayUndoIsNotSaidToHold while the store is away: it may still make the change, or have made it.
func TestWhatAnUnansweredChangeMayUndoIsNotSaidToHold(t *testing.T) {
	for what, scene := range takenBack {
		t.Run(what, func(t *testing.T) {
			inCluster(t, func(w *world, store *etcdLike) {
				w.must(errors.Join(w.subscribe("x")("q"), w.subscribe("amq.fanout")("other"), importLimit(w), putUser("old")(w)))
				w.giveUp(store, scene.change)
				if scene.back(w) == nil {
					t.Error("it was answered while the store may still undo it")
				}
				w.must(w.subscribe("amq.fanout")("other"))

				store.before = nil
				w.must(scene.back(w))
				store.away.Store(true)
				w.must(scene.back(w)) // the store was asked once
			})
		})
	}
}

// TestWhatALateDeletionRemovesIsMadeAgain for a client that asks for it before the node has heard of that.
func TestWhatALateDeletionRemovesIsMadeAgain(t *testing.T) {
	inCluster(t, func(w *world, store *etcdLike) {
		w.must(w.subscribe("x")("q"))
		late := w.giveUp(store, deleteQueue)
		arrive := func(meta.Txn) error {
			store.before = nil
			_, err := store.Memory.Commit(ctx, late, nil)
			return err
		}
		store.before = arrive
		w.must(w.subscribe("x")("q"))
		if store.before != nil {
			w.must(arrive(late))
		}
		if w.vhost().Queue("q") == nil || w.vhost().Exchange("x").Unbound() {
			t.Errorf("the queue was declared and bound, and there are %s", names(w.Catalog()))
		}
	})
}

// TestADeletionThatWasGivenUpInItsBatch is still under way when its client declares the queue.
func TestADeletionThatWasGivenUpInItsBatch(t *testing.T) {
	inCluster(t, func(w *world, store *etcdLike) {
		w.queue("q")
		leaving, leave := context.WithCancel(ctx)
		store.before = func(meta.Txn) error {
			leave()
			store.pass(commitTime)
			return nil
		}
		if w.DeleteQueue(leaving, "/", "q", 0, nil) == nil {
			t.Fatal("the deletion was answered")
		}
		w.queue("q")
		w.queue("behind")
		if w.vhost().Queue("q") == nil {
			t.Error("the queue was declared, and is gone")
		}
	})
}

// TestAPolicyThatALateDeletionRemovesIsImportedAgain beside one that is new, for which the store is written anyway.
func TestAPolicyThatALateDeletionRemovesIsImportedAgain(t *testing.T) {
	inCluster(t, func(w *world, store *etcdLike) {
		w.must(importLimit(w))
		late := w.giveUp(store, clearPolicy("old"))
		store.before = func(meta.Txn) error {
			store.before = nil
			_, err := store.Memory.Commit(ctx, late, nil)
			return err
		}
		var planned []PlannedPolicy
		for _, name := range []string{"old", "new"} {
			p, err := w.PlanPolicy("/", name, false, limitWish)
			w.must(err)
			planned = append(planned, p)
		}
		if w.must(w.PutPolicies(ctx, planned)); w.vhost().policy(false, "old") == nil {
			t.Error("the policy was imported, and is gone")
		}
	})
}
