package raftlog

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"github.com/warrenmq/warren/store"
	"github.com/warrenmq/warren/store/entries"
	"github.com/warrenmq/warren/store/oplog"
)

// incoming is a snapshot from another member, stored in a generation that is not in use yet.
type incoming struct {
	head    entries.Head
	message *raftpb.Message
	done    chan error // capacity 1: receives nil once it is installed
}

var (
	errBusy      = errors.New("raftlog: another stream for the group is under way")
	errNotNeeded = errors.New("raftlog: the member has what the stream brings, or follows another leader")
)

// ReceiveStream reads what another node sent with Network.Stream. When it returns without an error, the snapshot is installed and on the
// disk. Otherwise its leftovers are removed, by the next start at the latest.
func (h *Host) ReceiveStream(from uint64, r io.Reader) error {
	m, message, err := h.readStreamHead(from, r)
	if err != nil {
		return err
	}
	if err := h.beginReceiving(m.group); err != nil {
		return err
	}
	defer h.endReceiving(m.group)
	into, err := m.generationFor(message)
	if err != nil {
		return err
	}
	in := &incoming{message: message, done: make(chan error, 1)}
	wipe(into) // leftovers of an interrupted stream
	if in.head, err = into.Take(r, m.proceed); err != nil {
		h.discard(into)
		if errors.Is(err, errNoRoom) {
			m.lacksRoom()
		}
		return err
	}
	if s := message.GetSnapshot().GetMetadata(); s.GetIndex() != in.head.Index || s.GetTerm() != in.head.Term {
		h.discard(into)
		return fmt.Errorf("group %d: what came is of entry %d, announced was %d", m.group, in.head.Index, s.GetIndex())
	}
	m.applier.do(func() { // from here on, only entries are written to the current generation
		m.applier.installing = true
		m.worker.queueSteps([]step{{member: m, arrived: in}})
	})
	if err = m.await(in.done); errors.Is(err, errNotNeeded) {
		h.discard(into)
	}
	return err
}

func wipe(s *entries.Store) {
	b := s.NewBatch()
	s.ClearTo(b)
	s.WriteLazily(b)
}

// discard removes a generation, and has the store reclaim its space.
func (h *Host) discard(s *entries.Store) {
	wipe(s)
	h.Store.Reclaim(h.HeldBytes())
}

// readStreamHead reads the header that precedes a snapshot.
func (h *Host) readStreamHead(from uint64, r io.Reader) (*member, *raftpb.Message, error) {
	var head [12]byte
	if _, err := io.ReadFull(r, head[:]); err != nil {
		return nil, nil, fmt.Errorf("a stream from node %d: %w", from, err)
	}
	at, n := address(binary.LittleEndian.Uint64(head[:])), binary.LittleEndian.Uint32(head[8:])
	if n > streamMessageMax {
		return nil, nil, fmt.Errorf("a stream from node %d: a message of %d bytes", from, n)
	}
	data := make([]byte, n)
	if _, err := io.ReadFull(r, data); err != nil {
		return nil, nil, fmt.Errorf("a stream from node %d: %w", from, err)
	}
	message := &raftpb.Message{}
	err := proto.Unmarshal(data, message)
	if err == nil && (message.GetFrom() != from || message.GetTo() != h.Node || message.GetType() != raftpb.MsgSnap || message.GetTerm() == 0) {
		err = fmt.Errorf("it is from %d to %d, and a %s of term %d", message.GetFrom(), message.GetTo(), message.GetType(), message.GetTerm())
	}
	if err != nil {
		return nil, nil, fmt.Errorf("a stream from node %d: %w", from, err)
	}
	m, err := h.member(at.group())
	if err == nil && m.address() != at {
		err = fmt.Errorf("a stream from node %d: group %d is in era %d here, and was sent in era %d", from, m.group, m.era, at.era())
	}
	return m, message, err
}

