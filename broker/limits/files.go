package limits

import (
	"net"
	"slices"
	"syscall"
)

// FilesKept is how many of the files that the process may open are kept for its data, whoever connects. 0: nobody knows how many it may open.
func FilesKept() int { return int(min(OpenFilesMax()/filesPart, filesMost)) }

// filesPart is which part of all files is kept, filesMost how many are enough.
const (
	filesPart = 3
	filesMost = 1200
)

// TakesKept reports whether a connection has taken one of these files. The system numbers them from the lowest number on that is free.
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

// sparedPart is which part of the kept files a Sparing listener may take.
const sparedPart = 8

// Sparing is a listener for other nodes. They have to get in when clients have taken all they may, so its connections may take some of the kept
// files. Who comes beyond that is hung up on. Accept is for one goroutine.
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
