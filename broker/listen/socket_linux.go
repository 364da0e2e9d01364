package listen

import (
	"errors"
	"net"
	"syscall"

	"golang.org/x/sys/unix"
)

// HungUp reports whether the peer has closed a connection, even if some of its data is still unread. It returns false for a connection without a socket.
func HungUp(conn net.Conn) (closed bool) {
	withSocket(conn, func(fd uintptr) {
		asked := []unix.PollFd{{Fd: int32(fd), Events: unix.POLLRDHUP}}
		for err := error(unix.EINTR); errors.Is(err, unix.EINTR); {
			_, err = unix.Poll(asked, 0)
		}
		closed = asked[0].Revents != 0
	})
	return closed
}

// Unread is how many bytes have arrived on a connection and wait to be read; 0 without a socket.
func Unread(conn net.Conn) (bytes int) {
	withSocket(conn, func(fd uintptr) { bytes, _ = unix.IoctlGetInt(int(fd), unix.SIOCINQ) })
	return bytes
}

// QuickAck has TCP acknowledge what has arrived on a connection now, and further input without delay, until this end answers again.
func QuickAck(conn net.Conn) {
	withSocket(conn, func(fd uintptr) { _ = unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_QUICKACK, 1) }) // it only saves time
}

// withSocket calls do with a connection's socket, if it has an open one. Wrappers are unwrapped through their NetConn method.
func withSocket(conn net.Conn, do func(fd uintptr)) {
	switch c := conn.(type) {
	case interface{ NetConn() net.Conn }:
		withSocket(c.NetConn(), do)
	case syscall.Conn:
		if raw, err := c.SyscallConn(); err == nil {
			_ = raw.Control(do) // it fails if this end has closed
		}
	}
}
