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

// overduePatience is how long the use of an overdue grant waits for its recheck.
const overduePatience = time.Second

// rights are a user's permissions according to back ends. Grants go stale together at the end of each turn, which lasts Authority.Remember.
// The next use of a stale grant starts a recheck in the background, so that a slow or unavailable back end does not stall working clients.
// Only an overdue grant, which was not in steady use, waits briefly for it. A denial takes effect as soon as it arrives.
type rights struct {
	authority *Authority
	user      string
	keptTags  bool                    // the user's tags in the Catalog apply
	who, may  atomic.Pointer[Account] // the authenticating and the authorising account, often the same
	changes   atomic.Uint64
	since     time.Time
	silent    atomic.Bool // the back end has not answered the last recheck, so nothing waits for it

	mu       sync.Mutex
	grants   map[Question]*grant
	outdated time.Time // grants that were asked for before this are overdue
}

// grant is a cached positive answer.
type grant struct {
	asked     time.Time
	rechecked chan struct{} // closed when the recheck in flight ends; nil if there is none
}

// grantsMax bounds the grants cached for a connection. A full cache is cleared.
const grantsMax = 4096

// keysLasting is how many grants for routing keys a connection may keep without using them.
const keysLasting = 64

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
	case r.authority.unanswered(err):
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
	r.grants[q] = &grant{asked: asked}
}

// dropUnusedKeys drops the overdue grants for routing keys, if there are many: a publisher may use each key once.
func (r *rights) dropUnusedKeys() {
	r.mu.Lock()
	defer r.mu.Unlock()
	if len(r.grants) <= keysLasting {
		return
	}
	now, kept := time.Now(), map[Question]*grant{} // a map does not shrink
	for q, g := range r.grants {
		if q.RoutingKey == "" || !r.authority.isOverdue(g, now) {
			kept[q] = g
		}
	}
	if len(r.grants)-len(kept) > keysLasting {
		r.grants = kept
	}
}

// remembers reports whether a grant is cached, and still is after the recheck of an overdue one.
func (r *rights) remembers(may *Account, q Question) bool {
	granted, overdue, rechecked := r.refresh(may, q)
	if !overdue || r.silent.Load() {
		return granted
	}
	ctx, cancel := context.WithTimeout(context.Background(), overduePatience)
	defer cancel()
	if rechecked == nil { // too many run in the background
		return !errors.Is(r.recheck(ctx, may, q), ErrRefused)
	}
	select {
	case <-rechecked:
	case <-ctx.Done():
		r.silent.Store(true)
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.grants[q] != nil
}

// refresh reports whether a grant is cached, and starts a recheck if it is stale. It returns the recheck in flight, if any.
func (r *rights) refresh(may *Account, q Question) (granted, overdue bool, rechecked <-chan struct{}) {
	r.mu.Lock()
	defer r.mu.Unlock()
	l, now := r.grants[q], time.Now()
	if l == nil {
		return false, false, nil
	}
	overdue = r.authority.isOverdue(l, now) || l.asked.Before(r.outdated)
	if l.rechecked == nil && (overdue || r.turn(l.asked) != r.turn(now)) {
		done := make(chan struct{})
		if r.authority.inBackground(func(ctx context.Context) { _ = r.recheck(ctx, may, q); close(done) }) {
			l.rechecked = done
		}
	}
	return true, overdue, l.rechecked
}

// turn returns the number of the turn at a time.
func (r *rights) turn(at time.Time) uint64 { return uint64(at.Sub(r.since) / r.authority.remember()) }

// isOverdue reports whether a grant was forgotten, or is clearly older than one in steady use gets.
func (a *Authority) isOverdue(l *grant, now time.Time) bool {
	forgotten := a.forgotten.Load()
	return now.Sub(l.asked) > a.remember()+a.remember()/10 || forgotten != nil && l.asked.Before(*forgotten)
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
	a.forgets.Add(1)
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
		l.asked, l.rechecked = began, nil
	}
	silent := r.authority.unanswered(err)
	r.silent.Store(silent)
	if silent && r.authority.shouldWarn() {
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

// renew switches to the accounts for a new secret and reports whether they differ.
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
	r.who.Store(freshWho)
	r.may.Store(freshMay)
	r.outdate()
	return freshWho != who || freshMay != may, nil
}

// outdate makes all grants overdue.
func (r *rights) outdate() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.outdated = time.Now()
	r.changes.Add(1)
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
