package store

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"runtime"
	"testing"
	"weak"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/warrenmq/warren/store/scratch"
)

// TestValuesOutliveTheMemoryOfTheirBatch, which is lent again at once: in the memtable, in the write-ahead log, and in batches so large
// that Pebble keeps them.
func TestValuesOutliveTheMemoryOfTheirBatch(t *testing.T) {
	const memTable = 1 << 20
	fs, random := vfs.NewCrashableMem(), rand.New(rand.NewPCG(1, 1))
	s, err := Open("data", Options{FS: fs, MemTableBytes: memTable})
	must(t, err)
	written := map[string][]byte{}
	for round := range 40 {
		b := s.NewBatch()
		for i := range 1 + random.IntN(3) {
			key, size := fmt.Sprint("x", round, "/", i), []int{10, lendFrom, 100 << 10, memTable / 2}[random.IntN(4)]
			written[key] = bytes.Repeat([]byte{byte(len(written) + 1)}, size)
			b.Set([]byte(key), written[key])
		}
		size := cap(b.writes.Repr())
		if round%2 == 0 {
			s.CommitLazily(b)
		} else {
			s.CommitAndWait(b)
		}
		for range 3 {
			clear(scratch.Get(size)[:size])
		}
	}
	crashed, err := Open("data", Options{FS: fs.CrashClone(vfs.CrashCloneCfg{}), MemTableBytes: memTable})
	must(t, err)
	for name, in := range map[string]*Store{"running": s, "crashed": crashed} {
		for key, want := range written {
			if got, _, err := in.Get([]byte(key)); err != nil || !bytes.Equal(got, want) {
				t.Errorf("%s: the value of %s has changed: %v", name, key, err)
			}
		}
		must(t, in.Close())
	}
}

// TestAnIdleStoreReleasesLargeBatches when memory is short, wherever they are in Pebble's queue.
func TestAnIdleStoreReleasesLargeBatches(t *testing.T) {
	const memTable = 1 << 20
	s, err := Open(t.TempDir(), Options{MemTableBytes: memTable})
	must(t, err)
	defer func() { must(t, s.Close()) }()
	for range 4 {
		b := s.NewBatch()
		b.Set([]byte("x"), make([]byte, 2*memTable))
		memory := weak.Make(&b.writes.Repr()[0])
		s.CommitAndWait(b)
		until(t, "the batch is released", func() bool {
			s.FreeMemory()
			runtime.GC()
			return memory.Value() == nil
		})
	}
}
