package auth

import (
	"context"
	"errors"
	"time"
)

// reviewersMax is how many connections are reviewed at a time; the others queue. This keeps the load on the back end low however many there
// are, and leaves it capacity for logins.
const reviewersMax = 8

// review is a request to recheck the permissions that a connection uses.
type review struct {
	rights *rights
	uses   []Question
	done   func(lost []Question)
}

// ReviewEvery returns the interval at which the caller must call Review for what a connection uses, even if the connection is idle: the
// back end does not announce revocations. 0 is never.
func (p Principal) ReviewEvery() time.Duration {
	if p.operator || p.InCatalog() || p.rights.may.Load().AtOnce {
		return 0
	}
	return p.rights.authority.remember()
}

// Review asks the back end again, in the background, whether the user may still do what a connection uses. done is called on another
// goroutine with what is denied, but not after Authority.Close. Whatever the back end does not answer stays allowed.
func (p Principal) Review(uses []Question, done func(lost []Question)) {
	a := p.rights.authority
	a.backgroundMu.Lock()
	defer a.backgroundMu.Unlock()
	if a.closed {
		return
	}
	a.reviews = append(a.reviews, review{p.rights, uses, done})
	if a.reviewers < reviewersMax {
		a.reviewers++
		work := a.backgroundContext()
		a.running.Go(func() { a.reviewAll(work) })
	}
}

// reviewAll runs reviews until none is waiting.
func (a *Authority) reviewAll(work context.Context) {
	for next, found := a.nextReview(); found; next, found = a.nextReview() {
		next.done(next.ask(work))
	}
}

// nextReview returns the review that has waited longest.
func (a *Authority) nextReview() (next review, found bool) {
	a.backgroundMu.Lock()
	defer a.backgroundMu.Unlock()
	if a.closed || len(a.reviews) == 0 {
		a.reviewers, a.reviews = a.reviewers-1, nil
		return next, false
	}
	next, a.reviews[0] = a.reviews[0], next
	a.reviews = a.reviews[1:]
	return next, true
}

// ask returns the uses that are denied. It stops at the first one that the back end does not answer.
func (r *review) ask(work context.Context) (lost []Question) {
	may := r.rights.may.Load()
	for _, q := range r.uses {
		ctx, cancel := context.WithTimeout(work, r.rights.authority.patience())
		err := r.rights.recheck(ctx, may, q)
		cancel()
		switch {
		case errors.Is(err, ErrRefused):
			lost = append(lost, q)
		case err != nil:
			return lost
		}
	}
	r.rights.dropUnusedKeys() // not while the back end is silent: they could not be had again
	return lost
}
