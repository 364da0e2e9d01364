package auth

import (
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"encoding/binary"
	"sync"
	"time"

	"golang.org/x/sync/singleflight"

	"github.com/warrenmq/warren/broker/topology"
)

// cache keeps the outcome of recent login attempts, so that thousands of reconnects do not each pay for a deliberately expensive hash. It
// holds keyed digests, never a password.
type cache struct {
	once           sync.Once
	key            []byte
	right, wrong   memory // passwords of users in the Catalog
	fits           knownPasswords
	passed, failed memory // logins through any back end
	hashing        singleflight.Group
}

type digestSum [sha256.Size]byte

const (
	cacheTime = 5 * time.Minute
	cacheSize = 4096 // a full cache is cleared
)

// decoy returns the algorithm whose timing is imitated for an unknown user: that of an existing user, picked by the name, so that neither
// one attempt nor many reveal which users exist.
func (c *cache) decoy(catalog *topology.Catalog, name string) (algorithm string) {
	count := uint64(0)
	catalog.Users(func(*topology.User) bool { count++; return true })
	if count == 0 {
		return SHA256
	}
	sum := c.sum(name)
	left := binary.BigEndian.Uint64(sum[:]) % count
	catalog.Users(func(u *topology.User) bool {
		algorithm = u.Algorithm
		left--
		return left != ^uint64(0)
	})
	return algorithm
}

// sum returns an HMAC under a random key of this cache.
func (c *cache) sum(words ...string) digestSum {
	c.once.Do(func() {
		c.key = make([]byte, sha256.Size)
		rand.Read(c.key)
	})
	h := hmac.New(sha256.New, c.key)
	for _, word := range words {
		h.Write(binary.BigEndian.AppendUint64(nil, uint64(len(word))))
		h.Write([]byte(word))
	}
	return digestSum(h.Sum(nil))
}

// digests is a bounded map keyed by digest.
type digests[V any] struct {
	mu    sync.Mutex
	known map[digestSum]V
}

func (m *digests[V]) get(d digestSum) (value V, known bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	value, known = m.known[d]
	return value, known
}

func (m *digests[V]) add(d digestSum, value V) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.known == nil || len(m.known) >= cacheSize {
		m.known = map[digestSum]V{}
	}
	m.known[d] = value
}

// memory is a set of digests, each with the time at which it was added.
type memory struct{ digests[time.Time] }

func (m *memory) has(d digestSum, now time.Time) bool {
	since, known := m.get(d)
	return known && now.Sub(since) < cacheTime
}

// knownPasswords maps a user record to the digest of its password, once that has been verified. Any other password is then wrong and needs no hashing.
type knownPasswords struct{ digests[digestSum] }

// another reports whether the record's password is known and differs from tried.
func (f *knownPasswords) another(record, tried digestSum) bool {
	fits, known := f.get(record)
	return known && fits != tried
}
