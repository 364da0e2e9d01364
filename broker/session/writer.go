package session

import (
	"sync/atomic"
	"time"

	"github.com/warrenmq/warren/broker/dispatch"
	"github.com/warrenmq/warren/broker/group"
	"github.com/warrenmq/warren/broker/queue"
	"github.com/warrenmq/warren/broker/sealing"
	"github.com/warrenmq/warren/broker/stats"
	"github.com/warrenmq/warren/protocol"
	"github.com/warrenmq/warren/store/scratch"
)

// writer is the half that writes the socket. owner: writer.run, but for box and forgotten
type writer struct {
	*Session
	box           mailbox
	forgotten     atomic.Bool // by a group: see cutOff
	out           []byte
	channels      map[uint16]*writerChannel
	lastOut       *writerChannel
	door          *dispatch.Door // of the consumer half
	consumers     map[uint32]*consumer
	numbers       uint32 // consumers and requests given out
	requests      map[uint32]func(group.Event)
	touched       []*writerChannel                // with confirms to be sent
	counted       []*writerChannel                // with counts to be shown
	byType        *[stats.QueueTypes]stats.Counts // nil until it has had a consumer
	typed         uint8                           // the types of byType with counts to be shown, a bit each
	seen          int64                           // revision of the Catalog that tracing is true of
	tracing       bool
	creditDue     []*consumer // that are granted more at the end of the round
	exclusive     map[uint64]struct{}
	ownsMore      bool // it may have exclusive queues beside these, see exclusive.go
	settling      settling
	rejected      time.Time          // when something was rejected last that goes to a dead-letter exchange
	telling       func(group uint64) // told of each group that hears of an acknowledgement; nil: nobody asks
	opener        *sealing.Opener    // nil: nothing sealed was read yet
	behindCommits func()             // the end of the session, while it waits: see awaitCommits
	answersDue    int                // answers that wait behind one that cannot be given yet, by weight

	rates        rates
	blockedUntil time.Time   // the client was told that a limit holds it back until then
	reviewing    *time.Timer // until what the user may do is asked about again; nil: never

	heartbeat time.Duration // 0: none, or not yet
	wrote     time.Time
	broken    bool // the socket takes nothing more
	refused   bool // connection.close was sent
	parted    bool // close-ok was
	mute      bool // so that nothing more is said
	torn      bool
	over      bool
}

// outMax is how much is gathered before it is written.
const outMax = 64 << 10

// outKept is the memory the output keeps between two rounds.
const outKept = 1 << 10

func (w *writer) init(s *Session) {
	w.Session, w.rates.of = s, &noRates
	w.box.init()
	w.box.pool = &s.env.Budgets.Deliveries
	w.channels = map[uint16]*writerChannel{}
	w.consumers = map[uint32]*consumer{}
	w.requests = map[uint32]func(group.Event){}
	w.exclusive = map[uint64]struct{}{}
	w.door = dispatch.NewDoor(s.consumerKey(), s.env.Groups)
}

// Post implements group.Inbox. That a batch was applied, or need not be waited for, is told to its door at once: a client that
// reads nothing must not hold back what it publishes.
func (w *writer) Post(events []group.Event) {
	n := len(events)
	if n > 0 && events[n-1].Kind == queue.Forgotten {
		w.cutOff()
		n--
	}
	for n > 0 && (events[n-1].Kind == queue.Applied || events[n-1].Kind == queue.DontWait) {
		n--
		e := &events[n]
		door := w.reader.door
		if e.To == w.consumerKey() {
			door = w.door
		}
		if e.Kind == queue.DontWait {
			door.LetGo(e.Group)
			continue
		}
		door.Answered(e.Group, e.Number)
	}
	if n > 0 {
		w.box.postEvents(events[:n])
	}
}

// cutOff ends a connection that a group has forgotten. From this moment on nothing is written: an answer would tell the client that what it
// sent before has taken effect.
func (w *writer) cutOff() {
	if !w.forgotten.Swap(true) {
		w.logger.Warn().Msg("connection is cut: this node was taken for gone, and what the connection held is back in its queues")
		go w.Abort() // which may wait for a client with TLS
	}
}

// Room implements group.Inbox.
func (w *writer) Room(to queue.SessionKey, by group.Waker) bool { return w.box.room(sleeper{by, to}) }

