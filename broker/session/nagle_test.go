package session

import (
	"io"
	"net"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/warrenmq/warren/protocol"
)

// countQuickAcks returns a function that says how many there have been since its last call.
func (n *node) countQuickAcks() func() int {
	var count atomic.Int64
	n.env.QuickAck = func(net.Conn) { count.Add(1) }
	return func() int {
		synctest.Wait()
		return int(count.Swap(0))
	}
}

func onChannel1(methods ...protocol.Method) (frames []byte) {
	for _, m := range methods {
		frames = protocol.AppendMethodFrame(frames, 1, m)
	}
	return frames
}

// TestInputWithoutAnAnswerIsAcknowledgedAtOnce, and no other: an answer carries the acknowledgement for nothing.
func TestInputWithoutAnAnswerIsAcknowledgedAtOnce(t *testing.T) {
	message, get := persistentTo("q"), onChannel1(&protocol.BasicGet{Queue: "q"})
	confirms := onChannel1(&protocol.ConfirmSelect{})
	for name, c := range map[string]struct {
		before, frames []byte
		want           int
	}{
		"an ack":                   {get, onChannel1(&protocol.BasicAck{DeliveryTag: 1}), 1},
		"a rejection":              {get, onChannel1(&protocol.BasicReject{DeliveryTag: 1}), 1},
		"a message":                {nil, message, 1},
		"one in a transaction":     {onChannel1(&protocol.TxSelect{}), message, 1},
		"a part of one to confirm": {confirms, onChannel1(&protocol.BasicPublish{RoutingKey: []byte("q")}), 1},
		"a part of a frame":        {nil, get[:9], 1},
		"channel.close-ok":         {onChannel1(&protocol.BasicGet{Queue: "none"}), onChannel1(&protocol.ChannelCloseOk{}), 1},
		"a message to confirm":     {confirms, message, 0},
		"a request":                {nil, get, 0},
		"an ack and a request":     {get, append(onChannel1(&protocol.BasicAck{DeliveryTag: 1}), get...), 0},
		"a heartbeat":              {nil, protocol.AppendHeartbeat(nil), 0},
	} {
		synctest.Test(t, func(t *testing.T) {
			n := newSilentNode(t)
			acks := n.countQuickAcks()
			p := n.pipe(0)
			if got := acks(); got != 0 {
				t.Errorf("%d in a handshake that needs none", got)
			}
			p.fill("q", 2)
			go func() { _, _ = io.Copy(io.Discard, p.conn) }()
			p.write(append(onChannel1(&protocol.BasicQos{}), c.before...))
			acks()
			p.write(c.frames)
			if got := acks(); got != c.want {
				t.Errorf("%s: %d, want %d", name, got, c.want)
			}
		})
	}
}

// TestTuneOkIsAcknowledgedAtOnce if connection.open has not come with it.
func TestTuneOkIsAcknowledgedAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newSilentNode(t)
		acks := n.countQuickAcks()
		p := n.tuning()
		p.send(0, &protocol.ConnectionTuneOk{ChannelMax: 2047, FrameMax: 131072})
		if got := acks(); got != 1 {
			t.Errorf("%d, want 1", got)
		}
	})
}

// TestQuickAcksGoOnOnlyForAClientThatWaits: other clients pay for few, and one that is sent nothing for one.
func TestQuickAcksGoOnOnlyForAClientThatWaits(t *testing.T) {
	const rounds = 3 * quickAcksFirst
	request := func(p *piped) {
		p.send(1, &protocol.BasicQos{})
		want[*protocol.BasicQosOk](p)
	}
	delivery := func(p *piped) {
		want[*protocol.BasicDeliver](p)
		p.frame() // the header
	}
	for name, c := range map[string]struct {
		queue string        // that it publishes to; it consumes from "read"
		pause time.Duration // after each message
		then  func(*piped)
		want  int
	}{
		"it never waits":          {"q", 0, request, quickAcksFirst},
		"it has long pauses":      {"q", time.Second, request, quickAcksFirst},
		"it waits for TCP":        {"q", 40 * time.Millisecond, request, rounds - 1},
		"it waits for a delivery": {"read", 40 * time.Millisecond, delivery, quickAcksFirst},
		"it only publishes":       {"q", 40 * time.Millisecond, func(*piped) {}, 1},
	} {
		synctest.Test(t, func(t *testing.T) {
			n := newSilentNode(t)
			acks := n.countQuickAcks()
			p := n.pipe(0)
			p.fill("q", 0)
			p.fill("read", 0)
			p.send(1, &protocol.BasicConsume{Queue: "read", NoAck: true})
			want[*protocol.BasicConsumeOk](p)
			for range rounds {
				synctest.Wait()
				p.write(persistentTo(c.queue))
				synctest.Sleep(c.pause)
				c.then(p)
			}
			if got := acks(); got != c.want {
				t.Errorf("%s: %d, want %d", name, got, c.want)
			}
		})
	}
}
