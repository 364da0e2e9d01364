package session

import (
	"errors"
	"io"
	"net"
	"os"
	"syscall"
	"time"

	"github.com/warrenmq/warren/broker/dispatch"
	"github.com/warrenmq/warren/broker/limits"
	"github.com/warrenmq/warren/broker/message"
	"github.com/warrenmq/warren/broker/queue"
	"github.com/warrenmq/warren/broker/stats"
	"github.com/warrenmq/warren/protocol"
)

// reader is the half that reads the socket. owner: reader.run
type reader struct {
	*Session
	in            buffer
	channels      map[uint16]*channel
	closed        map[uint16]*closedChannel
	lives         uint64   // channels opened so far
	last          *channel // the channel of the previous frame
	orders        []order  // for the writer, posted at the end of the burst
	acks          []ack    // for the order being collected
	settled       bool     // all earlier acks have been submitted to the groups
	requeued      bool     // since the last publish
	relayed       bool     // a message has gone to a deduplicating exchange since the last basic.get
	seenWrite     seenWrite
	quickAcks     quickAcks
	partial       []*channel
	counted       []*channel  // channels that published in this burst
	sizes         stats.Sizes // of the messages published in this burst
	lost          unroutableCounts
	bufferedBytes int // bytes buffered for parked channels
	bodies        bodies
	published     published
	backlog       backlog
	deadline      time.Time     // read deadline; zero: none
	armed         bool          // deadline is set on the socket
	silence       time.Duration // time spent reading without receiving anything

	door      *dispatch.Door // of the publisher half
	publisher *dispatch.Publisher
	sealer    message.Sealer  // nil: the vhost is not encrypted
	producer  uint64          // hash of the client's producer name; 0: it has none
	message   message.Message // scratch, as are these
	ack       protocol.BasicAck
	nack      protocol.BasicNack
	turn      uint64 // version of the principal's rights that the publisher has cached
	expiry    *countdown
	looked    bool // the Catalog's freshness was checked in this burst
	outdated  bool // that check failed
	reject    protocol.BasicReject
	rates     rates
	bounds    []*limits.Rate // scratch: the limits of one message
	rested    bool           // some channel has been throttled
	leaves    bool           // the client is closing the connection: quotas are ignored
	consumed  bool           // the client has started a consumer of a queue

	delayed map[uint16]uint64 // the highest producer sequence number that had to wait, by channel, until another channel publishes
}

// errOver stops the reader normally.
var errOver = errors.New("session: over")

func (r *reader) init(s *Session) {
	r.Session, r.rates.of = s, &noRates
	r.quickAcks.left = quickAcksFirst
	r.in.pool = &s.env.Budgets.Buffers
	r.channels, r.closed, r.settled = map[uint16]*channel{}, map[uint16]*closedChannel{}, true
	r.door = dispatch.NewDoor(s.publisherKey(), s.env.Groups)
}

// run reads until the connection ends. The functions from Serve down to readMore move rare work into other functions to keep their stack
// frames small: Go halves the stack of an idle reader only if less than a quarter is in use. See BenchmarkIdleConnection in broker.
func (r *reader) run() {
	defer r.returnAllMemory()
	err := r.handshake()
	if err == nil {
		err = r.loop()
	}
	r.end(err)
}

// end closes the socket after the reader has stopped with err.
func (r *reader) end(err error) {
	switch {
	case err == nil, errors.Is(err, errOver), errors.Is(err, errInterrupted), errors.Is(err, io.EOF), errors.Is(err, net.ErrClosed):
	case r.mechanism == "" && errors.Is(err, syscall.ECONNRESET): // as balancers end their health checks
		r.logger.Debug().Msg("connection reset before the login")
	default:
		r.logger.Warn().Err(err).Msg("connection lost")
	}
	r.door.Close()
	r.forgetAllReplies()
	_ = r.conn.Close() // nothing is left to send
}

// loop handles burst after burst.
func (r *reader) loop() error {
	for {
		err := r.burst()
		if err == nil && !r.closing.Load() {
			err = r.readMore()
		}
		switch {
		case r.closing.Load() && (err == nil || errors.Is(err, errInterrupted)):
			return r.finishClose(false)
		case err != nil:
			return err
		}
	}
}

