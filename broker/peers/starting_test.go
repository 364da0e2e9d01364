package peers

import (
	"context"
	"errors"
	"io"
	"slices"
	"testing"
	"testing/synctest"
	"time"
)

// lateLane is a Carrier that opens at a given time.
type lateLane struct {
	opens   time.Time
	receive func(data []byte)
}

func (l *lateLane) Send(_ uint64, parts ...[]byte) error {
	if time.Now().Before(l.opens) {
		return io.ErrClosedPipe
	}
	l.receive(slices.Concat(parts...))
	return nil
}

// TestNoRequestTimesOutAtAStart, when the way back opens late, or there is no broker yet.
func TestNoRequestTimesOutAtAStart(t *testing.T) {
	for _, want := range []error{nil, ErrNoAnswer} {
		synctest.Test(t, func(t *testing.T) {
			forth := &lateLane{}
			asker := New(Env{Node: 1, Aside: forth})
			back := &lateLane{time.Now().Add(time.Second), func(data []byte) { asker.Receive(2, data) }}
			agree := Answerer{Answer: func(_ Request, done func([]byte, bool)) { done(nil, true) }}
			forth.receive = func(data []byte) {
				New(Env{Node: 2, Aside: back, Answers: map[Kind]Answerer{API: agree}}).Receive(1, data)
			}
			if want != nil {
				forth.receive = func(data []byte) { Refuse(back, 1, data) }
			}
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			if _, err := asker.Ask(ctx, 2, Request{Kind: API}); !errors.Is(err, want) || ctx.Err() != nil {
				t.Errorf("got %v, want %v", err, want)
			}
		})
	}
}

// TestNoAnswerIsRetriedBesideTheFirstRelease: after a restart its nodes would take it for the answer to another request.
func TestNoAnswerIsRetriedBesideTheFirstRelease(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		back := &lateLane{time.Now().Add(time.Second), func(data []byte) { t.Errorf("%q arrives late", data) }}
		asked := New(Env{Node: 2, Aside: back, Upgrade: old{}})
		question := asked.form(1, &Request{Kind: API})
		asked.Receive(1, question)
		Refuse(back, 1, question)
		time.Sleep(time.Minute)
	})
}
