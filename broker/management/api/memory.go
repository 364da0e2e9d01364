package api

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net/http"
	"time"

	"github.com/warrenmq/warren/broker/limits"
)

// Bodies, and some answers, are in memory as a whole. Large ones count in a budget, so that many who come at once wait for each other, and
// nobody else does. A request claims once for its body and then once for its answer, so that no two wait for each other.
const (
	// Small is how many bytes of a body, or of messages in an answer, take no claim.
	Small = 64 << 10
	// Copies is how often the bytes of a body or a message are in memory on their way from JSON, or into it.
	Copies = 6

	// AnswerTime is how long an answer that can be asked for again may be on its way once it has its memory.
	AnswerTime = 2 * time.Minute

	claimWait = 20 * time.Second
)

// Unavailable is a failure that passes.
func Unavailable(reason string) *Failure {
	return &Failure{Status: http.StatusServiceUnavailable, Kind: "service_unavailable", Reason: reason}
}

// claim takes memory as soon as it is there, until Release.
func (q *Request) claim(budget *limits.Budget, bytes int64, what string) error {
	ctx, cancel := context.WithTimeout(q.HTTP.Context(), claimWait)
	defer cancel()
	if !budget.Wait(bytes, ctx.Done()) {
		q.Writer.Header().Set("Retry-After", "5")
		return Unavailable("others have asked for so much that there is no memory for this " + what + ": try again later")
	}
	q.claims = append(q.claims, func() { budget.Return(bytes) })
	return nil
}

// ClaimAnswer takes the memory for an answer that is made as a whole, and that has to be read within some time.
func (q *Request) ClaimAnswer(bytes int64, within time.Duration) error {
	if q.Budgets == nil {
		return nil
	}
	if err := q.claim(&q.Budgets.Answers, bytes, "answer"); err != nil {
		return err
	}
	_ = http.NewResponseController(q.Writer).SetWriteDeadline(time.Now().Add(within)) // who does not read must not keep the memory
	return nil
}

// Release gives back what the request has claimed.
func (q *Request) Release() {
	for _, giveBack := range q.claims {
		giveBack()
	}
	q.claims = nil
}

// BodyMax is the largest body that most routes take. Bytes.
const BodyMax = 20 << 20

// Raw reads the body, at most so much.
func (q *Request) Raw(limit int64) ([]byte, error) {
	if q.BodyMax > 0 {
		limit = min(limit, q.BodyMax)
	}
	body := http.MaxBytesReader(nil, q.HTTP.Body, limit)
	var data bytes.Buffer
	_, err := data.ReadFrom(io.LimitReader(body, Small+1))
	if err == nil && data.Len() > Small {
		if err := q.claimBody(limit); err != nil {
			return nil, err
		}
		_, err = data.ReadFrom(body)
	}
	switch _, tooLarge := errors.AsType[*http.MaxBytesError](err); {
	case tooLarge:
		return nil, errTooLarge
	case err != nil:
		return nil, BadRequest("the request's body cannot be read")
	}
	return data.Bytes(), nil
}

// claimBody takes the memory for a large body. One that does not say its length may have as much as is allowed.
func (q *Request) claimBody(limit int64) error {
	size := q.HTTP.ContentLength
	switch {
	case size > limit:
		return errTooLarge
	case q.Budgets == nil:
		return nil
	case size <= 0:
		size = limit
	}
	return q.claim(&q.Budgets.Requests, Copies*size, "request")
}