// beginReceiving ensures that a group receives one stream at a time, and that Close waits for it.
func (h *Host) beginReceiving(group uint64) error {
	h.mu.Lock()
	defer h.mu.Unlock()
	switch {
	case h.ended:
		return oplog.ErrClosed
	case h.receiving[group]:
		return errBusy
	}
	h.receiving[group] = true
	h.running.Add(1)
	return nil
}

func (h *Host) endReceiving(group uint64) {
	h.mu.Lock()
	delete(h.receiving, group)
	h.mu.Unlock()
	h.running.Done()
}

// proceed returns an error if the member or the host is closed, or the disk has no space for more of the stream.
func (m *member) proceed() error {
	select {
	case <-m.host.closed:
		return oplog.ErrClosed
	case <-m.gone:
		return oplog.ErrClosed
	default:
	}
	if !m.host.Store.MakeRoom() {
		return errNoRoom
	}
	return nil
}

// await waits for a result from the worker or the applier, until the member or the host is closed.
func (m *member) await(said chan error) error {
	select {
	case err := <-said:
		return err
	case <-m.gone:
	case <-m.host.closed:
	}
	return oplog.ErrClosed
}

// generationFor returns the generation to write a snapshot to. If the snapshot is not needed, raft answers the message immediately.
func (m *member) generationFor(message *raftpb.Message) (into *entries.Store, err error) {
	said := make(chan error, 1)
	m.worker.call(func() {
		if m.closed {
			said <- oplog.ErrClosed
			return
		}
		now := m.raft.BasicStatus()
		if message.GetSnapshot().GetMetadata().GetIndex() <= now.GetCommit() || message.GetTerm() < now.GetTerm() {
			m.worker.queueSteps([]step{{member: m, messages: []*raftpb.Message{message}}})
			said <- errNotNeeded
			return
		}
		into = m.entries.InGeneration(m.entries.Generation() + 1)
		said <- nil
	})
	return into, m.await(said)
}

// offer passes a received snapshot to raft. Raft accepts it in the next Ready, or not at all.
func (m *member) offer(r *round, in *incoming) {
	m.ready(r) // so that the next Ready concerns only the snapshot
	m.incoming = in
	if err := m.raft.Step(in.message); err != nil {
		m.logger.Debug().Err(err).Msg("raft did not take a state")
	}
	m.ready(r)
	if m.incoming != nil {
		m.incoming = nil
		m.applier.do(func() {
			m.applier.installing = false
			in.done <- errNotNeeded
		})
	}
}

// placeSnapshot adds to a batch the write that makes the offered snapshot replace the member's log, if raft wants a snapshot written.
func (m *member) placeSnapshot(b *store.Batch, snapshot *raftpb.Snapshot) *incoming {
	if snapshot == nil || raft.IsEmptySnap(snapshot) {
		return nil
	}
	in := m.incoming
	m.incoming = nil
	if in == nil || in.head.Index != snapshot.GetMetadata().GetIndex() {
		bug("group %d: raft takes a snapshot at %d that nobody has offered", m.group, snapshot.GetMetadata().GetIndex())
	}
	m.entries = m.entries.InGeneration(in.head.Generation)
	m.entries.PlaceTo(b, &in.head)
	m.log.replace(m.entries, &in.head, snapshot.GetMetadata().GetConfState())
	m.time.catchUp(in.head.Time)
	m.changed, m.intactUntil = true, m.worker.ticks+intactTicks
	m.logger.Info().Uint64("index", in.head.Index).Msg("a snapshot from another member replaces the log")
	return in
}

// install restores the machine from a received snapshot that has become current. owner: the applier's goroutine
func (a *applier) install(in *incoming) {
	old, head := a.entries, &in.head
	a.entries = old.InGeneration(head.Generation)
	conf, err := parseConf(head.Conf)
	if err == nil {
		a.conf, a.compaction = conf, compaction{ending: a.ending, base: a.base, reported: a.reported, postponed: a.postponed}
		err = a.restore(head)
	}
	if err != nil {
		a.member.host.Fatal(fmt.Errorf("group %d: what another member has sent cannot be restored: %w", a.member.group, err))
		return
	}
	a.startFrom(head)
	a.member.host.discard(old)
	in.done <- nil
}
