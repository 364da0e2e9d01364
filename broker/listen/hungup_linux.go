package listen

import (
	"errors"
	"net"
	"syscall"

	"golang.org/x/sys/unix"
)

// HungUp tells whether the other end has closed a connection, though not everything that it has sent may be read yet. A connection that wraps
// another says which by a method NetConn. Without a socket the answer is no.
func HungUp(conn net.Conn) (closed bool) {
	if outer, wraps := conn.(interface{ NetConn() net.Conn }); wraps {
		return HungUp(outer.NetConn())
	}
	socket, is := conn.(syscall.Conn)
	if !is {
		return false
	}
	raw, err := socket.SyscallConn()
	if err != nil {
		return false
	}
	_ = raw.Control(func(fd uintptr) { // it fails if this end has closed
		asked := []unix.PollFd{{Fd: int32(fd), Events: unix.POLLRDHUP}}
		for err = unix.EINTR; errors.Is(err, unix.EINTR); {
			_, err = unix.Poll(asked, 0)
		}
		closed = asked[0].Revents != 0
	})
	return closed
}
