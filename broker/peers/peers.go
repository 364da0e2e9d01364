// Package peers owns what the brokers of a cluster tell and ask each other beside the messages of queues: notices, and requests with a
// kind and an answer. What else goes between nodes is received by whoever has registered for it with Brokers.Handle.
package peers

import (
	"cmp"
	"errors"
	"sync"
	"sync/atomic"

	"github.com/rs/zerolog"

	"github.com/warrenmq/warren/store/format"
)

// Carrier takes messages to other nodes.
type Carrier interface {
	// Send gives bytes away to another node, for its Receive: the parts of one message, none of which may change any more. It
	// does not block. What is sent arrives in order or not at all; when something may be missing, Lost is told.
	Send(node uint64, parts ...[]byte) error
}

// Queued is a Carrier in which messages may wait.
type Queued interface {
	// After calls then once what was sent to a node so far has left, or is dropped: at once, or from another goroutine. It must not block.
	After(node uint64, then func())
}

// Env is what Brokers need of this one. Its functions must not block, but for those in Answers.
type Env struct {
	Node  uint64
	Lane  Carrier // what is said on it arrives in order with everything else
	Aside Carrier // and here nothing waits behind it
	// Nodes returns the other nodes that live.
	Nodes func() []uint64
	// Answers says who answers the requests of other nodes.
	Answers map[Kind]Answerer
	// Alarmed takes which alarms are raised on another node, Alarms gives those of this one.
	Alarmed func(node uint64, alarms byte)
	Alarms  func() byte
	// Told takes how many connections and channels another node has, Counts gives those of this one: all, or what has changed
	// since, nil if nothing has.
	Told   func(node uint64, counts []byte) error
	Counts func(all bool) []byte
	// Replied takes a direct reply for a channel of this node, by the name that was made up for it.
	Replied func(name, props, body []byte)
	// Upgrade says which format is in force. Nil: the newest.
	Upgrade format.Upgrade
	Logger  zerolog.Logger
}

// Brokers is the other brokers of the cluster. It is safe for concurrent use.
type Brokers struct {
	Env
	handlers [256]Handler
	telling  sync.Mutex   // of notices: what is told last is what is known last
	looking  atomic.Int32 // how many requests of other nodes are being answered that take their time
	ended    chan struct{}

	mu       sync.Mutex // guards what follows
	last     uint64
	open     map[uint64]request
	closed   bool
	answerer sync.WaitGroup
}

// Handler takes a message of another node, without its first byte. An error says that it is none.
type Handler func(from uint64, data []byte) error

// ErrMessage is returned for something that is no message between nodes.
var ErrMessage = errors.New("not a message between nodes")

// The first byte of what Brokers themselves say. Others have other numbers; none is ever used for something else.
const (
	sayReply    = 10 // the name that waits for it, properties, body
	sayCall     = 11 // see formers.go
	sayAnswer   = 12 // number, 1 or 0 if the request cannot be answered, what is said
	sayQuestion = 13 // see formers.go
	sayAlarms   = 14 // a bit for each alarm that is raised on the sender
	sayCounts   = 16 // how many connections and channels the sender has, to the end
	sayRequest  = 17 // number, kind, group or 0, what is asked
)

// New makes Brokers.
func New(env Env) *Brokers {
	env.Upgrade = cmp.Or[format.Upgrade](env.Upgrade, format.Done{})
	b := &Brokers{Env: env, open: map[uint64]request{}, ended: make(chan struct{})}
	b.Handle(sayCounts, b.Told)
	for first, take := range map[byte]func(from uint64, r *Reader) error{
		sayReply: b.replied, sayAlarms: b.alarmed, sayAnswer: b.answered, sayRequest: b.asked, sayCall: b.called, sayQuestion: b.questioned,
	} {
		b.Handle(first, func(from uint64, data []byte) error { return take(from, &Reader{Data: data}) })
	}
	return b
}

// Handle says who takes the messages that begin with a byte. It comes before anything is received.
func (b *Brokers) Handle(first byte, h Handler) { b.handlers[first] = h }

// Receive takes what another node's Carrier was given. The bytes are given away.
func (b *Brokers) Receive(from uint64, data []byte) {
	err := ErrMessage
	if len(data) > 0 && b.handlers[data[0]] != nil {
		err = b.handlers[data[0]](from, data[1:])
	}
	if err != nil {
		b.Logger.Error().Err(err).Uint64("from", from).Msg("a message was dropped")
	}
}

// Close ends what was asked, and waits for those who answer.
func (b *Brokers) Close() {
	b.mu.Lock()
	if !b.closed {
		b.closed = true
		close(b.ended)
	}
	b.mu.Unlock()
	b.answerer.Wait()
}