// burst handles every complete frame in the buffer.
func (r *reader) burst() error {
	r.looked = false
	r.refreshRights()
	r.rates.refresh(r.Session, publishLimits)
	r.resumeChannels()
	for {
		f, n, err := protocol.ParseFrame(r.in.bytes(), r.frameMax)
		if err != nil {
			if err := r.unreadable(n, err); err != nil {
				return err
			}
			continue
		}
		if n == 0 {
			break
		}
		if err := r.frame(f); err != nil {
			return err
		}
		r.in.skip(n)
		if r.door.Laden() {
			if err := r.submitBurst(); err != nil {
				return err
			}
		}
	}
	r.detach()
	r.flushCounts()
	return r.submitBurst()
}

// unreadable closes the connection for an invalid frame. If the frame is complete it is skipped, so that the client's close-ok can still be read.
func (r *reader) unreadable(n int, err error) error {
	if n == 0 {
		r.refuse(asRefusal(err), 0)
		return r.finishClose(false)
	}
	if !r.closing.Load() {
		r.refuse(asRefusal(err), 0)
	}
	r.in.skip(n)
	return nil
}

// submitBurst ends a burst. It posts the orders, which the writer needs first, submits the batches, and then waits if too much is in flight.
func (r *reader) submitBurst() error {
	r.postOrders()
	if r.bodies.whole > 0 {
		r.waitForLog()
	}
	if err := r.door.Flush(); err != nil {
		r.logger.Error().Err(err).Msg("a batch was not taken")
		return err
	}
	if !r.closing.Load() && !r.door.Wait() {
		return errInterrupted
	}
	if r.bodies.claimed > 0 {
		r.returnMemory()
	}
	if r.published.bytes >= yieldEvery {
		r.yield()
	}
	return nil
}

// postOrders posts the collected orders to the writer.
func (r *reader) postOrders() {
	r.closeAcks()
	r.writer.box.post(r.orders, r.awaitWriter)
	if len(r.orders) > 0 {
		r.writer.settleIfBlocked()
	}
	clear(r.orders)
	r.orders = r.orders[:0]
}

// order appends an order for the writer, after the earlier ones.
func (r *reader) order(do func(*writer)) {
	r.closeAcks()
	r.orders = append(r.orders, order{do: do})
	r.quickAcks.answered = true
}

// orderPassable is order for work that neither depends on later acks nor changes their meaning: see settleIfBlocked.
func (r *reader) orderPassable(do func(*writer)) {
	r.order(do)
	r.orders[len(r.orders)-1].passable = true
}

// confineOrder lets the acks of all channels but c pass the last order: see settleIfBlocked.
func (r *reader) confineOrder(c *channel) { r.orders[len(r.orders)-1].channel = c.number }

func (r *reader) closeAcks() {
	if len(r.acks) > 0 {
		r.orders = append(r.orders, order{acks: r.acks})
		r.acks, r.settled = nil, false
	}
}

// readMore reads more bytes. A deadline that was only moved to wake the reader is not an error. Only time spent reading counts as client
// silence, regardless of what the client is waiting for.
func (r *reader) readMore() error {
	r.acknowledgeInput()
	for {
		for (r.bufferedBytes > bufferedMax || r.rested && r.bufferedBytes > throttledBufferMax) && !r.closing.Load() { // a buffered frame may close the connection
			if !r.waitBuffered() {
				return errInterrupted
			}
		}
		began := time.Now()
		if r.stalls() {
			r.refuseStalled()
			return nil
		}
		r.publisher.Age(began)
		r.armDeadline(began)
		if r.closing.Load() {
			return nil
		}
		if r.parked.Load() && r.resumeChannels() {
			return nil
		}
		err := r.in.fill(r.conn)
		if r.bodies.claimed > 0 {
			r.countIdle(began, err == nil)
		}
		if err == nil {
			r.silence = 0
			r.notePause(began)
			return nil
		}
		if !errors.Is(err, os.ErrDeadlineExceeded) {
			r.finishBuffered()
			return err
		}
		r.armed = false // the deadline has passed, or was moved to wake the reader: set it again
		if r.silentTooLong(began) {
			return errOver
		}
		r.shrinkIfIdle(began)
		if r.resumeChannels() {
			return nil
		}
	}
}

