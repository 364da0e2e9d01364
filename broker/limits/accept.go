package limits

import (
	"errors"
	"net"
	"syscall"
	"time"
)

// AcceptPause is how long a listener rests when the system has no files or memory for a connection.
const AcceptPause = 50 * time.Millisecond

// Accept returns the next connection, and waits while the system refuses to. The servers of net/http and gRPC stop for good at most such
// errors, ENOMEM and ENOBUFS among them.
func Accept(l net.Listener) (net.Conn, error) {
	for {
		conn, err := l.Accept()
		if _, refused := errors.AsType[syscall.Errno](err); !refused {
			return conn, err
		}
		time.Sleep(AcceptPause)
	}
}
