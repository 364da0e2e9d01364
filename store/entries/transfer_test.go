package entries

import (
	"bytes"
	"errors"
	"io"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/warrenmq/warren/store"
	"github.com/warrenmq/warren/store/keys"
	"github.com/warrenmq/warren/store/oplog"
)

// onTheWay fills a group as one looks that was compacted, and gives what it sends of itself.
func onTheWay(t *testing.T, s *Store) (sent []byte, data map[uint64][]byte) {
	t.Helper()
	data = s.fill(1, 9, 1, 2000)
	s.PartBytes = 100
	head := Head{Index: 7, Term: 1, Time: 42, Conf: []byte("members"), Segments: []Segment{{First: 1, Last: 4}, {First: 5, Last: 8}}}
	s.write(func(b *store.Batch) {
		must(t, s.WriteSnapshot(b, &head, func(w io.Writer) error {
			_, err := w.Write(bytes.Repeat([]byte("state"), 50))
			return err
		}))
	})
	s.write(func(b *store.Batch) {
		s.TruncateTo(b, 1, 1)
		if _, err := s.PackTo(b, 2, 4, []oplog.Span{{Index: 3, Offset: 10, Length: 20}}); err != nil {
			t.Fatal(err)
		}
	})
	v, ok, err := s.View()
	if err != nil || !ok {
		t.Fatal(ok, err)
	}
	s.fill(5, 5, 9, 10) // too late to be seen
	var b bytes.Buffer
	must(t, v.Send(&b))
	must(t, v.Close())
	return b.Bytes(), data
}

func goOn() error { return nil }

// TestAGroupArrivesAsItWasSent: state, whole entries, packed ones; and not what is behind the snapshot. It counts from the
// moment at which it is put in place.
func TestAGroupArrivesAsItWasSent(t *testing.T) {
	s, other := open(t)
	sent, data := onTheWay(t, s)
	own := other.fill(1, 3, 1, 50)
	into := other.InGeneration(1)
	head, err := into.Take(bytes.NewReader(sent), goOn)
	must(t, err)
	if _, ok, err := other.SnapshotHead(); ok || err != nil {
		t.Error("it counts before it is put in place", err)
	}
	if e, err := other.Current().Get(2); err != nil || !bytes.Equal(e.Data, own[2]) {
		t.Error(e, err)
	}
	other.write(func(b *store.Batch) { into.PlaceTo(b, &head) })
	got, ok, err := other.SnapshotHead()
	if err != nil || !ok || got.Index != 7 || got.Term != 1 || got.Time != 42 || string(got.Conf) != "members" || got.Generation != 1 {
		t.Fatalf("%+v %v %v", got, ok, err)
	}
	here := other.Current()
	if here.Generation() != 1 {
		t.Error("generation", here.Generation())
	}
	state, err := io.ReadAll(here.SnapshotReader(got))
	if err != nil || string(state) != string(bytes.Repeat([]byte("state"), 50)) {
		t.Errorf("%q %v", state, err)
	}
	for i := uint64(5); i <= 7; i++ {
		if e, err := here.Get(i); err != nil || !bytes.Equal(e.Data, data[i]) {
			t.Errorf("entry %d: %v", i, err)
		}
	}
	b, err := here.Bytes(3)
	must(t, err)
	if piece, err := b.Read(10, 20); err != nil || !bytes.Equal(piece, data[3][10:30]) {
		t.Errorf("%q %v", piece, err)
	}
	if last, _, ok, err := here.Last(); last != 7 || !ok || err != nil {
		t.Error(last, ok, err)
	}
	packedSize := int64(Footprint(packedHead + stretchOnDisk + 20))
	if got.Segments[0].Bytes != packedSize || got.Segments[1].Bytes != 3*int64(Footprint(2000)) {
		t.Errorf("%+v", got.Segments)
	}
	must(t, here.ClearOthers())
	if _, _, ok, err := other.InGeneration(0).Last(); ok || err != nil {
		t.Error("what was there before is still there", err)
	}
	if _, err := here.Get(7); err != nil {
		t.Error(err)
	}
}

// TestATornStreamLeavesNothing, wherever it is torn, and whatever byte of it is not what was sent.
func TestATornStreamLeavesNothing(t *testing.T) {
	s, other := open(t)
	sent, _ := onTheWay(t, s)
	other.fill(1, 3, 1, 50)
	into := other.InGeneration(1)
	for n := 0; n < len(sent); n += 1 + n%7 {
		if _, err := into.Take(bytes.NewReader(sent[:n]), goOn); !errors.Is(err, io.ErrUnexpectedEOF) {
			t.Fatalf("torn at %d: %v", n, err)
		}
		rotten := slices.Clone(sent)
		rotten[n] ^= 0x20
		if _, err := into.Take(bytes.NewReader(rotten), goOn); err == nil {
			t.Fatalf("byte %d is wrong, and it was taken", n)
		}
	}
	if _, err := into.Take(bytes.NewReader(append(slices.Clone(sent), 0)), goOn); !errors.Is(err, errTransfer) {
		t.Error(err)
	}
	stop := errors.New("enough")
	if _, err := into.Take(bytes.NewReader(sent), func() error { return stop }); !errors.Is(err, stop) {
		t.Error(err)
	}
	if _, err := into.Take(bytes.NewReader(sent), goOn); err != nil { // and nobody puts it in place
		t.Error(err)
	}
	if _, _, ok, _ := into.Last(); !ok {
		t.Error("nothing was written")
	}
	must(t, other.ClearOthers())
	if _, _, ok, err := into.Last(); ok || err != nil {
		t.Error("something is left", err)
	}
	if last, _, ok, err := other.Current().Last(); last != 3 || !ok || err != nil {
		t.Error(last, ok, err)
	}
}

