package store

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"sort"
	"sync"
	"time"

	"github.com/cockroachdb/pebble/v2"

	"github.com/warrenmq/warren/store/keys"
	"github.com/warrenmq/warren/store/values"
)

// valueFiles knows which entries may refer to each file of the value log, and which of these have been removed since the file was looked at.
type valueFiles struct {
	mu      sync.Mutex // guards what follows, and the files
	files   map[uint64]*valueFile
	sealed  uint64     // files below this number get no further values, and all references to them have been applied
	removed []keyRange // since the last takeChanged
	pins    map[*pin]bool
}

// valueFile is a file of the value log.
type valueFile struct {
	number  uint64
	extents []extent
	changed bool  // it is new, or entries within its extents were removed
	live    int64 // bytes that entries referred to when it was looked at; until then, all
	// owner: Store.sweep
	sparse     time.Time // since when it is known to have dead values
	packed     bool      // since it was looked at
	keep       bool      // the references to it cannot be listed
	unreadable bool      // it cannot be packed
}

// extent is the entries of one generation of a group that may refer to a file. It is stored with each of them, under keys.Extent: the lowest
// and the highest index, and the end of the last value, 8 bytes each.
type extent struct {
	first, last []byte // keys
	end         int64
}

const extentSize = 24

// pin keeps the files up to a number as they are.
type pin struct{ upTo uint64 }

// load reads the extents. If that fails, some references cannot be found, so no file of an earlier process may be freed.
func (v *valueFiles) load(db *pebble.DB) (err error) {
	v.files, v.pins = map[uint64]*valueFile{}, map[*pin]bool{}
	from, to := keys.Extents()
	it, err := db.NewIter(&pebble.IterOptions{LowerBound: from, UpperBound: to})
	if err != nil {
		return err
	}
	for ok := it.First(); ok && err == nil; ok = it.Next() {
		err = v.add(it.Key(), it.Value())
	}
	if err = Explain(errors.Join(err, it.Close())); err != nil {
		for _, f := range v.files {
			f.keep = true
		}
	}
	return err
}

// add takes a stored extent.
func (v *valueFiles) add(key, value []byte) error {
	number, prefix, ok := keys.ParseExtent(key)
	if !ok || len(value) != extentSize {
		return fmt.Errorf("%w: the extent at key %x", ErrDamaged, key)
	}
	le, f := binary.LittleEndian, v.file(number)
	x := extent{keys.EntryOf(prefix, le.Uint64(value)), keys.EntryOf(prefix, le.Uint64(value[8:])), int64(le.Uint64(value[16:]))}
	f.extents, f.live = append(f.extents, x), max(f.live, x.end)
	return nil
}

func (v *valueFiles) file(number uint64) *valueFile {
	f := v.files[number]
	if f == nil {
		f = &valueFile{number: number, changed: true}
		v.files[number] = f
	}
	return f
}

// extend widens the extents for the long entries of a batch, which have got these references, and adds them to the batch.
func (v *valueFiles) extend(b *Batch, refs []values.Ref) {
	v.mu.Lock()
	defer v.mu.Unlock()
	for i, ref := range refs {
		f, key := v.file(ref.File), b.long[i].key
		prefix, _ := keys.SplitEntry(key)
		at := slices.IndexFunc(f.extents, func(x extent) bool { return len(x.first) == len(key) && bytes.HasPrefix(x.first, prefix) })
		if at < 0 {
			at, f.extents = len(f.extents), append(f.extents, extent{first: key, last: key})
		}
		x := &f.extents[at]
		if bytes.Compare(key, x.first) < 0 {
			x.first = key
		}
		if bytes.Compare(key, x.last) > 0 {
			x.last = key
		}
		x.end, f.live = ref.End(), ref.End()
		b.Set(x.key(f.number), x.value())
	}
}

func (x *extent) key(file uint64) []byte {
	prefix, _ := keys.SplitEntry(x.first)
	return keys.Extent(file, prefix)
}

func (x *extent) value() []byte {
	_, first := keys.SplitEntry(x.first)
	_, last := keys.SplitEntry(x.last)
	le := binary.LittleEndian
	return le.AppendUint64(le.AppendUint64(le.AppendUint64(make([]byte, 0, extentSize), first), last), uint64(x.end))
}

// seal records that the files below a number are complete.
func (v *valueFiles) seal(below uint64) {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.sealed = below
}

// noteRemoved records the removals of a batch that was applied, and reports whether they may concern a file.
func (v *valueFiles) noteRemoved(removed []keyRange) bool {
	v.mu.Lock()
	defer v.mu.Unlock()
	if len(v.files) > 0 {
		v.removed = append(v.removed, removed...)
	}
	return len(v.files) > 0
}

