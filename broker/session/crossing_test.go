package session

import (
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/warrenmq/warren/broker/topology"
	"github.com/warrenmq/warren/protocol"
)

var crossingSeeds = flag.Uint64("crossing.seeds", 400, "how many histories TestRequestsThatCrossAnEnding draws")

// TestRequestsThatCrossAnEnding: a client sends requests on three channels without waiting for answers, while the group and the metadata lag.
// Its channels end, and then its connection. What is left in the queues must agree with what it was told.
func TestRequestsThatCrossAnEnding(t *testing.T) {
	seeds := *crossingSeeds
	if testing.Short() {
		seeds /= 4
	}
	for seed := range seeds {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				x := newCrossing(t, seed)
				x.advance = func(span time.Duration) { time.Sleep(span) }
				defer func() {
					if t.Failed() {
						t.Log(strings.Join(x.history, "\n"))
					}
				}()
				for range 5 + x.IntN(60) {
					x.request(x.channel(uint16(1 + x.IntN(3))))
					x.lag()
				}
				x.endConnection()
				x.judge()
			})
		})
	}
}

// crossing is the client of one history.
type crossing struct {
	*rand.Rand
	*node
	advance  func(time.Duration) // moves synctest's clock
	p        *piped
	out      []byte // not written yet
	writes   chan []byte
	frames   chan protocol.Frame
	arriving arrival
	reads    chan struct{} // full while the client is stalled
	stalled  bool
	history  []string

	queues   []string
	lossy    map[string]bool // queues that may have lost any message
	channels map[uint16][]*life
	fates    map[string]*fate // by body
}

// life is a channel from channel.open until the broker's last frame for it.
type life struct {
	number     uint16
	tx         bool
	opened     bool
	closing    bool
	failing    bool
	recovering int
	published  []*fate
	noAck      []string // queues that it has asked without acks
	gets       []bool   // no-ack, of those that are not answered
	tags       []string
	held       map[uint64]*fate
	unsure     []*fate // held until a recover or a rollback, and perhaps still
	staged     []func()
	settled    []func() // what close-ok makes certain
}

// fate is what the client knows of a message.
type fate struct {
	queue     string
	confirmed bool
	seen      int
	final     int // the delivery that has settled it for certain
	mayBeGone bool
	failures  int64 // x-delivery-count of the last delivery
	slack     int64 // by how much that may rise
}

type arrival struct {
	tag                uint64
	redelivered, noAck bool
	failures           int64
}

func newCrossing(t *testing.T, seed uint64) *crossing {
	x := &crossing{
		Rand: rand.New(rand.NewPCG(seed, 0)), node: newSilentNode(t), lossy: map[string]bool{}, fates: map[string]*fate{},
		reads:  make(chan struct{}, 1),
		writes: make(chan []byte, 1<<10), frames: make(chan protocol.Frame, 1<<12), channels: map[uint16][]*life{},
	}
	old, paced := x.oneIn(5), x.oneIn(3)
	x.env.GlobalQoS, x.env.Replicated, x.env.Old = true, x.oneIn(2), func() bool { return old }
	x.note("replicated %v, old %v, paced %v", x.env.Replicated, old, paced)
	if paced && !old {
		x.limitUser(topology.DeliverRate, 5)
	}
	x.p = x.pipe(0)
	x.declare()
	x.declare()
	x.slow.Store(true)
	go func() {
		for octets := range x.writes {
			_, _ = x.p.conn.Write(octets) // the connection may have ended
		}
	}()
	t.Cleanup(func() { close(x.writes); x.stall(false) })
	go func() {
		for f, ok := x.p.frame(); ok; f, ok = x.p.frame() {
			x.frames <- f
			x.reads <- struct{}{}
			<-x.reads
		}
	}()
	first := x.begin(1, false)
	first.opened = true
	for range x.IntN(12) {
		x.publish(first)
	}
	x.exchange()
	return x
}

func (x *crossing) oneIn(n int) bool { return x.IntN(n) == 0 }

func (x *crossing) note(format string, args ...any) {
	x.history = append(x.history, fmt.Sprintf(format, args...))
}

func (x *crossing) declare() {
	kind := []string{"transient", "durable", "priority", "single", "quorum", "quorum"}[x.IntN(6)]
	arguments := append(map[string]protocol.Table{
		"priority": {{Key: "x-max-priority", Value: int32(3)}},
		"single":   {{Key: "x-single-active-consumer", Value: true}},
		"quorum":   {{Key: "x-queue-type", Value: "quorum"}},
	}[kind], protocol.Field{Key: "x-dead-letter-exchange", Value: "amq.fanout"}) // so that gets are retried after a reject
	name := fmt.Sprint(kind, len(x.queues))
	x.queues = append(x.queues, name)
	x.p.send(1, &protocol.QueueDeclare{Queue: name, Durable: kind != "transient", Arguments: arguments.Raw()})
	want[*protocol.QueueDeclareOk](x.p)
}

