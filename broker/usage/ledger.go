package usage

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/warrenmq/warren/broker/queue"
	"github.com/warrenmq/warren/store/meta"
)

// Ledger stores the finished hours in the metadata. An hour of a group has the keys
//
//	usage/HOUR/GROUP/PART
//
// HOUR is its start, in UTC. A part is the JSON of some accounts; all nodes that file the same hour produce the same parts. It is safe for concurrent use.
type Ledger struct {
	// CaughtUp calls done, once, when the store's watch has delivered everything that existed at the time of the call. nil: not supported.
	CaughtUp func(done func())

	store meta.Store

	mu       sync.Mutex // guards what follows
	parts    map[string]meta.KV
	revision int64
	arrived  chan struct{} // closed when revision rises
}

// Section is what the keys of a Ledger begin with.
const Section = "usage/"

const hourFormat = "2006-01-02T15"

// partAccounts is the most accounts in a part: even with the longest names it fits into one etcd request.
const partAccounts = 1000

// OpenLedger loads the filed hours and watches for changes.
func OpenLedger(ctx context.Context, store meta.Store) (*Ledger, error) {
	l := &Ledger{store: store, parts: map[string]meta.KV{}, arrived: make(chan struct{})}
	l.mu.Lock() // watch events must be applied after the initial load
	defer l.mu.Unlock()
	pairs, revision, err := store.Load(ctx, l.follow)
	if err != nil {
		return nil, fmt.Errorf("loading what was used: %w", err)
	}
	l.take(pairs)
	l.revision = revision
	return l, nil
}

func (l *Ledger) follow(e meta.Event) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.take(e.Changes)
	l.revision = e.Revision
	close(l.arrived)
	l.arrived = make(chan struct{})
}

// take applies pairs. The caller holds mu.
func (l *Ledger) take(pairs []meta.KV) {
	for _, kv := range pairs {
		switch {
		case !strings.HasPrefix(kv.Key, Section):
		case kv.Value == nil:
			delete(l.parts, kv.Key)
		default:
			l.parts[kv.Key] = kv
		}
	}
}

func beginOf(hour int64) time.Time { return time.UnixMilli(hour * queue.HourMs).UTC() }

func keyOf(hour int64, group uint64, part int) string {
	return fmt.Sprintf("%s%s/%d/%d", Section, beginOf(hour).Format(hourFormat), group, part)
}

// split is the inverse of keyOf.
func split(key string) (hour int64, group uint64, ok bool) {
	fields := strings.Split(strings.TrimPrefix(key, Section), "/")
	begin, err := time.Parse(hourFormat, fields[0])
	if err != nil || len(fields) != 3 {
		return 0, 0, false
	}
	_, err = fmt.Sscan(fields[1], &group)
	return begin.UnixMilli() / queue.HourMs, group, err == nil
}

// File writes a group's hour to the metadata unless it is already there, and returns the first revision that has all of it.
func (l *Ledger) File(ctx context.Context, group uint64, h *queue.HourUsage) (revision int64, err error) {
	n := 0
	for some := range slices.Chunk(h.Accounts, partAccounts) {
		key := keyOf(h.Hour, group, n)
		if err := l.write(ctx, key, some); err != nil {
			return 0, fmt.Errorf("filing what was used: %w", err)
		}
		revision = max(revision, l.revisionOf(key))
		n++
	}
	return revision, nil
}

func (l *Ledger) write(ctx context.Context, key string, accounts []queue.AccountUsage) error {
	if l.revisionOf(key) > 0 {
		return nil
	}
	value, err := json.Marshal(accounts)
	if err != nil {
		return err
	}
	durable := make(chan error, 1)
	txn := meta.Txn{Guards: []meta.Guard{{Key: key}}, Ops: []meta.Op{{Key: key, Value: value}}}
	if _, err := l.store.Commit(ctx, txn, func(err error) { durable <- err }); err != nil {
		if errors.Is(err, meta.ErrConflict) {
			return nil // another leader has already written the same value
		}
		return err
	}
	select {
	case err := <-durable:
		return err
	case <-ctx.Done():
		return ctx.Err()
	}
}

// revisionOf returns the revision of a key; 0: it does not exist.
func (l *Ledger) revisionOf(key string) int64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.parts[key].Revision
}

// Drop removes a group's hours earlier than before.
func (l *Ledger) Drop(ctx context.Context, group uint64, before int64) error {
	var ops []meta.Op
	l.mu.Lock()
	for _, key := range slices.Sorted(maps.Keys(l.parts)) {
		if hour, of, ok := split(key); ok && of == group && hour < before {
			ops = append(ops, meta.Op{Key: key, Delete: true})
		}
	}
	l.mu.Unlock()
	if len(ops) == 0 {
		return nil
	}
	_, err := l.store.Commit(ctx, meta.Txn{Ops: ops}, nil)
	return err
}

// Wait waits until the ledger has reached a revision of the metadata, or has caught up with the store. The revision may come from an
// earlier store that was copied or restored, and is then never reached.
func (l *Ledger) Wait(ctx context.Context, revision int64) error {
	all := make(chan struct{})
	for asked := false; ; asked = true {
		l.mu.Lock()
		reached, arrived := l.revision >= revision, l.arrived
		l.mu.Unlock()
		if reached {
			return nil
		}
		if !asked && l.CaughtUp != nil {
			l.CaughtUp(func() { close(all) })
		}
		select {
		case <-all:
			return nil
		case <-arrived:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// Each visits the filed hours in [from, to).
func (l *Ledger) Each(from, to int64, visit func(group uint64, h queue.HourUsage)) error {
	l.mu.Lock()
	parts := maps.Clone(l.parts)
	l.mu.Unlock()
	for key, kv := range parts {
		hour, group, ok := split(key)
		if !ok || hour < from || hour >= to {
			continue
		}
		h := queue.HourUsage{Hour: hour}
		if err := json.Unmarshal(kv.Value, &h.Accounts); err != nil {
			return fmt.Errorf("metadata %s: %w", key, err)
		}
		visit(group, h)
	}
	return nil
}
