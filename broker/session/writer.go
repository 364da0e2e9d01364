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

// writer is the half that writes the socket. owner: writer.run, except for box and forgotten
type writer struct {
	*Session
	box           mailbox
	forgotten     atomic.Bool // a group has dropped the session: see cutOff
	out           []byte
	channels      map[uint16]*writerChannel
	lastOut       *writerChannel
	door          *dispatch.Door // of the consumer half
	consumers     map[uint32]*consumer
	numbers       uint32 // last number assigned to a consumer or request
	requests      map[uint32]func(group.Event)
	touched       []*writerChannel                // channels with confirms to send
	counted       []*writerChannel                // channels with counts to flush
	byType        *[stats.QueueTypes]stats.Counts // nil until it has had a consumer
	typed         uint8                           // bit set of the types in byType with counts to flush
	seen          int64                           // Catalog revision at which tracing was computed
	tracing       bool
	creditDue     []*consumer // consumers that get credit at the end of the round
	exclusive     map[uint64]struct{}
	pruneAt       int  // size of exclusive at which deleted queues are next dropped from it
	ownsMore      bool // it may own exclusive queues not listed above: see exclusive.go
	settling      settling
	polls         polls
	lazyAcks      bool               // acks have been submitted since the last hasten
	acked         bool               // acks have been handled since the last flush
	answersAcks   bool               // and so has a request that came behind them
	lastLetter    time.Time          // when the client last caused a letter: see letterTime
	telling       func(group uint64) // called for each group that is sent an ack; may be nil
	opener        *sealing.Opener    // nil until a sealed record is read
	behindCommits func()             // the delayed teardown: see awaitCommits
	stop          stop
	unsentClose   *protocol.Error // why the connection is closed, until connection.close is sent
	blocking      blocking
	answersDue    int // total weight of the queued reply slots

	rates        rates
	blockedUntil time.Time   // until when the client is blocked by a limit
	reviewing    *time.Timer // fires for the next permission review; nil: never
	reviewAgain  bool        // the review in flight began before a new secret
	grown        bool        // a channel has many messages that wait for several groups
	trimming     *time.Timer // nil: no trim is due

	heartbeat   time.Duration // 0: none, or not yet
	wrote       time.Time
	broken      bool // a write to the socket has failed
	refused     bool // connection.close was sent, or is due
	closeOkSent bool // connection.close-ok was sent
	mute        bool // nothing more is written
	torn        bool
	over        bool
}

// outMax is how many bytes are buffered before a write.
const outMax = 64 << 10

// outKept is the largest output buffer that is retained between rounds.
const outKept = 1 << 10

func (w *writer) init(s *Session) {
	w.Session, w.rates.of = s, &noRates
	w.box.init()
	w.blocking.mu.Lock()
	w.box.pool = &s.env.Budgets.Deliveries
	w.channels = map[uint16]*writerChannel{}
	w.consumers = map[uint32]*consumer{}
	w.requests = map[uint32]func(group.Event){}
	w.exclusive = map[uint64]struct{}{}
	w.door = dispatch.NewDoor(s.consumerKey(), s.env.Groups)
}

// Post implements group.Inbox. Applied and DontWait events go straight to their door, bypassing the mailbox: a client that does not read
// must still be able to publish.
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
		if e.Outcome == queue.NoQueue {
			door.Lost()
		}
		door.Answered(e.Group, e.Number)
	}
	if n > 0 {
		w.box.postEvents(events[:n])
	}
}

// cutOff aborts a connection that a group has forgotten. Nothing is written from then on: a reply would suggest to the client that its
// earlier requests have taken effect.
func (w *writer) cutOff() {
	if !w.forgotten.Swap(true) {
		w.logger.Warn().Msg("connection is cut: a group no longer knows it, since this node was taken for gone, or the group was recovered or given up")
		go w.Abort() // with TLS, Abort may block on the client
	}
}

// Room implements group.Inbox.
func (w *writer) Room(to queue.SessionKey, by group.Waker) bool {
	return w.box.room(waitingGroup{by, to})
}

