package etcdmeta

import (
	"context"
	"maps"
	"slices"
	"sort"
	"sync"

	"github.com/warrenmq/warren/store/meta"
)

// mirror is the metadata as the watch has delivered it so far.
type mirror struct {
	mu       sync.Mutex
	pairs    map[string]meta.KV
	leased   map[int64]int // how many pairs each lease holds
	revision int64         // up to which the watch has delivered everything
	changed  int64         // revision of the newest delivered change
	digest   uint64        // of the pairs: see digestOf
	recent   recent
	watches  []func(meta.Event)
	told     chan struct{} // closed when the revision rises
	waiting  []waiting
}

// waiting is a callback for when a revision is reached.
type waiting struct {
	revision int64
	do       func()
}

func (m *mirror) init() {
	m.pairs, m.leased, m.told = map[string]meta.KV{}, map[int64]int{}, make(chan struct{})
}

// leases returns the leases that hold pairs, in order.
func (m *mirror) leases() []int64 {
	m.mu.Lock()
	defer m.mu.Unlock()
	return slices.Sorted(maps.Keys(m.leased))
}

func (m *mirror) countLeased(lease int64, pairs int) {
	if m.leased[lease] += pairs; lease == 0 || m.leased[lease] == 0 {
		delete(m.leased, lease)
	}
}

// load returns all pairs, and registers watch for later events.
func (m *mirror) load(watch func(meta.Event)) ([]meta.KV, int64) {
	m.mu.Lock()
	defer m.mu.Unlock()
	pairs := make([]meta.KV, 0, len(m.pairs))
	for _, kv := range m.pairs {
		pairs = append(pairs, kv)
	}
	sort.Slice(pairs, func(i, j int) bool { return pairs[i].Key < pairs[j].Key })
	if watch != nil {
		m.watches = append(m.watches, watch)
	}
	return pairs, m.revision
}

// apply applies an event. One that was seen before is ignored; one without changes only advances the revision.
func (m *mirror) apply(e meta.Event) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.advance(e)
}

func (m *mirror) advance(e meta.Event) {
	if e.Revision <= m.revision {
		return
	}
	if len(e.Changes) > 0 && m.revision > 0 { // the first event is the complete initial state
		m.recent.add(step{m.digest, e})
	}
	for _, kv := range e.Changes {
		if old, there := m.pairs[kv.Key]; there {
			m.digest -= digestOf(old)
			m.countLeased(old.Life, -1)
		}
		if kv.Value == nil {
			delete(m.pairs, kv.Key)
		} else {
			m.pairs[kv.Key] = kv
			m.digest += digestOf(kv)
			m.countLeased(kv.Life, 1)
		}
	}
	m.notify(e)
}

// loses reports whether the mirror has a key that is missing from pairs.
func (m *mirror) loses(pairs map[string]meta.KV) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	for key := range m.pairs {
		if _, stays := pairs[key]; !stays {
			return true
		}
	}
	return false
}

// replace replaces the mirror's pairs, and notifies the watches of the difference.
func (m *mirror) replace(pairs map[string]meta.KV, revision int64) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if revision <= m.revision {
		return
	}
	e := meta.Event{Revision: revision}
	for key := range m.pairs {
		if _, stays := pairs[key]; !stays {
			e.Changes = append(e.Changes, meta.KV{Key: key, Revision: revision})
		}
	}
	for key, kv := range pairs {
		if m.pairs[key].Revision != kv.Revision {
			e.Changes = append(e.Changes, kv)
		}
	}
	sort.Slice(e.Changes, func(i, j int) bool { return e.Changes[i].Key < e.Changes[j].Key })
	m.advance(e)
}

func (m *mirror) notify(e meta.Event) {
	m.revision = e.Revision
	for i := range e.Changes {
		m.changed = max(m.changed, e.Changes[i].Revision)
	}
	if len(e.Changes) > 0 {
		for _, watch := range m.watches {
			watch(e)
		}
	}
	close(m.told)
	m.told = make(chan struct{})
	rest := m.waiting[:0]
	for _, w := range m.waiting {
		if w.revision <= m.revision {
			w.do()
		} else {
			rest = append(rest, w)
		}
	}
	clear(m.waiting[len(rest):])
	m.waiting = rest
}

// reached calls do once the watch has delivered everything up to revision.
func (m *mirror) reached(revision int64, do func()) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.revision >= revision {
		do()
		return
	}
	m.waiting = append(m.waiting, waiting{revision, do})
}

func (m *mirror) seen() int64 {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.revision
}

// wait blocks until the watch has delivered everything up to revision.
func (m *mirror) wait(ctx context.Context, revision int64) error {
	return m.until(ctx, func() bool { return m.revision >= revision })
}

// shows blocks until the mirror has reached revision, or shows the given pairs as they were then or later. pairs maps each key to its
// revision, 0 if it was missing. The second condition is needed because without a change the watch may never report that revision.
func (m *mirror) shows(ctx context.Context, revision int64, pairs map[string]int64) error {
	return m.until(ctx, func() bool {
		if m.revision >= revision {
			return true
		}
		for key, want := range pairs {
			if kv, there := m.pairs[key]; there != (want > 0) || kv.Revision < want {
				return false
			}
		}
		return true
	})
}

// until blocks until holds returns true. holds is called under the lock.
func (m *mirror) until(ctx context.Context, holds func() bool) error {
	for {
		m.mu.Lock()
		done, told := holds(), m.told
		m.mu.Unlock()
		if done {
			return nil
		}
		select {
		case <-told:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}
