package session

import (
	"errors"
	"io"
	"net"
	"os"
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
	in        buffer
	channels  map[uint16]*channel
	closed    map[uint16]*closedChannel
	lives     uint64   // channels opened so far
	last      *channel // the channel of the frame before
	orders    []order  // for the writer, posted at the end of the burst
	acks      []ack    // of the order being gathered
	settled   bool     // the groups have been told of all acks before
	partial   []*channel
	counted   []*channel  // published in this burst
	sizes     stats.Sizes // of what was published in this burst
	lost      lost
	kept      int // bytes kept for parked channels
	bodies    bodies
	published published
	backlog   backlog
	deadline  time.Time     // for the next bytes; zero: none
	armed     bool          // the socket knows deadline
	silence   time.Duration // in which it was read and nothing came

	door      *dispatch.Door // of the publisher half
	publisher *dispatch.Publisher
	sealer    message.Sealer  // nil: the vhost is not encrypted
	producer  uint64          // what the client calls itself as a publisher, hashed; 0: it does not
	message   message.Message // scratch, as are these
	ack       protocol.BasicAck
	nack      protocol.BasicNack
	turn      uint64 // of the principal's rights, as the publisher knows them
	expiry    *time.Timer
	looked    bool // whether the Catalog is the newest, in this burst
	outdated  bool // it may not be
	reject    protocol.BasicReject
	rates     rates
	bounds    []*limits.Rate // scratch: of a message
	rested    bool           // some channel has had to
	leaves    bool           // the client closes the connection: it waits for no quota any more
}

// errOver ends the reading without anything being wrong.
var errOver = errors.New("session: over")

func (r *reader) init(s *Session) {
	r.Session, r.rates.of = s, &noRates
	r.in.pool = &s.env.Budgets.Buffers
	r.channels, r.closed, r.settled = map[uint16]*channel{}, map[uint16]*closedChannel{}, true
	r.door = dispatch.NewDoor(s.publisherKey(), s.env.Groups)
}

// run reads until the connection ends. The functions from Serve down to more leave what is rare to others, so that their frames are small: Go
// halves the stack of a reader that waits only if it uses less than a quarter. BenchmarkIdleConnection in broker shows it.
func (r *reader) run() {
	defer r.returnAllMemory()
	err := r.handshake()
	if err == nil {
		err = r.loop()
	}
	r.end(err)
}

// end closes the socket, after the reading has ended with err.
func (r *reader) end(err error) {
	if err != nil && !errors.Is(err, errOver) && !errors.Is(err, errInterrupted) && !errors.Is(err, io.EOF) && !errors.Is(err, net.ErrClosed) {
		r.logger.Warn().Err(err).Msg("connection lost")
	}
	r.door.Close()
	r.forgetAllReplies()
	_ = r.conn.Close() // nothing is left to say
}

// loop handles burst after burst.
func (r *reader) loop() error {
	for {
		err := r.burst()
		if err == nil && !r.closing.Load() {
			err = r.more()
		}
		switch {
		case r.closing.Load() && (err == nil || errors.Is(err, errInterrupted)):
			return r.part(false)
		case err != nil:
			return err
		}
	}
}

// burst handles every whole frame that the buffer holds.
func (r *reader) burst() error {
	r.looked = false
	r.heedRights()
	r.rates.heed(r.Session, publishLimits)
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
			if err := r.handIn(); err != nil {
				return err
			}
		}
	}
	r.detach()
	r.flushCounts()
	return r.handIn()
}

// unreadable refuses the connection for a frame that is none. A frame that was at least whole is stepped over, so that
// the client's answer can still be read.
func (r *reader) unreadable(n int, err error) error {
	if n == 0 {
		r.refuse(asRefusal(err), 0)
		return r.part(false)
	}
	if !r.closing.Load() {
		r.refuse(asRefusal(err), 0)
	}
	r.in.skip(n)
	return nil
}

