package queue

import (
	"bytes"
	"errors"
	"hash/crc32"
	"io"
	"slices"

	"github.com/warrenmq/warren/broker/queue/codec"
	"github.com/warrenmq/warren/broker/queue/runs"
	"github.com/warrenmq/warren/store/format"
)

// The snapshot versions, past and current. Restore rejects others.
const (
	snapshotPlain      = 2 // has no parked messages
	snapshotWithParked = 3 // what a machine at format.V2 writes
	snapshotLeveled    = 4 // the version is followed by the format, 4 bytes
)

// ErrSnapshot is returned for bytes that are not an intact snapshot of a known version.
var ErrSnapshot = errors.New("queue: not a snapshot of a known version")

// A snapshot ends with a 4-byte checksum of everything before it.
const checksumSize = 4

var checksums = crc32.MakeTable(crc32.Castagnoli)

// queueRoom is the first size of the buffer for each queue. Small sets are written many times a second.
const queueRoom = 1 << 10

// Snapshot writes the whole state. Two sets that applied the same entries write the same bytes.
func (s *Set) Snapshot(to io.Writer) (err error) {
	sum := crc32.New(checksums)
	summed := io.MultiWriter(sum, to)
	room := min(1+len(s.queues), codec.SpillBytes/queueRoom) * queueRoom
	w := codec.Writer(s.appendVersion(make([]byte, 0, room+room/4)))
	w.Spill = func(data []byte) {
		if err == nil {
			_, err = summed.Write(data)
		}
	}
	s.codeShared(w, true)
	w.Count(len(s.queues))
	for _, id := range s.ids() {
		s.codeQueue(w, s.queues[id])
		w.Put(nil) // spills
	}
	s.codeLast(w)
	if w.Spill(w.Data); err != nil {
		return err
	}
	_, err = to.Write(le.AppendUint32(nil, sum.Sum32()))
	return err
}

func (s *Set) appendVersion(dst []byte) []byte {
	if s.format == format.V2 {
		return append(dst, snapshotWithParked)
	}
	return le.AppendUint32(append(dst, snapshotLeveled), uint32(s.format))
}

// Restore replaces the state by one that Snapshot wrote. It does not call account: ask Live.
func (s *Set) Restore(from io.Reader) error {
	r, err := readChecked(from)
	if err != nil {
		return err
	}
	var version uint8
	r.Int8(&version)
	fresh := NewSet(s.account)
	switch version {
	case snapshotPlain, snapshotWithParked:
	case snapshotLeveled:
		var level format.Version
		r.Int32(&level)
		if err := fresh.raise(level); err != nil {
			return err
		}
	default:
		return ErrSnapshot
	}
	fresh.codeShared(r, version != snapshotPlain)
	for n := r.Count(0); n > 0 && !r.Bad; n-- {
		q := &queue{extras: &noExtras}
		if fresh.codeQueue(r, q); !r.Bad {
			fresh.adopt(q)
		}
	}
	if fresh.codeLast(r); r.Bad || r.Left() > 0 {
		return ErrSnapshot
	}
	s.become(fresh)
	return nil
}

// Clear drops the state, so that it does not take memory beside the one that Restore reads next. It does not call account.
func (s *Set) Clear() { s.become(NewSet(s.account)) }

// become takes the state of another set, and keeps the hooks.
func (s *Set) become(other *Set) {
	other.Died, other.Deleted, other.Spill, other.Now, other.Discount = s.Died, s.Deleted, s.Spill, s.Now, s.Discount
	*s = *other
}

// pieceSize is how many bytes of a snapshot are read into one buffer.
const pieceSize = 1 << 20

// readChecked reads a snapshot, and checks and removes its checksum. It is kept in pieces, each of which is freed once it is decoded. Otherwise
// a start would need the memory of a state twice, and a broker that has filled its budget would never start again.
func readChecked(from io.Reader) (*codec.Codec, error) {
	r, sum := codec.Reader(nil), uint32(0)
	var last []byte // might be the checksum
	for {
		piece, err := io.ReadAll(io.MultiReader(bytes.NewReader(last), io.LimitReader(from, pieceSize)))
		if err != nil {
			return nil, err
		}
		end := len(piece) - checksumSize
		if end < 0 || end == 0 && sum != le.Uint32(piece) {
			return nil, ErrSnapshot
		}
		if end == 0 {
			return r, nil
		}
		sum = crc32.Update(sum, checksums, piece[:end])
		r.More, last = append(r.More, piece[:end]), piece[end:]
	}
}

// adopt adds a decoded queue, and computes the fields that a snapshot omits.
func (s *Set) adopt(q *queue) {
	s.queues[q.id] = q
	q.ready, q.bytes = q.returned.Count, q.returned.Bytes
	for p := q.lanes.Top(); p >= 0; p = q.lanes.Below(p) {
		q.ready += q.lanes.List[p].Count
		q.bytes += q.lanes.List[p].Bytes
	}
	q.outbox.Runs(func(one *runs.Run) { q.outboxBytes += one.Bytes() })
	for _, c := range slices.Concat(q.consumers, q.detached) {
		c.queue, c.session.consumers[c.id] = q, c
		c.unacked.Runs(func(one *runs.Run) {
			q.unacked += int64(one.Count)
			q.held += one.Bytes()
		})
	}
	s.unacked += q.unacked
	if at := q.armed; at != 0 {
		q.armed = 0
		s.alarms.set(q, at)
	}
}
