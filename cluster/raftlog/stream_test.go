package raftlog

import (
	"bytes"
	"encoding/binary"
	"errors"
	"io"
	"slices"
	"testing"
	"testing/synctest"

	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"
)

// TestAStreamWithAMalformedHeaderIsRefused, and does not keep the member from taking the next.
func TestAStreamWithAMalformedHeaderIsRefused(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p, a, data := behindASnapshot(t)
		end := 12 + binary.LittleEndian.Uint32(data[8:])
		with := func(change func(*raftpb.Message)) []byte {
			message := &raftpb.Message{}
			must(t, proto.Unmarshal(data[12:end], message))
			change(message)
			return append(encoded(message), data[end:]...)
		}
		for name, stream := range map[string][]byte{
			"half an address":  data[:4],
			"half a message":   data[:end-1],
			"no message":       slices.Concat(data[:12], bytes.Repeat([]byte{0xff}, len(data))),
			"too long":         with(func(m *raftpb.Message) { m.Context = make([]byte, streamMessageMax) }),
			"another sender":   with(func(m *raftpb.Message) { m.From = new(uint64(2)) }),
			"another receiver": with(func(m *raftpb.Message) { m.To = new(uint64(2)) }),
			"another type":     with(func(m *raftpb.Message) { m.Type = raftpb.MsgTimeoutNow.Enum() }),
			"no term":          with(func(m *raftpb.Message) { m.Term = nil }),
			"no snapshot":      with(func(m *raftpb.Message) { m.Snapshot = nil }),
			"another index":    with(func(m *raftpb.Message) { *m.Snapshot.Metadata.Index++ }),
			"another log term": with(func(m *raftpb.Message) { *m.Snapshot.Metadata.Term++ }),
		} {
			term := a.member.log.hard.Term
			if err := p.receive(a, stream); err == nil || a.member.entries.Generation() != 0 || a.member.log.hard.Term != term {
				t.Fatalf("%s: %v\n%s", name, err, p.status())
			}
		}
		must(t, p.receive(a, with(func(*raftpb.Message) {})))
	})
}

// piped is a network whose stream goes into a pipe.
type piped struct {
	Network
	w *io.PipeWriter
}

// Stream implements Network.
func (n piped) Stream(_ uint64, write func(io.Writer) error) error { return write(n.w) }

// TestAStreamEndsWithItsSendersLeadership: it would hold up the new leader's. That is no failure of the receiver, and no damage.
func TestAStreamEndsWithItsSendersLeadership(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p, a, _ := behindASnapshot(t)
		leader := p.stage.actors[1]
		r, w := io.Pipe()
		leader.host.Network = piped{leader.host.Network, w}
		sent := make(chan error, 1)
		go func() {
			sent <- leader.host.streamOne(leader.member, &raftpb.Message{Type: raftpb.MsgSnap.Enum(), From: &leader.id, To: &a.id, Term: new(uint64(9))})
			_ = w.CloseWithError(io.ErrUnexpectedEOF)
		}()
		synctest.Wait()
		leader.host.Receive(2, encoded(&raftpb.Message{Type: raftpb.MsgHeartbeat.Enum(), From: new(uint64(2)), To: &leader.id, Term: new(uint64(9))}))
		if err := p.await(func() error { return a.host.ReceiveStream(1, r) }); err == nil || a.member.entries.Generation() != 0 {
			t.Errorf("%v\n%s", err, p.status())
		}
		err := <-sent
		if leader.member.noteStream(3, err); !errors.Is(err, errStreamEnded) || len(leader.member.failed) > 0 {
			t.Errorf("%v, failures: %v", err, leader.member.failed)
		}
	})
}
