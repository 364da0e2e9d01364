package session

import (
	"bytes"
	"fmt"
	"runtime"
	"testing"
	"testing/synctest"
	"time"

	"github.com/warrenmq/warren/broker/limits"
	"github.com/warrenmq/warren/protocol"
)

func liveHeap() int {
	runtime.GC()
	runtime.GC() // empties the pools
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	return int(m.HeapAlloc)
}

// TestIdleConnectionsGiveUpTheMemoryOfABurst, with and without heartbeats.
func TestIdleConnectionsGiveUpTheMemoryOfABurst(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const clients = 100
		n := newSilentNode(t)
		before := liveHeap()
		for i := range clients {
			n.pipe(uint16(i % 2 * 60)).write(bytes.Repeat(octetsOf(1, 10_000), 60))
		}
		busy := (liveHeap() - before) / clients
		time.Sleep(idleTime + time.Second)
		if idle := (liveHeap() - before) / clients; busy < 200<<10 || idle > 50<<10 || n.connections() != clients {
			t.Errorf("%d connections took %d bytes each, and keep %d", n.connections(), busy, idle)
		}
	})
}

// withKeys returns publishes to a topic exchange, each with a routing key of its own.
func withKeys(from, count int) (frames []byte) {
	for i := range count {
		frames = protocol.AppendMethodFrame(frames, 1, &protocol.BasicPublish{Exchange: []byte("amq.topic"), RoutingKey: fmt.Appendf(nil, "order.%036d", from+i)})
		frames = protocol.AppendContent(frames, 1, nil, nil, 131072)
	}
	return frames
}

// TestConnectionsDoNotKeepTheRoutesOfAllKeys that they have used: together these raised a memory alarm that nothing cleared.
func TestConnectionsDoNotKeepTheRoutesOfAllKeys(t *testing.T) {
	const clients, keys, step = 20, 3000, 200 * time.Millisecond
	for _, then := range []string{"idle", "slow", "blocked"} {
		synctest.Test(t, func(t *testing.T) {
			n, before := newSilentNode(t), liveHeap()
			var sends []func([]byte)
			for range clients {
				p := n.pipe(0)
				for from := 0; from < keys; from += 20 { // the read buffer stays small
					p.write(withKeys(from, 20))
				}
				sends = append(sends, p.write)
			}
			busy := (liveHeap() - before) / clients
			n.env.Alarms.Set(limits.Memory, then == "blocked")
			for i := range int(idleTime/step) + 1 {
				for _, send := range sends {
					if then == "slow" || then == "blocked" && i == 0 {
						send(withKeys(keys+i, 1))
					}
				}
				time.Sleep(step)
			}
			if kept := (liveHeap() - before) / clients; busy < 300*heapKiB || kept > 60*heapKiB || n.connections() != clients {
				t.Errorf("%d %s connections took %d bytes each, and keep %d", n.connections(), then, busy, kept)
			}
		})
	}
}

// TestAMessageMayPauseAnywhere, for longer than its connection keeps a buffer.
func TestAMessageMayPauseAnywhere(t *testing.T) {
	body := []byte("in two frames")
	frames := protocol.AppendMethodFrame(nil, 1, &protocol.BasicPublish{RoutingKey: []byte("q")})
	frames = protocol.AppendContent(frames, 1, nil, body, 16)
	synctest.Test(t, func(t *testing.T) {
		p := newSilentNode(t).pipe(0)
		p.receiveOwn(0, 0, nil)
		for cut := range frames {
			p.write(append(octetsOf(1, 50_000), frames[:cut]...))
			time.Sleep(3 * idleTime)
			p.write(frames[cut:])
			want[*protocol.BasicDeliver](p)
			p.frame() // the header
			if f, _ := p.frame(); !bytes.Equal(f.Payload, body) {
				t.Fatalf("after a pause at byte %d the body is %q", cut, f.Payload)
			}
		}
	})
}
