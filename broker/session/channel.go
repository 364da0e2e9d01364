package session

import (
	"sync/atomic"
	"time"

	"github.com/warrenmq/warren/broker/limits"
	"github.com/warrenmq/warren/broker/stats"
	"github.com/warrenmq/warren/protocol"
)

// channel is a channel as its reader sees it. owner: reader, but for failed
type channel struct {
	number  uint16
	content content
	confirm bool
	tx      *transaction
	base    uint64 // what the numbers of its messages begin above
	next    uint64 // number of the next message, with confirms or transactions
	queue   string // the last one declared
	named   bool   // queue is set

	prefetch       uint16 // for consumers that start from now on
	globalPrefetch uint16
	replies        bool   // a consumer waits for direct replies
	replyName      string // made up for the channel's direct replies, "": none yet
	replyTag       string // of that consumer

	visit   *revisit // the declaration that it is parked for
	removal func()   // or the removal: see passing.go
	parked  bool     // waits for an answer, or rests
	undone  int      // bytes of the request that it waits for: see parkUndone
	frames  []byte   // that came meanwhile
	debts   []limits.Debt
	blocks  bool // the client is told when it rests

	tally   *tally
	counts  stats.Counts // since the last burst
	counted bool

	failed atomic.Bool    // channel.close was sent; either half sets it
	closed *closedChannel // what is left of it then
}

// closedChannel is what is left of a channel that the client has closed.
type closedChannel struct {
	answered atomic.Int64 // when close-ok was sent, in Unix nanoseconds; 0: not yet
	refused  atomic.Bool  // the broker has closed it too, which the client has to answer
	bytes    int          // bytes that came after the closing
}

// isStray reports whether a frame for a channel that is not open was on its way when the client closed it: another thread of the
// client may have published there, or acknowledged. It means nothing any more. What wants an answer is never a stray.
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

// strayChannelsMax is of how many closed channels strays are expected; then all are forgotten.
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
	delete(r.closed, c.number)
	r.tellChannel("channel.created", c.number)
	r.order(func(w *writer) {
		w.openOutlet(c)
		w.reply(c.number, &protocol.ChannelOpenOk{})
	})
}

// livesShift makes the numbers of messages of one channel lie apart from those of the next: a confirm that comes after
// its channel was closed must not be taken for one of the channel that has the same number now.
const livesShift = 40

func (r *reader) allowChannel() *protocol.Error {
	open := len(r.channels)
	if limit := int(r.channelMax); open >= limit {
		return protocol.Errorf(protocol.CodeNotAllowed, "number of channels opened (%d) has reached the negotiated channel_max (%d)", open, limit)
	}
	return r.env.Registry.openChannel(r.env.Editor.Catalog(), r.Session)
}

// keptMax bounds the frames kept for parked channels; then the reader waits.
const keptMax = 1 << 20

// park lets a channel wait for an answer: its frames are kept until resume is called for it.
func (r *reader) park(c *channel) { c.parked = true }

// parkUndone is park for a request that may have more to do behind the answer. It counts as a frame that is kept: the reader is woken for
// it, and the closing of the connection waits for it.
func (r *reader) parkUndone(c *channel, bytes int) {
	r.park(c)
	c.undone = protocol.FrameOverhead + bytes
	r.kept += c.undone
	r.Session.parked.Store(true)
}

// keep copies a frame of a parked channel.
func (r *reader) keep(c *channel, f protocol.Frame) {
	before := len(c.frames)
	c.frames = protocol.AppendFrame(c.frames, f)
	r.kept += len(c.frames) - before
	r.Session.parked.Store(true)
}

// resumeChannels lets the channels go on whose answers have come. It tells whether there were any.
func (r *reader) resumeChannels() bool {
	resumed := r.takeResumed()
	for _, c := range resumed {
		if c != nil && c.parked && !r.rest(c) {
			r.unpark(c)
		}
	}
	return len(resumed) > 0
}

// unpark handles the frames that were kept, until one of them parks the channel again. Those behind its closing are for the next channel with its number.
func (r *reader) unpark(c *channel) {
	r.kept -= c.undone
	c.parked, c.undone = false, 0
	r.endRevisit(c)
	r.endPassing(c)
	for len(c.frames) > 0 && !c.parked && !r.closing.Load() {
		f, n, err := protocol.ParseFrame(c.frames, r.frameMax)
		if err != nil || n == 0 || r.frame(f) != nil {
			break // what was kept was whole
		}
		c.frames = c.frames[n:]
		r.kept -= n
		if r.door.Laden() {
			_ = r.handIn() // the end of the burst finds the same
		}
	}
	if len(c.frames) == 0 {
		c.frames = nil
	}
	if r.kept == 0 && !(c.parked && c.blocks) {
		r.Session.parked.Store(false)
	}
}

// waitKept is waitResumed when too much is kept to read on. A client that a limit holds back may be unable to read or send; others wait for the writer.
func (r *reader) waitKept() (resumed bool) {
	if r.rested && r.owes() {
		return r.waitResumed()
	}
	r.awaitWriter(func() { resumed = r.waitResumed() })
	return resumed
}

// waitResumed blocks until some channel may go on.
func (r *reader) waitResumed() bool {
	r.mu.Lock()
	for len(r.resumed) == 0 && !r.over {
		r.room.Wait()
	}
	over := r.over
	r.mu.Unlock()
	r.resumeChannels()
	r.flushCounts()
	return r.handIn() == nil && !over
}
