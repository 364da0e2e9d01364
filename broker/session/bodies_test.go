package session

import (
	"bytes"
	"runtime/debug"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/warrenmq/warren/protocol"
)

// octetsOf is a message of a size for nobody, which is confirmed when the broker has all of it.
func octetsOf(channel uint16, size int) []byte {
	out := protocol.AppendMethodFrame(nil, channel, &protocol.BasicPublish{RoutingKey: []byte("nobody")})
	return protocol.AppendContent(out, channel, nil, make([]byte, size), 131072)
}

// halves cuts bytes between two frames.
func halves(t *testing.T, octets []byte) (first, second []byte) {
	t.Helper()
	at := 0
	for at < len(octets)/2 {
		_, n, err := protocol.ParseFrame(octets[at:], 131072)
		if err != nil || n == 0 {
			t.Fatal(n, err)
		}
		at += n
	}
	return octets[:at], octets[at:]
}

// publishing opens connections that want confirms, to a broker with so much memory for bodies.
func publishing(t *testing.T, memory int64, count int) (n *node, clients []*piped) {
	t.Helper()
	n = newSilentNode(t)
	n.env.Budgets.Bodies.Resize(memory)
	for range count {
		p := n.pipe(60)
		p.send(1, &protocol.ConfirmSelect{})
		want[*protocol.ConfirmSelectOk](p)
		clients = append(clients, p)
	}
	return n, clients
}

// TestLargeMessagesWaitForTheirTurn: where there is memory for one, the second waits until the first is whole. Small ones do not.
func TestLargeMessagesWaitForTheirTurn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, clients := publishing(t, 1<<20, 3)
		first, second, small := clients[0], clients[1], clients[2]
		large := octetsOf(1, 800<<10)
		first.write(large[:len(large)/2])
		second.writeLater(large)
		synctest.Wait()
		if !n.env.Budgets.Bodies.Wanted() {
			t.Fatal("the second does not wait")
		}
		small.write(octetsOf(1, 200<<10))
		want[*protocol.BasicAck](small)
		first.write(large[len(large)/2:])
		want[*protocol.BasicAck](first)
		want[*protocol.BasicAck](second)
		synctest.Wait()
		if n.env.Budgets.Bodies.Wanted() || !n.env.Budgets.Bodies.Try(1<<20) {
			t.Error("the memory is not given back")
		}
	})
}

// TestAMessageThatGetsNoFurther ends its connection once others wait for the memory, whatever else its client sends.
func TestAMessageThatGetsNoFurther(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, clients := publishing(t, 1<<20, 2)
		large := octetsOf(1, 800<<10)
		clients[0].write(large[:len(large)/2])
		time.Sleep(2 * bodyStall) // nobody minds
		clients[0].write(protocol.AppendHeartbeat(nil))
		clients[1].writeLater(large)
		if m := want[*protocol.ConnectionClose](clients[0]); m.ReplyCode != protocol.CodeResourceError {
			t.Errorf("%+v", m)
		}
		clients[0].send(0, &protocol.ConnectionCloseOk{})
		want[*protocol.BasicAck](clients[1])
	})
}

// TestAMessageOnASlowLink gets further, though each of its frames takes longer than bodyStall.
func TestAMessageOnASlowLink(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, clients := publishing(t, 1<<20, 2)
		large := octetsOf(1, 800<<10)
		clients[0].write(large[:len(large)/2])
		synctest.Wait()
		clients[1].writeLater(large)
		for part := range slices.Chunk(large[len(large)/2:], 1<<10) {
			time.Sleep(bodyStall / 2)
			clients[0].write(part)
		}
		want[*protocol.BasicAck](clients[0])
		want[*protocol.BasicAck](clients[1])
	})
}

// TestLargeMessagesOfOneConnection may come side by side on its channels, as clients with threads send them: none waits for memory that
// another has. When that is too much, the channel is refused.
func TestLargeMessagesOfOneConnection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, clients := publishing(t, 1<<20, 1)
		p, size := clients[0], 700<<10
		for channel := uint16(2); channel <= 3; channel++ {
			p.send(channel, &protocol.ChannelOpen{})
			want[*protocol.ChannelOpenOk](p)
		}
		first, rest := halves(t, octetsOf(1, size))
		second, _ := halves(t, octetsOf(2, size))
		p.write(first)
		p.write(second)
		p.write(octetsOf(3, size))
		if m := want[*protocol.ChannelClose](p); m.ReplyCode != protocol.CodeContentTooLarge {
			t.Errorf("%+v", m)
		}
		p.write(rest)
		want[*protocol.BasicAck](p)
	})
}

// TestABodyBehindAnEmptyFrameLendsNoMemory: it lies where it was read, and another connection must not gather its own body there.
func TestABodyBehindAnEmptyFrameLendsNoMemory(t *testing.T) {
	defer debug.SetGCPercent(debug.SetGCPercent(-1))
	synctest.Test(t, func(t *testing.T) {
		const size = 100
		begin := func(key string) []byte {
			return protocol.AppendContentHeaderFrame(protocol.AppendMethodFrame(nil, 1, &protocol.BasicPublish{RoutingKey: []byte(key)}), 1, size, nil)
		}
		part := func(out, body []byte) []byte {
			return protocol.AppendFrame(out, protocol.Frame{Type: protocol.FrameBody, Channel: 1, Payload: body})
		}
		mine, theirs := bytes.Repeat([]byte("m"), size), bytes.Repeat([]byte("t"), size)
		n := newSilentNode(t)
		p, other := n.pipe(0), n.pipe(0)
		p.fill("q", 0)
		other.write(part(part(begin("nobody"), nil), theirs))
		synctest.Wait()
		p.write(part(begin("q"), mine[:size/2]))
		synctest.Wait()
		other.write(part(begin("nobody"), theirs))
		synctest.Wait()
		p.write(part(nil, mine[size/2:]))
		p.send(1, &protocol.BasicGet{Queue: "q"})
		want[*protocol.BasicGetOk](p)
		p.frame() // the header
		if body, _ := p.frame(); !bytes.Equal(body.Payload, mine) {
			t.Errorf("the body is %q", body.Payload)
		}
	})
}

// TestAMessageThatTheBrokerHoldsUp is not taken for one that its client does not send on.
func TestAMessageThatTheBrokerHoldsUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, clients := publishing(t, 1<<20, 2)
		p := clients[0]
		p.send(2, &protocol.ChannelOpen{})
		want[*protocol.ChannelOpenOk](p)
		p.fill("q", 0)
		n.hold()
		first, rest := halves(t, octetsOf(1, 800<<10))
		p.write(first)
		go func() { _, _ = p.conn.Write(append(publishesTo("q", 2, 50, 100<<10), rest...)) }() // more than may be under way
		clients[1].writeLater(octetsOf(1, 800<<10))
		time.Sleep(2 * bodyStall)
		n.lift()
		want[*protocol.BasicAck](p)
		want[*protocol.BasicAck](clients[1])
	})
}
