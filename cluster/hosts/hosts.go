// Package hosts owns the addresses of the host names that nodes connect to. A connection attempt has a second or two, and the DNS may take
// longer, or be down. So a lookup outlives the attempt that began it, and its result is used while the next lookup is late or fails.
package hosts

import (
	"cmp"
	"context"
	"errors"
	"net"
	"net/netip"
	"slices"
	"sync"
	"time"
)

const (
	// freshTime is how long an attempt waits for a lookup if it has cached addresses.
	freshTime = 250 * time.Millisecond
	// lookupTime bounds a lookup: a resolver waits five seconds for each silent name server, for each search domain.
	lookupTime = time.Minute
)

// dnsCache caches addresses. It is safe for concurrent use.
type dnsCache struct {
	lookup func(ctx context.Context, host string) ([]string, error)
	dial   func(ctx context.Context, network, address string) (net.Conn, error)

	mu    sync.Mutex // guards what follows, and the entries
	hosts map[string]*entry
}

// entry is the cached state of a host name.
type entry struct {
	addresses []string
	seen      []string      // see Seen; one for each call
	err       error         // of the last lookup
	looking   chan struct{} // closed when the running lookup ends; nil: none runs
}

var system = &dnsCache{lookup: net.DefaultResolver.LookupHost, dial: new(net.Dialer).DialContext, hosts: map[string]*entry{}}

// Dial connects to the first address of a host that answers. Its errors are those of net.Dial.
func Dial(ctx context.Context, network, address string) (net.Conn, error) {
	return system.connect(ctx, network, address)
}

// Seen adds an IP address to those of the host in address, until forget is called. It is tried after those from the DNS, which may be outdated.
func Seen(address string, ip netip.Addr) (forget func()) { return system.see(address, ip.String()) }

func (b *dnsCache) see(address, ip string) (forget func()) {
	host, _, _ := net.SplitHostPort(address) // one that is malformed is never looked up
	b.mu.Lock()
	defer b.mu.Unlock()
	e := b.entry(host)
	e.seen = append(e.seen, ip)
	return func() {
		b.mu.Lock()
		defer b.mu.Unlock()
		at := slices.Index(e.seen, ip)
		e.seen = slices.Delete(e.seen, at, at+1)
	}
}

// entry returns the entry of a host, with b.mu held.
func (b *dnsCache) entry(host string) *entry {
	if b.hosts[host] == nil {
		b.hosts[host] = &entry{}
	}
	return b.hosts[host]
}

// known returns the addresses to try, in their order.
func (e *entry) known() []string {
	list := slices.Clone(e.addresses)
	for _, ip := range slices.Backward(e.seen) {
		if !slices.Contains(list, ip) {
			list = append(list, ip)
		}
	}
	return list
}

func (b *dnsCache) connect(ctx context.Context, network, address string) (net.Conn, error) {
	host, port, _ := net.SplitHostPort(address) // the dialer reports a malformed address
	if _, err := netip.ParseAddr(host); err == nil || host == "" {
		return b.dial(ctx, network, address)
	}
	ips, err := b.resolve(ctx, host)
	if err != nil {
		return nil, &net.OpError{Op: "dial", Net: network, Err: err}
	}
	return b.race(ctx, network, ips, port)
}

// resolve returns the addresses of a host, or why there are none.
func (b *dnsCache) resolve(ctx context.Context, host string) ([]string, error) {
	e, over, late := b.startLookup(ctx, host)
	select {
	case <-over:
	case <-late:
	case <-ctx.Done():
		return nil, unanswered(host, ctx.Err())
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	if ips := e.known(); len(ips) > 0 {
		return ips, nil
	}
	return nil, cmp.Or(e.err, unanswered(host, nil)) // an address that was seen may have been forgotten meanwhile
}

func unanswered(host string, cause error) error {
	return &net.DNSError{Err: "the DNS has not answered yet", Name: host, IsTimeout: true, UnwrapErr: cause}
}

// startLookup begins a lookup, unless one is running. late is nil if there are no cached addresses to fall back on.
func (b *dnsCache) startLookup(ctx context.Context, host string) (e *entry, over <-chan struct{}, late <-chan time.Time) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if e = b.entry(host); e.looking == nil {
		e.looking = make(chan struct{})
		go b.renew(context.WithoutCancel(ctx), host, e)
	}
	if len(e.known()) > 0 {
		late = time.After(freshTime)
	}
	return e, e.looking, late
}

// renew looks a host up. Only an answer replaces the cached addresses, including the answer that there is no such host.
func (b *dnsCache) renew(ctx context.Context, host string, e *entry) {
	ctx, cancel := context.WithTimeout(ctx, lookupTime)
	defer cancel()
	addresses, err := b.lookup(ctx, host)
	b.mu.Lock()
	defer b.mu.Unlock()
	var said *net.DNSError
	if err == nil || errors.As(err, &said) && said.IsNotFound {
		e.addresses = addresses
	}
	close(e.looking)
	e.err, e.looking = err, nil
}
