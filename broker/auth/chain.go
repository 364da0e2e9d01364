package auth

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/warrenmq/warren/broker/topology"
)

// defaultPatience is the default for Authority.Patience.
const defaultPatience = 8 * time.Second

func (a *Authority) patience() time.Duration { return cmp.Or(max(a.Patience, 0), defaultPatience) }

// check authenticates a user. After too many failures a client is rejected without a check, unless the same credentials succeeded recently:
// an attacker must not lock out others behind the same address. Repeating the same wrong password does not count as a new failure: programs
// that retry an old password must not lock out those with the new one.
func (a *Authority) check(c *Credentials, chain []Step) (Principal, error) {
	if !c.Vouched && a.operator(c.User, string(c.Password)) {
		return Principal{user: c.User, operator: true}, nil
	}
	a.catchUp()
	now := time.Now()
	attempt := a.attempt(c)
	if !a.cache.passed.has(attempt, now) && a.throttle.full(c.Peer, c.User, now) {
		return Principal{user: c.User}, ErrThrottled
	}
	p, err := a.ask(c, chain)
	switch {
	case err == nil:
		a.cache.passed.add(attempt, now)
	case (errors.Is(err, ErrRefused) || a.guessed(err, c, chain)) && !a.cache.failed.has(attempt, now):
		a.cache.failed.add(attempt, now)
		a.throttle.failed(c.Peer, c.User, now)
	}
	return p, err
}

// catchUpTime is the longest that a login waits for the newest metadata. On a node that is cut off every HTTP request waits that long,
// and health probes commonly give up after a second.
const catchUpTime = 250 * time.Millisecond

// catchUp gives a node that is behind a moment to learn of new users, passwords and permissions.
func (a *Authority) catchUp() {
	if a.CatchUp == nil {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), min(catchUpTime, a.patience()/8)) // the handshake's deadline may be short
	defer cancel()
	_ = a.CatchUp(ctx) // a node that is cut off admits the users that it knows
}

// guessed reports whether a login that some back end did not answer was at least a wrong password for a Catalog user. Such attempts count
// as failures, so that an outage of another back end does not allow unlimited guessing.
func (a *Authority) guessed(err error, c *Credentials, chain []Step) bool {
	u := a.Catalog().User(c.User)
	return errors.Is(err, ErrUnanswered) && !c.Vouched && u != nil && u.PasswordHash != "" &&
		slices.ContainsFunc(chain, func(s Step) bool { return s.Who == Internal || s.Who == InternalLoopback })
}

// ask tries the links of the chain in order. Each gets an equal share of the remaining time.
func (a *Authority) ask(c *Credentials, chain []Step) (Principal, error) {
	if len(chain) == 0 {
		chain = []Step{{Internal, Internal}}
	}
	end := time.Now().Add(a.patience())
	var failure error
	var reasons []string
	for i, step := range chain {
		ctx, cancel := context.WithTimeout(context.Background(), time.Until(end)/time.Duration(len(chain)-i))
		p, err := a.try(ctx, step, c)
		cancel()
		switch {
		case err == nil || errors.Is(err, ErrLoopback):
			return p, err
		case a.unanswered(err):
			failure = err
			a.Logger.Warn().Err(err).Str("user", c.User).Msg("a login could not be checked")
		case err.Error() != ErrRefused.Error():
			reasons = append(reasons, err.Error())
		}
	}
	if failure != nil {
		return Principal{user: c.User}, fmt.Errorf("%w: %w", ErrUnanswered, failure)
	}
	if reasons != nil {
		return Principal{user: c.User}, fmt.Errorf("%w: %.*s", ErrRefused, reasonMax, strings.Join(reasons, "; "))
	}
	return Principal{user: c.User}, ErrRefused
}

// reasonMax is how many characters of a refusal's reasons are logged: they may quote what a stranger has sent.
const reasonMax = 400

// try asks one link of the chain.
func (a *Authority) try(ctx context.Context, step Step, c *Credentials) (Principal, error) {
	before := a.Catalog()
	who, err := a.account(ctx, step.Who, c)
	if err != nil {
		return Principal{}, err
	}
	may := who
	if step.May != nil && step.May != step.Who {
		vouched := *c
		vouched.User, vouched.Vouched, vouched.Authenticated, vouched.Tags = who.Name, true, true, who.Tags
		if u := a.Catalog().User(who.Name); who.kept && u != nil {
			vouched.Tags = u.Tags
		}
		if may, err = a.account(ctx, step.May, &vouched); err != nil {
			return Principal{}, err
		}
	}
	p := Principal{user: who.Name, opened: a.Opened}
	if who.kept && before.User(p.user) != nil {
		p.checked = before.Revision
	}
	if !who.kept || !may.kept {
		p.rights = newRights(a, who, may)
	}
	if only := a.loopbackOnly.Load(); only != nil && slices.Contains(*only, p.user) && !loopback(c.Peer) {
		return p, ErrLoopback
	}
	return p, nil
}

// account asks a back end.
func (a *Authority) account(ctx context.Context, b Backend, c *Credentials) (*Account, error) {
	if own, is := b.(builtIn); is {
		if own == InternalLoopback && !loopback(c.Peer) || !a.checkInternal(c) {
			return nil, ErrRefused
		}
		return &Account{Name: c.User, kept: true}, nil
	}
	account, err := b.Login(ctx, c)
	switch {
	case err == nil && account.Name == "":
		return nil, fmt.Errorf("back end %s: it gives no name for the user", b.Name())
	case err != nil && !errors.Is(err, ErrRefused):
		return nil, fmt.Errorf("back end %s: %w", b.Name(), err)
	}
	return account, err
}

// checkInternal reports whether the Catalog has the user and, unless c is vouched, whether the password is right. It takes the same time
// whether or not the user exists.
func (a *Authority) checkInternal(c *Credentials) bool {
	u := a.Catalog().User(c.User)
	if c.Vouched {
		return u != nil
	}
	now, password := time.Now(), string(c.Password)
	tried := a.cache.sum("internal", c.User, stored(u), password)
	switch {
	case password == "":
		return false
	case u != nil && a.cache.right.has(tried, now):
		return true
	case a.cache.wrong.has(tried, now):
		return false
	case u == nil || u.PasswordHash == "":
		fakeVerify(a.cache.decoy(a.Catalog(), c.User), password)
		a.cache.wrong.add(tried, now)
		return false
	case a.cache.fits.another(a.cache.sum("record", c.User, stored(u)), tried):
		fakeVerify(u.Algorithm, password)
		a.cache.wrong.add(tried, now)
		return false
	}
	right, _, _ := a.cache.hashing.Do(string(tried[:]), func() (any, error) { // a hundred concurrent logins cost one hash
		right := a.cache.right.has(tried, now) || verify(&u.UserRecord, password)
		if right {
			a.cache.right.add(tried, now)
			a.cache.fits.add(a.cache.sum("record", c.User, stored(u)), tried)
		} else {
			a.cache.wrong.add(tried, now)
		}
		return right, nil
	})
	return right == true
}

// stored returns the Catalog's form of a user's password, which differs after every change.
func stored(u *topology.User) string {
	if u == nil {
		return ""
	}
	return u.Algorithm + ":" + u.PasswordHash
}

// attempt returns a digest of the credentials, independent of the back end.
func (a *Authority) attempt(c *Credentials) digestSum {
	how := "password"
	if c.Vouched {
		how = "vouched"
	}
	return a.cache.sum(how, c.User, stored(a.Catalog().User(c.User)), string(c.Password))
}
