package limits

import (
	"errors"
	"net"
	"syscall"
	"time"
)

// AcceptPause is how long a listener waits when the system has no file descriptors or memory for a connection.
const AcceptPause = 50 * time.Millisecond

// Accept returns the next connection, retrying while the system call fails. The servers of net/http and gRPC stop permanently on most such
// errors, including ENOMEM and ENOBUFS.
func Accept(l net.Listener) (net.Conn, error) {
	for {
		conn, err := l.Accept()
		if _, refused := errors.AsType[syscall.Errno](err); !refused {
			return conn, err
		}
		time.Sleep(AcceptPause)
	}
}
