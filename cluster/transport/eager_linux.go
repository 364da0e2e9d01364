package transport

import (
	"syscall"

	"golang.org/x/sys/unix"
)

// rtoMax caps TCP's retransmission timeout, in milliseconds. It is the lowest value that Linux accepts (since 6.15).
const rtoMax = 1000

// unsentMost is how many unsent bytes may wait in a socket. Heartbeats cannot overtake them, and Linux would buffer megabytes.
const unsentMost = 64 << 10

// eager makes TCP retransmit sooner. TCP doubles its timeout with every loss, so after a second or two of a bad link, recovery would take
// as long again. Options that the kernel lacks are ignored. conn is a connection, or a listener, whose connections inherit the options.
func eager(conn any) {
	socket, ok := conn.(syscall.Conn)
	if !ok {
		return
	}
	raw, err := socket.SyscallConn()
	if err != nil {
		return
	}
	_ = raw.Control(func(fd uintptr) {
		_ = unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_RTO_MAX_MS, rtoMax)
		_ = unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_THIN_LINEAR_TIMEOUTS, 1)
		_ = unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_NOTSENT_LOWAT, unsentMost)
	})
}
