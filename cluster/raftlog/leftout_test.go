package raftlog

import (
	"errors"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/warrenmq/warren/store/keys"
	"github.com/warrenmq/warren/store/oplog"
)

// TestAGroupGrowsFromACopyThatLacksAMessage: the new members get the rest, and do not take their copies for damaged.
// A damaged copy is not sent: its file may yet be put back.
func TestAGroupGrowsFromACopyThatLacksAMessage(t *testing.T) {
	key := func(s oplog.Span) []byte { return keys.Generation{Group: theGroup}.Entry(nil, s.Index) }
	for name, lose := range map[string]func(*actor, oplog.Span) error{
		"absent":  func(a *actor, s oplog.Span) error { return a.store.DB.Delete(key(s), nil) },
		"damaged": func(a *actor, s oplog.Span) error { return a.store.DB.Set(key(s), []byte("?"), nil) },
		"packed away": func(a *actor, s oplog.Span) error {
			b := a.member.entries.NewBatch()
			_, err := a.member.entries.PackTo(b, s.Index, s.Index, []oplog.Span{{Index: s.Index, Length: 1}})
			a.store.CommitAndWait(b)
			return err
		},
	} {
		t.Run(name, func(t *testing.T) {
			seeded(t, 1)
			s := newStage(Options{SnapshotBytes: 100}, newHistory())
			defer func() { must(t, s.end()) }()
			p, first := &play{t: t, stage: s}, s.add(1, []uint64{1})
			must(t, first.start())
			var spans []oplog.Span
			for seq := range uint64(3) {
				must(t, first.propose(oplog.Batch{From: oplog.Origin{Session: 1, Seq: seq + 1}, Data: make([]byte, 2000)}))
				spans = append(spans, oplog.Span{Index: first.member.log.last, Offset: 100, Length: 100})
			}
			must(t, lose(first, spans[0]))
			must(t, s.add(2, nil).start())
			must(t, first.host.Reach(theGroup, []uint64{1, 2}))
			must(t, p.run(100))
			m := s.actors[2].member
			if grown := len(m.log.conf.Voters) == 2; grown == (name == "damaged") {
				t.Fatalf("the group has grown: %v\n%s", grown, p.status())
			} else if !grown {
				return
			}
			if _, err := m.Read(spans[0]); !errors.Is(err, oplog.ErrDamaged) {
				t.Errorf("the message would not be dropped: %v", err)
			}
			_, err := m.Read(spans[1])
			must(t, errors.Join(err, m.Damage()))
		})
	}
}

// TestARenewalGoesPastUnreadableEntries, and reports damage at its end.
func TestARenewalGoesPastUnreadableEntries(t *testing.T) {
	n := start(t, vfs.NewMem(), Options{})
	defer n.stop()
	m := n.notes(1)
	for i := range 4 {
		propose(t, m.log, 1, uint64(i+1), string(make([]byte, renewRound)))
		m.wait(i + 1)
	}
	key := keys.Generation{Group: 1}.Entry(nil, m.spans[0].Index)
	renew := func() error {
		visited, done := 0, make(chan error)
		must(t, m.log.(oplog.Renewer).Renew(func([]byte) bool { visited++; return false }, func(err error) { done <- err }))
		err := <-done
		if visited != 3 {
			t.Errorf("%d of 3 intact messages were visited", visited)
		}
		return err
	}
	must(t, n.store.DB.Set(key, []byte("?"), nil))
	if renew() == nil {
		t.Error("the damage is not reported")
	}
	must(t, n.store.DB.Delete(key, nil))
	must(t, renew())
}
