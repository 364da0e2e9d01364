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

// TestAReceiveBufferGrowsOnlyWhileItsPoolHasRoom, and gives back what it took, once, when it is closed.
func TestAReceiveBufferGrowsOnlyWhileItsPoolHasRoom(t *testing.T) {
	const room = 256 << 20
	must, pool := (&authority{t: t}).must, &testPool{}
	plain, peer := directPair(t)
	own := Direct(plain.(*directConn).TCPConn, Buffers{Receive: pool})
	var err error
	if withSocket(own, func(fd uintptr) { _, err = unix.GetsockoptInt(int(fd), unix.SOL_SOCKET, unix.SO_BUF_LOCK) }); err != nil {
		t.Skip("this kernel cannot unlock a buffer:", err)
	}
	first := sizeOf(own)
	go func() { _, _ = io.Copy(peer, zeros{}) }() // until it is closed
	_, err = io.CopyN(io.Discard, own, 16<<20)
	if must(err); sizeOf(own) != first {
		t.Errorf("without room the buffer has grown from %d to %d", first, sizeOf(own))
	}
	pool.Add(-room)
	for read := 0; sizeOf(own) == first; read++ {
		if _, err := io.CopyN(io.Discard, own, 1<<20); err != nil || read > 4<<10 {
			t.Fatal("with room the buffer does not grow:", err)
		}
	}
	if taken := room - pool.Left(); taken != sizeOf(own)-receiveFirst {
		t.Errorf("a buffer of %d has taken %d", sizeOf(own), taken)
	}
	if _, _ = own.Close(), own.Close(); pool.Left() != room {
		t.Errorf("%d are left of %d", pool.Left(), room)
	}
}

func sizeOf(conn net.Conn) (size int) {
	withSocket(conn, func(fd uintptr) { size = int(receiveSize(fd)) })
	return size
}

type zeros struct{}

func (zeros) Read(b []byte) (int, error) { return len(b), nil }
