// Package cached caches the answers of another back end.
//
//  1. Backend.Login returns the account cached for the same credentials, or asks the other back end.
//  2. The account's Check does the same for permissions.
//
// An answer is valid for the TTL, counted from when it was requested. A failure to answer is not cached.
package cached

import (
	"context"
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"errors"
	"fmt"
	"net"
	"sync"
	"time"

	lru "github.com/hashicorp/golang-lru/v2/simplelru"

	"github.com/warrenmq/warren/broker/auth"
)

// Backend caches the answers of another back end. It is safe for concurrent use.
type Backend struct {
	auth.Backend
	ttl      time.Duration
	refusals bool
	key      []byte
	now      func() time.Time

	mu      sync.Mutex
	answers *lru.LRU[question, answer]
	round   int // number of calls of Forget
}

// question is the cache key: a login alone, or a login and a permission check.
type question struct {
	login   [sha256.Size]byte
	isCheck bool // the Question about a vhost without a name is empty too
	auth.Question
}

type answer struct {
	account *auth.Account
	err     error
	until   time.Time
}

// size is the capacity of the LRU cache.
const size = 65536

// New returns a back end that caches the answers of b for ttl, denials only if refusals is set.
func New(b auth.Backend, ttl time.Duration, refusals bool) *Backend {
	c := &Backend{Backend: b, ttl: ttl, refusals: refusals, key: make([]byte, sha256.Size), now: time.Now}
	rand.Read(c.key)
	c.answers, _ = lru.NewLRU[question, answer](size, nil) // the size is valid
	return c
}

// Forget empties the cache.
func (b *Backend) Forget() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.answers.Purge()
	b.round++
}

// Login implements auth.Backend.
func (b *Backend) Login(ctx context.Context, c *auth.Credentials) (*auth.Account, error) {
	q := question{login: b.digest(c)}
	return b.get(q, func() (*auth.Account, error) {
		account, err := b.Backend.Login(ctx, c)
		if err != nil {
			return nil, err
		}
		return b.wrap(q, account), nil
	})
}

// wrap returns an account whose answers are cached.
func (b *Backend) wrap(q question, account *auth.Account) *auth.Account {
	if account.AtOnce {
		return account
	}
	remembering := *account
	remembering.Check = func(ctx context.Context, asked auth.Question) error {
		one := question{q.login, true, asked}
		_, err := b.get(one, func() (*auth.Account, error) { return nil, account.Check(ctx, asked) })
		return err
	}
	return &remembering
}

func (b *Backend) get(q question, ask func() (*auth.Account, error)) (*auth.Account, error) {
	b.mu.Lock()
	a, known := b.answers.Get(q)
	round := b.round
	b.mu.Unlock()
	if known && b.now().Before(a.until) {
		return a.account, a.err
	}
	a = answer{until: b.now().Add(b.ttl)}
	a.account, a.err = ask()
	if a.account != nil && !a.account.Expires.IsZero() && a.account.Expires.Before(a.until) {
		a.until = a.account.Expires
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	if round != b.round {
		return a.account, a.err // requested before Forget, so not cached
	}
	if a.err == nil || b.refusals && errors.Is(a.err, auth.ErrRefused) {
		b.answers.Add(q, a)
	} else {
		b.answers.Remove(q)
	}
	return a.account, a.err
}

// digest identifies credentials without keeping the password.
func (b *Backend) digest(c *auth.Credentials) (sum [sha256.Size]byte) {
	host := ""
	if tcp, is := c.Peer.(*net.TCPAddr); is {
		host = tcp.IP.String()
	}
	h := hmac.New(sha256.New, b.key)
	_, _ = fmt.Fprintf(h, "%q %q %t %t %q %q %q", c.User, string(c.Password), c.Vouched, c.Authenticated, c.Tags, c.VHost, host)
	copy(sum[:], h.Sum(nil))
	return sum
}
