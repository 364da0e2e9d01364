package peers

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/warrenmq/warren/store/format"
	"github.com/warrenmq/warren/store/oplog"
)

// ErrNoAnswer is returned, wrapped, when a node does not answer.
var ErrNoAnswer = errors.New("the node does not answer")

// Kind is the type of a request. A number is never reused.
type Kind byte

// The requests.
const (
	Waits   Kind = iota + 1 // whether a channel waits for direct replies: the name; 1 or 0
	Relay                   // an operator's request to another node
	API                     // a request between the HTTP APIs of two nodes
	Counts                  // to a group's leader: how many messages and consumers a queue has
	Release                 // to a group's leader: whether it can do without a member
	Outbox                  // to a group's leader, from format.V3 on: the progress of a queue's outbox
	Replay                  // to a group's leader, from format.V3 on: replay an exchange's recent history to a new binding
	Clock                   // from format.V3 on: the node's system time
)

// Request is what one broker asks another.
type Request struct {
	Kind  Kind
	Group uint64 // whose leader is asked; 0: the node itself
	Body  []byte
}

// Answerer answers requests of a kind.
type Answerer struct {
	// Slow marks an answerer that may block. It runs on its own goroutine, up to slowMost at a time.
	Slow bool
	// Answer must call done once, from any goroutine; ok is false if the request cannot be answered here.
	Answer func(r Request, done func(said []byte, ok bool))
}

// slowMost is how many slow requests of other nodes are answered at a time. Further ones are refused, and the requester shows incomplete results.
const slowMost = 32

// request is a request that awaits its answer.
type request struct {
	node uint64
	said chan answer
}

type answer struct {
	data []byte
	ok   bool
}

// Ask sends a request to a node and waits for the answer, until ctx ends or the connection is lost.
func (b *Brokers) Ask(ctx context.Context, node uint64, r Request) ([]byte, error) {
	number, said := b.begin(node)
	defer b.end(number, nil)
	if node == b.Node {
		b.answer(r, func(data []byte, ok bool) { b.end(number, &answer{data, ok}) })
	} else if err := b.lane(&r).Send(node, b.form(number, &r)); err != nil {
		return nil, fmt.Errorf("%w: %w", ErrNoAnswer, err)
	}
	select {
	case a := <-said:
		if !a.ok {
			return nil, ErrNoAnswer
		}
		return a.data, nil
	case <-ctx.Done():
		return nil, fmt.Errorf("%w: %w", ErrNoAnswer, ctx.Err())
	case <-b.ended:
		return nil, oplog.ErrClosed
	}
}

// lane returns the carrier for a request and its answer. A request about a group must not overtake the commands sent to it.
func (b *Brokers) lane(r *Request) Carrier {
	if r.Group != 0 {
		return b.Lane
	}
	return b.Aside
}

// form encodes a request in the format in force.
func (b *Brokers) form(number uint64, r *Request) []byte {
	if b.Upgrade.Format() < format.V3 {
		return encodeLegacy(number, r)
	}
	return AppendBytes(AppendNumbers([]byte{sayRequest}, number, uint64(r.Kind), r.Group), r.Body)
}

func (b *Brokers) begin(node uint64) (number uint64, said chan answer) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.last++
	said = make(chan answer, 1)
	b.open[b.last] = request{node, said}
	return b.last, said
}

func (b *Brokers) end(number uint64, a *answer) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if open, is := b.open[number]; is && a != nil {
		open.said <- *a
	}
	delete(b.open, number)
}

// Lost fails the pending requests to a node that cannot be reached.
func (b *Brokers) Lost(node uint64) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for number, open := range b.open {
		if open.node == node {
			open.said <- answer{}
			delete(b.open, number)
		}
	}
}

func (b *Brokers) answered(_ uint64, r *Reader) error {
	number, verdict, data := r.Number(), r.Number(), r.Bytes()
	if r.Bad {
		return ErrMessage
	}
	b.end(number, &answer{data, verdict == 1})
	return nil
}

func (b *Brokers) asked(from uint64, r *Reader) error {
	number, kind, id, body := r.Number(), r.Number(), r.Number(), r.Bytes()
	if r.Bad || kind > 255 {
		return ErrMessage
	}
	b.reply(from, number, Request{Kind(kind), id, body})
	return nil
}

// reply answers another node.
func (b *Brokers) reply(from, number uint64, r Request) {
	b.answer(r, func(said []byte, ok bool) {
		verdict := uint64(0)
		if ok {
			verdict = 1
		}
		retries := answerRetries
		if r.Group != 0 || b.Upgrade.Format() < format.V3 {
			retries = 0
		}
		sendAnswer(b.lane(&r), from, AppendBytes(AppendNumbers([]byte{sayAnswer}, number, verdict), said), retries)
	})
}

// Each direction between two nodes has its own connection, so after a start a request may arrive before its answer can leave. An answer that
// still cannot after these retries is dropped. None is retried that must keep its place among a group's messages, or that may go to the first
// release, which numbers its requests anew at each start.
const (
	answerRetries = 20
	answerPause   = 100 * time.Millisecond
)

func sendAnswer(c Carrier, to uint64, data []byte, retries int) {
	if c.Send(to, data) != nil && retries > 0 {
		time.AfterFunc(answerPause, func() { sendAnswer(c, to, data, retries-1) })
	}
}

// Refuse stands in for Brokers.Receive on a node whose broker does not run yet. It refuses a request, whose sender would otherwise wait and
// take the node for frozen, and drops anything else.
func Refuse(c Carrier, from uint64, data []byte) {
	if len(data) == 0 || data[0] != sayRequest && data[0] != sayQuestion {
		return
	}
	r, retries := Reader{Data: data[1:]}, 0
	if data[0] == sayRequest {
		retries = answerRetries
	}
	if number := r.Number(); !r.Bad {
		sendAnswer(c, from, AppendBytes(AppendNumbers([]byte{sayAnswer}, number, 0), nil), retries)
	}
}

// answer passes a local or remote request to its Answerer.
func (b *Brokers) answer(r Request, done func(said []byte, ok bool)) {
	a, known := b.Answers[r.Kind]
	switch {
	case !known:
		done(nil, false)
	case !a.Slow:
		a.Answer(r, done)
	case !b.runSlow(a, r, done):
		done(nil, false)
	}
}

// runSlow runs a slow answerer on its own goroutine. It returns false if too many are running, or after Close.
// The slot is freed before the answer leaves, because the requester may send its next request at once.
func (b *Brokers) runSlow(a Answerer, r Request, done func(said []byte, ok bool)) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.closed || b.slowRunning.Load() >= slowMost {
		return false
	}
	b.slowRunning.Add(1)
	b.answerer.Go(func() {
		a.Answer(r, func(said []byte, ok bool) {
			b.slowRunning.Add(-1)
			done(said, ok)
		})
	})
	return true
}