// run does what comes until the session is over.
func (w *writer) run() {
	defer w.box.close()
	defer w.stopReviews()
	var orders []order
	var events []group.Event
	timer := time.NewTimer(time.Hour)
	defer timer.Stop()
	for !w.over {
		orders, events = w.box.take(orders, events, w.answersDue)
		if len(orders) == 0 && len(events) == 0 {
			w.idle(timer)
			continue
		}
		for i := range orders {
			w.carryOut(&orders[i])
			orders[i] = order{}
		}
		if len(events) > 0 {
			w.heedRates()
		}
		for i := range events {
			w.event(&events[i])
			if len(w.out) >= outMax {
				w.write()
			}
		}
		clear(events)
		w.finish()
	}
}

// idle waits for something to do, and sends a heartbeat when nothing was written for half of one.
func (w *writer) idle(timer *time.Timer) {
	interval := w.heartbeat / 2
	if interval == 0 || w.mute || w.broken {
		<-w.box.wake
		return
	}
	timer.Reset(max(time.Until(w.wrote.Add(interval)), 0))
	select {
	case <-w.box.wake:
		timer.Stop()
	case <-timer.C:
		w.out = protocol.AppendHeartbeat(w.out)
		w.write()
	}
}

func (w *writer) carryOut(o *order) {
	switch {
	case o.do != nil:
		w.closeSettling()
		w.door.Hasten() // what the client asks next may depend on its acknowledgements
		o.do(w)
	case o.sure.count > 0:
		w.confirmed(o.sure.channel, 0, o.sure.first, o.sure.count)
	}
	for i := range o.acks {
		w.acknowledge(&o.acks[i])
	}
	if len(w.out) >= outMax {
		w.write()
	}
}

// event handles what a group says.
func (w *writer) event(e *group.Event) {
	switch e.Kind {
	case queue.Deliver:
		w.deliver(e)
	case queue.Confirm:
		w.confirmed(e.Channel, e.Group, e.Number, e.Count)
	case queue.Refuse:
		w.refusedPublish(e.Channel, e.Group, e.Number, e.Count)
	case queue.Answer, queue.Got:
		if answer := w.requests[e.Request]; answer != nil {
			delete(w.requests, e.Request)
			answer(*e)
		}
	case queue.Cancelled:
		w.cancelled(e)
	case queue.Resumed:
		w.resumed(e)
	case queue.Applied, queue.DontWait: // among others; see Post
		w.Post([]group.Event{*e})
	}
}

// finish ends a round: confirms, settlements and credit go out, then the bytes.
func (w *writer) finish() {
	w.closeSettling()
	for _, o := range w.touched {
		w.flushConfirms(o)
	}
	w.touched = w.touched[:0]
	w.flushCounts()
	w.write()
	if cap(w.out) > outKept {
		scratch.Put(w.out)
		w.out = nil
	}
	w.grantCredit()
	w.flush()
}

// flush hands in the batches of the consumer half.
func (w *writer) flush() {
	if err := w.door.Flush(); err != nil {
		w.logger.Error().Err(err).Msg("a batch was not taken")
	}
}

// write writes what was gathered.
func (w *writer) write() {
	if len(w.out) > 0 {
		w.transmit(func() error { _, err := w.conn.Write(w.out); return err })
	}
}

// transmit empties the output by calling write, unless nothing is said any more.
func (w *writer) transmit(write func() error) {
	if !w.broken && !w.mute && !w.forgotten.Load() {
		if err := write(); err != nil {
			w.broken = true
			w.Abort() // ends the reader, which ends the session
		}
		w.wrote = time.Now()
	}
	w.out = w.out[:0]
}

// number returns a number for a consumer or a request that no other has. They begin anew some day, as for a client that asks for messages all the time;
// then there may be consumers that are older.
func (w *writer) number() uint32 {
	for {
		w.numbers++
		if w.numbers != 0 && w.consumers[w.numbers] == nil && w.requests[w.numbers] == nil { // 0 stands for "no answer wanted"
			return w.numbers
		}
	}
}

// request notes what to do with the answer to a command, and gives its number.
func (w *writer) request(answer func(group.Event)) uint32 {
	number := w.number()
	w.requests[number] = answer
	return number
}

// propose adds a command to the batch of a group.
func (w *writer) propose(group uint64, c queue.Command) bool {
	b := w.backend(group)
	if b == nil {
		return false
	}
	b.Do(c)
	return true
}

// backend returns the way to a group, nil if there is none.
func (w *writer) backend(group uint64) *dispatch.Backend {
	b, err := w.door.Backend(group)
	if err != nil {
		w.logger.Error().Err(err).Uint64("group", group).Msg("a command has nowhere to go")
		return nil
	}
	return b
}
