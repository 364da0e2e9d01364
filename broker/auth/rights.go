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

// defaultRemember is how long an answer counts if nobody says.
const defaultRemember = 15 * time.Second

// rights are what back ends say that somebody may do. A connection that has leave to do something keeps it while the back end
// does not answer, so that one that is slow or away holds up nobody who works: when the answer is old, the next use has it
// asked again beside the work. A no holds from the moment at which it comes.
type rights struct {
	authority *Authority
	user      string
	keptTags  bool                    // the Catalog's tags are theirs
	who, may  atomic.Pointer[Account] // who they are, and what they may do: often the same
	changes   atomic.Uint64
	since     time.Time

	mu     sync.Mutex
	leaves map[Question]*leave
}

// leave is a yes, when it was asked for, until when it counts, and whether it is being asked for again.
type leave struct {
	asked  time.Time
	until  time.Time
	asking bool
}

// leavesMax bounds what is remembered for a connection; then it is forgotten, and asked again.
const leavesMax = 4096

func newRights(a *Authority, who, may *Account) *rights {
	r := &rights{authority: a, user: who.Name, keptTags: who.kept || may.kept, since: time.Now(), leaves: map[Question]*leave{}}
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

// ask gives nil if the user may do something.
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
	if len(r.leaves) >= leavesMax {
		clear(r.leaves)
	}
	r.leaves[q] = &leave{asked: asked, until: time.Now().Add(r.authority.remember())}
}

// remembers reports whether there is leave. If that is old, it has it asked for again.
func (r *rights) remembers(may *Account, q Question) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	l := r.leaves[q]
	if l == nil {
		return false
	}
	if !l.asking && r.authority.old(l) {
		l.asking = r.authority.beside(func(ctx context.Context) { _ = r.again(ctx, may, q) })
	}
	return true
}

// old reports whether leave no longer counts without being asked for again.
func (a *Authority) old(l *leave) bool {
	forgotten := a.forgotten.Load()
	return time.Now().After(l.until) || forgotten != nil && l.asked.Before(*forgotten)
}

// Forget has back ends asked anew: those that remember answers forget them, and a connection asks again with its next use of what it was allowed.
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

// again asks anew about what was allowed. A no takes it back; no answer changes nothing.
func (r *rights) again(ctx context.Context, may *Account, q Question) error {
	began := time.Now()
	err := may.Check(ctx, q)
	r.mu.Lock()
	defer r.mu.Unlock()
	switch l := r.leaves[q]; {
	case errors.Is(err, ErrRefused):
		delete(r.leaves, q)
		r.changes.Add(1)
	case l != nil:
		l.asking, l.asked, l.until = false, began, time.Now().Add(r.authority.remember())
	}
	if err != nil && !errors.Is(err, ErrRefused) && r.authority.complains() {
		r.authority.Logger.Warn().Err(err).Str("user", r.user).Str("vhost", q.VHost).Msg("permissions could not be checked again, and stay")
	}
	return err
}

// expires is when the first of both ends; zero is never.
func (r *rights) expires() time.Time {
	who, may := r.who.Load().Expires, r.may.Load().Expires
	if may.IsZero() || !who.IsZero() && who.Before(may) {
		return who
	}
	return may
}

// renew takes what a new secret stands for. It tells whether that changes anything.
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

// renewed returns the account that a new secret stands for; the same one if it has no use for secrets.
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

// besideMax is how many questions are asked beside the work at a time; others wait until they come up again.
const besideMax = 64

// beside does something that nobody waits for. It gives false if there is too much of it.
func (a *Authority) beside(do func(context.Context)) bool {
	a.besideMu.Lock()
	defer a.besideMu.Unlock()
	if a.closed || a.asking >= besideMax {
		return false
	}
	a.asking++
	work := a.working()
	a.running.Go(func() {
		ctx, cancel := context.WithTimeout(work, a.patience())
		defer cancel()
		do(ctx)
		a.besideMu.Lock()
		a.asking--
		a.besideMu.Unlock()
	})
	return true
}

// working is the context of what is asked beside the work. besideMu is held.
func (a *Authority) working() context.Context {
	if a.work == nil {
		a.work, a.stop = context.WithCancel(context.Background())
	}
	return a.work
}

// complains reports whether the log is to hear that a back end does not answer beside the work: once in a while, however many
// connections there are.
func (a *Authority) complains() bool {
	a.besideMu.Lock()
	defer a.besideMu.Unlock()
	now := time.Now()
	if a.closed || now.Before(a.quiet) {
		return false
	}
	a.quiet = now.Add(a.remember())
	return true
}

// Close ends what is asked beside the work.
func (a *Authority) Close() {
	a.besideMu.Lock()
	a.closed = true
	if a.stop != nil {
		a.stop()
	}
	a.besideMu.Unlock()
	a.running.Wait()
}
