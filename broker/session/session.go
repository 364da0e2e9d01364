// Package session implements AMQP connections. One Session handles a connection from its first byte to its last.
//
// A session is two goroutines that communicate through a mailbox. The reader owns the read side of the socket and the publishing state of
// channels. The writer owns the write side, consumers, delivery tags and pending confirms.
//  1. Serve starts both. The reader runs the handshake.
//  2. The reader decodes each burst from the socket frame by frame. A publish goes through the dispatch.Publisher into the batch of its
//     group; everything else becomes an order for the writer.
//  3. At the end of the burst the reader posts its orders and submits the batches.
//  4. The writer takes orders and group events from its mailbox, encodes frames for the client, settles the client's acks, and writes.
//  5. When the connection closes, the writer tears the session down: it proposes Down to every group that knows the session, and deletes
//     the exclusive queues. The reader discards further input until the client has closed the socket.
package session

import (
	"errors"
	"fmt"
	"iter"
	"net"
	"runtime/debug"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/rs/zerolog"
	"go.opentelemetry.io/otel/trace"

	"github.com/warrenmq/warren/broker/auth"
	"github.com/warrenmq/warren/broker/dispatch"
	"github.com/warrenmq/warren/broker/events"
	"github.com/warrenmq/warren/broker/group"
	"github.com/warrenmq/warren/broker/limits"
	"github.com/warrenmq/warren/broker/queue"
	"github.com/warrenmq/warren/broker/sealing"
	"github.com/warrenmq/warren/broker/stats"
	"github.com/warrenmq/warren/broker/topology"
	"github.com/warrenmq/warren/broker/usage"
	"github.com/warrenmq/warren/protocol"
)

// Groups is the interface through which sessions use the groups.
type Groups interface {
	dispatch.Groups
	// Counts fetches a queue's counts from its machine. done is called once, from any goroutine. ok is false if the group has no leader.
	Counts(group uint64, id queue.ID, done func(c queue.Counts, ok bool))
	// Silent reports whether some node is unreachable but not yet declared dead, or may have just restarted.
	Silent() bool
	// AwaitOwners waits while all remaining queues may be about to end with a node or a connection. A nil queue represents something
	// permanent. It gives up after a few seconds, or when stop is closed.
	AwaitOwners(queues iter.Seq[*topology.Queue], stop <-chan struct{})
}

// Env is what all sessions of a node share.
type Env struct {
	Settings
	Node       uint64
	Replicated bool        // durable queues may change their leader
	Old        func() bool // groups do not support the newest format yet. Nil: they do
	Editor     *topology.Editor
	Authority  *auth.Authority
	Groups     Groups
	Inboxes    *group.Inboxes
	Logger     zerolog.Logger // for connections; the next two are for channels and logins
	Channels   zerolog.Logger
	Logins     zerolog.Logger
	Registry   *Registry
	Alarms     *limits.Alarms
	Budgets    *limits.Budgets
	Replies    *Replies
	Events     *events.Announcer // nil: no events are published
	Usage      *usage.Tally      // nil: usage is not metered
	Keys       *sealing.Keys     // of encrypted vhosts; nil: there are none
	Tracer     trace.Tracer      // creates spans; nil: tracing is off
	Numbers    *atomic.Uint64    // allocates session ids; a session takes two
	Nack       func() bool       // for tests: nack this message instead of confirming it; nil: never
	// MayRoute waits until the Catalog is known to be up to date. It returns false on timeout, or if stop is closed. Nil: the Catalog is
	// always up to date.
	MayRoute func(stop <-chan struct{}) bool
	// Abandoned reports whether a connection's client disconnected while the node was frozen. Nil: never.
	Abandoned func(net.Conn) bool
	// Unread returns how many bytes have arrived on a connection and are not yet read. Nil: unknown.
	Unread func(net.Conn) int
	// Heard returns when bytes last arrived below a connection's TLS, or the zero time. Nil: unknown.
	Heard func(net.Conn) time.Time
	// QuickAck has TCP acknowledge a connection's input at once: see nagle.go. Nil: it cannot.
	QuickAck func(net.Conn)
}