// takeChanged returns the sealed files that have changed since it last returned them. unsealed reports whether the newest file has too.
func (v *valueFiles) takeChanged() (changed []*valueFile, unsealed bool) {
	v.mu.Lock()
	defer v.mu.Unlock()
	removed := merged(v.removed)
	v.removed = nil
	for _, f := range v.files {
		f.changed = f.changed || slices.ContainsFunc(f.extents, func(x extent) bool { return x.overlaps(removed) })
		switch {
		case !f.changed || f.keep:
		case f.number < v.sealed:
			f.changed, changed = false, append(changed, f)
		default:
			unsealed = true
		}
	}
	return changed, unsealed
}

// merged sorts ranges, and joins those that overlap.
func merged(list []keyRange) []keyRange {
	slices.SortFunc(list, func(a, b keyRange) int { return bytes.Compare(a.from, b.from) })
	joined := list[:0]
	for _, r := range list {
		n := len(joined)
		switch {
		case n == 0 || bytes.Compare(r.from, joined[n-1].to) > 0:
			joined = append(joined, r)
		case bytes.Compare(r.to, joined[n-1].to) > 0:
			joined[n-1].to = r.to
		}
	}
	return joined
}

// overlaps reports whether the extent has a key of some merged ranges.
func (x *extent) overlaps(ranges []keyRange) bool {
	i := sort.Search(len(ranges), func(i int) bool { return bytes.Compare(ranges[i].to, x.first) > 0 })
	return i < len(ranges) && bytes.Compare(ranges[i].from, x.last) <= 0
}

// setLive records how many bytes of a file are needed. A file without any is forgotten.
func (v *valueFiles) setLive(f *valueFile, live int64) {
	v.mu.Lock()
	defer v.mu.Unlock()
	if f.live = live; live == 0 {
		delete(v.files, f.number)
	}
}

// liveBytes returns how many bytes of all files may be needed.
func (v *valueFiles) liveBytes() (live int64) {
	v.mu.Lock()
	defer v.mu.Unlock()
	for _, f := range v.files {
		live += f.live
	}
	return live
}

// sealedFiles returns the files that no longer change.
func (v *valueFiles) sealedFiles() []*valueFile {
	v.mu.Lock()
	defer v.mu.Unlock()
	return slices.DeleteFunc(slices.Collect(maps.Values(v.files)), func(f *valueFile) bool { return f.number >= v.sealed })
}

// pinned returns the number up to which files must stay as they are; 0: none.
func (v *valueFiles) pinned() (upTo uint64) {
	v.mu.Lock()
	defer v.mu.Unlock()
	for p := range v.pins {
		upTo = max(upTo, p.upTo)
	}
	return upTo
}

// pinsOf returns the pins that keep a file.
func (v *valueFiles) pinsOf(number uint64) []*pin {
	v.mu.Lock()
	defer v.mu.Unlock()
	return slices.DeleteFunc(slices.Collect(maps.Keys(v.pins)), func(p *pin) bool { return p.upTo < number })
}

// lasts reports whether a pin has not been released.
func (v *valueFiles) lasts(p *pin) bool {
	v.mu.Lock()
	defer v.mu.Unlock()
	return v.pins[p]
}

func (v *valueFiles) setPin(p *pin, upTo uint64) {
	v.mu.Lock()
	defer v.mu.Unlock()
	if p.upTo, v.pins[p] = upTo, true; upTo == 0 {
		delete(v.pins, p)
	}
}

// pinValues calls take, and keeps the values of every state that the store had meanwhile until unpin is called. Later files are not kept.
func (s *Store) pinValues(take func()) (unpin func()) {
	p := &pin{}
	s.valueFiles.setPin(p, math.MaxUint64)
	take()
	s.valueFiles.setPin(p, s.values.Unsealed())
	return func() {
		s.valueFiles.setPin(p, 0)
		signal(s.sweeper.requests)
	}
}

// openValues reads what is known of the value log's files, and compares that with the directory.
func (s *Store) openValues() (damage []error) {
	v := &s.valueFiles
	s.sweeper.kept = map[uint64][]*pin{}
	err := v.load(s.DB)
	if err != nil {
		damage = append(damage, fmt.Errorf("the files of long messages cannot be freed: %w", err))
	}
	for _, number := range s.values.Files() {
		if v.files[number] == nil && err == nil { // a spare, or a crash came before its first reference or its removal
			s.values.Remove(number)
		}
	}
	for _, f := range v.files {
		if err := s.values.Expect(f.number, f.live); err != nil {
			damage = append(damage, Explain(err))
		}
	}
	v.sealed = s.values.Unsealed()
	return damage
}
