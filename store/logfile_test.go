package store

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/warrenmq/warren/store/values"
)

// TestASyncedLogHasAllItsBytes, and nothing but zeros behind them, however writes and syncs fall on blocks. It uses the machine's disk.
func TestASyncedLogHasAllItsBytes(t *testing.T) {
	for name, misalign := range map[string]bool{"direct": false, "the disk refuses direct writes": true} {
		t.Run(name, func(t *testing.T) {
			path := filepath.Join(t.TempDir(), "000001.log")
			file, err := vfs.Default.Create(path, logCategory)
			must(t, err)
			log := newLogFile(file, path, &disk{now: time.Now, values: &values.Log{}})
			if misalign {
				log.buffer = aligned(log.memory, logBuffer+1)[1:1]
			}
			source, random := rand.NewChaCha8([32]byte{1}), rand.New(rand.NewPCG(1, 1))
			sizes := []int{0, 1, 100, logBlock - 1, logBlock, logBlock + 1, 32 << 10, logBuffer - 100, logBuffer, logBuffer + 1}
			var want []byte
			for round := range 12 {
				for range 1 + random.IntN(2) {
					data := make([]byte, sizes[(round+random.IntN(2))%len(sizes)])
					_, _ = source.Read(data) // it has no errors
					_, err := log.Write(data)
					must(t, err)
					want = append(want, data...)
				}
				must(t, log.SyncData())
				got, err := os.ReadFile(path)
				must(t, err)
				rest, has := bytes.CutPrefix(got, want)
				if !has || len(rest) >= logBlock+logAhead || bytes.Count(rest, []byte{0}) < len(rest) {
					t.Fatalf("round %d: %d bytes are written, and the file's %d are others", round, len(want), len(got))
				}
			}
			must(t, log.Close())
		})
	}
}

// TestAFullBufferIsWrittenAfterItsValues, although nobody has asked for a sync: the disk may keep any write.
func TestAFullBufferIsWrittenAfterItsValues(t *testing.T) {
	fs := vfs.NewCrashableMem()
	long, err := values.Open(values.Options{FS: fs, Dir: "/", FileBytes: 100})
	must(t, err)
	file, err := fs.Create("/000001.log", logCategory)
	must(t, err)
	log := newLogFile(file, "/000001.log", &disk{now: time.Now, values: long})
	long.Append([]byte("value"), 0)
	_, err = log.Write(make([]byte, logBuffer))
	must(t, err)
	if info, err := fs.CrashClone(vfs.CrashCloneCfg{}).Stat("/000001.values"); err != nil || info.Size() == 0 {
		t.Errorf("the value is not on the disk: %v", err)
	}
	must(t, errors.Join(log.Close(), long.Close()))
}

// countedFile counts the writes that grow a file, and all bytes. Beyond room it fails, after writing what fits.
type countedFile struct {
	vfs.File
	size, room  int64
	grew, bytes int
}

func (f *countedFile) WriteAt(p []byte, at int64) (int, error) {
	if at+int64(len(p)) > f.room {
		n, _ := f.WriteAt(p[:f.room-at], at)
		return n, syscall.ENOSPC
	}
	if end := at + int64(len(p)); end > f.size {
		f.size, f.grew = end, f.grew+1
	}
	f.bytes += len(p)
	return f.File.WriteAt(p, at)
}

// TestFewSyncsGrowTheLog: those that do wait for the file system's journal. Zeros that spare this must not cost where they gain nothing, or
// be the reason why a disk is full.
func TestFewSyncsGrowTheLog(t *testing.T) {
	const total = 4 << 20
	for name, c := range map[string]struct {
		each, reused, room  int64
		grewMost, bytesMost int
	}{
		"short writes":         {each: logBlock, room: 2 * total, grewMost: 40, bytesMost: 2*total + logAhead},
		"long writes":          {each: 2 * logShort, room: 2 * total, grewMost: 64, bytesMost: total},
		"a reused file":        {each: logBlock, reused: total, room: 2 * total, bytesMost: total},
		"a disk that it fills": {each: logBlock, room: total, grewMost: 40, bytesMost: 3 * total},
	} {
		t.Run(name, func(t *testing.T) {
			file, err := vfs.NewMem().OpenReadWrite("000001.log", logCategory)
			must(t, err)
			_, err = file.WriteAt(make([]byte, c.reused), 0)
			must(t, err)
			counted := &countedFile{File: file, size: c.reused, room: c.room}
			log := newLogFile(counted, "000001.log", &disk{now: time.Now, values: &values.Log{}})
			want, got := make([]byte, total), make([]byte, total)
			_, _ = rand.NewChaCha8([32]byte{}).Read(want) // it has no errors
			for data := range slices.Chunk(want, int(c.each)) {
				_, err := log.Write(data)
				must(t, errors.Join(err, log.SyncData()))
			}
			if _, err := file.ReadAt(got, 0); err != nil || !bytes.Equal(got, want) {
				t.Errorf("the file has other bytes: %v", err)
			}
			if counted.grew > c.grewMost || counted.bytes > c.bytesMost {
				t.Errorf("%d of %d writes grew the file, and all had %d bytes", counted.grew, total/c.each, counted.bytes)
			}
			must(t, log.Close())
		})
	}
}

// TestACopyOfTheLogEndsWhereTheLogDid, though more is written while it is read: it would have a gap in its middle.
func TestACopyOfTheLogEndsWhereTheLogDid(t *testing.T) {
	fs := vfs.NewMem()
	s := openAt(t, fs)
	s.set(t, "x1", "one")
	name := s.disk.log.Load().name
	reading, err := s.disk.Open(name)
	must(t, err)
	copied, err := io.ReadAll(reading)
	must(t, err)
	for i := range 5 {
		s.set(t, fmt.Sprint("y", i), strings.Repeat("z", 20_000))
	}
	more, err := io.ReadAll(reading)
	must(t, err)
	must(t, reading.Close())
	must(t, s.Close())

	other := vfs.NewMem()
	must(t, other.MkdirAll("data", 0o700))
	file, err := other.Create(name, logCategory)
	must(t, err)
	_, err = file.Write(append(copied, more...))
	must(t, err)
	must(t, file.Close())
	logs, err := readWALs(other, "data")
	if err != nil || len(logs) != 1 || logs[0].Damage != nil || logs[0].Torn || logs[0].Records == 0 {
		t.Errorf("%+v, %v", logs, err)
	}
}