// refuseStalled closes a connection that holds the memory for a message but does not send the rest of it.
func (r *reader) refuseStalled() {
	r.refuse(protocol.Errorf(protocol.CodeResourceError, "a message was begun and not sent on, and others wait for its memory"), protocol.BasicPublishID)
	r.postOrders()
}

// frame handles one frame.
func (r *reader) frame(f protocol.Frame) error {
	if f.Channel == 0 {
		return r.controlFrame(f)
	}
	if r.closing.Load() {
		return nil
	}
	if r.last == nil || r.last.number != f.Channel {
		r.last = r.channels[f.Channel]
	}
	switch c := r.last; {
	case c == nil:
		r.newChannel(f)
	case c.parked && !c.overtakes(f):
		r.bufferFrame(c, f)
	case c.failed.Load():
		r.afterFailure(c, f)
	default:
		r.channelFrame(c, f)
	}
	return nil
}

// channelFrame handles a frame of an open channel, if its type is the one that the channel expects.
func (r *reader) channelFrame(c *channel, f protocol.Frame) {
	switch stage := c.content.stage; {
	case f.Type == protocol.FrameMethod && stage == idle:
		id, args := protocol.SplitMethod(f.Payload)
		r.method(c, id, args)
	case f.Type == protocol.FrameHeader && stage == wantsHeader:
		r.contentHeader(c, f)
	case f.Type == protocol.FrameBody && stage == wantsBody:
		r.contentBody(c, f)
	case f.Type == protocol.FrameMethod, f.Type == protocol.FrameHeader, f.Type == protocol.FrameBody:
		r.refuse(stage.unexpected(), 0)
	default:
		r.refuse(protocol.UnexpectedFrame(f), 0)
	}
}

// afterFailure handles a frame on a channel that was closed for an error. It ignores everything except close and close-ok.
func (r *reader) afterFailure(c *channel, f protocol.Frame) {
	if c.content.stage == wantsBody {
		r.unsent(c.content.properties)
	}
	r.noteIgnored(f)
	c.content = content{}
	if f.Type != protocol.FrameMethod {
		return
	}
	switch id, _ := protocol.SplitMethod(f.Payload); id {
	case protocol.ChannelCloseOkID:
		c.closed.answered.Store(time.Now().UnixNano())
		r.dropChannel(c)
		r.order(func(w *writer) { w.freeChannel(c) })
		r.confineOrder(c)
		r.quickAcks.answered = false
	case protocol.ChannelCloseID:
		r.channelClose(c)
	}
}

func (r *reader) dropChannel(c *channel) {
	r.forgetReplies(c)
	r.forgetTransaction(c)
	delete(r.channels, c.number)
	r.expectStrays(c)
	r.closeTally(c.number, c.tally)
	r.tellChannel("channel.closed", c.number)
	r.env.Registry.closeChannels(r.Session, 1)
	if r.last == c {
		r.last = nil
	}
}

// refuse closes the connection with an error. method is the method that caused it, or 0.
func (r *reader) refuse(refusal *protocol.Error, method protocol.MethodID) {
	if refusal.Method == 0 {
		refusal.Method = method
	}
	r.beginClosing()
	r.order(func(w *writer) { w.refuse(refusal) })
}

// fail closes a channel, or the connection if the error is a hard one.
func (r *reader) fail(c *channel, refusal *protocol.Error, method protocol.MethodID) {
	if refusal.Hard() {
		r.refuse(refusal, method)
		return
	}
	if refusal.Method == 0 {
		refusal.Method = method
	}
	c.failed.Store(true)
	r.forgetTransaction(c)
	r.order(func(w *writer) { w.failChannel(c, refusal) })
	r.confineOrder(c)
}

// asRefusal converts any error to one that can be sent to the client.
func asRefusal(err error) *protocol.Error {
	if refusal, is := errors.AsType[*protocol.Error](err); is {
		own := *refusal // others may get the same error, and each adds its method
		return &own
	}
	return &protocol.Error{Code: protocol.CodeInternalError, Text: err.Error()}
}

// publisherKey and consumerKey are the two identities by which groups know a session.
func (s *Session) publisherKey() queue.SessionKey {
	return queue.SessionKey{Node: s.env.Node, Session: s.id + 1}
}

func (s *Session) consumerKey() queue.SessionKey {
	return queue.SessionKey{Node: s.env.Node, Session: s.id}
}
