package meta

import (
	"context"
	"fmt"
	"sort"
	"strings"
	"sync"
)

// Memory is a Store that forgets everything when it is closed. Persist, if it is set, is called for each transaction in order, under the
// lock, and must call durable; it does not receive ephemeral ops. Watchers see a transaction only after that call, so whatever depends on
// it, such as a message for a new queue, is written after it.
type Memory struct {
	Persist func(revision int64, ops []Op, durable func(error))

	mu       sync.Mutex
	pairs    map[string]KV
	revision int64
	watches  []func(Event)
}

// NewMemory returns a store with these pairs, at that revision.
func NewMemory(pairs []KV, revision int64) *Memory {
	m := &Memory{pairs: make(map[string]KV, len(pairs)), revision: revision}
	for _, kv := range pairs {
		m.pairs[kv.Key] = kv
	}
	return m
}

// Load returns all pairs, and registers watch for later changes.
func (m *Memory) Load(_ context.Context, watch func(Event)) ([]KV, int64, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	pairs := make([]KV, 0, len(m.pairs))
	for _, kv := range m.pairs {
		pairs = append(pairs, kv)
	}
	sort.Slice(pairs, func(i, j int) bool { return pairs[i].Key < pairs[j].Key })
	if watch != nil {
		m.watches = append(m.watches, watch)
	}
	return pairs, m.revision, nil
}

// Commit applies t immediately.
func (m *Memory) Commit(ctx context.Context, t Txn, durable func(error)) (int64, error) {
	if err := ctx.Err(); err != nil {
		return 0, fmt.Errorf("%w: %w", ErrUnavailable, err)
	}
	revision, seen, err := m.commit(t, durable)
	if err == nil && seen != nil {
		seen(nil)
	}
	return revision, err
}

// commit applies t under the lock. The caller calls seen after the lock is released.
func (m *Memory) commit(t Txn, durable func(error)) (revision int64, seen func(error), err error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, g := range t.Guards {
		if !m.holds(g) {
			return 0, nil, ErrConflict
		}
	}
	m.revision++
	event := Event{Revision: m.revision, Changes: make([]KV, 0, len(t.Ops))}
	var lasting []Op
	for _, op := range t.Ops {
		kv := KV{Key: op.Key, Value: op.Value, Revision: m.revision}
		switch {
		case op.Delete:
			kv.Value = nil
			delete(m.pairs, op.Key)
		case op.Value == nil:
			kv.Value = []byte{} // nil would mean deleted
			fallthrough
		default:
			m.pairs[op.Key] = kv
		}
		event.Changes = append(event.Changes, kv)
		if !op.Ephemeral {
			lasting = append(lasting, op)
		}
	}
	if m.Persist != nil && len(lasting) > 0 {
		if durable != nil {
			durable = afterTwoCalls(durable)
		}
		m.Persist(m.revision, lasting, durable)
	}
	for _, watch := range m.watches {
		watch(event)
	}
	return m.revision, durable, nil
}

func (m *Memory) holds(g Guard) bool {
	if g.Below != "" && m.revision > g.Read {
		for key, kv := range m.pairs {
			if kv.Revision > g.Read && strings.HasPrefix(key, g.Below) {
				return false
			}
		}
	}
	return m.pairs[g.Key].Revision == g.Revision
}

// afterTwoCalls returns a function that calls done on its second call, with the first error of the two.
func afterTwoCalls(done func(error)) func(error) {
	var mu sync.Mutex
	var failed error
	last := false
	return func(err error) {
		mu.Lock()
		called := last
		last = true
		if failed == nil {
			failed = err
		}
		err = failed
		mu.Unlock()
		if called {
			done(err)
		}
	}
}

// Close does nothing.
func (m *Memory) Close() error { return nil }
