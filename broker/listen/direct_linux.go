package listen

import (
	"cmp"
	"errors"
	"io"
	"net"
	"os"
	"syscall"
	"unsafe"

	"golang.org/x/sys/unix"
)

// directMax is the largest buffer that is read or written directly. Larger ones belong to a busy connection, and take long to copy.
const directMax = 16 << 10

// Bounded bounds the kernel's buffers of a TCP connection, until it is closed. Other connections are returned as they are.
func Bounded(conn net.Conn, bounds Buffers) net.Conn { return tune(conn, bounds, 0) }

// Direct is Bounded, and makes short reads and writes without notifying Go's scheduler. They never block, and the notification wakes the
// runtime's monitor thread, which at low rates takes a quarter of the processor time. The race detector does not see the order that they give.
func Direct(conn net.Conn, bounds Buffers) net.Conn { return tune(conn, bounds, directMax) }

func tune(conn net.Conn, bounds Buffers, direct int32) net.Conn {
	tcp, is := conn.(*net.TCPConn)
	if !is {
		return conn
	}
	raw, err := tcp.SyscallConn()
	if err != nil {
		return conn
	}
	if bounds.Unsent > 0 {
		_ = raw.Control(func(fd uintptr) {
			_ = unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_NOTSENT_LOWAT, bounds.Unsent) // a sandbox may lack it
		})
	}
	return &directConn{TCPConn: tcp, raw: raw, direct: direct, receive: receiveBuffer{pool: bounds.Receive}}
}

type directConn struct {
	*net.TCPConn
	raw     syscall.RawConn
	receive receiveBuffer
	direct  int32 // the largest buffer that is read or written directly
}

// transfer is the state of one read or write.
type transfer struct {
	data  []byte
	done  int
	errno syscall.Errno
}

// try makes one system call for the rest of the data. It returns false if the socket is not ready.
func (t *transfer) try(call, fd uintptr) (ready bool) {
	for t.errno = syscall.EINTR; t.errno == syscall.EINTR; {
		var n uintptr
		n, _, t.errno = syscall.RawSyscall(call, fd, uintptr(unsafe.Pointer(&t.data[t.done])), uintptr(len(t.data)-t.done)) //nolint:gosec // within data
		if t.errno == 0 {
			t.done += int(n)
		}
	}
	return t.errno != syscall.EAGAIN
}

func (t *transfer) read(fd uintptr) (over bool) { return t.try(syscall.SYS_READ, fd) }

func (t *transfer) write(fd uintptr) (over bool) {
	for t.try(syscall.SYS_WRITE, fd) {
		if t.errno != 0 || t.done == len(t.data) {
			return true
		}
	}
	return false
}

// Read implements net.Conn.
func (c *directConn) Read(b []byte) (int, error) {
	if c.receive.wantsToggle() {
		_ = c.raw.Control(c.receive.toggle) // it fails if this end has closed, and so does the read
	}
	n, err := c.read(b)
	if c.receive.wantsMeasure(n) {
		_ = c.raw.Control(c.receive.measure)
	}
	return n, err
}

func (c *directConn) read(b []byte) (int, error) {
	if len(b) == 0 || len(b) > int(c.direct) {
		return c.TCPConn.Read(b)
	}
	t := &transfer{data: b}
	if err := c.raw.Read(t.read); err != nil || t.errno != 0 {
		return 0, c.failure("read", err, t.errno)
	}
	if t.done == 0 {
		return 0, io.EOF
	}
	return t.done, nil
}

// Write implements net.Conn.
func (c *directConn) Write(b []byte) (int, error) {
	if len(b) == 0 || len(b) > int(c.direct) {
		return c.TCPConn.Write(b)
	}
	t := &transfer{data: b}
	if err := c.raw.Write(t.write); err != nil || t.errno != 0 {
		return t.done, c.failure("write", err, t.errno)
	}
	return t.done, nil
}

// Close implements net.Conn.
func (c *directConn) Close() error {
	defer c.receive.hold(0) // Close waits for a measurement that is under way
	return c.TCPConn.Close()
}

// failure returns the error that net.TCPConn would: that of waiting, or else that of the system call.
func (c *directConn) failure(op string, waiting error, errno syscall.Errno) error {
	cause := os.NewSyscallError(op, errno)
	if waiting != nil {
		cause = cmp.Or(errors.Unwrap(waiting), waiting)
	}
	return &net.OpError{Op: op, Net: "tcp", Source: c.LocalAddr(), Addr: c.RemoteAddr(), Err: cause}
}
