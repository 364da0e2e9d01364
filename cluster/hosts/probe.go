package hosts

import (
	"context"
	"errors"
	"fmt"
	"os"
	"syscall"
	"time"
)

// hangUpTime is how long Probe waits for the other end to hang up.
const hangUpTime = 200 * time.Millisecond

// Probe returns nil if a server waits for its client's first bytes at an address. A connection that ends before them counts as refused
// (syscall.ECONNREFUSED): a proxy in front of the server, as in a service mesh, accepts it first, and hangs up when it is refused itself.
func Probe(ctx context.Context, address string, timeout time.Duration) error {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	conn, err := Dial(ctx, "tcp", address)
	if err != nil {
		return err
	}
	defer conn.Close()
	if err := conn.SetReadDeadline(time.Now().Add(hangUpTime)); err != nil {
		return err
	}
	if _, err := conn.Read(make([]byte, 1)); err != nil && !errors.Is(err, os.ErrDeadlineExceeded) {
		return fmt.Errorf("%s hangs up: %w", address, syscall.ECONNREFUSED)
	}
	return nil
}

// Listens reports whether anything accepts a connection at an address within a second. That may be a proxy without a server.
func Listens(address string) bool {
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	conn, err := Dial(ctx, "tcp", address)
	if err == nil {
		_ = conn.Close() // nothing was sent
	}
	return err == nil
}
