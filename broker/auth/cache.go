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

// cache remembers, for a while, what somebody tried and whether it was right, so that thousands of reconnects do not pay for
// a hash that is dear by design. It holds keyed digests, never a password.
type cache struct {
	once           sync.Once
	key            []byte
	right, wrong   memory // passwords of users in the Catalog
	fits           fitting
	passed, failed memory // logins, whoever was asked
	hashing        singleflight.Group
}

type digestSum [sha256.Size]byte

const (
	cacheTime = 5 * time.Minute
	cacheSize = 4096 // then it is emptied
)

// decoy is the algorithm whose time the login of a user that there is not takes: that of one of the users, picked by the
// name, so that neither one try nor many tell which users there are.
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

// sum is a hash that nobody outside can compute.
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

// digests is something about each of some digests.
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

// memory is digests, each with the time at which it was noted.
type memory struct{ digests[time.Time] }

func (m *memory) has(d digestSum, now time.Time) bool {
	since, known := m.get(d)
	return known && now.Sub(since) < cacheTime
}

// fitting is the password that fits a record, for records of which somebody has had it: another one does not, and needs no hash.
type fitting struct{ digests[digestSum] }

// another reports whether what was tried is not what is known to fit.
func (f *fitting) another(record, tried digestSum) bool {
	fits, known := f.get(record)
	return known && fits != tried
}
