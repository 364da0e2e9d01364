// Package etcdmeta owns the metadata of a cluster: meta.Store on etcd.
//
//  1. Open takes a lease for this node: what it writes as ephemeral goes when the node does.
//  2. Load reads everything once and follows it with a watch; a mirror holds what the watch has said.
//  3. Commit is one etcd transaction, compared by revisions, and returns when the mirror has seen it.
//  4. A watch that fell behind etcd's compaction reads everything again, and says what is different as one event.
//  5. While etcd is away, nodes pass on the events that only some of them were told: Position, Since, Learn.
//
// A revision is etcd's own.
package etcdmeta

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/rs/zerolog"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/warrenmq/warren/store/meta"
)

// Options are what a Store is told.
type Options struct {
	// Client is the connection to etcd. Close leaves it open.
	Client *clientv3.Client
	// Prefix is what all keys begin with, such as "/warren/". Two clusters in one etcd differ in it.
	Prefix string
	// TTL is how long ephemeral pairs outlive a node that is not heard of. Default 15 s.
	TTL time.Duration
	// LeaseOf is another Store of the node, which is closed later: the ephemeral pairs of both go together. Nil: it has a lease of its own.
	LeaseOf *Store
	// Timeout bounds a Commit; one with many operations has more time. Default 4 s: whoever declares hears within 5.
	Timeout time.Duration
	// OpenTimeout bounds each of the two steps of Open. Default: Timeout.
	OpenTimeout time.Duration
	// MaxOps is how many operations etcd takes in one transaction. Default 128, which is etcd's own default.
	MaxOps int
	// MaxBytes is how many bytes etcd takes in one transaction. Default 1.5 MiB, which is etcd's own default.
	MaxBytes int
	// SetBack is told, once, that etcd was restored from a snapshot: the Store is of no use any more. It must not wait. Nil: nobody
	// wants to know.
	SetBack func(error)
	// Witness returns a pair, with its key in full, that is never removed and keeps its value: see CheckWitness. It may be nil, or give nil.
	Witness func() *meta.KV
	// Members returns how the members of etcd are reached, each by one of the endpoints: see confirm.go. Nil: one member is believed.
	Members func(context.Context) clientv3.Config
	Logger  zerolog.Logger
}

// Store is the metadata in etcd. It is safe for concurrent use.
type Store struct {
	Options
	ctx  context.Context // ends with Close
	stop context.CancelFunc
	runs sync.WaitGroup

	mirror  mirror
	lease   *lease
	fence   fence
	term    atomic.Uint64 // of etcd, as it has said last; 0: it has not
	told    atomic.Bool   // SetBack was
	watched atomic.Uint64 // the term of what was last read or watched
}

// DefaultTTL is how long a lease holds where Options say nothing.
const DefaultTTL = 15 * time.Second

// Open connects a node to the metadata. ctx bounds the opening alone.
func Open(ctx context.Context, o Options) (*Store, error) {
	if o.TTL == 0 {
		o.TTL = DefaultTTL
	}
	if o.Timeout == 0 {
		o.Timeout = 4 * time.Second
	}
	if o.MaxOps == 0 {
		o.MaxOps = 128
	}
	o.MaxBytes, o.OpenTimeout = cmp.Or(o.MaxBytes, 3<<19), cmp.Or(o.OpenTimeout, o.Timeout)
	s := &Store{Options: o, lease: &lease{}, fence: fence{due: make(chan struct{}, 1)}}
	s.MaxOps, s.MaxBytes = s.MaxOps-1, s.MaxBytes-octetsOf([]meta.Guard{{Key: s.fenceKey()}}) // the fence takes the room of a guard
	s.ctx, s.stop = context.WithCancel(clientv3.WithRequireLeader(context.WithoutCancel(ctx)))
	s.mirror.init()
	if o.LeaseOf != nil {
		s.lease = o.LeaseOf.lease
	} else if err := s.grant(ctx, o.OpenTimeout); err != nil {
		s.stop()
		return nil, err
	}
	if err := s.fill(ctx, o.OpenTimeout); err != nil {
		s.stop()
		return nil, err
	}
	s.runs.Go(s.follow)
	s.runs.Go(s.keepFence)
	if o.LeaseOf == nil {
		s.runs.Go(s.keepAlive)
	}
	return s, nil
}

// Load implements meta.Store.
func (s *Store) Load(_ context.Context, watch func(meta.Event)) ([]meta.KV, int64, error) {
	pairs, revision := s.mirror.load(watch)
	return pairs, revision, nil
}

// Reached calls do, which must not block or call the Store, once this node's watch has told everything up to revision.
func (s *Store) Reached(revision int64, do func()) { s.mirror.reached(revision, do) }

// Revision is up to which revision this node's watch has told everything.
func (s *Store) Revision() int64 { return s.mirror.seen() }

