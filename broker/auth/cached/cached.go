// Package cached owns the memory of what another back end has answered.
//
//  1. Backend.Login gives the account that the other gave for the same credentials a while ago, or asks it.
//  2. The account's Check does the same for what somebody may do.
//
// An answer counts for TTL from when it came, and no longer. That there was no answer is not remembered.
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

// Backend remembers what another back end answers. It is safe for concurrent use.
type Backend struct {
	auth.Backend
	ttl      time.Duration
	refusals bool
	key      []byte
	now      func() time.Time

	mu      sync.Mutex
	answers *lru.LRU[question, answer]
	round   int // how often everything was forgotten
}

// question is a login, or with more in it what somebody may do.
type question struct {
	login [sha256.Size]byte
	auth.Question
}

type answer struct {
	account *auth.Account
	err     error
	until   time.Time
}

// size bounds the memory; what was not used for longest is forgotten first.
const size = 65536

// New remembers what b answers for ttl; a no only if refusals says so.
func New(b auth.Backend, ttl time.Duration, refusals bool) *Backend {
	c := &Backend{Backend: b, ttl: ttl, refusals: refusals, key: make([]byte, sha256.Size), now: time.Now}
	rand.Read(c.key)
	c.answers, _ = lru.NewLRU[question, answer](size, nil) // the size is right
	return c
}

// Forget has the other back end asked anew about everything.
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

// wrap returns an account whose answers are remembered.
func (b *Backend) wrap(q question, account *auth.Account) *auth.Account {
	if account.AtOnce {
		return account
	}
	remembering := *account
	remembering.Check = func(ctx context.Context, asked auth.Question) error {
		one := question{q.login, asked}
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
		return a.account, a.err // it was asked before
	}
	if a.err == nil || b.refusals && errors.Is(a.err, auth.ErrRefused) {
		b.answers.Add(q, a)
	} else {
		b.answers.Remove(q)
	}
	return a.account, a.err
}

// digest tells credentials from others, without holding the password.
func (b *Backend) digest(c *auth.Credentials) (sum [sha256.Size]byte) {
	host := ""
	if tcp, is := c.Peer.(*net.TCPAddr); is {
		host = tcp.IP.String()
	}
	h := hmac.New(sha256.New, b.key)
	_, _ = fmt.Fprintf(h, "%q %q %t %q %q", c.User, string(c.Password), c.Vouched, c.VHost, host)
	copy(sum[:], h.Sum(nil))
	return sum
}