func (x *crossing) send(channel uint16, m protocol.Method) {
	x.note("> %d %v %+v", channel, m.ID(), m)
	x.out = protocol.AppendMethodFrame(x.out, channel, m)
}

// channel returns the open channel with this number. It does not wait for close-ok before it uses the number again.
func (x *crossing) channel(number uint16) *life {
	if lives := x.channels[number]; len(lives) > 0 && !lives[len(lives)-1].closing {
		return lives[len(lives)-1]
	}
	x.send(number, &protocol.ChannelOpen{})
	return x.begin(number, x.oneIn(4))
}

func (x *crossing) begin(number uint16, tx bool) *life {
	l := &life{number: number, tx: tx, held: map[uint64]*fate{}}
	x.channels[number] = append(x.channels[number], l)
	if tx {
		x.send(number, &protocol.TxSelect{})
	} else {
		x.send(number, &protocol.ConfirmSelect{})
	}
	if x.oneIn(2) {
		x.send(number, &protocol.BasicQos{PrefetchCount: 1, Global: true})
	}
	return l
}

func (x *crossing) request(l *life) {
	q := x.queues[x.IntN(2)]
	switch n := x.IntN(32); {
	case l.failing:
	case n < 5:
		x.publish(l)
	case n < 14:
		x.ask(l, q, x.oneIn(3))
	case n < 21:
		x.settle(l)
	case n < 23 && l.tx:
		x.endTransaction(l)
	case n < 23:
		x.send(l.number, &protocol.ChannelFlow{Active: true})
	case n < 25 && len(l.tags) > 0:
		x.send(l.number, &protocol.BasicCancel{ConsumerTag: l.tags[x.IntN(len(l.tags))]})
	case n < 26:
		x.send(l.number, &protocol.BasicQos{PrefetchCount: uint16(x.IntN(3)), Global: x.oneIn(2)})
	case n < 27:
		l.recovering++
		x.send(l.number, &protocol.BasicRecover{Requeue: true})
	case n < 29 && !x.env.old(): // later answers wait for the disk; format 2 does not keep no-ack messages meanwhile
		x.send(l.number, &protocol.QueueDeclare{Queue: fmt.Sprint(x.Uint64()), Durable: true})
	case n < 31:
		x.endChannel(l)
	case x.oneIn(4) && !x.env.old():
		x.lossy[q] = true
		x.send(l.number, []protocol.Method{&protocol.QueuePurge{Queue: q}, &protocol.QueueDelete{Queue: q}}[x.IntN(2)])
	}
}

func (x *crossing) publish(l *life) {
	f, body := &fate{queue: x.queues[x.IntN(2)]}, fmt.Sprint("m", len(x.fates))
	x.fates[body], l.published = f, append(l.published, f)
	x.note("> %d %s to %s", l.number, body, f.queue)
	x.out = protocol.AppendMethodFrame(x.out, l.number, &protocol.BasicPublish{RoutingKey: []byte(f.queue)})
	properties := []byte{0x18, 0, byte(1 + x.IntN(2)), byte(x.IntN(3))} // delivery mode and priority
	x.out = protocol.AppendContent(x.out, l.number, properties, []byte(body), 131072)
	l.expect(func() { f.confirmed = true })
}

// expect records the effect of a publish or an ack.
func (l *life) expect(effect func()) {
	if l.tx {
		l.staged = append(l.staged, effect)
	} else {
		l.settled = append(l.settled, effect)
	}
}

func (x *crossing) ask(l *life, q string, noAck bool) {
	if noAck {
		l.noAck = append(l.noAck, q)
	}
	if x.oneIn(2) {
		l.gets = append(l.gets, noAck)
		x.send(l.number, &protocol.BasicGet{Queue: q, NoAck: noAck})
		return
	}
	tag := fmt.Sprint(len(l.tags), noAck)
	l.tags = append(l.tags, tag)
	x.send(l.number, &protocol.BasicConsume{Queue: q, ConsumerTag: tag, NoAck: noAck, NoWait: x.oneIn(4)})
}

