package session

import (
	"sync/atomic"
	"time"

	"github.com/warrenmq/warren/broker/limits"
	"github.com/warrenmq/warren/broker/stats"
	"github.com/warrenmq/warren/protocol"
)

// channel is the reader's state of an AMQP channel. owner: reader, except for failed
type channel struct {
	number  uint16
	content content
	confirm bool
	tx      *transaction
	base    uint64 // its message numbers start above this
	next    uint64 // number of the next message, with confirms or transactions
	queue   string // name of the last queue declared
	named   bool   // queue is set

	prefetch       uint16 // for consumers that start from now on
	globalPrefetch uint16
	consumed       queueFilter // queues that it has consumed from with a prefetch
	replies        bool        // a consumer waits for direct replies
	replyName      string      // generated address for direct replies; "": none yet
	replyTag       string      // tag of that consumer

	visit   *redeclaration // the declaration that it is parked for
	change  func()         // or the change of the topology that it is parked for: see passing.go
	cancels bool           // or it is parked for basic.cancel
	parked  bool           // waits for an answer, or is throttled
	undone  int            // size of the pending request: see parkUndone
	frames  []byte         // buffered while it is parked
	debts   []limits.Debt
	blocks  bool // send connection.blocked when it is throttled

	tally   *tally
	counts  stats.Counts // since the last burst
	counted bool

	failed atomic.Bool    // channel.close was sent; either half sets it
	closed *closedChannel // state that outlives the channel
}

// closedChannel is the state that remains after a channel is closed.
type closedChannel struct {
	answered atomic.Int64 // when close-ok was sent, in Unix nanoseconds; 0: not yet
	refused  atomic.Bool  // the broker has sent channel.close, so close-ok may still arrive
	bytes    int          // received after the close
}

// isStray reports whether a frame for a channel that is not open was already in flight when the client closed the channel: another client
// thread may have published or acknowledged on it. Such a frame is ignored. A method that expects a reply is never a stray.
func (r *reader) isStray(f protocol.Frame) bool {
	c := r.closed[f.Channel]
	if c == nil {
		return false
	}
	if f.Type == protocol.FrameMethod {
		switch id, _ := protocol.SplitMethod(f.Payload); id {
		case protocol.BasicPublishID, protocol.BasicAckID, protocol.BasicNackID, protocol.BasicRejectID:
		case protocol.ChannelCloseOkID:
			return c.refused.Load()
		default:
			return false
		}
	}
	c.bytes += len(f.Payload)
	answered := c.answered.Load()
	return c.bytes <= strayBytesMax && (answered == 0 || time.Since(time.Unix(0, answered)) < lingerTime)
}

// strayChannelsMax is how many closed channels are remembered for strays. At the limit all are forgotten.
const strayChannelsMax = 1 << 12

// expectStrays remembers a channel that was closed.
func (r *reader) expectStrays(c *channel) {
	if len(r.closed) >= strayChannelsMax {
		clear(r.closed)
	}
	r.closed[c.number] = c.closed
}

// newChannel handles a frame for a channel that is not open.
func (r *reader) newChannel(f protocol.Frame) {
	if r.isStray(f) {
		r.noteIgnored(f)
		return
	}
	if f.Type != protocol.FrameMethod {
		r.refuse(protocol.Errorf(protocol.CodeChannelError, "expected 'channel.open'"), 0)
		return
	}
	id, args := protocol.SplitMethod(f.Payload)
	if !id.Known() {
		r.refuse(protocol.Errorf(protocol.CodeCommandInvalid, "unknown method"), 0)
		return
	}
	if id != protocol.ChannelOpenID {
		r.refuse(protocol.Errorf(protocol.CodeChannelError, "expected 'channel.open'"), id)
		return
	}
	var open protocol.ChannelOpen
	if err := open.Decode(args); err != nil {
		r.refuse(asRefusal(err), id)
		return
	}
	if refusal := r.allowChannel(); refusal != nil {
		r.refuse(refusal, 0)
		return
	}
	c := &channel{number: f.Channel, base: r.lives << livesShift, tally: r.openTally(f.Channel), closed: &closedChannel{}}
	c.next = c.base + 1
	r.lives++
	r.channels[c.number] = c
	r.tellChannel("channel.created", c.number)
	if before := r.closed[c.number]; before != nil && before.answered.Load() == 0 {
		r.park(c)
		r.orderPassable(func(w *writer) { w.reopenChannel(c) })
	} else {
		r.orderPassable(func(w *writer) { w.openChannel(c) })
	}
	delete(r.closed, c.number)
}

