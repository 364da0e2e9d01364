package backup

import (
	"bytes"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"

	"github.com/warrenmq/warren/broker/topology"
	"github.com/warrenmq/warren/cluster/raftlog"
	"github.com/warrenmq/warren/cmd/warren/internal/owner"
	"github.com/warrenmq/warren/store"
	"github.com/warrenmq/warren/store/format"
	"github.com/warrenmq/warren/store/keys"
)

// unfinished is the marker file that a directory has until the restore is complete.
const unfinished = "restore-unfinished"

// ErrUnfinished is returned for a directory with an incomplete restore.
var ErrUnfinished = errors.New("a backup was to be restored here, and that did not end: remove what is in the directory, and restore it again")

// Check refuses a directory with an incomplete restore.
func Check(dir string) error {
	if has, err := store.HasFile(dir, unfinished); !has {
		return err
	}
	return fmt.Errorf("%s: %w", dir, ErrUnfinished)
}

const (
	// memTableBytes is small, because the write-ahead log takes the space of several memtables in addition to the restored data.
	memTableBytes = 4 << 20
	// RestoreBytes is how much disk space a restore temporarily needs in addition to the size of the backup.
	RestoreBytes = 8 * memTableBytes
)

// Restore makes a data directory from a backup, for a single broker with a new identity. The directory must be empty or missing. If partly
// is set, damaged parts are left out and reported in the result; otherwise any damage fails the restore, which leaves nothing behind.
func Restore(from io.Reader, dir string, partly bool, tell Progress) (r Result, err error) {
	in := &reader{r: from}
	if r.Head, err = readHead(in); err != nil {
		return r, err
	}
	made, err := prepare(dir)
	if err != nil {
		return r, err
	}
	s, err := store.Open(dir, store.Options{Begins: r.Format, MemTableBytes: memTableBytes, Fatal: func(err error) {
		giveUp(dir, made)
		fmt.Fprintln(os.Stderr, "warren:", err)
		os.Exit(1)
	}})
	if err == nil {
		into := &filler{in: in, store: s, partly: partly, tell: tell, result: &r, queues: queuesOf{}}
		err = errors.Join(into.run(), s.Close())
	}
	if err == nil {
		err = finish(dir, made)
	}
	if err != nil {
		giveUp(dir, made)
	}
	return r, err
}

// readHead reads the first block.
func readHead(in *reader) (h Head, err error) {
	b, err := in.next()
	if err != nil {
		return h, err
	}
	if b.kind != kindHead || json.Unmarshal(b.data, &h) != nil || h.Version < 1 {
		return h, errors.New("this is no backup")
	}
	if h.Version > version {
		return h, fmt.Errorf("a newer Warren has made this backup: its form is %d, and this one knows %d", h.Version, version)
	}
	if h.Format > format.Newest {
		return h, fmt.Errorf("what the backup holds is in format %d: it takes %s", h.Format, format.Needs(h.Format))
	}
	return h, nil
}

// lostAndFound is in the top directory of a file system, also of a new one. It is left alone.
const lostAndFound = "lost+found"

// contents lists a directory, without lostAndFound.
func contents(dir string) ([]os.DirEntry, error) {
	names, err := os.ReadDir(dir)
	return slices.DeleteFunc(names, func(n os.DirEntry) bool { return n.Name() == lostAndFound && n.IsDir() }), err
}

// prepare creates the directory, and marks it as unfinished. made reports that it did not exist.
func prepare(dir string) (made bool, err error) {
	names, err := contents(dir)
	switch {
	case errors.Is(err, os.ErrNotExist):
		made = true
	case err != nil:
		return false, err
	case len(names) > 0:
		return false, fmt.Errorf("%s is not empty: a backup is restored into a directory of its own", dir)
	}
	if err := store.MakeDir(dir, 0o750); err != nil {
		return made, err
	}
	marker, err := os.OpenFile(filepath.Join(dir, unfinished), os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600) // another restore may have begun
	if err != nil {
		return made, err
	}
	return made, errors.Join(marker.Sync(), marker.Close(), store.SyncDir(dir)) // before anything that it speaks of
}

// finish marks the directory as complete. A directory that already existed keeps its owner, even if root fills it.
func finish(dir string, made bool) error {
	if !made {
		if err := owner.GiveBack(dir); err != nil {
			return err
		}
	}
	if err := os.Remove(filepath.Join(dir, unfinished)); err != nil {
		return err
	}
	return store.SyncDir(dir)
}

