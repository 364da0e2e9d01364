package archive

import (
	"errors"
	"io"
	"slices"
	"strings"
	"testing"

	"github.com/warrenmq/warren/broker/jsonline"
	"github.com/warrenmq/warren/broker/message"
	"github.com/warrenmq/warren/broker/queue"
	"github.com/warrenmq/warren/store"
	"github.com/warrenmq/warren/store/entries"
	"github.com/warrenmq/warren/store/oplog"
)

// TestPackedEntriesAreReadWithoutTheirSnapshot, though they have lost their commands, and only the snapshot says where their messages begin.
func TestPackedEntriesAreReadWithoutTheirSnapshot(t *testing.T) {
	kept := []string{"a", "b", "longer", "c"}
	var commands queue.Batch
	commands.Add(&queue.Declare{Queue: 1, VHost: "/", Name: "q", Config: queue.DefaultConfig()})
	commands.Add(&queue.Declare{Queue: 2, VHost: "/", Name: "other", Config: queue.DefaultConfig()})
	for i, body := range kept {
		commands.Publish(0, 0, []queue.ID{1}, &message.Message{RoutingKey: []byte("q"), Props: []byte{0, 0}, Body: []byte(body)})
		if i%2 == 1 {
			commands.Publish(0, 0, []queue.ID{2}, &message.Message{Props: []byte{0, 0}, Body: []byte(strings.Repeat("deleted", 100))})
		}
	}
	commands.Add(&queue.Delete{Queue: 2})
	dir := written(t, 0, 0, func(s *store.Store) { packUnderABadSnapshot(t, s, commands.Bytes()) })
	var got []string
	r, err := Read(dir, nil, func(m *jsonline.Message) error {
		if got = append(got, string(m.Body)); m.Queue != "q" || !m.Uncertain {
			t.Errorf("%s is of queue %q; uncertain: %v", m.Body, m.Queue, m.Uncertain)
		}
		return nil
	})
	if must(t, err); !slices.Equal(got, kept) || r.Missed != 0 || !errors.Is(errors.Join(r.Damage...), errSnapshot) {
		t.Errorf("%q, %d missed, %v", got, r.Missed, r.Damage)
	}
}

// packUnderABadSnapshot writes an entry, packs it to what a machine needs of it, and adds a snapshot that cannot be restored.
func packUnderABadSnapshot(t *testing.T, s *store.Store, commands []byte) {
	t.Helper()
	log, data := entries.New(s, 1), oplog.AppendEntry(nil, 1, []oplog.Batch{{Data: commands}})
	b := log.NewBatch()
	log.AppendTo(b, &entries.Entry{Index: 1, Term: 2, Data: data})
	s.CommitAndWait(b)
	set := queue.NewSet(func(uint64, int64) {})
	entry, err := oplog.ParseEntry(1, data, nil)
	must(t, err)
	_, err = set.Apply(&entry, nil)
	must(t, err)
	var live []oplog.Span
	set.Live(1, 2, func(span oplog.Span) { live = append(live, span) })
	b = log.NewBatch()
	_, err = log.PackTo(b, 1, 1, live)
	must(t, err)
	must(t, log.WriteSnapshot(b, &entries.Head{Index: 1, Term: 2}, func(w io.Writer) error {
		_, err := io.WriteString(w, "no state")
		return err
	}))
	s.CommitAndWait(b)
}