// livesShift separates the message numbers of successive channels: a confirm that arrives after its channel was closed must not be
// attributed to a new channel with the same channel number.
const livesShift = 40

func (r *reader) allowChannel() *protocol.Error {
	open := len(r.channels)
	if limit := int(r.channelMax); open >= limit {
		return protocol.Errorf(protocol.CodeNotAllowed, "number of channels opened (%d) has reached the negotiated channel_max (%d)", open, limit)
	}
	return r.env.Registry.openChannel(r.env.Editor.Catalog(), r.Session)
}

// bufferedMax bounds the bytes buffered for parked channels. Beyond it the reader stops reading.
const bufferedMax = 1 << 20

// park suspends a channel until an answer arrives: its frames are buffered until resume is called for it.
func (r *reader) park(c *channel) { c.parked = true }

// parkUndone is park for a request that may need more work after the answer. The request counts as a buffered frame, so the reader is woken
// for it and closing the connection waits for it.
func (r *reader) parkUndone(c *channel, bytes int) {
	r.park(c)
	c.undone = protocol.FrameOverhead + bytes
	r.bufferedBytes += c.undone
	r.Session.parked.Store(true)
}

// bufferFrame copies a frame of a parked channel.
func (r *reader) bufferFrame(c *channel, f protocol.Frame) {
	if n, ok := r.sequenceIn(f); ok {
		r.noteDelayed(f.Channel, n)
	}
	before := len(c.frames)
	c.frames = protocol.AppendFrame(c.frames, f)
	r.bufferedBytes += len(c.frames) - before
	r.Session.parked.Store(true)
}

// resumeChannels unparks the channels whose answers have arrived, and reports whether there were any.
func (r *reader) resumeChannels() bool {
	resumed := r.takeResumed()
	for _, c := range resumed {
		if c != nil && c.parked && !r.throttle(c) {
			r.unpark(c)
		}
	}
	return len(resumed) > 0
}

// unpark handles the buffered frames until one of them parks the channel again. Frames after the channel's close belong to the next channel
// with its number.
func (r *reader) unpark(c *channel) {
	r.bufferedBytes -= c.undone
	c.parked, c.cancels, c.undone = false, false, 0
	r.endRedeclare(c)
	r.runPendingChange(c)
	for len(c.frames) > 0 && !c.parked && !r.closing.Load() {
		f, n, err := protocol.ParseFrame(c.frames, r.frameMax)
		if err != nil || n == 0 || r.frame(f) != nil {
			break // cannot be truncated: only complete frames are buffered
		}
		c.frames = c.frames[n:]
		r.bufferedBytes -= n
		if next := r.channels[c.number]; next != c && next != nil && next.parked && len(next.frames) == 0 {
			next.frames, c.frames = c.frames, nil // not copied: there may be thousands of channels in them
		}
		if r.door.Laden() {
			_ = r.submitBurst() // the end of the burst sees the same error
		}
	}
	if len(c.frames) == 0 {
		c.frames = nil
	}
	if r.bufferedBytes == 0 && !(c.parked && c.blocks) {
		r.Session.parked.Store(false)
	}
}

// waitBuffered is waitResumed for when too much is buffered to keep reading. A throttled client may be unable to read or send, so it is not
// checked for missed heartbeats. In all other cases the reader is waiting for the writer.
func (r *reader) waitBuffered() (resumed bool) {
	if r.rested && r.owes() {
		return r.waitResumed()
	}
	r.awaitWriter(func() { resumed = r.waitResumed() })
	return resumed
}

// waitResumed blocks until some channel is resumed.
func (r *reader) waitResumed() bool {
	r.mu.Lock()
	for len(r.resumed) == 0 && !r.over {
		r.room.Wait()
	}
	over := r.over
	r.mu.Unlock()
	r.resumeChannels()
	r.flushCounts()
	return r.submitBurst() == nil && !over
}
