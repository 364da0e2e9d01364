package auth

import (
	"net"
	"sync"
	"time"

	lru "github.com/hashicorp/golang-lru/v2/simplelru"
)

// Limits are the allowed failed logins per minute. 0 is unlimited.
type Limits struct {
	// Address is the limit for one address, over all users. Loopback addresses are exempt.
	Address int
	// User is the limit for one user from one address. Logins without a name, such as by token, are exempt.
	User int
}

// throttle counts failed logins in leaky buckets: a client that has used up a minute's allowance is rejected without a check until its
// bucket has drained enough. The buckets are kept in a bounded LRU cache, ordered by last failure.
type throttle struct {
	mu      sync.Mutex
	limits  Limits
	buckets *lru.LRU[bucketKey, bucket]
}

type bucketKey struct{ address, user string }

// bucket is a failure count as of a point in time.
type bucket struct {
	level float64
	at    time.Time
}

// throttleSize is how many buckets are kept.
const throttleSize = 16384

// set changes the limits.
func (t *throttle) set(l Limits) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.limits = l
}

// full reports whether a client has failed too often.
func (t *throttle) full(peer net.Addr, user string, now time.Time) bool {
	address := hostOf(peer)
	t.mu.Lock()
	defer t.mu.Unlock()
	return user != "" && t.limits.User > 0 && t.level(bucketKey{address, user}, t.limits.User, now) > float64(t.limits.User-1) ||
		t.limits.Address > 0 && !loopback(peer) && t.level(bucketKey{address: address}, t.limits.Address, now) > float64(t.limits.Address-1)
}

// failed counts a failure.
func (t *throttle) failed(peer net.Addr, user string, now time.Time) {
	address := hostOf(peer)
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.buckets == nil {
		t.buckets, _ = lru.NewLRU[bucketKey, bucket](throttleSize, nil) // the size is valid
	}
	add := func(k bucketKey, limit int) {
		if limit > 0 {
			t.buckets.Add(k, bucket{t.level(k, limit, now) + 1, now})
		}
	}
	if user != "" {
		add(bucketKey{address, user}, t.limits.User)
	}
	add(bucketKey{address: address}, t.limits.Address)
}

// level returns a bucket's current level.
func (t *throttle) level(k bucketKey, limit int, now time.Time) float64 {
	if t.buckets == nil {
		return 0
	}
	b, ok := t.buckets.Peek(k)
	if !ok {
		return 0
	}
	return max(0, b.level-now.Sub(b.at).Minutes()*float64(limit))
}

func hostOf(peer net.Addr) string {
	if tcp, ok := peer.(*net.TCPAddr); ok {
		return tcp.IP.String()
	}
	if peer == nil {
		return ""
	}
	return peer.String()
}
