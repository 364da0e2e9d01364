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

// Ledger is the hours that are over, in the metadata. A group's hour has the keys
//
//	usage/HOUR/GROUP/PART
//
// HOUR is its beginning, in UTC. A part is the JSON of some accounts; all that file the same hour make the same parts of it. It is safe for
// concurrent use.
type Ledger struct {
	// CaughtUp calls done, once, as soon as the store has told all that there was when it was called. Nil: nobody can tell.
	CaughtUp func(done func())

	store meta.Store

	mu       sync.Mutex // guards what follows
	parts    map[string]meta.KV
	revision int64
	arrived  chan struct{} // closed when revision rises
}

const (
	section    = "usage/"
	hourFormat = "2006-01-02T15"
)

// partAccounts is how many accounts a part has at most: with the longest names it fits into what etcd takes in one piece.
const partAccounts = 1000

// OpenLedger finds what is filed, and follows it.
func OpenLedger(ctx context.Context, store meta.Store) (*Ledger, error) {
	l := &Ledger{store: store, parts: map[string]meta.KV{}, arrived: make(chan struct{})}
	l.mu.Lock() // what comes now comes after what is there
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

// take notes pairs. The lock is held.
func (l *Ledger) take(pairs []meta.KV) {
	for _, kv := range pairs {
		switch {
		case !strings.HasPrefix(kv.Key, section):
		case kv.Value == nil:
			delete(l.parts, kv.Key)
		default:
			l.parts[kv.Key] = kv
		}
	}
}

func beginOf(hour int64) time.Time { return time.UnixMilli(hour * queue.HourMs).UTC() }

func keyOf(hour int64, group uint64, part int) string {
	return fmt.Sprintf("%s%s/%d/%d", section, beginOf(hour).Format(hourFormat), group, part)
}

// split undoes keyOf.
func split(key string) (hour int64, group uint64, ok bool) {
	fields := strings.Split(strings.TrimPrefix(key, section), "/")
	begin, err := time.Parse(hourFormat, fields[0])
	if err != nil || len(fields) != 3 {
		return 0, 0, false
	}
	_, err = fmt.Sscan(fields[1], &group)
	return begin.UnixMilli() / queue.HourMs, group, err == nil
}

// File puts a group's hour into the metadata, unless it is there, and gives the first revision that has all of it.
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
			return nil // another leader was faster, with the same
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

// revisionOf is that of a key; 0: it is not there.
func (l *Ledger) revisionOf(key string) int64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.parts[key].Revision
}

// Drop removes the hours of a group that began before one.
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

// Wait waits until the ledger has what is in a revision of the metadata, or all there is: the revision may be that of a store before this
// one, which was copied or restored, and then it does not come.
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

// Each visits what is filed of the hours from one up to another, which is not among them.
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
