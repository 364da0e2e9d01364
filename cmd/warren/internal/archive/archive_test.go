package archive

import (
	"errors"
	"testing"

	"github.com/warrenmq/warren/broker/jsonline"
	"github.com/warrenmq/warren/broker/message"
	"github.com/warrenmq/warren/broker/queue"
	"github.com/warrenmq/warren/store"
	"github.com/warrenmq/warren/store/entries"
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
