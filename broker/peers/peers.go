// Package peers owns the traffic between the brokers of a cluster other than the messages of queues: notices, and requests with a kind and
// an answer. Other messages between nodes go to the handlers registered with Brokers.Handle.
package peers

import (
	"cmp"
	"errors"
	"math/rand/v2"
	"sync"
	"sync/atomic"

	"github.com/rs/zerolog"

	"github.com/warrenmq/warren/store/format"
)

// Carrier transports messages to other nodes.
type Carrier interface {
	// Send sends one message, made of parts, to another node's Receive. The parts are handed over and must not be modified. It does not
	// block. Messages arrive in order or not at all; Lost is called when some may be missing.
	Send(node uint64, parts ...[]byte) error
}

// Queued is a Carrier in which messages may queue up.
type Queued interface {
	// After calls then once everything sent to a node so far has left or been dropped: immediately, or from another goroutine. It must not block.
	After(node uint64, then func())
}

// Env is what Brokers need of the local broker. Its functions must not block, except those in Answers.
type Env struct {
	Node  uint64
	Lane  Carrier // delivers in order with all other traffic
	Aside Carrier // bypasses that order, so that nothing queues behind it
	// Nodes returns the other live nodes.
	Nodes func() []uint64
	// Answers holds the handlers for other nodes' requests.
	Answers map[Kind]Answerer
	// Alarmed receives the alarms raised on another node, and the room on its disk for letters: math.MaxUint64 if it names none. Alarms
	// returns those of this one.
	Alarmed func(node uint64, alarms byte, room uint64)
	Alarms  func() (alarms byte, room uint64)
	// Told receives another node's connection and channel counts. Counts returns this node's: all of them, or those changed since the last
	// call, nil if none has.
	Told   func(node uint64, counts []byte) error
	Counts func(all bool) []byte
	// Replied receives a direct reply for channels, addressed by their generated names. Some may be on other nodes.
	Replied func(names []string, key, props, body []byte)
	// Upgrade provides the format in force. Nil: the newest.
	Upgrade format.Upgrade
	Logger  zerolog.Logger
}

// Brokers is the other brokers of the cluster. It is safe for concurrent use.
type Brokers struct {
	Env
	handlers    [256]Handler
	telling     sync.Mutex   // serialises notices, so that the last one sent has the newest state
	slowRunning atomic.Int32 // number of slow requests of other nodes being answered
	ended       chan struct{}

	mu       sync.Mutex // guards what follows
	last     uint64
	open     map[uint64]request
	closed   bool
	answerer sync.WaitGroup
}

// Handler handles a message from another node, without its first byte. An error means that the message is malformed.
type Handler func(from uint64, data []byte) error

// ErrMessage is returned for bytes that are not a valid message between nodes.
var ErrMessage = errors.New("not a message between nodes")

// The type bytes of this package's messages. Other packages use other numbers; a number is never reused.
const (
	sayReply    = 10 // a name it is addressed to, properties, body; from format.V3 on perhaps its routing key, and further names
	sayCall     = 11 // see legacy.go
	sayAnswer   = 12 // number, 1 or 0 if the request cannot be answered, the answer
	sayQuestion = 13 // see legacy.go
	sayAlarms   = 14 // a bit for each alarm that is raised on the sender; from format.V3 on the bytes that letters may take on its disk
	sayCounts   = 16 // the sender's connection and channel counts, up to the end of the message
	sayRequest  = 17 // number, kind, group or 0, body
)

// New makes Brokers.
func New(env Env) *Brokers {
	env.Upgrade = cmp.Or[format.Upgrade](env.Upgrade, format.Done{})
	b := &Brokers{Env: env, open: map[uint64]request{}, ended: make(chan struct{})}
	b.last = rand.Uint64() >> 1 // answers to an earlier life of this node may still arrive
	b.Handle(sayCounts, b.Told)
	for first, take := range map[byte]func(from uint64, r *Reader) error{
		sayReply: b.replied, sayAlarms: b.alarmed, sayAnswer: b.answered, sayRequest: b.asked, sayCall: b.called, sayQuestion: b.questioned,
	} {
		b.Handle(first, func(from uint64, data []byte) error { return take(from, &Reader{Data: data}) })
	}
	return b
}

// Handle registers the handler for messages with a type byte. It must be called before anything is received.
func (b *Brokers) Handle(first byte, h Handler) { b.handlers[first] = h }

// Receive handles a message sent through another node's Carrier. The bytes are handed over.
func (b *Brokers) Receive(from uint64, data []byte) {
	err := ErrMessage
	if len(data) > 0 && b.handlers[data[0]] != nil {
		err = b.handlers[data[0]](from, data[1:])
	}
	if err != nil {
		b.Logger.Error().Err(err).Uint64("from", from).Msg("a message was dropped")
	}
}

// Close fails the pending requests, and waits for the running answerers.
func (b *Brokers) Close() {
	b.mu.Lock()
	if !b.closed {
		b.closed = true
		close(b.ended)
	}
	b.mu.Unlock()
	b.answerer.Wait()
}
