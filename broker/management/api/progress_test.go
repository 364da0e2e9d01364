package api

import (
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"testing"
	"testing/synctest"
	"time"

	"github.com/warrenmq/warren/broker/limits"
)

// slowLink is a client that takes its time for each byte.
type slowLink struct {
	http.ResponseWriter
	pause         func(bytes int)
	reads, writes time.Time // deadlines
}

func (l *slowLink) SetReadDeadline(at time.Time) error  { l.reads = at; return nil }
func (l *slowLink) SetWriteDeadline(at time.Time) error { l.writes = at; return nil }
func (l *slowLink) Read(b []byte) (int, error)          { return l.carry(min(len(b), 1500), l.reads) }
func (l *slowLink) Write(b []byte) (int, error)         { return l.carry(len(b), l.writes) }

func (l *slowLink) carry(bytes int, until time.Time) (int, error) {
	if l.pause(bytes); time.Now().After(until) {
		return 0, os.ErrDeadlineExceeded
	}
	return bytes, nil
}

func TestProgressRenewsTheTimeOfATransfer(t *testing.T) {
	const size, slow, trickle = 4 << 20, time.Second / 6000, time.Second / 100
	for name, c := range map[string]struct {
		perByte                        time.Duration
		up, wanted, handover, complete bool
	}{
		"a slow body":                       {perByte: slow, up: true, complete: true},
		"a body that trickles":              {perByte: trickle, up: true},
		"a body that others wait for":       {perByte: slow, up: true, wanted: true},
		"a slow answer":                     {perByte: slow, complete: true},
		"an answer that trickles":           {perByte: trickle},
		"an answer that others wait for":    {perByte: slow, wanted: true},
		"the only copy, though others wait": {perByte: slow, wanted: true, handover: true, complete: true},
	} {
		synctest.Test(t, func(t *testing.T) {
			pause := func(bytes int) { time.Sleep(time.Duration(bytes) * c.perByte) }
			link := &slowLink{httptest.NewRecorder(), pause, time.Now().Add(ReadTime), time.Now().Add(WriteTime)}
			q := &Request{HTTP: httptest.NewRequest(http.MethodPost, "/", io.LimitReader(link, size)), Writer: link, Budgets: &limits.Budgets{}, Handovers: &Handovers{}}
			for _, budget := range []*limits.Budget{&q.Budgets.Requests, &q.Budgets.Answers} {
				if budget.Resize(Copies * size); c.wanted {
					time.AfterFunc(time.Minute, func() { budget.Wait(Copies*size, t.Context().Done()) })
				}
			}
			if err := transfer(q, size, c.up, c.handover); (err == nil) != c.complete {
				t.Errorf("%s: %v", name, err)
			}
		})
	}
}

// TestARequestThatWasRefusedEndsTheRenewals though it came and went between two of them. One from before the transfer does not.
func TestARequestThatWasRefusedEndsTheRenewals(t *testing.T) {
	const size = 1 << 20
	for _, c := range []struct{ up, before bool }{{true, false}, {false, false}, {true, true}, {false, true}} {
		synctest.Test(t, func(t *testing.T) {
			pause := func(bytes int) { time.Sleep(time.Duration(bytes) * time.Minute / progressBytes) }
			link := &slowLink{httptest.NewRecorder(), pause, time.Now().Add(ReadTime), time.Now().Add(WriteTime)}
			q := &Request{HTTP: httptest.NewRequest(http.MethodPost, "/", io.LimitReader(link, size)), Writer: link, Budgets: &limits.Budgets{}}
			budget := &q.Budgets.Answers
			if c.up {
				budget = &q.Budgets.Requests
			}
			budget.Resize(size)
			refused := func() {
				other := &Request{HTTP: q.HTTP, Writer: httptest.NewRecorder()}
				if other.claim(budget, size, "answer") == nil {
					t.Error("the other request has got the memory")
				}
			}
			if c.before {
				budget.Try(size)
				refused()
				budget.Return(size)
			} else {
				time.AfterFunc(time.Minute+claimWait, refused)
			}
			if err := transfer(q, size, c.up, false); (err == nil) != c.before {
				t.Errorf("%+v: %v", c, err)
			}
		})
	}
}

// transfer reads a large body and answers briefly, or sends a large answer.
func transfer(q *Request, size int64, up, handover bool) (err error) {
	if up {
		_, err = q.Raw(size)
		size = 1
	} else {
		err = q.ClaimAnswer(size, AnswerTime)
	}
	if err == nil && handover {
		err = q.BeginHandover()
	}
	if err == nil {
		_, err = q.Download().Write(make([]byte, size))
	}
	return err
}
