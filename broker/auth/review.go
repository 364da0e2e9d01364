package auth

import (
	"context"
	"errors"
	"time"
)

// reviewersMax is how many connections are reviewed at a time; the others wait for their turn. So the back end has little to do
// however many there are, and places left for those who log in.
const reviewersMax = 8

// review is what a connection uses, to be asked about again.
type review struct {
	rights *rights
	uses   []Question
	done   func(lost []Question)
}

// ReviewEvery is after how long somebody has to ask (Review) whether the user may still do what a connection uses, though nothing is
// done on it: the back end that says so does not tell when it changes its mind. 0 is never.
func (p Principal) ReviewEvery() time.Duration {
	if p.operator || p.InCatalog() || p.rights.may.Load().AtOnce {
		return 0
	}
	return p.rights.authority.remember()
}

// Review has the back end asked again, beside the work, whether the user may still do what a connection uses. done is told what is
// refused by now, from another goroutine; not after Authority.Close. What the back end does not answer stays allowed.
func (p Principal) Review(uses []Question, done func(lost []Question)) {
	a := p.rights.authority
	a.besideMu.Lock()
	defer a.besideMu.Unlock()
	if a.closed {
		return
	}
	a.reviews = append(a.reviews, review{p.rights, uses, done})
	if a.reviewers < reviewersMax {
		a.reviewers++
		work := a.working()
		a.running.Go(func() { a.reviewAll(work) })
	}
}

// reviewAll goes on until nobody waits for a review.
func (a *Authority) reviewAll(work context.Context) {
	for next, found := a.nextReview(); found; next, found = a.nextReview() {
		next.done(next.ask(work))
	}
}

// nextReview returns the review that has waited longest.
func (a *Authority) nextReview() (next review, found bool) {
	a.besideMu.Lock()
	defer a.besideMu.Unlock()
	if a.closed || len(a.reviews) == 0 {
		a.reviewers, a.reviews = a.reviewers-1, nil
		return next, false
	}
	next, a.reviews[0] = a.reviews[0], next
	a.reviews = a.reviews[1:]
	return next, true
}

// ask returns what is refused. A back end that does not answer is not asked for the rest.
func (r *review) ask(work context.Context) (lost []Question) {
	may := r.rights.may.Load()
	for _, q := range r.uses {
		ctx, cancel := context.WithTimeout(work, r.rights.authority.patience())
		err := r.rights.again(ctx, may, q)
		cancel()
		switch {
		case errors.Is(err, ErrRefused):
			lost = append(lost, q)
		case err != nil:
			return lost
		}
	}
	return lost
}
