package archive

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/warrenmq/warren/broker/jsonline"
	"github.com/warrenmq/warren/broker/message"
	"github.com/warrenmq/warren/broker/queue"
	"github.com/warrenmq/warren/store"
	"github.com/warrenmq/warren/store/entries"
	"github.com/warrenmq/warren/store/keys"
	"github.com/warrenmq/warren/store/oplog"
)

// TestALogWithoutASnapshotIsReadFromItsBeginning, which depends on how many members it began with.
func TestALogWithoutASnapshotIsReadFromItsBeginning(t *testing.T) {
	for first, voters := range map[uint64][]uint64{1: {1}, 2: {1, 2, 3}} {
		dir := t.TempDir()
		s, err := store.Open(dir, store.Options{})
		if err != nil {
			t.Fatal(err)
		}
		var commands queue.Batch
		commands.Add(&queue.Declare{Queue: 1, VHost: "/", Name: "q", Config: queue.DefaultConfig()})
		commands.Publish(0, 0, []queue.ID{1}, &message.Message{Props: []byte{0, 0}, Body: []byte("kept")})
		log := entries.New(s, 1)
		b := log.NewBatch()
		log.SetBeginning(b, entries.Beginning{Voters: voters})
		log.AppendTo(b, &entries.Entry{Index: first, Term: 2, Data: oplog.AppendEntry(nil, 1, []oplog.Batch{{Data: commands.Bytes()}})})
		s.CommitAndWait(b)
		if err := s.Close(); err != nil {
			t.Fatal(err)
		}
		r, err := Read(dir, nil, func(*jsonline.Message) error { return nil })
		if err = errors.Join(err, errors.Join(r.Damage...)); err != nil || r.Messages != 1 {
			t.Errorf("begun by %v: %d messages, %v", voters, r.Messages, err)
		}
	}
}

// written is a directory without metadata or snapshots, whose groups have a queue each and so many entries: the first declares it, each other has
// a message.
func written(t *testing.T, groups, count uint64, change func(*store.Store)) (dir string) {
	t.Helper()
	dir = t.TempDir()
	s, err := store.Open(dir, store.Options{})
	must(t, err)
	for group := uint64(1); group <= groups; group++ {
		log := entries.New(s, group)
		b := log.NewBatch()
		for index := uint64(1); index <= count; index++ {
			var commands queue.Batch
			if index == 1 {
				commands.Add(&queue.Declare{Queue: queue.ID(group), VHost: "/", Name: "q", Config: queue.DefaultConfig()})
			} else {
				body := sha256.Sum256(fmt.Append(nil, group, index))
				commands.Publish(0, 0, []queue.ID{queue.ID(group)}, &message.Message{Props: []byte{0, 0}, Body: body[:]})
			}
			log.AppendTo(b, &entries.Entry{Index: index, Term: 2, Data: oplog.AppendEntry(nil, 1, []oplog.Batch{{Data: commands.Bytes()}})})
		}
		s.CommitAndWait(b)
	}
	change(s)
	must(t, errors.Join(s.DB.Flush(), s.Close()))
	return dir
}

// TestADamagedEntryCostsNoOther, wherever it is. Nobody knows what it has settled, and who has lost the declaration does not know the queue.
func TestADamagedEntryCostsNoOther(t *testing.T) {
	for damaged, want := range map[uint64]string{1: "[/ / / /]", 3: "[//q //q //q]", 5: "[//q //q //q]"} {
		dir := written(t, 1, 5, func(s *store.Store) {
			must(t, s.DB.Set(keys.Generation{Group: 1}.Entry(nil, damaged), []byte("?"), nil))
		})
		var got []string
		r, err := Read(dir, nil, func(m *jsonline.Message) error {
			if got = append(got, m.VHost+"/"+m.Queue); !m.Uncertain {
				t.Errorf("entry %d is damaged, and a message is certain", damaged)
			}
			return nil
		})
		if must(t, err); fmt.Sprint(got) != want || len(r.Damage) != 1 || r.Queues != 1 {
			t.Errorf("entry %d is damaged: %q in %d queues, %v", damaged, got, r.Queues, r.Damage)
		}
	}
}

// TestADamagedBlockCostsNoOther: not the entries behind it in its table, nor the groups.
func TestADamagedBlockCostsNoOther(t *testing.T) {
	const groups, count = 3, 400
	for _, percent := range []int{0, 20, 33, 50} {
		dir := written(t, groups, count, func(*store.Store) {})
		tables, err := filepath.Glob(filepath.Join(dir, "*.sst"))
		must(t, err)
		table, err := os.ReadFile(tables[0])
		must(t, err)
		table[len(table)*percent/100]++
		must(t, os.WriteFile(tables[0], table, 0o600))
		s, err := store.Open(dir, store.Options{ReadOnly: true})
		must(t, err)
		readable := 0
		for i := range uint64(groups * count) {
			if e, err := entries.New(s, 1+i/count).Get(1 + i%count); err == nil && e.Index > 1 {
				readable++
			}
		}
		must(t, s.Close())
		r, err := Read(dir, nil, func(*jsonline.Message) error { return nil })
		if must(t, err); r.Messages != readable || r.Groups != groups || len(r.Damage) == 0 {
			t.Errorf("damaged at %d %%: %d of %d messages in %d groups, %v", percent, r.Messages, readable, r.Groups, r.Damage)
		}
	}
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
