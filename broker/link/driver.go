package link

import (
	"sync"

	"github.com/warrenmq/warren/broker/attach"
)

// driver drives a core. The goroutine that calls the core also carries out the resulting actions, in order and without holding the lock. A
// concurrent caller leaves its actions to the goroutine that is already doing so. Nothing is therefore sent, encoded or proposed under a
// lock, and no extra goroutine is needed.
type driver struct {
	core core
	do   func(a *attach.Action) bool // false: it failed, and the actions that depend on it must be skipped
	mu   sync.Mutex                  // guards the core, and what follows
	busy bool                        // a goroutine is carrying out actions
	done uint64                      // how often todo was carried out
	idle sync.Cond                   // is signalled when busy or done changes
	todo []attach.Action             // owner: the goroutine that set busy
}

// core is an attach.Client or an attach.Server.
type core interface {
	Take(memory []attach.Action) []attach.Action
	Failed(node, epoch uint64)
}

func (t *driver) init(c core, do func(a *attach.Action) bool) {
	t.core, t.do = c, do
	t.idle.L = &t.mu
}

// finish releases the lock and carries out the core's actions, unless another goroutine is already doing so.
func (t *driver) finish() {
	if t.busy {
		t.mu.Unlock()
		return
	}
	t.busy = true
	for t.todo = t.core.Take(t.todo); len(t.todo) > 0; t.todo = t.core.Take(t.todo) {
		t.mu.Unlock()
		t.carryOut()
		t.mu.Lock()
		t.done++
		t.idle.Broadcast()
	}
	t.busy = false
	t.idle.Broadcast()
	t.mu.Unlock()
}

func (t *driver) carryOut() {
	for i := range t.todo {
		a := &t.todo[i]
		if a.Kind == 0 || t.do(a) {
			continue
		}
		attach.Failed(t.todo[i+1:], a.Node, a.Epoch)
		t.mu.Lock()
		t.core.Failed(a.Node, a.Epoch)
		t.mu.Unlock()
	}
	clear(t.todo)
}

// catchUp waits until the actions of earlier calls are carried out: those in todo, and those that the core still has. Later ones do not
// prolong the wait.
func (t *driver) catchUp() {
	t.mu.Lock()
	defer t.mu.Unlock()
	for until := t.done + 2; t.busy && t.done < until; {
		t.idle.Wait()
	}
}

// rest waits until no goroutine is carrying out actions.
func (t *driver) rest() {
	t.mu.Lock()
	defer t.mu.Unlock()
	for t.busy {
		t.idle.Wait()
	}
}