// handIn ends a burst: what the writer must know first, then the batches, then a pause if too much is under way.
func (r *reader) handIn() error {
	r.endBurst()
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

// endBurst posts the orders gathered so far.
func (r *reader) endBurst() {
	r.closeAcks()
	r.writer.box.post(r.orders, r.awaitWriter)
	clear(r.orders)
	r.orders = r.orders[:0]
}

// order gathers an order for the writer, behind those before it.
func (r *reader) order(do func(*writer)) {
	r.closeAcks()
	r.orders = append(r.orders, order{do: do})
}

func (r *reader) closeAcks() {
	if len(r.acks) > 0 {
		r.orders = append(r.orders, order{acks: r.acks})
		r.acks, r.settled = nil, false
	}
}

// settle waits until the groups have been told of every acknowledgement so far, for what depends on it.
func (r *reader) settle() {
	r.closeAcks()
	if r.settled {
		return
	}
	r.settled = true
	done := make(chan struct{})
	r.order(func(w *writer) { w.flush(); close(done) })
	r.endBurst()
	r.awaitWriter(func() {
		select {
		case <-done:
		case <-r.torn:
		}
	})
}

// before hands in what was published so far, so that a command given now comes behind it.
func (r *reader) before(do func(*writer)) {
	r.endBurst()
	if err := r.door.Flush(); err != nil {
		r.logger.Error().Err(err).Msg("a batch was not taken")
	}
	r.order(do)
}

// more reads further bytes. A deadline that was only moved to wake the reader is no error. What counts as silence is only the time
// in which the broker has listened, and whatever the client waits for.
func (r *reader) more() error {
	for {
		for (r.kept > keptMax || r.rested && r.kept > restingMax) && !r.closing.Load() { // a frame that was kept may be refused
			if !r.waitKept() {
				return errInterrupted
			}
		}
		began := time.Now()
		if r.stalls() {
			r.refuseStalled()
			return nil
		}
		r.armDeadline(began)
		if r.closing.Load() {
			return nil
		}
		if r.parked.Load() && r.resumeChannels() {
			return nil
		}
		err := r.in.fill(r.conn)
		if r.bodies.claimed > 0 {
			r.bodies.idle += time.Since(began)
		}
		if err == nil {
			r.silence = 0
			return nil
		}
		if !errors.Is(err, os.ErrDeadlineExceeded) {
			r.finishKept()
			return err
		}
		r.armed = false // the deadline has passed, or was moved to wake us: it must be set anew
		if r.silentTooLong(began) {
			return errOver
		}
		if r.resumeChannels() {
			return nil
		}
	}
}

// refuseStalled ends a connection that holds the memory of a message and does not send the rest.
func (r *reader) refuseStalled() {
	r.refuse(protocol.Errorf(protocol.CodeResourceError, "a message was begun and not sent on, and others wait for its memory"), protocol.BasicPublishID)
	r.endBurst()
}

// armDeadline says until when something must come. It is early by a part of an interval at most: then it is set anew.
func (r *reader) armDeadline(now time.Time) {
	due := time.Time{}
	if r.heartbeat > 0 {
		due = now.Add(silentIntervals*r.heartbeat - r.silence)
	}
	if r.bodies.claimed > 0 {
		due, r.armed = now.Add(bodyStall), false // whatever the client's heartbeat
	}
	if r.armed && due.Sub(r.deadline) <= r.heartbeat/4 {
		return
	}
	r.armed, r.deadline = true, due
	_ = r.conn.SetReadDeadline(due)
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
		r.keep(c, f)
	case c.failed.Load():
		r.afterFailure(c, f)
	default:
		r.channelFrame(c, f)
	}
	return nil
}

// channelFrame handles a frame of an open channel, if it is the one that the channel waits for.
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

// afterFailure ignores everything on a channel that was closed for an error, but what ends the closing.
func (r *reader) afterFailure(c *channel, f protocol.Frame) {
	c.content = content{}
	if f.Type != protocol.FrameMethod {
		return
	}
	switch id, _ := protocol.SplitMethod(f.Payload); id {
	case protocol.ChannelCloseOkID:
		c.closed.answered.Store(time.Now().UnixNano())
		r.dropChannel(c)
		r.order(func(w *writer) { w.freeOutlet(c) })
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

// refuse ends the connection with a refusal that is about a method, 0 if about none.
func (r *reader) refuse(refusal *protocol.Error, method protocol.MethodID) {
	if refusal.Method == 0 {
		refusal.Method = method
	}
	r.beginClosing()
	r.order(func(w *writer) { w.refuse(refusal) })
}

// fail ends a channel, or if the refusal's code demands it the connection.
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
	r.order(func(w *writer) { w.failOutlet(c, refusal) })
}

// asRefusal makes any error one that can go to the client.
func asRefusal(err error) *protocol.Error {
	if refusal, is := errors.AsType[*protocol.Error](err); is {
		return refusal
	}
	return &protocol.Error{Code: protocol.CodeInternalError, Text: err.Error()}
}

// publisherKey and consumerKey are the two identities of a session towards the groups.
func (s *Session) publisherKey() queue.SessionKey {
	return queue.SessionKey{Node: s.env.Node, Session: s.id + 1}
}

func (s *Session) consumerKey() queue.SessionKey {
	return queue.SessionKey{Node: s.env.Node, Session: s.id}
}
