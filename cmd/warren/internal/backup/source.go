package backup

import (
	"encoding/binary"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/warrenmq/warren/cluster/raftlog"
	"github.com/warrenmq/warren/store"
	"github.com/warrenmq/warren/store/entries"
	"github.com/warrenmq/warren/store/format"
	"github.com/warrenmq/warren/store/keys"
	"github.com/warrenmq/warren/store/meta"
)

// Source gives backups access to this node's stored data. A backup calls, with a name of its own, Hold, Take, LetGo, then Read until
// nothing is left, and End.
type Source struct {
	Node   uint64
	Store  *store.Store
	Status func() []raftlog.Status
	// Cluster returns the cluster's groups and its metadata, including at least every change that was answered before the call. Nil: the node is alone.
	Cluster func() (groups []uint64, metadata []meta.KV, revision int64, err error)
	// AllAlive reports whether no node that holds groups is down. It may be nil.
	AllAlive func() bool
	// Damaged reports whether the copy of a group is known to be damaged. It may be nil.
	Damaged func(group uint64) bool

	mu     sync.Mutex // guards what follows
	taking map[string]*activeBackup
	closed bool
}

// activeBackup is a backup in progress.
type activeBackup struct {
	mu      sync.Mutex // guards what follows
	letGo   func() bool
	at      *store.Snapshot
	pairs   []meta.KV // of a cluster
	reading *reading
	idle    *time.Timer
	over    bool
}

// Shown describes a node's snapshot.
type Shown struct {
	Node   uint64
	Format format.Version
	Mark   uint64
	Known  []uint64
	Groups []Member
	// AllAlive: no node that holds groups is down.
	AllAlive bool
	Revision int64 // of the metadata of a cluster
}

// Member describes a node's copy of a group.
type Member struct {
	Group, Era, Term, Index uint64
	Voters                  []uint64
	Damaged                 bool `json:",omitempty"` // as far as its node knows
}

const (
	// idleTime is how long a backup may be idle before it is given up. Until then its snapshot keeps deleted data on the disk.
	idleTime = 10 * time.Minute
	// takingMax is how many backups there may be at a time.
	takingMax = 4
)

// errOver is returned for a backup that has ended, or was given up.
var errOver = errors.New("the backup was given up: nothing was read for too long, or the broker was stopped")

// Hold begins a backup, and suspends writes to the logs of the node's groups until LetGo, or for most. With 0, writes continue.
func (s *Source) Hold(name string, most time.Duration) error {
	t := &activeBackup{letGo: func() bool { return s.Cluster == nil }}
	t.mu.Lock() // calls for this backup wait until the node is held; others do not
	defer t.mu.Unlock()
	if err := s.begin(name, t); err != nil {
		return err
	}
	t.idle = time.AfterFunc(idleTime, func() { s.End(name) })
	if most > 0 {
		t.letGo = s.Store.Hold(most)
	}
	return nil
}

func (s *Source) begin(name string, t *activeBackup) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case s.closed:
		return errOver
	case s.taking[name] != nil:
		return errors.New("there is such a backup")
	case len(s.taking) >= takingMax:
		return fmt.Errorf("%d backups are being taken, which is as many as may be; one whose command was killed counts for %.0f minutes: try again then",
			len(s.taking), idleTime.Minutes())
	}
	if s.taking == nil {
		s.taking = map[string]*activeBackup{}
	}
	s.taking[name] = t
	return nil
}

// use calls do with a backup locked, and resets its idle timer.
func (s *Source) use(name string, do func(*activeBackup) error) error {
	s.mu.Lock()
	t := s.taking[name]
	s.mu.Unlock()
	if t == nil {
		return errOver
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.over {
		return errOver
	}
	t.idle.Reset(idleTime)
	return do(t)
}

// Take takes a snapshot of the store, and describes it.
func (s *Source) Take(name string) (shown Shown, err error) {
	err = s.use(name, func(t *activeBackup) error {
		if t.at != nil {
			return errors.New("it was taken before")
		}
		_ = s.Store.SaveLostLog() // the next write reports the error; a backup is all the more needed then
		t.at = s.Store.Snapshot()
		shown.Node, shown.Format, shown.AllAlive = s.Node, s.Store.Format(), s.AllAlive != nil && s.AllAlive()
		var err error
		if shown.Mark, err = store.MarkIn(t.at); err != nil {
			return err
		}
		if s.Cluster == nil {
			return s.showAll(t, &shown)
		}
		shown.Format = max(shown.Format, format.V3) // the first release cannot serve the groups of a cluster alone
		if shown.Known, t.pairs, shown.Revision, err = s.Cluster(); err != nil {
			return err
		}
		for _, of := range s.Status() {
			x, err := entries.New(s.Store, of.Group).Extent(t.at)
			if err != nil || len(of.Voters) == 0 {
				continue // damaged, or still empty: another node may have it
			}
			shown.Groups = append(shown.Groups, Member{of.Group, of.Era, x.Term, x.Index, of.Voters, s.Damaged != nil && s.Damaged(of.Group)})
		}
		return nil
	})
	return shown, err
}

// showAll describes all groups in the directory of a single broker, including those that could not be opened.
func (s *Source) showAll(t *activeBackup, shown *Shown) (err error) {
	if shown.Known, err = entries.Groups(t.at); err != nil {
		return err
	}
	for _, group := range shown.Known {
		x, err := entries.New(s.Store, group).Extent(t.at)
		if err != nil {
			return fmt.Errorf("group %d: %w; warren store export writes what can be read", group, err)
		}
		shown.Groups = append(shown.Groups, Member{Group: group, Term: x.Term, Index: x.Index})
	}
	return nil
}

// LetGo resumes writes. It returns false if the hold had already ended, or if a node of a cluster had none: its metadata are not part of
// the snapshot.
func (s *Source) LetGo(name string) (held bool, err error) {
	err = s.use(name, func(t *activeBackup) error {
		held = t.letGo()
		return nil
	})
	return held, err
}

// End forgets a backup.
func (s *Source) End(name string) {
	s.mu.Lock()
	t := s.taking[name]
	s.mu.Unlock()
	if t == nil {
		return
	}
	t.end() // while it is listed, so that Close waits for it
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.taking, name)
}

