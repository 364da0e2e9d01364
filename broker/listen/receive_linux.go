package listen

import (
	"sync/atomic"
	"unsafe"

	"golang.org/x/sys/unix"
)

const (
	// receiveFirst is the size with which Linux begins a receive buffer. Only what is beyond it is taken from the pool.
	receiveFirst = 128 << 10
	// A buffer may grow while the pool has growthFactor times what it has grown by, and growthLeast more: about the kernel's next step.
	growthFactor = 2
	growthLeast  = 2 << 20
	// measureEvery is how many bytes are read between two looks at the size.
	measureEvery = 4 << 10
)

// receiveBuffer keeps a socket's receive buffer within a pool. The kernel enlarges the buffer during reads, and has no upper bound for a
// single socket, so the size is locked while the pool has no room. It is never reduced: the kernel would drop what the client was invited to send.
type receiveBuffer struct {
	pool  Pool         // nil: there is no bound
	grown atomic.Int32 // what it holds of the pool

	// owner: the goroutine that reads
	unmeasured int16 // bytes that were read since measure
	locked     bool
}

// wantsToggle reports, before a read, whether toggle is to be called.
func (b *receiveBuffer) wantsToggle() bool {
	return b.pool != nil && b.locked != (b.pool.Left() < growthFactor*int(b.grown.Load())+growthLeast)
}

// toggle locks or unlocks the size. Before Linux 5.14 the only lock is to set it, for good, and to twice net.core.rmem_max at most.
func (b *receiveBuffer) toggle(fd uintptr) {
	flags := 0
	if b.locked = !b.locked; b.locked {
		flags = unix.SOCK_RCVBUF_LOCK
	}
	if unix.SetsockoptInt(int(fd), unix.SOL_SOCKET, unix.SO_BUF_LOCK, flags) != nil && b.locked {
		_ = unix.SetsockoptInt(int(fd), unix.SOL_SOCKET, unix.SO_RCVBUF, int(receiveSize(fd)/2)) // the kernel doubles it
	}
}

// wantsMeasure counts a read, and reports whether measure is to be called.
func (b *receiveBuffer) wantsMeasure(read int) bool {
	b.unmeasured = min(b.unmeasured+int16(min(read, measureEvery)), measureEvery)
	return b.pool != nil && b.unmeasured == measureEvery
}

// measure takes the buffer's growth from the pool.
func (b *receiveBuffer) measure(fd uintptr) {
	b.unmeasured = 0
	b.hold(max(receiveSize(fd)-receiveFirst, 0))
}

func (b *receiveBuffer) hold(grown int32) {
	if grown != b.grown.Load() {
		b.pool.Add(int(grown - b.grown.Swap(grown)))
	}
}

// receiveSize returns the size of a socket's receive buffer; 0 if it is unknown. Like the short reads, it does not notify the scheduler.
func receiveSize(fd uintptr) (size int32) {
	length := uint32(unsafe.Sizeof(size))
	_, _, _ = unix.RawSyscall6(unix.SYS_GETSOCKOPT, fd, unix.SOL_SOCKET, unix.SO_RCVBUF, uintptr(unsafe.Pointer(&size)), uintptr(unsafe.Pointer(&length)), 0) //nolint:gosec // both outlive the call
	return size
}
