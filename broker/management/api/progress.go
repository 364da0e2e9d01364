package api

import (
	"io"
	"net/http"
	"slices"
	"time"

	"github.com/warrenmq/warren/broker/limits"
)

// progressBytes is how much of a body or a response must be transferred to renew its timeout.
const progressBytes = 64 << 10

// progress tells a slow transfer from one that has stalled.
type progress struct {
	bytes  int            // since the last renewal
	holds  *limits.Budget // where it has claimed memory; nil: nowhere
	missed uint64         // what holds.Missed returned at the claim
	wanted bool           // another request has waited for that budget, which ends the renewals
}

// hold records that memory was claimed from a budget.
func (p *progress) hold(budget *limits.Budget) { p.holds, p.missed = budget, budget.Missed() }

// renews counts transferred bytes, and reports whether the timeout starts again.
func (p *progress) renews(bytes int) bool {
	if p.bytes += bytes; p.bytes < progressBytes {
		return false
	}
	p.bytes = 0
	p.wanted = p.wanted || p.holds != nil && (p.holds.Wanted() || p.holds.Missed() > p.missed)
	return !p.wanted
}

// Upload returns the request's body, whose timeout is renewed while it makes progress.
func (q *Request) Upload() io.ReadCloser { return upload{q.HTTP.Body, q} }

type upload struct {
	io.ReadCloser
	of *Request
}

// Read implements io.Reader.
func (u upload) Read(b []byte) (int, error) {
	n, err := u.ReadCloser.Read(b)
	if err == nil && u.of.received.renews(n) { // after the end, a read deadline would cancel the request
		control := http.NewResponseController(u.of.Writer)
		_ = control.SetReadDeadline(time.Now().Add(ReadTime))
		_ = control.SetWriteDeadline(time.Now().Add(WriteTime)) // it runs from the request's header
	}
	return n, err
}

// Download returns the writer for the response, whose timeout is renewed while it makes progress.
func (q *Request) Download() http.ResponseWriter { return download{q.Writer, q} }

type download struct {
	http.ResponseWriter
	of *Request
}

// Unwrap is for http.ResponseController.
func (d download) Unwrap() http.ResponseWriter { return d.ResponseWriter }

// Write implements io.Writer.
func (d download) Write(b []byte) (written int, err error) {
	sent, within := &d.of.sent, WriteTime
	if sent.holds != nil {
		within = AnswerTime
	}
	for part := range slices.Chunk(b, progressBytes) {
		n, err := d.ResponseWriter.Write(part)
		if written += n; err != nil {
			return written, err
		}
		if sent.renews(n) {
			_ = http.NewResponseController(d.ResponseWriter).SetWriteDeadline(time.Now().Add(within))
		}
	}
	return written, nil
}