func (x *crossing) settle(l *life) {
	tags := slices.Sorted(maps.Keys(l.held))
	if len(tags) == 0 || l.recovering > 0 {
		return
	}
	tag, multiple, requeue := tags[x.IntN(len(tags))], x.oneIn(3), x.oneIn(3)
	switch {
	case !requeue && x.oneIn(2):
		x.send(l.number, &protocol.BasicAck{DeliveryTag: tag, Multiple: multiple})
	case !multiple && x.oneIn(2):
		x.send(l.number, &protocol.BasicReject{DeliveryTag: tag, Requeue: requeue})
	default:
		x.send(l.number, &protocol.BasicNack{DeliveryTag: tag, Multiple: multiple, Requeue: requeue})
	}
	for _, f := range l.unsure {
		f.mayBeGone = f.mayBeGone || multiple && !requeue
	}
	for t, f := range l.held {
		if t != tag && (!multiple || t > tag) {
			continue
		}
		if delete(l.held, t); l.tx {
			l.unsure = append(l.unsure, f)
		}
		if seen := f.seen; !requeue {
			f.mayBeGone = true
			l.expect(func() { f.final = seen })
		}
	}
}

func (x *crossing) endTransaction(l *life) {
	if x.oneIn(3) {
		x.send(l.number, &protocol.TxRollback{})
	} else {
		x.send(l.number, &protocol.TxCommit{})
		l.settled = append(l.settled, l.staged...)
	}
	l.staged = nil
}

func (x *crossing) endChannel(l *life) {
	x.excuse(l, false)
	if l.failing = x.oneIn(2); l.failing {
		x.send(l.number, []protocol.Method{&protocol.BasicAck{DeliveryTag: 1 << 40}, &protocol.BasicGet{Queue: "missing"}}[x.IntN(2)])
	}
	if l.closing = !l.failing || x.oneIn(3); l.closing {
		x.send(l.number, &protocol.ChannelClose{})
	}
}

// excuse allows the loss of no-ack deliveries in transit. A replicated queue keeps them until they are written to the socket.
func (x *crossing) excuse(l *life, cut bool) {
	for _, q := range l.noAck {
		x.lossy[q] = x.lossy[q] || cut || !x.env.Replicated || x.env.old() || strings.HasPrefix(q, "transient")
	}
}

// lag decides how far the broker gets before the next request.
func (x *crossing) lag() {
	n := x.IntN(16)
	if n >= 8 {
		return
	}
	x.exchange()
	x.note("%s", []string{"hold", "step", "step", "lift", "2 ms", "300 ms", "stall", ""}[n])
	switch n {
	case 0:
		x.hold()
	case 1, 2:
		x.step()
	case 3:
		x.lift()
	case 4:
		x.advance(2 * time.Millisecond)
	case 5:
		x.advance(300 * time.Millisecond)
	case 6:
		x.stall(!x.stalled && x.oneIn(2))
	}
	x.exchange()
}

// stall stops or resumes the client's reading.
func (x *crossing) stall(on bool) {
	if on && !x.stalled {
		x.reads <- struct{}{}
	} else if !on && x.stalled {
		<-x.reads
	}
	x.stalled = on
}

// catchUp ends all lagging but that of the metadata.
func (x *crossing) catchUp() {
	x.stall(false)
	x.lift()
	x.exchange()
}

// exchange writes the requests, and reads until the broker rests.
func (x *crossing) exchange() {
	if len(x.out) > 0 {
		x.writes <- x.out
		x.out = nil
	}
	for synctest.Wait(); len(x.frames) > 0; {
		x.receive(<-x.frames)
	}
}

func (x *crossing) endConnection() {
	how, quiet := x.IntN(6), x.oneIn(3)
	if quiet { // nothing is in transit
		x.catchUp()
	}
	x.note("ending %d, quiet %v", how, quiet)
	for _, l := range x.lives() {
		if how < 2 && (!quiet || x.connectionsParked()) {
			x.excuse(l, how == 0)
		}
	}
	switch how {
	case 0:
		x.exchange()
		x.p.conn.Close()
	case 1:
		x.send(0, &protocol.ConnectionOpen{})
	case 2:
		x.exchange()
		x.env.Registry.Each(func(s *Session) { s.Close(protocol.Errorf(protocol.CodeConnectionForced, "by an operator")) })
	case 3:
		x.exchange()
		go x.env.Registry.Close(protocol.Errorf(protocol.CodeConnectionForced, "the broker stops"))
	default:
		x.send(0, &protocol.ConnectionClose{})
	}
	for range 8 {
		x.lag()
	}
	x.catchUp()
	x.advance(2 * time.Minute)
	x.exchange()
}

func (x *crossing) connectionsParked() (parked bool) {
	x.env.Registry.Each(func(s *Session) { parked = parked || s.parked.Load() })
	return parked
}
