package limits

import (
	"net"
	"slices"
	"syscall"
)

// FilesKept returns how many file descriptors are reserved for the data store, however many clients connect. 0: the descriptor limit is unknown.
func FilesKept() int { return int(min(OpenFilesMax()/filesPart, filesMost)) }

// The reserve is the descriptor limit divided by filesPart, and at most filesMost.
const (
	filesPart = 3
	filesMost = 1200
)

// TakesKept reports whether a connection uses a reserved descriptor. It relies on the system allocating the lowest free number.
func TakesKept(conn any) bool {
	socket, is := conn.(syscall.Conn)
	if !is {
		return false
	}
	raw, err := socket.SyscallConn()
	if err != nil {
		return false
	}
	takes, most := false, OpenFilesMax()
	err = raw.Control(func(fd uintptr) { takes = most > 0 && uint64(fd) >= most-uint64(FilesKept()) })
	return err == nil && takes
}

// sparedPart is the divisor for the share of reserved descriptors that a Sparing listener may use.
const sparedPart = 8

// Sparing is a listener for other nodes. They must be able to connect when clients have used up their descriptors, so its connections may
// use some of the reserved ones. Further connections are closed. Accept must be called from one goroutine.
type Sparing struct {
	*net.TCPListener
	took []net.Conn
}

// Accept implements net.Listener.
func (l *Sparing) Accept() (net.Conn, error) {
	for {
		conn, err := Accept(l.TCPListener)
		if err != nil || !TakesKept(conn) {
			return conn, err
		}
		l.took = slices.DeleteFunc(l.took, func(c net.Conn) bool { return !TakesKept(c) }) // it is closed
		if len(l.took) < FilesKept()/sparedPart {
			l.took = append(l.took, conn)
			return conn, nil
		}
		_ = conn.Close()
	}
}
