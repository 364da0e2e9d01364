package store

import (
	"cmp"
	"errors"
	"slices"
	"sync/atomic"
	"time"

	"github.com/cockroachdb/pebble/v2"

	"github.com/warrenmq/warren/store/values"
)

// sweeper frees the dead values of the value log. Only Pebble knows which those are: a removal merely says which files to look at.
//
//  1. mark lists the references to a file. If there are none, the file's extents are deleted.
//  2. persist flushes the memtable, so that no state that a start can find refers to what mark did not see: not even if the write-ahead log
//     is lost.
//  3. Dead files are removed and sparse ones packed, unless a Snapshot or a copy that is under way pins them.
//
// owner: Store.sweep, except for requests and urgent
type sweeper struct {
	requests  chan struct{}     // capacity 1
	urgent    atomic.Bool       // the request comes from FreeSpace
	dead      []uint64          // files without references, until persist
	kept      map[uint64][]*pin // the dead files after it, and the pins from before it that may still read each
	deadSince time.Time
	searched  time.Duration // by the last round
	hurry     bool          // an urgent request is being served
}

const (
	// sweepPause is the least time between two rounds. An extent may span millions of short entries, so the pause is also sweepRest times as
	// long as the last round has searched, up to sweepDelay.
	sweepPause = 20 * time.Millisecond
	sweepRest  = 8
	// sweepDelay is how long a file may be dead before it is freed, and must be sparse before it is packed: its rest may be about to die.
	sweepDelay = time.Second
	// deadFiles is how many dead files are worth a flush without that delay.
	deadFiles = 3
	// packFiles is how many files a round packs at most.
	packFiles = 4
	// Files are packed while their garbage exceeds garbageFiles files and 1/garbageShare of the live bytes; in a hurry, 1/urgentShare of these.
	garbageFiles = 2
	garbageShare = 12
	urgentShare  = 32
)

// sweep does a round whenever entries were removed, until the store is closed.
func (s *Store) sweep() {
	for {
		var later <-chan time.Time
		busy, waits, err := s.sweepRound()
		s.checkMaintenance(err)
		if busy {
			signal(s.sweeper.requests)
		} else if waits {
			later = time.After(sweepDelay / 4)
		}
		select {
		case <-s.reclaimer.ctx.Done():
			return
		case <-s.sweeper.requests:
		case <-later:
		}
		select {
		case <-s.reclaimer.ctx.Done():
			return
		case <-time.After(min(max(sweepPause, sweepRest*s.sweeper.searched), sweepDelay)):
		}
	}
}

// sweepRound frees what is due. It reports whether more is due already, or will be without a request.
func (s *Store) sweepRound() (busy, waits bool, err error) {
	w, now, began := &s.sweeper, s.disk.now(), time.Now()
	w.hurry = w.urgent.Swap(false) || w.hurry
	if err := s.markChanged(now); err != nil {
		return false, false, err
	}
	sparse, young := s.sparseFiles(now)
	w.searched = time.Since(began)
	s.removeUnpinned()
	dead := len(w.dead)
	if len(sparse) > 0 || dead >= deadFiles || dead > 0 && (w.hurry || now.Sub(w.deadSince) >= sweepDelay) {
		if dead, err = 0, s.free(sparse); err != nil {
			return false, false, err
		}
	}
	inUse := s.values.Purge(!w.hurry)
	busy = len(sparse) > 0
	w.hurry = w.hurry && busy
	return busy, young || inUse || dead > 0, nil
}

// free drops the dead files, and packs sparse ones.
func (s *Store) free(sparse []*valueFile) (err error) {
	live := make([][]values.Ref, len(sparse))
	for i, f := range sparse {
		if live[i], err = s.mark(f); err != nil {
			return err
		}
	}
	if err := s.persist(); err != nil {
		return err
	}
	w, pinned := &s.sweeper, s.valueFiles.pinned() // a later pin needs nothing that the marks have not seen
	for _, number := range w.dead {
		w.kept[number] = s.valueFiles.pinsOf(number)
	}
	w.dead = nil
	s.removeUnpinned()
	for i, f := range sparse {
		if len(live[i]) > 0 && f.number > pinned && err == nil && f.fits(s.disk.free()) { // the flush and each packed file take room
			err = s.pack(f, live[i])
		}
	}
	return err
}

// removeUnpinned removes the dead files that nobody can read any more. Later pins do not count: they may follow each other without a pause.
func (s *Store) removeUnpinned() {
	for number, pins := range s.sweeper.kept {
		if !slices.ContainsFunc(pins, s.valueFiles.lasts) {
			s.values.Remove(number)
			delete(s.sweeper.kept, number)
		}
	}
}

// markChanged looks at the files that may have lost references. In a hurry that includes the newest.
func (s *Store) markChanged(now time.Time) error {
	w := &s.sweeper
	changed, unsealed := s.valueFiles.takeChanged()
	if unsealed && w.hurry {
		s.sealValues()
		more, _ := s.valueFiles.takeChanged()
		changed = append(changed, slices.DeleteFunc(more, func(f *valueFile) bool { return slices.Contains(changed, f) })...)
	}
	for _, f := range changed {
		live, err := s.mark(f)
		if err = cmp.Or(err, s.reclaimer.ctx.Err()); err != nil {
			return err
		}
		if !f.keep {
			s.noteLive(f, live, now)
		}
	}
	return nil
}

