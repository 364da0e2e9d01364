// Package etcdmeta owns the metadata of a cluster: meta.Store on etcd.
//
//  1. Open takes a lease for this node: its ephemeral pairs expire when the node dies.
//  2. Load reads everything once and follows it with a watch; a mirror holds what the watch has delivered.
//  3. Commit is one etcd transaction, guarded by revisions, and returns when the mirror has seen it.
//  4. A watch that fell behind etcd's compaction reads everything again, and reports the difference as one event.
//  5. While etcd is unavailable, nodes pass on the events that only some of them received: Position, Since, Learn.
//
// Revisions are those of etcd.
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

// Options configure a Store.
type Options struct {
	// Client is the connection to etcd. Close leaves it open.
	Client *clientv3.Client
	// Prefix is what all keys begin with, such as "/warren/". Two clusters in one etcd need different prefixes.
	Prefix string
	// Bulky is what the keys of large values begin with, after Prefix: see pages.go. Empty: there are none.
	Bulky string
	// TTL is how long ephemeral pairs outlive a node that stops renewing its lease. Default 15 s.
	TTL time.Duration
	// NodesExpire reports whether all nodes expire each other's leases: see expire.go. If not, or if it is nil, etcd expires this node's.
	NodesExpire func(context.Context) (bool, error)
	// LeaseOf is another Store of the node, closed after this one, whose lease this one shares. Nil: it has a lease of its own.
	LeaseOf *Store
	// Timeout bounds a Commit; one with many operations gets more time. Default 4 s, so that a declaring client has an answer within 5.
	Timeout time.Duration
	// OpenTimeout bounds taking the lease in Open. Default: Timeout.
	OpenTimeout time.Duration
	// LoadTimeout bounds reading the metadata in Open. Default: OpenTimeout.
	LoadTimeout time.Duration
	// MaxOps is etcd's limit of operations in one transaction. Default 128, which is etcd's own default.
	MaxOps int
	// MaxBytes is etcd's limit of bytes in one transaction. Default 1.5 MiB, which is etcd's own default.
	MaxBytes int
	// Embedded means that etcd is the one built into Warren, whose progress notifications need no check: see progress.go.
	Embedded bool
	// SetBack is called, once, if etcd was restored from a snapshot, which makes the Store unusable. It must not block. It may be nil.
	SetBack func(error)
	// Witness returns a pair, with its full key, that is never removed and keeps its value: see CheckWitness. It may be nil, or return nil.
	Witness func() *meta.KV
	// Members returns a client configuration with one endpoint for each member of etcd: see confirm.go. Nil: a single member is trusted.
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
	term    atomic.Uint64 // etcd's latest reported raft term; 0: none yet
	told    atomic.Bool   // SetBack was called
	watched atomic.Uint64 // the term of the last read or watch response
}

// DefaultTTL is the default of Options.TTL.
const DefaultTTL = 15 * time.Second

// leastTTL is the shortest lease that etcd grants with its default election timeout.
const leastTTL = 2 * time.Second

