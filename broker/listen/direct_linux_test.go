package listen

import (
	"bytes"
	"errors"
	"io"
	"math/rand/v2"
	"net"
	"os"
	"syscall"
	"testing"
	"time"
)

// directPair is a direct connection with a small send buffer, and its peer.
func directPair(t *testing.T) (own net.Conn, peer *net.TCPConn) {
	t.Helper()
	must := (&authority{t: t}).must
	l, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
	must(err)
	defer l.Close()
	peer, err = net.DialTCP("tcp", nil, l.Addr().(*net.TCPAddr))
	must(err)
	accepted, err := l.AcceptTCP()
	must(err)
	must(accepted.SetWriteBuffer(4096))
	t.Cleanup(func() { _, _ = accepted.Close(), peer.Close() })
	return Direct(accepted, Buffers{}), peer
}

// TestADirectConnectionCarriesEveryByte, whatever the sizes, also when writes are taken in parts.
func TestADirectConnectionCarriesEveryByte(t *testing.T) {
	own, peer := directPair(t)
	sent := make([]byte, 1<<20)
	_, _ = rand.NewChaCha8([32]byte{}).Read(sent)
	go func() {
		_, _ = io.CopyN(peer, peer, int64(len(sent)))
		_ = peer.CloseWrite()
	}()
	go func() {
		random := rand.New(rand.NewPCG(1, 2))
		for rest := sent; len(rest) > 0; {
			size := min(len(rest), random.IntN(directMax*5/4))
			if n, err := own.Write(rest[:size]); n != size || err != nil {
				t.Errorf("%d of %d bytes: %v", n, size, err)
			}
			rest = rest[size:]
		}
	}()
	if got, err := io.ReadAll(own); err != nil || !bytes.Equal(got, sent) {
		t.Errorf("%d of %d bytes, or others: %v", len(got), len(sent), err)
	}
}

// TestADirectConnectionFailsLikeAnother: sessions tell deadlines, their own Close and lost clients apart.
func TestADirectConnectionFailsLikeAnother(t *testing.T) {
	read := func(c net.Conn) (int, error) { return c.Read(make([]byte, 10)) }
	write := func(c net.Conn) (all int, err error) {
		for n := 0; err == nil; all += n {
			n, err = c.Write(make([]byte, directMax))
		}
		return all, err
	}
	for op, do := range map[string]func(net.Conn) (int, error){"read": read, "write": write} {
		for want, end := range map[error]func(own net.Conn, peer *net.TCPConn){
			os.ErrDeadlineExceeded: func(own net.Conn, _ *net.TCPConn) { _ = own.SetDeadline(time.Now().Add(20 * time.Millisecond)) },
			net.ErrClosed:          func(own net.Conn, _ *net.TCPConn) { time.AfterFunc(20*time.Millisecond, func() { _ = own.Close() }) },
			syscall.ECONNRESET:     func(_ net.Conn, peer *net.TCPConn) { _, _ = peer.SetLinger(0), peer.Close() },
		} {
			own, peer := directPair(t)
			end(own, peer)
			n, err := do(own)
			if failed, _ := errors.AsType[*net.OpError](err); !errors.Is(err, want) || failed.Op != op || failed.Timeout() != os.IsTimeout(want) {
				t.Errorf("%s: %v, want %v", op, err, want)
			}
			if _ = own.Close(); os.IsTimeout(want) {
				if got, _ := io.Copy(io.Discard, peer); got != int64(n) {
					t.Errorf("%s: %d bytes are said to be written, and %d arrive", op, n, got)
				}
			}
		}
	}
}