// appliesEarly reports whether groups can apply commands before they are on the disk.
func (e *Env) appliesEarly() bool { return !e.Replicated && !e.old() }

// old calls Old, or returns false if it is nil.
func (e *Env) old() bool { return e.Old != nil && e.Old() }

// Settings are the values offered to connections, and their limits.
type Settings struct {
	FrameMax         uint32        // bytes; offered in connection.tune
	InitialFrameMax  uint32        // bytes; the limit until then, if it is above protocol.FrameMinSize
	ChannelMax       uint16        // offered in connection.tune
	Heartbeat        uint16        // seconds; offered in connection.tune
	MaxMessageSize   uint64        // bytes of a body
	HandshakeTimeout time.Duration // from accept to connection.open-ok
	RefusalDelay     time.Duration // before the socket is closed silently after a failed login
	Product, Version string        // in connection.start
	Platform         string
	ClusterName      string
	GlobalQoS        bool // basic.qos with global is honoured
	ConsumerMax      int  // consumers of a channel; 0: no limit
	TxMessageMax     int  // uncommitted publishes of a channel; 0: as many as there is memory for
	// CloseOnTimeout closes the channel of a consumer that does not acknowledge in time, also if its client could be sent basic.cancel.
	CloseOnTimeout bool
	// AddressConnectionMax is the maximum number of connections from one address. Default: derived from the node's memory.
	AddressConnectionMax int
	// ConnectionRates are per-connection limits, per second; 0: none.
	ConnectionRates [topology.Rates]int64
	// Stamps are added to published messages.
	Stamps Stamps
}

// Session is one connection.
type Session struct {
	env    *Env
	conn   *traffic
	name   string // its remote and local address
	local  bool   // the broker itself is the client: it is not counted
	id     uint64 // of the consumer half; the publisher half is id+1
	logger connLog
	reader reader
	writer writer

	principal  auth.Principal
	vhost      string
	keys       *sealing.VHost // of the vhost; nil: it is not encrypted
	admitted   int64          // revision of the Catalog that let it into its vhost
	entered    string         // vhost that counts the connection; guarded by the registry
	opened     int            // channels counted toward the user's limit; guarded by the registry
	source     string         // the client's address; "" if it is local, or has left
	client     clientProperties
	mechanism  string // SASL mechanism of the login
	began      time.Time
	totals     *stats.Shared // of the vhost
	frameMax   uint32
	channelMax uint16
	heartbeat  time.Duration // the reader's copy

	stopwatch stopwatch

	own  [topology.Rates]*limits.Rate // limits of this connection alone; nil: none
	held atomic.Pointer[Held]

	droppedReplies   atomic.Bool // that has been logged
	hadNoAckConsumer atomic.Bool // it has had a no-ack consumer, so it must learn of new limits immediately
	stopping         atomic.Bool // the broker is about to close it: no-ack consumers get no more credit

	blocked atomic.Bool   // blocked by an alarm
	limited atomic.Bool   // connection.blocked was sent for a limit
	closing atomic.Bool   // connection.close was sent or received: only close methods are handled
	until   atomic.Int64  // read deadline while closing, in Unix nanoseconds
	torn    chan struct{} // closed when the session is aborted or its teardown begins
	written chan struct{} // closed when the writer has ended
	ended   chan struct{}

	mu      sync.Mutex
	resumed []*channel // parked channels whose answer has arrived
	tallies map[uint16]*tally
	over    bool        // the session is ending: nothing may block
	parked  atomic.Bool // the reader buffers frames for some channel
	room    *sync.Cond  // with mu: signalled when a channel is resumed
}

