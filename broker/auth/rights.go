package auth

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/warrenmq/warren/broker/topology"
)

// defaultRemember is the default for Authority.Remember.
const defaultRemember = 15 * time.Second

// rights are a user's permissions according to back ends. A connection keeps a grant while the back end does not answer, so that a slow or
// unavailable back end does not stall working clients: the next use of a stale grant triggers a recheck in the background. A denial takes
// effect as soon as it arrives.
type rights struct {
	authority *Authority
	user      string
	keptTags  bool                    // the user's tags in the Catalog apply
	who, may  atomic.Pointer[Account] // the authenticating and the authorising account, often the same
	changes   atomic.Uint64
	since     time.Time

	mu     sync.Mutex
	grants map[Question]*grant
}

// grant is a cached positive answer: when it was requested, when it goes stale, and whether a recheck is in flight.
type grant struct {
	asked  time.Time
	until  time.Time
	asking bool
}

// grantsMax bounds the grants cached for a connection. A full cache is cleared.
const grantsMax = 4096

func newRights(a *Authority, who, may *Account) *rights {
	r := &rights{authority: a, user: who.Name, keptTags: who.kept || may.kept, since: time.Now(), grants: map[Question]*grant{}}
	r.who.Store(who)
	r.may.Store(may)
	return r
}

func (a *Authority) remember() time.Duration { return cmp.Or(max(a.Remember, 0), defaultRemember) }

// hasTag reports whether the user has one of the tags.
func (r *rights) hasTag(c *topology.Catalog, tags []string) bool {
	is := func(tag string) bool { return slices.Contains(tags, tag) }
	if slices.ContainsFunc(r.who.Load().Tags, is) || slices.ContainsFunc(r.may.Load().Tags, is) {
		return true
	}
	u := c.User(r.user)
	return r.keptTags && u != nil && u.HasTag(tags...)
}

// ask returns nil if the user may do something.
func (r *rights) ask(q Question) error {
	may := r.may.Load()
	if !may.AtOnce && r.remembers(may, q) {
		return nil
	}
	ctx, cancel := context.WithTimeout(context.Background(), r.authority.patience())
	defer cancel()
	began := time.Now()
	err := may.Check(ctx, q)
	switch {
	case err == nil && !may.AtOnce:
		r.note(q, began)
	case err != nil && !errors.Is(err, ErrRefused):
		r.authority.Logger.Warn().Err(err).Str("user", r.user).Str("vhost", q.VHost).Msg("a permission could not be checked, and is refused")
	}
	return err
}

func (r *rights) note(q Question, asked time.Time) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if len(r.grants) >= grantsMax {
		clear(r.grants)
	}
	r.grants[q] = &grant{asked: asked, until: time.Now().Add(r.authority.remember())}
}

// remembers reports whether a grant is cached. If it is stale, a recheck is started.
func (r *rights) remembers(may *Account, q Question) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	l := r.grants[q]
	if l == nil {
		return false
	}
	if !l.asking && r.authority.isStale(l) {
		l.asking = r.authority.inBackground(func(ctx context.Context) { _ = r.recheck(ctx, may, q) })
	}
	return true
}

// isStale reports whether a grant needs a recheck.
func (a *Authority) isStale(l *grant) bool {
	forgotten := a.forgotten.Load()
	return time.Now().After(l.until) || forgotten != nil && l.asked.Before(*forgotten)
}

// Forget invalidates cached answers: caching back ends drop theirs, and connections recheck each grant on its next use.
func (a *Authority) Forget() {
	for _, step := range slices.Concat(a.Chain, a.WebChain) {
		for _, b := range []Backend{step.Who, step.May} {
			if remembering, is := b.(interface{ Forget() }); is {
				remembering.Forget()
			}
		}
	}
	a.forgotten.Store(new(time.Now()))
}

// recheck asks again about a grant. A denial revokes it; without an answer it stays.
func (r *rights) recheck(ctx context.Context, may *Account, q Question) error {
	began := time.Now()
	err := may.Check(ctx, q)
	r.mu.Lock()
	defer r.mu.Unlock()
	switch l := r.grants[q]; {
	case errors.Is(err, ErrRefused):
		delete(r.grants, q)
		r.changes.Add(1)
	case l != nil:
		l.asking, l.asked, l.until = false, began, time.Now().Add(r.authority.remember())
	}
	if err != nil && !errors.Is(err, ErrRefused) && r.authority.shouldWarn() {
		r.authority.Logger.Warn().Err(err).Str("user", r.user).Str("vhost", q.VHost).Msg("permissions could not be checked again, and stay")
	}
	return err
}

// expires returns the earlier expiry of the two accounts; zero is never.
func (r *rights) expires() time.Time {
	who, may := r.who.Load().Expires, r.may.Load().Expires
	if may.IsZero() || !who.IsZero() && who.Before(may) {
		return who
	}
	return may
}

// renew switches to the accounts for a new secret and reports whether anything changed.
func (r *rights) renew(secret Secret) (changed bool, err error) {
	ctx, cancel := context.WithTimeout(context.Background(), r.authority.patience())
	defer cancel()
	who, may := r.who.Load(), r.may.Load()
	freshWho, err := r.renewed(ctx, who, secret)
	if err != nil {
		return false, err
	}
	freshMay := freshWho
	if who != may {
		if freshMay, err = r.renewed(ctx, may, secret); err != nil {
			return false, err
		}
	}
	if freshWho == who && freshMay == may {
		return false, nil
	}
	r.who.Store(freshWho)
	r.may.Store(freshMay)
	r.changes.Add(1)
	return true, nil
}

// renewed returns the account for a new secret, or have if that does not support renewal.
func (r *rights) renewed(ctx context.Context, have *Account, secret Secret) (*Account, error) {
	if have.Renew == nil {
		return have, nil
	}
	fresh, err := have.Renew(ctx, secret)
	if err == nil && fresh.Name != have.Name {
		err = errors.New("the new secret is another user's")
	}
	return fresh, err
}

// backgroundMax is how many background rechecks may run at a time; others are skipped until their next use.
const backgroundMax = 64

// inBackground runs do on another goroutine. It returns false if too many are running or the Authority is closed.
func (a *Authority) inBackground(do func(context.Context)) bool {
	a.backgroundMu.Lock()
	defer a.backgroundMu.Unlock()
	if a.closed || a.asking >= backgroundMax {
		return false
	}
	a.asking++
	work := a.backgroundContext()
	a.running.Go(func() {
		ctx, cancel := context.WithTimeout(work, a.patience())
		defer cancel()
		do(ctx)
		a.backgroundMu.Lock()
		a.asking--
		a.backgroundMu.Unlock()
	})
	return true
}

// backgroundContext returns the context of background queries. The caller holds backgroundMu.
func (a *Authority) backgroundContext() context.Context {
	if a.work == nil {
		a.work, a.stop = context.WithCancel(context.Background())
	}
	return a.work
}

// shouldWarn reports whether to log an unanswered background query. It limits the rate of these warnings, however many connections there are.
func (a *Authority) shouldWarn() bool {
	a.backgroundMu.Lock()
	defer a.backgroundMu.Unlock()
	now := time.Now()
	if a.closed || now.Before(a.quiet) {
		return false
	}
	a.quiet = now.Add(a.remember())
	return true
}

// Close cancels the background queries and waits for them.
func (a *Authority) Close() {
	a.backgroundMu.Lock()
	a.closed = true
	if a.stop != nil {
		a.stop()
	}
	a.backgroundMu.Unlock()
	a.running.Wait()
}
