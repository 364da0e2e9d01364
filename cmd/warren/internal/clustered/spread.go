package clustered

import (
	"context"
	"encoding/binary"
	"errors"
	"sync"
	"time"

	"github.com/warrenmq/warren/cluster/etcdmeta"
	"github.com/warrenmq/warren/cluster/rights"
	"github.com/warrenmq/warren/cluster/transport"
)

// spread is the metadata with one more guarantee: when Spread returns, no node routes by a view that lacks the change. So a client that
// declared a queue on one node may use it on another. See current.go.
//
// Until the upgrade to format.V3 is finalised, older nodes cannot take part in that. Then a committed change is known on every reachable
// node: a node that is asked for a revision answers when it has reached it, and one that does not answer in time is not waited for again
// until it does.
//
// A message between nodes is its kind, 1 byte, and the revision, 8 bytes.
type spread struct {
	*etcdmeta.Store
	node     *Node
	read     int64      // revision of the newest change at the start
	settling sync.Mutex // held by settleAll

	mu      sync.Mutex // guards what follows
	settled int64      // no node routes by a view older than this revision
	reached map[uint64]int64
	slow    map[uint64]bool
	rises   chan struct{} // closed when a node reports a revision
}

// spreadTime is how long a change waits for a node.
const spreadTime = time.Second

const (
	askRevision     = 1
	reachedRevision = 2
)

func newSpread(store *etcdmeta.Store, n *Node) *spread {
	return &spread{Store: store, node: n, read: store.Changed(), reached: map[uint64]int64{}, slow: map[uint64]bool{}, rises: make(chan struct{})}
}

// newestTime is how long Newest waits for the node to know that its metadata are the newest, before it fails.
const newestTime = 5 * time.Second

var errOutdated = errors.New("this node cannot know whether its metadata are the newest")

// Newest implements topology.Others. Until the broker runs, the metadata that were just read count as the newest.
func (s *spread) Newest(ctx context.Context) error {
	c := s.node.current
	if s.node.broker.Load() == nil || c.Holds() || c.rights.Wait(ctx.Done(), newestTime) {
		return nil
	}
	return errOutdated
}

// Spread implements topology.Others.
func (s *spread) Spread(ctx context.Context, revision int64, certain bool) error {
	switch {
	case revision <= s.settle(0):
	case !s.node.current.on():
		revision = max(revision, s.Changed()) // changes known by now are not waited for again
		s.everywhere(ctx, revision)
		s.settle(revision)
	case !certain: // only as long as a silent node may route by an older view
		_ = s.within(ctx, revision, rights.Lasts)
	case revision <= s.read:
		return s.tryToSettle(ctx, s.read)
	default:
		err := s.certainly(ctx, revision)
		if errors.Is(err, rights.ErrUnknown) {
			s.node.Logger.Warn().Strs("silent", s.node.current.silent()).Msg("a change of the metadata cannot be answered: too many nodes do not answer")
		}
		return err
	}
	return nil
}

// certainly waits until no node routes by a view older than a revision.
func (s *spread) certainly(ctx context.Context, revision int64) error {
	err := s.node.current.rights.Spread(ctx, revision)
	if err == nil {
		s.settle(revision)
	}
	return err
}

// within is certainly with a timeout.
func (s *spread) within(ctx context.Context, revision int64, d time.Duration) error {
	ctx, cancel := context.WithTimeout(ctx, d)
	defer cancel()
	return s.certainly(ctx, revision)
}

// settleAllTime is more than a change takes to spread while most voters answer.
const settleAllTime = 2 * rights.Lasts

// settleAll confirms that all nodes have the changes made through other nodes, so that these can still be answered for when the majority is unreachable.
func (s *spread) settleAll(ctx context.Context) {
	if revision := s.Changed(); revision > s.settle(0) && s.node.current.on() && s.settling.TryLock() {
		defer s.settling.Unlock()
		_ = s.tryToSettle(ctx, revision) // it is tried again
	}
}

// tryToSettle spreads a revision that is not older than read. If too many nodes do not answer, they are assumed to have read: otherwise the
// first node of a stopped cluster could not load its definitions. It fails only if ctx ends first.
func (s *spread) tryToSettle(ctx context.Context, revision int64) error {
	if err := s.within(ctx, revision, settleAllTime); err != nil && ctx.Err() != nil {
		return err
	}
	s.settle(s.read)
	return nil
}

// settle records that all nodes have a revision, and returns the newest of which that is known.
func (s *spread) settle(revision int64) int64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.settled = max(s.settled, revision)
	return s.settled
}

// everywhere waits until the nodes that can be reached have a revision.
func (s *spread) everywhere(ctx context.Context, revision int64) {
	var asked []uint64
	question := binary.LittleEndian.AppendUint64([]byte{askRevision}, uint64(revision))
	v := s.node.registry.View()
	for id := range v.Alive {
		if id != s.node.Self.ID && s.node.network.Send(id, transport.Notes, question) == nil {
			asked = append(asked, id)
		}
	}
	if len(asked) == 0 {
		return
	}
	over := time.NewTimer(spreadTime)
	defer over.Stop()
	for {
		missing, rises := s.missing(asked, revision)
		if len(missing) == 0 {
			return
		}
		select {
		case <-rises:
		case <-ctx.Done():
			return
		case <-over.C:
			s.mu.Lock()
			for _, id := range missing {
				s.slow[id] = true
			}
			s.mu.Unlock()
			s.node.Logger.Warn().Uints64("nodes", missing).Msg("nodes that do not follow the metadata")
			return
		}
	}
}

// missing returns the nodes that are still waited for.
func (s *spread) missing(asked []uint64, revision int64) (missing []uint64, rises chan struct{}) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, id := range asked {
		if s.reached[id] < revision && !s.slow[id] {
			missing = append(missing, id)
		}
	}
	return missing, s.rises
}

// receive handles a message on the lane Notes.
func (s *spread) receive(from uint64, data []byte) {
	if len(data) == 0 {
		return
	}
	var err error
	switch data[0] {
	case askRevision, reachedRevision:
		s.receiveRevision(from, data)
	case askChanges:
		err = s.passOn(from, data[1:])
	case someChanges:
		err = s.Learn(data[1:])
		s.node.current.soon()
	default:
		err = s.node.current.rights.Receive(from, data)
	}
	if err != nil {
		s.node.Logger.Error().Err(err).Uint64("from", from).Msg("a note was dropped")
	}
}

// receiveRevision handles a request of everywhere, or its answer.
func (s *spread) receiveRevision(from uint64, data []byte) {
	if len(data) != 9 {
		return
	}
	revision := int64(binary.LittleEndian.Uint64(data[1:]))
	if data[0] == askRevision {
		s.Reached(revision, func() {
			_ = s.node.network.Send(from, transport.Notes, binary.LittleEndian.AppendUint64([]byte{reachedRevision}, uint64(revision)))
		})
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.reached[from] = max(s.reached[from], revision)
	delete(s.slow, from)
	close(s.rises)
	s.rises = make(chan struct{})
}