// run handles orders and events until the session is over.
func (w *writer) run() {
	defer w.box.close()
	defer w.stopReviews()
	defer w.stopTrimming()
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
		if w.grown || len(orders) > listsKept {
			w.trimLater()
		}
		if len(events) > 0 {
			w.refreshRates()
		}
		for i := range events {
			w.blocking.lends = events[i].Kind == queue.Deliver
			w.event(&events[i])
			if len(w.out) >= outMax {
				w.write()
			}
		}
		clear(events) // before finish, which may block
		events = events[:0]
		w.blocking.lends = true
		w.finish()
		w.blocking.lends = false
	}
}

// idle waits for work, and sends a heartbeat if nothing was written for half a heartbeat interval.
func (w *writer) idle(timer *time.Timer) {
	interval := w.heartbeat / 2
	if interval == 0 || w.mute || w.broken {
		<-w.box.wake
		return
	}
	timer.Reset(max(time.Until(heartbeatDue(w.wrote, interval)), 0))
	select {
	case <-w.box.wake:
		timer.Stop()
	case <-timer.C:
		w.out = protocol.AppendHeartbeat(w.out)
		w.write()
	}
}

// hasten has the acks so far synced at once, because the client's next request may depend on them. No command follows the teardown.
func (w *writer) hasten() {
	if !w.torn {
		w.door.Hasten()
	}
	w.lazyAcks = false
}

func (w *writer) carryOut(o *order) {
	switch {
	case o.do != nil:
		w.closeSettling()
		if !o.lazy {
			w.hasten()
		}
		w.answersAcks = w.acked
		o.do(w)
	case o.unrouted.count > 0:
		w.confirmed(o.unrouted.channel, 0, o.unrouted.first, o.unrouted.count)
	}
	for i := range o.acks {
		w.acked = true
		w.acknowledge(&o.acks[i])
	}
	if len(w.out) >= outMax {
		w.write()
	}
}

// event handles an event from a group.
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
		w.cancelInOrder(e)
	case queue.Resumed:
		w.resumed(e)
	case queue.Applied, queue.DontWait: // in the middle of a batch of events: see Post
		w.Post([]group.Event{*e})
	}
}

// finish ends a round: it closes the pending settlement, writes confirms and other output, grants credit and submits the batches.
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

// flush submits the batches of the consumer half.
func (w *writer) flush() {
	w.acked, w.answersAcks = false, false
	if err := w.door.Flush(); err != nil {
		w.logger.Error().Err(err).Msg("a batch was not taken")
	}
}

// write writes the buffered output. Acks are submitted before the answer to a later request leaves: what the client does then must not
// overtake them.
func (w *writer) write() {
	if w.answersAcks {
		w.flush()
	}
	if len(w.out) > 0 {
		w.transmit(func() error { _, err := w.conn.Write(w.out); return err })
	}
}

// transmit calls write, unless output is suppressed, and empties the buffer.
func (w *writer) transmit(write func() error) {
	if !w.broken && !w.mute && !w.forgotten.Load() {
		if err := w.blocking.during(write); err != nil {
			w.broken = true
			w.abortAfterInput()
		}
		w.wrote = time.Now()
	}
	w.out = w.out[:0]
}

// number returns an unused number for a consumer or a request. Numbers wrap around eventually, as for a client that polls with basic.get,
// and older consumers may still exist then.
func (w *writer) number() uint32 {
	for {
		w.numbers++
		if w.numbers != 0 && w.consumers[w.numbers] == nil && w.requests[w.numbers] == nil { // 0 means "no answer wanted"
			return w.numbers
		}
	}
}

// request registers the callback for a command's answer, and returns the request number.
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

// backend returns the backend of a group, or nil if there is none.
func (w *writer) backend(group uint64) *dispatch.Backend {
	b, err := w.door.Backend(group)
	if err != nil {
		w.logger.Error().Err(err).Uint64("group", group).Msg("a command cannot be sent to its group")
		return nil
	}
	return b
}