// sealValues ends the newest file of the value log.
func (s *Store) sealValues() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.values.Seal()
	s.valueFiles.seal(s.values.Unsealed())
}

// mark returns the references to a sealed file. If a table is damaged it returns none, and the file is kept.
func (s *Store) mark(f *valueFile) (live []values.Ref, err error) {
	for _, x := range f.extents {
		if live, err = s.markExtent(live, f.number, &x); errors.Is(err, ErrDamaged) {
			f.keep = true
			return nil, nil
		} else if err != nil {
			return nil, err
		}
	}
	return live, nil
}

func (s *Store) markExtent(live []values.Ref, file uint64, x *extent) ([]values.Ref, error) {
	it, err := s.DB.NewIter(&pebble.IterOptions{LowerBound: x.first, UpperBound: append(slices.Clip(x.last), 0)})
	if err != nil {
		return nil, Explain(err)
	}
	for ok := it.First(); ok && err == nil; ok = it.Next() {
		var ref reference
		if ref, ok, err = refAt(it); ok && ref.File == file {
			live = append(live, ref.Ref)
		}
	}
	return live, Explain(errors.Join(err, it.Close()))
}

// noteLive records the result of mark.
func (s *Store) noteLive(f *valueFile, live []values.Ref, now time.Time) {
	w, bytes := &s.sweeper, int64(0)
	for _, ref := range live {
		bytes += int64(ref.Length)
	}
	if f.packed = false; f.sparse.IsZero() && bytes < f.live {
		f.sparse = now
	}
	if s.valueFiles.setLive(f, bytes); bytes > 0 {
		return
	}
	if len(w.dead) == 0 {
		w.deadSince = now
	}
	w.dead = append(w.dead, f.number)
	b := s.NewBatch()
	for _, x := range f.extents {
		mustAdd(b.writes.Delete(x.key(f.number), nil))
	}
	s.CommitLazily(b)
}

// sparseFile is a file with dead values.
type sparseFile struct {
	*valueFile
	size int64
}

// sparseFiles returns the files to pack now, those with the largest share of garbage. waits reports whether others are too young, or have no room.
func (s *Store) sparseFiles(now time.Time) (due []*valueFile, waits bool) {
	list, excess := s.excessGarbage()
	if excess <= 0 {
		return nil, false
	}
	slices.SortFunc(list, func(a, b sparseFile) int {
		return cmp.Compare(float64(a.live)/float64(a.size), float64(b.live)/float64(b.size))
	})
	free, most := s.disk.free(), packFiles
	if free < 2*s.reclaimer.room { // the old files are freed only at the end of a round
		most = 1
	}
	for _, f := range list {
		switch {
		case excess <= 0 || len(due) == most:
			return due, waits
		case !f.fits(free), !s.sweeper.hurry && now.Sub(f.sparse) < sweepDelay:
			waits = true
		default:
			due = append(due, f.valueFile)
		}
		excess -= f.size - f.live
	}
	return due, waits
}

// fits reports whether free bytes hold the packed file, and a quarter more for what else is written meanwhile.
func (f *valueFile) fits(free uint64) bool { return uint64(f.live+f.live/4) <= free }

// excessGarbage returns the files that may be packed, and by how many bytes their garbage exceeds what is tolerated.
func (s *Store) excessGarbage() (list []sparseFile, excess int64) {
	live, garbage, pinned := int64(0), int64(0), s.valueFiles.pinned()
	for _, f := range s.valueFiles.sealedFiles() {
		if live += f.live; f.packed || f.keep || f.unreadable || f.number <= pinned {
			continue
		}
		if size := s.values.Size(f.number); size-f.live > size/urgentShare {
			list, garbage = append(list, sparseFile{f, size}), garbage+size-f.live
		}
	}
	if s.sweeper.hurry {
		return list, garbage - live/urgentShare
	}
	return list, garbage - live/garbageShare - garbageFiles*s.values.FileBytes
}

// persist returns when everything that was applied is on the disk: in tables, if there is room for them.
func (s *Store) persist() error {
	if err := s.values.Sync(); err != nil {
		return err
	}
	if s.mayCompact(s.disk.free()) {
		return s.DB.Flush()
	}
	return s.DB.LogData(nil, pebble.Sync)
}

// pack rewrites a file. One that cannot be read stays as it is, until all its values are dead.
func (s *Store) pack(f *valueFile, live []values.Ref) error {
	err := Explain(s.values.Pack(f.number, live))
	if errors.Is(err, ErrDamaged) {
		f.unreadable = true
		s.disk.blobs.onDamage(err)
		return nil
	}
	f.sparse, f.packed = time.Time{}, true
	return err
}

// dropDeadValues removes the dead and spare files of a store that is being closed. The next start would, while clients wait for its syncs.
func (s *Store) dropDeadValues() error {
	if s.readOnly || s.failure.failed.Load() {
		return nil
	}
	if len(s.sweeper.dead) > 0 {
		if err := s.free(nil); err != nil {
			return err
		}
	}
	s.removeUnpinned()
	s.values.Purge(false)
	return nil
}
