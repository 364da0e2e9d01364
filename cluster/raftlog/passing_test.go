package raftlog

import (
	"bytes"
	"io"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/warrenmq/warren/store/oplog"
	"github.com/warrenmq/warren/store/scratch"
)

// passing is a machine whose consumers keep up: only the newest batch lives.
type passing struct {
	log     oplog.Log
	live    oplog.Span
	applied chan []byte
}

func (p *passing) Apply(list []oplog.Entry) {
	for i := range list {
		for _, b := range list[i].Batches {
			if p.live.Length > 0 {
				p.log.Account(p.live.Index, -int64(p.live.Length))
			}
			p.live = oplog.Span{Index: list[i].Index, Offset: b.At, Length: uint32(len(b.Data))}
			p.log.Account(p.live.Index, int64(p.live.Length))
			p.applied <- b.Data
		}
	}
}

func (p *passing) Lead(bool)                  {}
func (p *passing) Snapshot(w io.Writer) error { _, err := w.Write([]byte{1}); return err }
func (p *passing) Restore(io.Reader) error    { return nil }
func (p *passing) Live(from, to uint64, visit func(oplog.Span)) {
	if p.live.Index >= from && p.live.Index < to {
		visit(p.live)
	}
}

// TestWhatPassesThroughLeavesLittleBehind, in the log and in memory, and arrives whole though its memory serves again and again.
func TestWhatPassesThroughLeavesLittleBehind(t *testing.T) {
	const size, count = 64 << 10, 160
	n := start(t, vfs.NewMem(), Options{})
	defer n.stop()
	p := &passing{applied: make(chan []byte, count)}
	p.log = n.open(1, p)
	var applied [][]byte
	for i := range count {
		data := append(scratch.Get(size), bytes.Repeat([]byte{byte(i)}, size)...)
		must(t, p.log.Propose(oplog.Batch{From: oplog.Origin{Session: 1, Seq: uint64(i + 1)}, Borrowed: true, Data: data}))
		applied = append(applied, <-p.applied)
		n.now.Add(10)
	}
	for i, data := range applied {
		if bytes.Count(data, []byte{byte(i)}) != size {
			t.Fatalf("batch %d has changed", i)
		}
	}
	on(t, p.log, func() {
		a := p.log.(*member).applier
		if a.cache.size() > 1<<20 || a.segments.Bytes > 3*cheapBytes {
			t.Errorf("of %d bytes, %d are in memory and %d in the log", size*count, a.cache.size(), a.segments.Bytes)
		}
		if _, near := p.log.Near(p.live); !near {
			t.Error("what lives is not in memory")
		}
	})
}

// TestTheHostKnowsWhatIsStored, also of a group that has been idle since the start, was opened twice, or was dropped.
func TestTheHostKnowsWhatIsStored(t *testing.T) {
	const size = 256 << 10
	fs := vfs.NewMem()
	n := start(t, fs, Options{})
	p := &passing{applied: make(chan []byte, 1)}
	holds := func(when string) {
		t.Helper()
		on(t, p.log, func() {
			if got := n.host.HeldBytes(); got < size || got >= 2*size {
				t.Errorf("%s: %d bytes are held, want about %d", when, got, size)
			}
		})
	}
	p.log = n.open(1, p)
	must(t, p.log.Propose(oplog.Batch{From: oplog.Origin{Session: 1, Seq: 1}, Data: make([]byte, size)}))
	<-p.applied
	holds("before a snapshot")
	n.stop()
	n = start(t, fs, Options{})
	defer n.stop()
	for _, when := range []string{"after a restart", "opened again"} {
		p.log = n.open(1, p)
		holds(when)
		must(t, p.log.Close())
	}
	must(t, n.host.Drop(1))
	if got := n.host.HeldBytes(); got != 0 {
		t.Errorf("%d bytes are held of a group that was dropped", got)
	}
}

// TestADroppedMemberLeavesATerm, though it has heard of none: that tells it from one that was never opened.
func TestADroppedMemberLeavesATerm(t *testing.T) {
	n := start(t, vfs.NewMem(), Options{})
	defer n.stop()
	must(t, n.host.Drop(7))
	if term, err := n.host.Term(7); term == 0 || err != nil {
		t.Errorf("term %d, %v", term, err)
	}
}
