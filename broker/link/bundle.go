package link

import (
	"slices"

	"github.com/warrenmq/warren/broker/group"
	"github.com/warrenmq/warren/broker/peers"
)

const (
	// bundleBytes is how many bytes of records fill a bundle. A full one still takes events whose records it has.
	bundleBytes = 256 << 10
	// partLeast is the minimum size of records that are sent in place. Shorter ones are copied.
	partLeast = 4 << 10
	// eventRoom exceeds the encoded size of most events, without their records.
	eventRoom = 48
	// pinnedMost is how many bytes of a received bundle a session may keep in memory besides its own records. The transport joins short
	// messages up to the same size.
	pinnedMost = 4 << 20
)

// bundle encodes an events message. Records that go to several consumers of a node, from a fanout or a stream, are in it only once.
type bundle struct {
	group, epoch uint64
	shares       bool // the receiver takes several sessions in a message, and references to records
	parts        [][]byte
	bytes        int                   // of the records in parts
	events       int                   // how many are in parts
	records      map[*byte]sentRecords // by their first byte: records in memory never change
}

// sentRecords are the records of an event in a bundle.
type sentRecords struct{ event, length int }

// find returns the number of the event whose records begin with data.
func (b *bundle) find(data []byte) (event int, found bool) {
	if len(data) == 0 {
		return 0, false
	}
	r := b.records[&data[0]]
	return r.event, r.length >= len(data)
}

// lacks reports whether an event has records that are not in the bundle.
func (b *bundle) lacks(e group.Event) bool {
	_, found := b.find(e.Data)
	return !found && len(e.Data) > 0
}

// takes reports whether another parcel may be added.
func (b *bundle) takes(p group.Parcel) bool {
	return b.shares && (b.bytes < bundleBytes || !slices.ContainsFunc(p.Events, b.lacks))
}

// size returns the length of the message. In a wide fanout of short messages, the records are the least of it.
func (b *bundle) size() (n int) {
	for _, part := range b.parts {
		n += len(part)
	}
	return n
}

// add encodes a parcel without copying long records.
func (b *bundle) add(p group.Parcel) {
	dst := make([]byte, 0, b.roomFor(p.Events))
	if b.parts == nil {
		dst = peers.AppendNumbers(append(dst, kindEvents), b.group, b.epoch)
	}
	dst = peers.AppendNumbers(dst, p.To.Node, p.To.Session, uint64(len(p.Events)))
	for i := range p.Events {
		dst = b.appendEvent(dst, &p.Events[i])
		b.events++
	}
	b.parts = append(b.parts, dst)
}

// roomFor estimates the bytes that add writes itself.
func (b *bundle) roomFor(events []group.Event) int {
	room := 64 + len(events)*eventRoom
	for _, e := range events {
		if len(e.Data) < partLeast && b.lacks(e) {
			room += len(e.Data)
		}
	}
	return room
}

// appendEvent appends an event to the open part, and returns the part that is open afterwards.
func (b *bundle) appendEvent(dst []byte, e *group.Event) []byte {
	if earlier, found := b.find(e.Data); found {
		return peers.AppendNumbers(appendEvent(dst, e, flagShared), uint64(earlier))
	}
	b.remember(e.Data)
	dst = appendEvent(dst, e, 0)
	if len(e.Data) < partLeast {
		return append(dst, e.Data...)
	}
	b.parts = append(b.parts, slices.Clip(dst), e.Data)
	return dst[len(dst):]
}

// remember notes the records of the event that is being added.
func (b *bundle) remember(data []byte) {
	b.bytes += len(data)
	if !b.shares || len(data) == 0 {
		return
	}
	if b.records == nil {
		b.records = map[*byte]sentRecords{}
	}
	b.records[&data[0]] = sentRecords{b.events, len(data)}
}

// copyRecords detaches events from the memory of their bundle.
func copyRecords(events []group.Event) {
	for i := range events {
		events[i].Data = slices.Clone(events[i].Data)
	}
}