// TestADroppedGroupKeepsItsPromises: the era, the term and the vote, and nothing else.
func TestADroppedGroupKeepsItsPromises(t *testing.T) {
	s, other := open(t)
	sent, _ := onTheWay(t, s)
	_, err := s.InGeneration(3).Take(bytes.NewReader(sent), goOn)
	must(t, err)
	other.fill(1, 3, 1, 50)
	s.write(func(b *store.Batch) {
		s.SetHardState(b, HardState{Term: 5, Vote: 2, Commit: 9})
		s.SetBeginning(b, Beginning{Voters: []uint64{1, 2, 1 << 40}})
		s.SetEra(b, 3)
	})
	if how, ok, err := s.Beginning(); !ok || err != nil || !slices.Equal(how.Voters, []uint64{1, 2, 1 << 40}) {
		t.Error(how, ok, err)
	}
	s.write(func(b *store.Batch) { must(t, s.DropTo(b)) })
	if h, ok, err := s.HardState(); h != (HardState{Term: 5, Vote: 2}) || !ok || err != nil {
		t.Error(h, ok, err)
	}
	if era, err := s.Era(); era != 3 || err != nil {
		t.Error(era, err)
	}
	if era, err := other.Era(); era != 0 || err != nil {
		t.Error(era, err)
	}
	for generation := range uint64(4) {
		if _, _, ok, err := s.InGeneration(generation).Last(); ok || err != nil {
			t.Error(generation, err)
		}
	}
	if how, ok, err := s.Beginning(); !ok || len(how.Voters) > 0 || err != nil {
		t.Error("it would begin again:", how, ok, err)
	}
	if _, ok, err := s.View(); ok || err != nil {
		t.Error(err)
	}
	if _, _, ok, err := other.Last(); !ok || err != nil {
		t.Error("another group has lost something", err)
	}
}

// TestWhereAGroupLiesIsFoundWithoutItsSnapshot, for those who save what can be saved.
func TestWhereAGroupLiesIsFoundWithoutItsSnapshot(t *testing.T) {
	s, _ := open(t)
	if got := s.Current().Generation(); got != 0 {
		t.Error(got)
	}
	s.InGeneration(6).fill(1, 3, 1, 10)
	s.write(func(b *store.Batch) { s.PlaceTo(b, &Head{Index: 3, Generation: 6}) })
	if got := s.Current().Generation(); got != 6 {
		t.Error(got)
	}
	s.write(func(b *store.Batch) { b.Set(keys.SnapshotHead(7), []byte("?")) })
	if got := s.Current().Generation(); got != 6 {
		t.Error(got)
	}
	s.fill(1, 1, 1, 10)
	if got := s.Current().Generation(); got != 0 {
		t.Error(got)
	}
}

// withDamagedBlock gives a group whose snapshot covers so many entries, with a flipped byte at this percentage of their table.
func withDamagedBlock(t *testing.T, count uint64, percent int) *Store {
	t.Helper()
	dir := t.TempDir()
	db, err := store.Open(dir, store.Options{})
	must(t, err)
	s := New(db, 7)
	s.fill(1, count, 1, 50)
	s.write(func(b *store.Batch) {
		must(t, s.WriteSnapshot(b, &Head{Index: count, Term: 1, Segments: []Segment{{First: 1, Last: count}}}, func(io.Writer) error { return nil }))
	})
	must(t, errors.Join(db.DB.Flush(), db.Close()))
	tables, err := filepath.Glob(filepath.Join(dir, "*.sst"))
	must(t, err)
	table, err := os.ReadFile(tables[0])
	must(t, err)
	table[len(table)*percent/100]++
	must(t, os.WriteFile(tables[0], table, 0o600))
	db, err = store.Open(dir, store.Options{ReadOnly: true})
	must(t, err)
	t.Cleanup(func() { must(t, db.Close()) })
	return New(db, 7)
}

// TestOnlyWhatSkipAllowsIsLeftOut of a view with a damaged block.
func TestOnlyWhatSkipAllowsIsLeftOut(t *testing.T) {
	const count = 4000
	v, _, err := withDamagedBlock(t, count, 40).View()
	must(t, err)
	defer v.Close()
	var first, end, needed uint64
	v.Skip = func(from, to uint64, damage error) error {
		if first, end = from, to; from <= needed && needed < to {
			return damage
		}
		return nil
	}
	var sent bytes.Buffer
	must(t, v.Send(&sent))
	into, _ := open(t)
	_, err = into.Take(&sent, goOn)
	must(t, err)
	for index := uint64(1); index <= count; index++ {
		if _, err := into.Get(index); (err != nil) != (first <= index && index < end) {
			t.Fatalf("skipped from %d to %d; entry %d: %v", first, end, index, err)
		}
	}
	for _, needed = range []uint64{first, end - 1} {
		if err := v.Send(io.Discard); !errors.Is(err, ErrDamaged) {
			t.Errorf("entry %d is needed: %v", needed, err)
		}
	}
}