// giveUp removes what was restored. The marker file goes last, and stays if anything else does.
func giveUp(dir string, made bool) {
	names, _ := contents(dir) // on failure the marker file stays
	for _, n := range names {
		if n.Name() != unfinished {
			_ = os.RemoveAll(filepath.Join(dir, n.Name()))
		}
	}
	if names, err := contents(dir); err != nil || len(names) > 1 {
		return
	}
	_ = os.Remove(filepath.Join(dir, unfinished))
	if made {
		_ = os.Remove(dir)
	}
}

// filler writes a backup into a store.
type filler struct {
	in     *reader
	store  *store.Store
	partly bool
	tell   Progress
	result *Result

	revision uint64 // of the newest metadata
	queues   queuesOf
}

func (f *filler) run() error {
	for {
		b, err := f.in.next()
		if errors.Is(err, io.EOF) {
			break
		}
		if damaged, is := errors.AsType[*damagedBlock](err); is && f.partly {
			f.result.Missing = append(f.result.Missing, damaged.Error()+f.queues.in(damaged.group))
			continue
		}
		if err != nil {
			return err
		}
		if err := f.take(&b); err != nil {
			return err
		}
		f.result.Bytes = f.in.at
		f.tell(f.in.at, f.in.place, len(f.result.Groups))
	}
	for _, group := range f.result.Groups {
		if f.partly {
			f.markLostHead(group)
		}
		if err := raftlog.Alone(f.store, group, 1); err != nil {
			if !f.partly {
				return err
			}
			f.result.Missing = append(f.result.Missing, err.Error())
		}
	}
	return f.resetIdentity()
}

// markLostHead gives a group that lacks its first block a snapshot whose head ends after its version. So the group counts as damaged, and
// its entries stay for an export. Otherwise it would pass for a new group without members, and opening it would remove later generations.
func (f *filler) markLostHead(group uint64) {
	for _, key := range [][]byte{keys.Beginning(group), keys.SnapshotHead(group)} {
		if _, there, err := f.store.Get(key); there || err != nil { // raftlog.Alone reports the error
			return
		}
	}
	b := f.store.NewBatch()
	b.Set(keys.SnapshotHead(group), binary.LittleEndian.AppendUint64(nil, 1))
	f.store.CommitAndWait(b)
}

// take writes the pairs of a block.
func (f *filler) take(b *block) error {
	switch b.kind {
	case kindMissing:
		f.result.Missing = append(f.result.Missing, string(b.data))
		return nil
	case kindEnd:
		return nil
	case kindMeta, kindGroup:
	default:
		return fmt.Errorf("%w: a block of kind %q", ErrDamaged, b.kind)
	}
	batch := f.store.NewBatch()
	err := b.pairs(func(key, value []byte) error {
		if id, _, ok := keys.NextGroup(key); b.kind == kindGroup && (!ok || id != b.group) || len(key) == 0 {
			return fmt.Errorf("%w: a key of another group", ErrDamaged)
		}
		if b.kind == kindMeta {
			if len(value) < 8 || key[0] != keys.MetaPrefix[0] && !bytes.Equal(key, keys.MetaRevision) {
				return fmt.Errorf("%w: metadata", ErrDamaged)
			}
			f.revision = max(f.revision, binary.LittleEndian.Uint64(value))
			_ = f.queues.note(key, value) // which never fails
			value = append(value[:8:8], topology.Restored(keys.MetaName(key), value[8:])...)
		}
		batch.Set(key, value)
		return nil
	})
	if err != nil {
		batch.Close()
		return err
	}
	f.store.CommitLazily(batch)
	return nil
}

// resetIdentity gives the broker a new cluster ID, and a life after all sessions of the broker that was copied.
func (f *filler) resetIdentity() error {
	b := f.store.NewBatch()
	b.Set(keys.Life, binary.LittleEndian.AppendUint64(nil, f.result.Mark))
	b.Set(keys.MetaRevision, binary.LittleEndian.AppendUint64(nil, f.revision))
	name := keys.Meta("global/" + topology.ClusterID)
	value, there, err := f.store.Get(name)
	if there {
		var own []byte
		own, err = json.Marshal(topology.RandomName("rabbitmq-cluster-id-"))
		b.Set(name, append(value[:8:8], own...))
	}
	if err != nil {
		return err
	}
	f.store.CommitAndWait(b)
	return nil
}
