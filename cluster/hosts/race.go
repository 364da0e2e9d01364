package hosts

import (
	"context"
	"errors"
	"net"
	"syscall"
	"time"
)

// headStart is how long an address is tried before the next one is tried too (RFC 8305). A host's first address may be silent for good, as
// when a firewall passes IPv4 and drops IPv6.
const headStart = 100 * time.Millisecond

// outcome is the result of connecting to one address.
type outcome struct {
	conn net.Conn
	err  error
}

// race connects to the addresses in their order, and returns the first connection that is made. If there is none, a refusal is reported
// before any other error: it shows that the host is up.
func (b *dnsCache) race(ctx context.Context, network string, ips []string, port string) (net.Conn, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	outcomes := make(chan outcome, len(ips))
	var failed error
	for pending := 0; pending+len(ips) > 0; {
		var next <-chan time.Time
		if len(ips) > 0 {
			go func(address string) {
				conn, err := b.dial(ctx, network, address)
				outcomes <- outcome{conn, err}
			}(net.JoinHostPort(ips[0], port))
			ips, pending, next = ips[1:], pending+1, time.After(headStart)
		}
		select {
		case <-next:
		case o := <-outcomes:
			if pending--; o.err == nil {
				go closeLosers(outcomes, pending)
				return o.conn, nil
			}
			if failed == nil || errors.Is(o.err, syscall.ECONNREFUSED) {
				failed = o.err
			}
		}
	}
	return nil, failed
}

// closeLosers closes connections that were made before their attempts could be cancelled.
func closeLosers(outcomes <-chan outcome, pending int) {
	for range pending {
		if o := <-outcomes; o.err == nil {
			_ = o.conn.Close() // nothing was sent
		}
	}
}
