package raftlog

import (
	"bytes"
	"encoding/binary"
	"math/rand/v2"
	"slices"
	"testing"

	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"
)

// sender is a Network that only sends.
type sender struct {
	Network
	send func(to uint64, parts [][]byte, urgent bool)
}

func (s sender) Send(to uint64, parts [][]byte, urgent bool) { s.send(to, parts, urgent) }

// encoded returns a message as Host.Receive takes it.
func encoded(m *raftpb.Message) (data []byte) {
	var o outbox
	o.add(address(theGroup), m)
	o.send(sender{send: func(_ uint64, parts [][]byte, _ bool) { data = slices.Concat(parts...) }})
	return data
}

// decoded reads packets as every version does.
func decoded(packets [][]byte) (messages []*raftpb.Message) {
	for _, data := range packets {
		for len(data) > 0 {
			n := 12 + binary.LittleEndian.Uint32(data[8:])
			m := &raftpb.Message{}
			if err := proto.Unmarshal(data[12:n], m); err != nil {
				bug("%v", err)
			}
			messages, data = append(messages, m), data[n:]
		}
	}
	return messages
}

func randomMessage(random *rand.Rand) *raftpb.Message {
	m := &raftpb.Message{Type: raftpb.MsgHeartbeat.Enum(), To: new(1 + random.Uint64N(2)), Term: new(random.Uint64()), Commit: new(random.Uint64N(300))}
	if random.IntN(3) == 0 {
		return m
	}
	m.Type = raftpb.MsgApp.Enum()
	for range random.IntN(5) {
		e := &raftpb.Entry{Term: new(random.Uint64N(300)), Index: new(random.Uint64())}
		if random.IntN(2) == 0 {
			e.Type = raftpb.EntryConfChange.Enum()
		}
		if sizes := []int{0, 1, 127, 128, shareFrom - 1, shareFrom, 16 << 10, packetMax}; random.IntN(8) > 0 {
			e.Data = bytes.Repeat([]byte{byte(random.Int())}, sizes[random.IntN(len(sizes))])
		}
		m.Entries = append(m.Entries, e)
	}
	return m
}

// TestMessagesArriveAsTheyWereAdded: whole, and in order for each node and lane.
func TestMessagesArriveAsTheyWereAdded(t *testing.T) {
	type way struct {
		to     uint64
		urgent bool
	}
	for seed := range uint64(100) {
		random := rand.New(rand.NewPCG(seed, 0))
		var o outbox
		added, sent := map[way][]*raftpb.Message{}, map[way][][]byte{}
		for range 12 {
			m := randomMessage(random)
			w := way{m.GetTo(), m.GetType() != raftpb.MsgApp}
			added[w] = append(added[w], proto.CloneOf(m))
			o.add(address(theGroup), m)
		}
		o.send(sender{send: func(to uint64, parts [][]byte, urgent bool) {
			sent[way{to, urgent}] = append(sent[way{to, urgent}], slices.Concat(parts...))
		}})
		for w, want := range added {
			if !slices.EqualFunc(decoded(sent[w]), want, func(a, b *raftpb.Message) bool { return proto.Equal(a, b) }) {
				t.Fatalf("seed %d: other messages arrive on %+v", seed, w)
			}
		}
	}
}

func TestLongEntriesAreSentWithoutACopy(t *testing.T) {
	data, shared := make([]byte, shareFrom), false
	var o outbox
	o.add(address(theGroup), &raftpb.Message{Type: raftpb.MsgApp.Enum(), Entries: []*raftpb.Entry{{Data: data}}})
	o.send(sender{send: func(_ uint64, parts [][]byte, _ bool) {
		shared = slices.ContainsFunc(parts, func(part []byte) bool { return len(part) > 0 && &part[0] == &data[0] })
	}})
	if !shared {
		t.Error("the data was copied")
	}
}
