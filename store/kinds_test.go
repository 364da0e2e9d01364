package store

import (
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"testing"

	"go.etcd.io/bbolt"
)

// BenchmarkKindsOfStores keeps the messages of one queue in stores of several kinds. Each operation appends some, removes as many of the oldest, and is
// synced; 20,000 are always there. See docs/design/023-stores.md.
func BenchmarkKindsOfStores(b *testing.B) {
	const held, body = 20_000, 1 << 10
	noise := make([]byte, 1<<20) // what cannot be compressed
	for i := 0; i < len(noise); i += 8 {
		binary.LittleEndian.PutUint64(noise[i:], rand.Uint64())
	}
	message := func(n uint64) []byte { return noise[n*997%(1<<20-body):][:body] }
	for _, kind := range []struct {
		name string
		open func(b *testing.B, message func(uint64) []byte) turn
	}{{"segments", inSegments}, {"pebble", inPebble}, {"bbolt", inBbolt}} {
		for _, batch := range []uint64{1, 64} {
			b.Run(fmt.Sprintf("%s/%d", kind.name, batch), func(b *testing.B) {
				take := kind.open(b, message)
				next := uint64(0)
				for ; next < held; next += 1000 {
					take(next, next+1000, 0)
				}
				b.SetBytes(int64(batch * body))
				for b.Loop() {
					take(next, next+batch, next+batch-held)
					next += batch
				}
				b.ReportMetric(float64(b.N)*float64(batch)/b.Elapsed().Seconds(), "messages/s")
			})
		}
	}
}

// turn appends the messages from first up to end, and removes those below oldest.
type turn func(first, end, oldest uint64)

func numbered(n uint64) []byte { return binary.BigEndian.AppendUint64(nil, n) }

// inSegments appends to files of some 16 MB, and removes those in which nothing is alive. What is removed is noted with what is appended.
func inSegments(b *testing.B, message func(uint64) []byte) turn {
	type segment struct {
		file       *os.File
		first, end uint64
	}
	dir := b.TempDir()
	var segments []segment
	return func(first, end, oldest uint64) {
		if len(segments) == 0 || segments[len(segments)-1].first/16384 != first/16384 {
			file, err := os.Create(filepath.Join(dir, fmt.Sprint(first)))
			if err != nil {
				b.Fatal(err)
			}
			b.Cleanup(func() { file.Close() })
			segments = append(segments, segment{file: file, first: first})
		}
		last := &segments[len(segments)-1]
		written := numbered(oldest)
		for n := first; n < end; n++ {
			written = append(append(written, numbered(n)...), message(n)...)
		}
		if _, err := last.file.Write(written); err != nil {
			b.Fatal(err)
		}
		if err := last.file.Sync(); err != nil {
			b.Fatal(err)
		}
		last.end = end
		for segments[0].end < oldest {
			if err := os.Remove(segments[0].file.Name()); err != nil {
				b.Fatal(err)
			}
			segments = segments[1:]
		}
	}
}

// inPebble writes to a store as brokers do.
func inPebble(b *testing.B, message func(uint64) []byte) turn {
	s, err := Open(b.TempDir(), Options{})
	if err != nil {
		b.Fatal(err)
	}
	b.Cleanup(func() { s.Close() })
	synced := make(chan struct{})
	return func(first, end, oldest uint64) {
		batch := s.NewBatch()
		for n := first; n < end; n++ {
			batch.Set(numbered(n), message(n))
		}
		if oldest > 0 {
			batch.DeleteRange(numbered(oldest-min(oldest, end-first)), numbered(oldest))
		}
		s.Commit(batch, func() { synced <- struct{}{} })
		<-synced
	}
}

// inBbolt changes a tree in place.
func inBbolt(b *testing.B, message func(uint64) []byte) turn {
	db, err := bbolt.Open(filepath.Join(b.TempDir(), "db"), 0o600, nil)
	if err != nil {
		b.Fatal(err)
	}
	b.Cleanup(func() { db.Close() })
	return func(first, end, oldest uint64) {
		err := db.Update(func(tx *bbolt.Tx) error {
			queue, err := tx.CreateBucketIfNotExists([]byte("queue"))
			if err != nil {
				return err
			}
			queue.FillPercent = 0.9 // keys rise
			for n := first; n < end; n++ {
				if err := queue.Put(numbered(n), message(n)); err != nil {
					return err
				}
			}
			for n := oldest - min(oldest, end-first); n < oldest; n++ {
				if err := queue.Delete(numbered(n)); err != nil {
					return err
				}
			}
			return nil
		})
		if err != nil {
			b.Fatal(err)
		}
	}
}
