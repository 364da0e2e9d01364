package listen

import (
	"io"
	"net"
	"sync/atomic"
	"testing"

	"golang.org/x/sys/unix"
)

type testPool struct{ left atomic.Int64 }

func (p *testPool) Add(bytes int) { p.left.Add(int64(-bytes)) }
func (p *testPool) Left() int     { return int(max(p.left.Load(), 0)) }

// flooded is a connection with a pool, whose peer sends as fast as it can.
type flooded struct {
	net.Conn
	t *testing.T
}

func newFlooded(t *testing.T, pool Pool) flooded {
	plain, peer := directPair(t)
	go func() {
		for data := make([]byte, 1<<20); ; {
			if _, err := peer.Write(data); err != nil {
				return
			}
		}
	}()
	return flooded{Direct(plain.(*directConn).TCPConn, Buffers{Receive: pool}), t}
}

func (f flooded) take(bytes int64) {
	if _, err := io.CopyN(io.Discard, f, bytes); err != nil {
		f.t.Fatal(err)
	}
}

func (f flooded) option(name int) (value int) {
	var err error
	if withSocket(f.Conn, func(fd uintptr) { value, err = unix.GetsockoptInt(int(fd), unix.SOL_SOCKET, name) }); err != nil {
		f.t.Skip("this kernel lacks an option:", err)
	}
	return value
}

// TestAReceiveBufferTakesItsGrowthFromThePool, and gives it back, once, when it is closed.
func TestAReceiveBufferTakesItsGrowthFromThePool(t *testing.T) {
	const room = 256 << 20
	pool := &testPool{}
	pool.Add(-room)
	f := newFlooded(t, pool)
	if err := f.Conn.(*directConn).SetReadBuffer(receiveFirst); err != nil { // this doubles it. Whether the kernel's tuning would depends on timing
		t.Fatal(err)
	}
	f.take(measureEvery)
	if size, taken := f.option(unix.SO_RCVBUF), room-pool.Left(); taken <= 0 || taken != size-receiveFirst {
		t.Errorf("a buffer of %d has taken %d", size, taken)
	}
	if _, _ = f.Close(), f.Close(); pool.Left() != room {
		t.Errorf("%d are left of %d", pool.Left(), room)
	}
}

func TestAReceiveBufferIsLockedWhileThePoolIsShort(t *testing.T) {
	pool := &testPool{}
	f := newFlooded(t, pool)
	first := f.option(unix.SO_RCVBUF)
	if f.take(16 << 20); f.option(unix.SO_RCVBUF) != first {
		t.Errorf("the buffer has grown from %d to %d", first, f.option(unix.SO_RCVBUF))
	}
	pool.Add(-256 << 20)
	if f.take(1); f.option(unix.SO_BUF_LOCK)&unix.SOCK_RCVBUF_LOCK != 0 {
		t.Error("with room in the pool it stays locked")
	}
}