// Open connects a node to the metadata. ctx bounds only the opening.
func Open(ctx context.Context, o Options) (*Store, error) {
	o.TTL = max(cmp.Or(o.TTL, DefaultTTL), leastTTL)
	if o.Timeout == 0 {
		o.Timeout = 4 * time.Second
	}
	if o.MaxOps == 0 {
		o.MaxOps = 128
	}
	o.MaxBytes, o.OpenTimeout = cmp.Or(o.MaxBytes, 3<<19), cmp.Or(o.OpenTimeout, o.Timeout)
	s := &Store{Options: o, lease: &lease{}, fence: fence{due: make(chan struct{}, 1)}}
	s.MaxOps, s.MaxBytes = s.MaxOps-1, s.MaxBytes-guardsSize([]meta.Guard{{Key: s.fenceKey()}}) // the fence counts as one guard
	s.ctx, s.stop = context.WithCancel(clientv3.WithRequireLeader(context.WithoutCancel(ctx)))
	s.mirror.init()
	if o.LeaseOf != nil {
		s.lease = o.LeaseOf.lease
	} else if err := s.grant(ctx, o.OpenTimeout); err != nil {
		s.stop()
		return nil, err
	}
	if err := s.fill(ctx, cmp.Or(o.LoadTimeout, o.OpenTimeout)); err != nil {
		s.stop()
		return nil, err
	}
	s.runs.Go(s.follow)
	s.runs.Go(s.keepFence)
	s.runs.Go(s.expireLeases)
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

// Reached calls do, which must not block or call the Store, once this node's watch has delivered everything up to revision.
func (s *Store) Reached(revision int64, do func()) { s.mirror.reached(revision, do) }

// Revision returns the revision up to which this node's watch has delivered everything.
func (s *Store) Revision() int64 { return s.mirror.seen() }

// Changed returns the revision of the newest change that this node's watch has delivered.
func (s *Store) Changed() int64 {
	s.mirror.mu.Lock()
	defer s.mirror.mu.Unlock()
	return s.mirror.changed
}

// IsNewest asks etcd's leader for its revision, and reports whether this node's watch has reached it. The key, given in full, must exist.
func (s *Store) IsNewest(ctx context.Context, key string) (bool, error) {
	revision, there, err := s.ask(ctx, key)
	if err != nil || !there {
		return false, err
	}
	return s.Reach(ctx, revision) == nil, nil
}

// CatchUp waits until this node's watch has reached etcd's current revision.
func (s *Store) CatchUp(ctx context.Context) error {
	revision, _, err := s.ask(ctx, s.Prefix)
	if err != nil {
		return err
	}
	return s.Reach(ctx, revision)
}

// ask asks etcd's leader for the newest revision, and whether a key exists.
func (s *Store) ask(ctx context.Context, key string) (revision int64, there bool, err error) {
	seen := s.mirror.seen()
	response, err := s.Client.Get(ctx, key, clientv3.WithKeysOnly())
	if err == nil {
		err = s.checkRevision(response.Header.Revision, seen)
	}
	if err != nil {
		return 0, false, unavailable(err)
	}
	return response.Header.Revision, response.Count > 0, nil
}

// Reach waits until the watch has reached a revision. It requests a progress notification, so no change is needed for that.
func (s *Store) Reach(ctx context.Context, revision int64) error {
	if s.mirror.seen() < revision {
		asking, cancel := context.WithCancel(s.ctx) // its values select the watch's stream
		defer cancel()
		defer context.AfterFunc(ctx, cancel)()
		if err := s.Client.RequestProgress(asking); err != nil {
			return unavailable(cmp.Or(ctx.Err(), err))
		}
	}
	return unavailable(s.mirror.wait(ctx, revision))
}

// Answers checks that a member of etcd responds, with a serializable read that depends neither on its disk nor on the other members.
func (s *Store) Answers(ctx context.Context) error {
	response, err := s.Client.Get(ctx, s.Prefix, clientv3.WithSerializable(), clientv3.WithKeysOnly())
	if err == nil {
		s.shared().term.Store(response.Header.RaftTerm)
	}
	return unavailable(err)
}

// Close revokes the node's lease, so that its ephemeral pairs go immediately, and ends the watch. If etcd is unavailable, the lease expires.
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
	seen := s.mirror.seen()
	pages, err := s.readPages(reading)
	if err == nil {
		err = s.checkRevision(pages[0].revision, seen)
	}
	if err == nil {
		err = s.CheckWitness(ctx)
	}
	if err != nil {
		return fmt.Errorf("reading the metadata: %w", unavailable(err))
	}
	pairs := make(map[string]meta.KV, len(pages[0].answer.Kvs))
	for i := range pages {
		for _, kv := range pages[i].answer.Kvs {
			name := strings.TrimPrefix(string(kv.Key), s.Prefix)
			pairs[name] = meta.KV{Key: name, Value: value(kv.Value), Revision: kv.ModRevision, Life: kv.Lease, Created: kv.CreateRevision}
		}
	}
	if seen == 0 || s.mirror.loses(pairs) {
		if err := s.confirm(ctx, pages); err != nil {
			return err
		}
	}
	s.mirror.replace(pairs, pages[0].revision)
	s.watched.Store(pages[0].answer.Header.RaftTerm)
	return nil
}

// value never returns nil, which would mean that a pair is deleted.
func value(data []byte) []byte {
	if data == nil {
		return []byte{}
	}
	return data
}

// ErrVersion is returned by Embed for a new member. etcd reports an unknown version like an incompatible one, so Away is true for it.
var ErrVersion = errors.New("the cluster's version of etcd is incompatible with this node's, or not known yet: " +
	"if that lasts, give this node the version of Warren that the others run")

// Away reports whether an error means that etcd does not answer, so that a retry may succeed. A rejection of this node's credentials is an answer.
func Away(err error) bool {
	return (errors.Is(err, meta.ErrUnavailable) || errors.Is(err, context.DeadlineExceeded) || errors.Is(err, ErrVersion)) && !Refused(err)
}

// Refused reports whether etcd has rejected this node's credentials, or denied them a permission.
func Refused(err error) bool {
	return errors.Is(err, rpctypes.ErrPermissionDenied) || errors.Is(err, rpctypes.ErrAuthFailed)
}

// unavailable wraps an error of etcd in meta.ErrUnavailable, with the reason.
func unavailable(err error) error {
	if err == nil || errors.Is(err, meta.ErrConflict) {
		return err
	}
	if Refused(err) {
		return fmt.Errorf("%w: etcd refuses the credentials it was given: %w", meta.ErrUnavailable, err)
	}
	if errors.Is(err, rpctypes.ErrNoSpace) {
		return fmt.Errorf("%w: etcd is full: %w", meta.ErrUnavailable, err)
	}
	if errors.Is(err, rpctypes.ErrRequestTooLarge) || strings.Contains(err.Error(), "message larger than max") { // the latter is gRPC's
		return fmt.Errorf("%w: the change is larger than etcd's max-request-bytes, so repeating it does not help: %w", meta.ErrUnavailable, err)
	}
	return fmt.Errorf("%w: etcd does not answer: %w", meta.ErrUnavailable, err)
}
