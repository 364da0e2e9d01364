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

// Request bodies and some responses are held entirely in memory. Large ones count against a budget, so that concurrent large requests wait
// for each other and delay nothing else. A request claims memory once for its body and then once for its response, which rules out
// deadlock.
const (
	// Small is the size in bytes up to which a body, or the messages in a response, need no claim.
	Small = 64 << 10
	// Copies is how many copies of a body or a message are in memory during JSON decoding or encoding.
	Copies = 6

	// AnswerTime is the write timeout of a response to a repeatable request, counted from when its memory is claimed.
	AnswerTime = 2 * time.Minute

	claimWait = 20 * time.Second
)

// Unavailable returns a 503 failure, for temporary errors.
func Unavailable(reason string) *Failure {
	return &Failure{Status: http.StatusServiceUnavailable, Kind: "service_unavailable", Reason: reason}
}

// claim waits for memory from a budget, and holds it until Release.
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

// ClaimAnswer claims the memory for a buffered response, and sets its write timeout.
func (q *Request) ClaimAnswer(bytes int64, within time.Duration) error {
	if q.Budgets == nil {
		return nil
	}
	if err := q.claim(&q.Budgets.Answers, bytes, "answer"); err != nil {
		return err
	}
	q.sent.hold(&q.Budgets.Answers)
	_ = http.NewResponseController(q.Writer).SetWriteDeadline(time.Now().Add(within)) // a client that does not read must not pin the memory
	return nil
}

// Release releases the memory that the request has claimed, and ends its handover.
func (q *Request) Release() {
	for _, giveBack := range q.claims {
		giveBack()
	}
	q.claims = nil
}

// BodyMax is the maximum body size for most routes, in bytes.
const BodyMax = 20 << 20

// Raw reads the body, up to limit bytes.
func (q *Request) Raw(limit int64) ([]byte, error) {
	if q.BodyMax > 0 {
		limit = min(limit, q.BodyMax)
	}
	body := http.MaxBytesReader(nil, q.Upload(), limit)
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

// claimBody claims the memory for a large body. A body of unknown length is assumed to be as large as the limit.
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
	if err := q.claim(&q.Budgets.Requests, Copies*size, "request"); err != nil {
		return err
	}
	q.received.hold(&q.Budgets.Requests)
	return nil
}
