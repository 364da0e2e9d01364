package session

import (
	"bytes"
	"runtime"
	"testing"
	"testing/synctest"
	"time"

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