// New makes a session for an accepted connection. Serve runs it.
func New(env *Env, conn net.Conn) *Session {
	id, peer := env.Numbers.Add(2), conn.RemoteAddr().String()
	s := &Session{
		env: env, conn: &traffic{Conn: conn}, id: id, began: time.Now(), name: peer + " -> " + conn.LocalAddr().String(), tallies: map[uint16]*tally{},
		torn: make(chan struct{}), written: make(chan struct{}), ended: make(chan struct{}),
	}
	s.room = sync.NewCond(&s.mu)
	s.logger = connLog{&env.Logger, id, peer}
	s.frameMax = max(env.InitialFrameMax, protocol.FrameMinSize)
	s.reader.init(s)
	s.writer.init(s)
	return s
}

// NewLocal is New for a connection from within the broker, which counts toward no limit and is not listed.
func NewLocal(env *Env, conn net.Conn) *Session {
	s := New(env, conn)
	s.local = true
	return s
}

// Serve runs the session until the connection has ended.
func (s *Session) Serve() {
	defer close(s.ended)
	defer s.conn.Close()
	if !s.env.Registry.arrive(s) {
		return
	}
	defer s.env.Registry.forget(s)
	s.startWriter()
	s.finishWriter(s.guard(s.reader.run))
}

// startWriter registers the writer as the session's inbox for groups, and starts it.
func (s *Session) startWriter() {
	s.env.Inboxes.Add(s.id, &s.writer)
	s.env.Inboxes.Add(s.id+1, &s.writer)
	go func() {
		defer close(s.written)
		if s.guard(s.writer.run) {
			s.depart()
		}
	}()
}

// finishWriter orders the teardown after the reader has ended, and waits for it. fine is false if the reader panicked.
func (s *Session) finishWriter(fine bool) {
	s.reader.stopExpiry()
	s.writer.box.order(func(w *writer) { w.teardown(nil) })
	if !fine {
		s.reader.linger() // so that the client can read the reason
	}
	<-s.written
	if !s.writer.over {
		s.cleanUpAfterPanic()
		s.depart()
	}
}

// depart unregisters the session, which then holds only its socket.
func (s *Session) depart() {
	s.writer.door.Close()
	s.env.Registry.leave(s)
	if s.entered != "" {
		s.billTime(-1)
	}
	s.closeTallies()
	s.tellClosed()
	s.env.Inboxes.Remove(s.id)
	s.env.Inboxes.Remove(s.id + 1)
	if !s.local {
		level := zerolog.InfoLevel
		if s.entered == "" {
			level = zerolog.DebugLevel // it never opened: the reason is already logged, or it was a probe
		}
		s.logger.WithLevel(level).Str("user", s.principal.Name()).Msg("connection closed")
	}
}

// guard runs one half of the session, and reports whether it ended without a panic. A panic ends only this connection.
func (s *Session) guard(half func()) (fine bool) {
	defer func() {
		if p := recover(); p != nil { //nolint:forbidigo // a bug in one half of a connection ends that connection and no other
			s.logger.Error().Str("bug", fmt.Sprint(p)).Bytes("stack", debug.Stack()).Msg("connection ended by a bug")
			s.sendInternalError()
		}
	}()
	half()
	return true
}

// sendInternalError closes the connection with INTERNAL_ERROR after a panic, and gives the client a moment to read that.
func (s *Session) sendInternalError() {
	s.closing.Store(true)
	_ = s.conn.SetWriteDeadline(time.Now().Add(lingerTime))
	_, _ = s.conn.Write(protocol.AppendMethodFrame(nil, 0, &protocol.ConnectionClose{
		ReplyCode: protocol.CodeInternalError, ReplyText: protocol.Name(protocol.CodeInternalError),
	}))
	s.interrupt()
	time.AfterFunc(lingerTime, s.Abort)
}