func (t *activeBackup) end() {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.over {
		return
	}
	t.over = true
	t.idle.Stop()
	t.letGo()
	t.reading.close()
	if t.at != nil {
		_ = t.at.Close() // read only
	}
}

// Close ends all backups: the store is about to be closed.
func (s *Source) Close() error {
	s.mu.Lock()
	all := s.taking
	s.taking, s.closed = nil, true
	s.mu.Unlock()
	for _, t := range all {
		t.end()
	}
	return nil
}

// Sizes of what is read at once.
const (
	blockBytes = 1 << 20
	pieceBytes = 4 << 20
)

// Read returns the next blocks of a group, or of the metadata if group is 0; none at the end.
func (s *Source) Read(name string, group uint64) (blocks []byte, err error) {
	err = s.use(name, func(t *activeBackup) error {
		if t.at == nil {
			return errors.New("it was not taken yet")
		}
		if t.reading == nil || t.reading.group != group {
			t.reading.close()
			if t.reading, err = s.read(t, group); err != nil {
				return err
			}
		}
		blocks, err = t.reading.next()
		return err
	})
	return blocks, err
}

// reading iterates over a sequence of key ranges.
type reading struct {
	group  uint64
	store  *store.Store
	at     *store.Snapshot
	bounds [][2][]byte
	scan   *store.Scan
	pairs  []meta.KV // used instead of key ranges
}

func (s *Source) read(t *activeBackup, group uint64) (*reading, error) {
	r := &reading{group: group, store: s.Store, at: t.at}
	switch {
	case group != 0:
		x, err := entries.New(s.Store, group).Extent(t.at)
		r.bounds = x.Bounds
		return r, err
	case s.Cluster != nil:
		r.pairs = t.pairs
	default:
		r.bounds = [][2][]byte{{keys.MetaRevision, append(keys.MetaRevision[:1:1], 0)}, {keys.MetaPrefix, keys.MetaEnd}}
	}
	return r, nil
}

// close closes the scan, if there is one. r may be nil.
func (r *reading) close() {
	if r != nil && r.scan != nil {
		r.scan.Close()
		r.scan = nil
	}
}

// next returns blocks of some megabytes.
func (r *reading) next() (blocks []byte, err error) {
	kind := byte(kindGroup)
	if r.group == 0 {
		kind = kindMeta
	}
	for len(blocks) < pieceBytes {
		b := block{kind: kind, group: r.group}
		for len(b.data) < blockBytes && len(blocks) < pieceBytes {
			key, value, err := r.pair()
			if errors.Is(err, store.ErrDamaged) {
				text := fmt.Sprintf("group %d: %v", r.group, err)
				blocks = appendBlock(blocks, &block{kind: kindMissing, group: r.group, data: []byte(text)})
				continue
			}
			if err != nil {
				return nil, fmt.Errorf("group %d: %w", r.group, err)
			}
			if key == nil {
				break
			}
			b.data = appendPair(b.data, key, value)
		}
		if len(b.data) == 0 {
			break
		}
		blocks = appendBlock(blocks, &b)
	}
	return blocks, nil
}

// pair returns the next pair, borrowed until the next call; a nil key at the end. After a damaged pair, reading can continue.
func (r *reading) pair() (key, value []byte, err error) {
	if len(r.pairs) > 0 {
		kv := r.pairs[0]
		r.pairs = r.pairs[1:]
		return keys.Meta(kv.Key), append(binary.LittleEndian.AppendUint64(nil, uint64(kv.Revision)), kv.Value...), nil
	}
	for ; len(r.bounds) > 0; r.bounds = r.bounds[1:] {
		if r.scan == nil {
			r.scan = r.store.NewScan(r.at, r.bounds[0][0], r.bounds[0][1])
		}
		if key, value, err = r.scan.Next(); key != nil || err != nil {
			return key, value, err
		}
		r.close()
	}
	return nil, nil, nil
}