// Changed is the revision of the newest change that this node's watch has told.
func (s *Store) Changed() int64 {
	s.mirror.mu.Lock()
	defer s.mirror.mu.Unlock()
	return s.mirror.changed
}

// IsNewest asks etcd's leader, and tells whether this node's watch has told everything there was when it answered. The key, in full,
// has to be there.
func (s *Store) IsNewest(ctx context.Context, key string) (bool, error) {
	revision, there, err := s.ask(ctx, key)
	if err != nil || !there {
		return false, err
	}
	return s.Reach(ctx, revision) == nil, nil
}

// CatchUp waits until this node's watch has told everything there is now.
func (s *Store) CatchUp(ctx context.Context) error {
	revision, _, err := s.ask(ctx, s.Prefix)
	if err != nil {
		return err
	}
	return s.Reach(ctx, revision)
}

// ask asks etcd's leader for the newest revision, and whether a key is there.
func (s *Store) ask(ctx context.Context, key string) (revision int64, there bool, err error) {
	seen := s.mirror.seen()
	response, err := s.Client.Get(ctx, key, clientv3.WithKeysOnly())
	if err == nil {
		err = s.judge(response.Header.Revision, seen)
	}
	if err != nil {
		return 0, false, unavailable(err)
	}
	return response.Header.Revision, response.Count > 0, nil
}

// Reach waits until the watch has told everything up to a revision, though nothing need happen for that.
func (s *Store) Reach(ctx context.Context, revision int64) error {
	if s.mirror.seen() < revision {
		if err := s.Client.RequestProgress(s.ctx); err != nil {
			return unavailable(err)
		}
	}
	return unavailable(s.mirror.wait(ctx, revision))
}

// Answers asks an etcd something that it can say at once, whatever its disk and the other members do.
func (s *Store) Answers(ctx context.Context) error {
	response, err := s.Client.Get(ctx, s.Prefix, clientv3.WithSerializable(), clientv3.WithKeysOnly())
	if err == nil {
		s.shared().term.Store(response.Header.RaftTerm)
	}
	return unavailable(err)
}

// Close gives the node's lease back, so that what is ephemeral goes at once, and ends the watch. If etcd is away, the lease ends by itself.
func (s *Store) Close() error {
	if s.ctx.Err() != nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(s.ctx), s.Timeout)
	defer cancel()
	s.stop()
	s.runs.Wait()
	if s.LeaseOf != nil {
		return nil
	}
	if _, err := s.Client.Revoke(ctx, s.lease.id()); err != nil {
		s.Logger.Info().Err(unavailable(err)).Msg("this node's lease was not given back: it ends by itself")
	}
	return nil
}

// fill reads everything into the mirror.
func (s *Store) fill(ctx context.Context, within time.Duration) error {
	reading, cancel := context.WithTimeout(ctx, within)
	defer cancel()
	seen, began := s.mirror.seen(), time.Now()
	response, err := s.Client.Get(reading, s.Prefix, clientv3.WithPrefix())
	if err == nil {
		err = s.judge(response.Header.Revision, seen)
	}
	if err == nil {
		err = s.CheckWitness(ctx)
	}
	if err != nil {
		return fmt.Errorf("reading the metadata: %w", unavailable(err))
	}
	pairs := make(map[string]meta.KV, len(response.Kvs))
	for _, kv := range response.Kvs {
		name := strings.TrimPrefix(string(kv.Key), s.Prefix)
		pairs[name] = meta.KV{Key: name, Value: value(kv.Value), Revision: kv.ModRevision, Life: kv.Lease, Created: kv.CreateRevision}
	}
	if seen == 0 || s.mirror.loses(pairs) {
		if err := s.confirm(ctx, response, time.Since(began)); err != nil {
			return err
		}
	}
	s.mirror.replace(pairs, response.Header.Revision)
	s.watched.Store(response.Header.RaftTerm)
	return nil
}

// value is never nil: that would say that a pair is gone.
func value(data []byte) []byte {
	if data == nil {
		return []byte{}
	}
	return data
}

// Away reports whether an error says that etcd does not answer, and so may later. One that refuses this node answers.
func Away(err error) bool {
	return (errors.Is(err, meta.ErrUnavailable) || errors.Is(err, context.DeadlineExceeded)) && !refused(err)
}

func refused(err error) bool {
	return errors.Is(err, rpctypes.ErrPermissionDenied) || errors.Is(err, rpctypes.ErrAuthFailed)
}

// unavailable says what kept etcd from answering.
func unavailable(err error) error {
	if err == nil || errors.Is(err, meta.ErrConflict) {
		return err
	}
	if refused(err) {
		return fmt.Errorf("%w: etcd refuses the credentials it was given: %w", meta.ErrUnavailable, err)
	}
	if errors.Is(err, rpctypes.ErrNoSpace) {
		return fmt.Errorf("%w: etcd is full: %w", meta.ErrUnavailable, err)
	}
	return fmt.Errorf("%w: etcd does not answer: %w", meta.ErrUnavailable, err)
}