// cleanUpAfterPanic does the teardown for a writer that has panicked: it requeues the session's messages and deletes its exclusive queues.
func (s *Session) cleanUpAfterPanic() {
	door := dispatch.NewDoor(queue.SessionKey{Node: s.env.Node, Session: s.env.Numbers.Add(2)}, s.env.Groups)
	for _, id := range s.writer.visited() {
		if b, err := door.Backend(id); err == nil {
			b.Do(&queue.Down{Node: s.env.Node, First: s.id, Last: s.id + 1})
		}
	}
	err := door.Flush()
	door.Close()
	if ids := s.writer.owned(); len(ids) > 0 {
		failed := s.env.Editor.DeleteQueues(s.acting(), s.vhost, ids, nil)
		if failed != nil {
			s.env.Editor.DeleteLater(s.vhost, ids)
		}
		err = errors.Join(err, failed)
	}
	if err != nil {
		s.logger.Error().Err(err).Msg("what the connection held is not given back")
	}
}

// LoseExclusive closes the connection if it has exclusive queues: they ended with the node's lease, and another connection may have taken their names.
func (s *Session) LoseExclusive() {
	s.writer.box.order(func(w *writer) {
		if len(w.exclusive) > 0 {
			w.refuse(protocol.Errorf(protocol.CodeConnectionForced, "the connection's exclusive queues are deleted: its node was taken for gone"))
		}
	})
}

// Ended is closed once the session is over.
func (s *Session) Ended() <-chan struct{} { return s.ended }

// owner returns the connection's identity as the owner of exclusive queues.
func (s *Session) owner() topology.Owner { return topology.Owner{Node: s.env.Node, Session: s.id} }

// resume unparks a channel, and never a later one with the same number. A nil c only wakes the reader. To reject a request, fail the
// channel first, or the reader would handle the frames that followed the request.
func (s *Session) resume(c *channel) {
	s.mu.Lock()
	s.resumed = append(s.resumed, c)
	s.room.Broadcast()
	s.mu.Unlock()
	if s.parked.Load() {
		_ = s.conn.SetReadDeadline(longAgo) // wakes the reader; a closed socket needs no waking
	}
}

// longAgo is a deadline in the past.
var longAgo = time.Unix(1, 0)

// takeResumed returns the resumed channels and clears the list.
func (s *Session) takeResumed() []*channel {
	s.mu.Lock()
	defer s.mu.Unlock()
	list := s.resumed
	s.resumed = nil
	return list
}

// clientProperties holds the client-properties of connection.start-ok.
type clientProperties struct {
	cancelNotify     bool // consumer_cancel_notify
	blocked          bool // connection.blocked
	authFailureClose bool // authentication_failure_close
	name             string
	producer         string            // x-producer-id: it numbers its messages, so that it can safely resend them
	table            protocol.RawTable // kept encoded: decoded it would take three times the memory
}

// readClientProperties parses raw. The result does not borrow from it.
func readClientProperties(raw protocol.RawTable) clientProperties {
	var abilities protocol.RawTable
	if value, _ := raw.Lookup("capabilities"); value.Tag == 'F' {
		abilities = value.Data
	}
	can := func(key string) bool {
		value, _ := abilities.Lookup(key)
		does, _ := value.Bool()
		return does
	}
	text := func(key string) string {
		if value, _ := raw.Lookup(key); value.Tag == 'S' {
			return string(value.Data)
		}
		return ""
	}
	return clientProperties{
		cancelNotify: can("consumer_cancel_notify"), blocked: can("connection.blocked"), authFailureClose: can("authentication_failure_close"),
		name: text("connection_name"), producer: text("x-producer-id"), table: slices.Clone(raw),
	}
}

// Abort closes the socket immediately, whatever the reader and the writer are waiting for.
func (s *Session) Abort() {
	_ = s.conn.Close() // it may already be closed
	s.reader.door.Close()
	s.unblock()
}

// unblock ends all current and future waits of the reader.
func (s *Session) unblock() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.over {
		s.over = true
		close(s.torn)
		s.room.Broadcast()
	}
}
