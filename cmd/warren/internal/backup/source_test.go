package backup

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/warrenmq/warren/store"
	"github.com/warrenmq/warren/store/entries"
)

// TestBackupsThatWereKilledSayHowLongTheyAreInTheWay of the next.
func TestBackupsThatWereKilledSayHowLongTheyAreInTheWay(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := &Source{}
		defer s.Close()
		for i := range takingMax {
			if err := s.Hold(fmt.Sprint(i), 0); err != nil {
				t.Fatal(err)
			}
		}
		if err := s.Hold("next", 0); err == nil || !strings.Contains(err.Error(), "10 minutes: try again") {
			t.Errorf("the next is told %v", err)
		}
		time.Sleep(10*time.Minute + time.Second)
		if err := s.Hold("next", 0); err != nil {
			t.Error(err)
		}
	})
}

// TestABackupGoesOnBehindADamagedBlock: it has every entry that the broker can still read. Small ones lie in tables, others in blobs
// or in the value log.
func TestABackupGoesOnBehindADamagedBlock(t *testing.T) {
	for ending, size := range map[string]int{".sst": 64, ".blob": 1000, ".values": 40_000} {
		t.Run(ending, func(t *testing.T) { copiesWhatIsReadable(t, ending, size) })
	}
}

func copiesWhatIsReadable(t *testing.T, ending string, size int) {
	const count = 1000
	dir := t.TempDir()
	s, err := store.Open(dir, store.Options{})
	must(t, err)
	log := entries.New(s, 1)
	b, random := log.NewBatch(), rand.NewChaCha8([32]byte{})
	for i := range uint64(count) {
		data := make([]byte, size)
		_, _ = random.Read(data) // it never fails
		log.AppendTo(b, &entries.Entry{Index: i + 1, Term: 1, Data: data})
	}
	s.CommitAndWait(b)
	must(t, errors.Join(s.DB.Flush(), s.Close()))
	files, err := filepath.Glob(filepath.Join(dir, "*"+ending))
	must(t, err)
	stored, err := os.ReadFile(files[0])
	must(t, err)
	stored[len(stored)/4]++
	stored[len(stored)/2]++
	must(t, os.WriteFile(files[0], stored, 0o600))

	node, end, err := OpenDirectory(dir, "n")
	must(t, err)
	var file bytes.Buffer
	r, err := Gather([]Node{node}, &file, nothing)
	must(t, err)
	copied := map[string]bool{}
	for in := (reader{r: &file}); !in.ended; {
		b, err := in.next()
		if must(t, err); b.kind == kindGroup {
			must(t, b.pairs(func(key, _ []byte) error { copied[string(key)] = true; return nil }))
		}
	}
	readable := 0
	for i := range uint64(count) {
		if _, err := entries.New(node.(*directory).Store, 1).Get(i + 1); err == nil {
			readable++
		}
	}
	if must(t, end()); len(copied) != readable || readable == count || len(r.Missing) < 2 {
		t.Errorf("%d of %d entries can be read, %d are copied; missing: %q", readable, count, len(copied), r.Missing)
	}
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// TestCloseWaitsForABackupThatIsEnding: its snapshot must not be closed after the store.
func TestCloseWaitsForABackupThatIsEnding(t *testing.T) {
	s := &Source{}
	must(t, s.Hold("b", 0))
	ending, closed := make(chan struct{}), make(chan struct{})
	s.taking["b"].letGo = func() bool {
		s.mu.Lock()
		defer s.mu.Unlock()
		if s.taking["b"] == nil {
			t.Error("Close would not find the backup that is ending")
		}
		close(ending) // once
		return true
	}
	go func() { <-ending; _ = s.Close(); close(closed) }()
	s.End("b")
	<-closed
}
