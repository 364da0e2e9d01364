package listen

import (
	"context"
	"hash/maphash"
	"net"
	"sync"
	"time"
)

// A TLS handshake costs processor time before any login, so no user or vhost limit applies to it. Handshakes whose connections are used are
// never slowed, however many clients reconnect at the same time. Those that fail, or whose connections end unused, fill a leaky bucket for
// their address; while it overflows, new handshakes from that address wait. None is rejected, since other clients may share the address.
const (
	unusedEvery = 20 * time.Millisecond // the steady rate
	unusedBurst = time.Second           // burst allowance, as time at that rate
	unusedWait  = time.Second           // the longest that a handshake waits
	// unusedBuckets bounds the memory. Addresses are hashed to buckets.
	unusedBuckets = 1024
)

// handshakeLimiter holds the buckets of a listener. It is safe for concurrent use.
type handshakeLimiter struct {
	seed  maphash.Seed
	mu    sync.Mutex
	empty [unusedBuckets]time.Time // when each bucket will be empty
}

func newHandshakeLimiter() *handshakeLimiter { return &handshakeLimiter{seed: maphash.MakeSeed()} }

func (u *handshakeLimiter) bucket(peer net.Addr) *time.Time {
	host, _, _ := net.SplitHostPort(peer.String()) // addresses without a port share a bucket
	return &u.empty[maphash.String(u.seed, host)%unusedBuckets]
}

// count records a wasted handshake.
func (u *handshakeLimiter) count(peer net.Addr) {
	empty := u.bucket(peer)
	u.mu.Lock()
	defer u.mu.Unlock()
	*empty = time.Now().Add(min(max(time.Until(*empty), 0)+unusedEvery, unusedBurst+unusedWait))
}

// wait delays a handshake while the bucket of its address overflows, and reports whether it did.
func (u *handshakeLimiter) wait(ctx context.Context, peer net.Addr) bool {
	empty := u.bucket(peer)
	u.mu.Lock()
	level := time.Until(*empty)
	u.mu.Unlock()
	if level <= unusedBurst {
		return false
	}
	select {
	case <-time.After(level - unusedBurst):
	case <-ctx.Done():
	}
	return true
}
