package raftlog

import (
	"encoding/binary"
	"slices"

	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
)

// outbox holds a round's messages for other nodes. Each message is encoded as its address (8 bytes), its length (4 bytes) and its bytes.
// Everything but entries is urgent, because entries may saturate a link for longer than an election timeout.
type outbox struct {
	packets []*packet
}

// packet is the messages for one call of Network.Send.
type packet struct {
	to     uint64
	urgent bool
	bytes  int
	parts  [][]byte
	tail   []byte // what follows parts
}

const (
	// packetMax is the size up to which messages share a packet.
	packetMax = 64 << 10
	// tailBytes is the first capacity of a packet: enough for a few short messages.
	tailBytes = 256
	// shareFrom is the size from which an entry's data is sent from where it lies. Entries never change.
	shareFrom = 1 << 10
)

// Field numbers of raftpb.Message.Entries and raftpb.Entry.Data.
const entriesField, dataField protowire.Number = 7, 4

func (o *outbox) add(of address, message *raftpb.Message) {
	size := proto.Size(message)
	p := o.packetFor(message.GetTo(), message.GetType() != raftpb.MsgApp, size)
	p.bytes += size
	p.tail = binary.LittleEndian.AppendUint64(p.tail, uint64(of))
	p.tail = binary.LittleEndian.AppendUint32(p.tail, uint32(size))
	list := message.GetEntries()
	if len(list) == 0 {
		p.marshal(message)
		return
	}
	message.Entries = nil // protobuf takes fields in any order
	p.marshal(message)
	message.Entries = list
	for _, e := range list {
		p.addEntry(e)
	}
}

// packetFor returns a node's last packet of a kind, or a new one if that has no room.
func (o *outbox) packetFor(to uint64, urgent bool, size int) *packet {
	for _, p := range slices.Backward(o.packets) {
		if p.to == to && p.urgent == urgent {
			if p.bytes+size <= packetMax {
				return p
			}
			break
		}
	}
	p := &packet{to: to, urgent: urgent, tail: make([]byte, 0, tailBytes)}
	o.packets = append(o.packets, p)
	return p
}

// addEntry adds an entry to the message that was marshalled last.
func (p *packet) addEntry(e *raftpb.Entry) {
	p.beginField(entriesField, proto.Size(e))
	data := e.GetData()
	if len(data) < shareFrom || len(e.ProtoReflect().GetUnknown()) > 0 {
		p.marshal(e)
		return
	}
	p.marshal(&raftpb.Entry{Type: e.Type, Term: e.Term, Index: e.Index})
	p.beginField(dataField, len(data))
	p.parts, p.tail = append(p.parts, p.tail, data), p.tail[len(p.tail):]
}

func (p *packet) beginField(number protowire.Number, length int) {
	p.tail = protowire.AppendVarint(protowire.AppendTag(p.tail, number, protowire.BytesType), uint64(length))
}

func (p *packet) marshal(value proto.Message) {
	var err error
	if p.tail, err = (proto.MarshalOptions{}).MarshalAppend(p.tail, value); err != nil {
		bug("a message for node %d cannot be written: %v", p.to, err)
	}
}

// send hands the packets to the network, the urgent ones first.
func (o *outbox) send(network Network) {
	for _, urgent := range []bool{true, false} {
		for _, p := range o.packets {
			if p.urgent == urgent {
				network.Send(p.to, append(p.parts, p.tail), urgent)
			}
		}
	}
}
