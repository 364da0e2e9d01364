package broker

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

	"github.com/warrenmq/warren/protocol"
)

var drawnSeeds = flag.Uint64("drawn.seeds", 100, "how many histories TestRequestsThatCrossFaults draws")

// TestRequestsThatCrossFaults: two clients send requests without waiting for answers, while groups lag, leaders change and links break.
// Their channels and connections end in every way. What is left in the queues must agree with what they were told.
func TestRequestsThatCrossFaults(t *testing.T) {
	seeds := *drawnSeeds
	if testing.Short() {
		seeds /= 4
	}
	for seed := range seeds {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				d := newDrawing(t, seed, func(span time.Duration) { time.Sleep(span) })
				defer func() {
					if t.Failed() {
						t.Log(strings.Join(d.history, "\n"))
					}
				}()
				for range 10 + d.IntN(150) {
					d.request(d.client(d.IntN(2)).channel(uint16(1 + d.IntN(2))))
					d.fault()
				}
				d.finish()
				d.judge()
			})
		})
	}
}

// drawing is one history.
type drawing struct {
	*rand.Rand
	*stage
	history []string
	outages bool // faults may outlast the broker's patience
	queues  []string
	lossy   map[string]bool // queues that may have lost any message
	mortal  []string        // queues that must end with their clients
	callers []*caller
	current [2]*caller
	posts   []*post
	backlog [2][]*post // the numbered messages of each producer
	commits []*work
}

func newDrawing(t *testing.T, seed uint64, advance func(time.Duration)) *drawing {
	d := &drawing{Rand: rand.New(rand.NewPCG(seed, 1)), lossy: map[string]bool{"passing": true}}
	d.stage, d.outages = newStage(t, min(3, 1+2*d.IntN(4)), advance), d.oneIn(3)
	d.note("%d nodes, outages %v", len(d.brokers), d.outages)
	l := d.client(0).channel(1)
	l.call(&protocol.QueueDeclare{Queue: "dead", Durable: true})
	for i := range 3 {
		kind := []string{"transient", "durable", "single", "quorum", "quorum", "short", "impatient"}[d.IntN(7)]
		name := fmt.Sprint(kind, i)
		d.queues = append(d.queues, name)
		l.call(&protocol.QueueDeclare{Queue: name, Durable: kind != "transient", Arguments: argumentsOf(kind)})
		l.call(&protocol.QueueBind{Queue: name, Exchange: "amq.fanout"})
	}
	d.rest(time.Second)
	return d
}

func argumentsOf(kind string) protocol.RawTable {
	quorum, refusing := protocol.Field{Key: "x-queue-type", Value: "quorum"}, protocol.Field{Key: "x-overflow", Value: "reject-publish"}
	return append(protocol.Table{{Key: "x-dead-letter-exchange", Value: ""}, {Key: "x-dead-letter-routing-key", Value: "dead"}}, map[string]protocol.Table{
		"single":    {{Key: "x-single-active-consumer", Value: true}},
		"quorum":    {quorum, refusing, {Key: "x-dead-letter-strategy", Value: "at-least-once"}},
		"short":     {refusing, {Key: "x-max-length", Value: int32(2)}},
		"impatient": {quorum, {Key: "x-consumer-timeout", Value: int32(200)}},
	}[kind]...).Raw()
}

func (d *drawing) oneIn(n int) bool { return d.IntN(n) == 0 }

func (d *drawing) note(format string, args ...any) {
	d.history = append(d.history, fmt.Sprintf(format, args...))
}

func (d *drawing) request(l *line) {
	q := d.queues[d.IntN(3)]
	if l.declared != "" && d.oneIn(2) {
		q = l.declared
	}
	switch n := d.IntN(44); {
	case l.failing:
	case n < 11:
		d.publish(l, q)
	case n < 18:
		l.ask(q, d.oneIn(2), d.oneIn(4))
	case n < 29:
		d.settle(l)
	case n < 35 && l.tx:
		d.endTransaction(l)
	case n < 30:
		l.repeat()
	case n < 35:
	case n < 37 && len(l.sources) > 0:
		l.call(&protocol.BasicCancel{ConsumerTag: fmt.Sprint(d.IntN(len(l.sources)))})
	case n < 38:
		l.call(&protocol.BasicQos{PrefetchCount: uint16(d.IntN(3)), Global: d.oneIn(2)})
	case n < 41:
		d.churn(l)
	case n < 43:
		d.endChannel(l)
	default:
		d.endConnection(l.caller)
	}
}

func (d *drawing) publish(l *line, q string) {
	p := &post{id: len(d.posts), key: q, by: l, copies: map[string]*fate{q: {}}}
	switch d.IntN(8) {
	case 0:
		p.key, p.copies = "nowhere", nil
	case 1, 2:
		p.exchange, p.copies = "amq.fanout", map[string]*fate{d.queues[0]: {}, d.queues[1]: {}, d.queues[2]: {}}
	}
	if p.numbered = l.numbers(); p.numbered {
		d.backlog[l.producer] = append(d.backlog[l.producer], p)
	}
	d.posts = append(d.posts, p)
	l.publish(p)
}

func (d *drawing) settle(l *line) {
	tags := slices.Sorted(maps.Keys(l.held))
	if len(tags) == 0 {
		return
	}
	tag, multiple, ack := tags[d.IntN(len(tags))], d.oneIn(3), d.oneIn(2)
	requeue := !ack && d.oneIn(2)
	if ack {
		l.send(&protocol.BasicAck{DeliveryTag: tag, Multiple: multiple})
	} else {
		l.send(&protocol.BasicNack{DeliveryTag: tag, Multiple: multiple, Requeue: requeue})
	}
	for t, f := range l.held {
		if t == tag || multiple && t < tag {
			l.work.settled = append(l.work.settled, settlement{f, t, ack, requeue})
			delete(l.held, t)
		}
	}
	if !l.tx {
		l.submit()
	}
}

func (d *drawing) endTransaction(l *line) {
	if !d.oneIn(4) {
		l.call(&protocol.TxCommit{})
		d.commits = append(d.commits, l.submit())
		return
	}
	l.call(&protocol.TxRollback{})
	for _, s := range l.work.settled {
		l.held[s.tag] = s.fate
	}
	l.work = work{}
	l.repeat()
}

// churn uses queues that come and go.
func (d *drawing) churn(l *line) {
	name := fmt.Sprint("own", len(d.history))
	switch d.IntN(6) {
	case 0:
		l.call(&protocol.QueueDeclare{Queue: name, Exclusive: true})
		d.mortal = append(d.mortal, name)
	case 1:
		l.call(&protocol.QueueDeclare{Queue: name, Durable: d.oneIn(2), AutoDelete: true})
	case 2:
		name, l.risky = "passing", true
		l.call(&protocol.QueueDeclare{Queue: name, Durable: true})
	case 3, 4:
		if !l.numbers() { // a successor might repeat its messages before the queue exists
			l.declared = fmt.Sprint("durable", len(d.history))
			d.queues = append(d.queues, l.declared)
			l.call(&protocol.QueueDeclare{Queue: l.declared, Durable: true, Arguments: argumentsOf("durable")})
		}
		return
	default:
		l.risky = true
		l.call(&protocol.QueueDelete{Queue: "passing", IfEmpty: d.oneIn(3)})
		return
	}
	if d.lossy[name] = true; !l.tx && !l.numbers() {
		d.publish(l, name)
	}
	l.ask(name, false, d.oneIn(3))
}

func (d *drawing) endChannel(l *line) {
	l.excuse(false)
	if l.failing = d.oneIn(2); l.failing {
		l.send([]protocol.Method{&protocol.BasicAck{DeliveryTag: 1 << 40}, &protocol.BasicGet{Queue: "missing"}}[d.IntN(2)])
	}
	if l.closing = !l.failing || d.oneIn(3); l.closing {
		l.call(&protocol.ChannelClose{})
	}
}

func (d *drawing) endConnection(c *caller) {
	how := d.IntN(5)
	d.note("%d ends by %d", c.id, how)
	if how < 2 {
		d.exchange()
	}
	for _, l := range c.all {
		if how == 0 || how == 2 || d.outages {
			l.excuse(how == 0)
		}
	}
	switch c.ending = true; how {
	case 0:
		c.conn.Close()
	case 1:
		c.session.Close(protocol.Errorf(protocol.CodeConnectionForced, "by an operator"))
	case 2:
		c.sendOn(0, &protocol.ConnectionOpen{})
	default:
		c.sendOn(0, &protocol.ConnectionClose{})
	}
}

// fault decides how far the brokers get before the next request.
func (d *drawing) fault() {
	if d.oneIn(3) {
		return
	}
	d.exchange()
	n, g, a := d.IntN(18), d.IntN(2), d.IntN(3)
	b := (a + 1 + d.IntN(2)) % 3
	switch {
	case n < 1:
		d.note("hold group %d", g+1)
		d.logs[g].proposed.hold(true)
	case n < 4:
		d.note("step")
		d.eachLane(func(l *lane) { l.step(d.IntN(3)); synctest.Wait() })
	case n < 5:
		d.rest(300 * time.Millisecond)
	case n < 7:
		d.wait(20 * time.Millisecond)
	case n < 8 && d.outages && d.oneIn(2):
		d.wait(time.Duration(1+d.IntN(12)) * time.Second)
	case n < 10 || len(d.brokers) == 1:
	case n < 13:
		d.note("hold line %d to %d", a+1, b+1)
		d.lines[a][b].hold(true)
	case n == 16:
		d.note("hold the copy of group %d on node %d", g+1, a+1)
		d.logs[g].copies[a].tasks.hold(true)
	case n == 17:
		d.note("hold the metadata of node %d", a+1)
		d.watches[a].hold(true)
	case n < 14:
		d.note("cut %d and %d", a+1, b+1)
		d.cut(a, b)
	default:
		node := d.Uint64N(4)
		d.note("%d leads group %d", node, g+1)
		d.logs[g].elect(node)
	}
	d.exchange()
}

func (d *drawing) wait(span time.Duration) {
	d.exchange()
	d.note("%v", span)
	d.advance(span)
	d.exchange()
}

func (d *drawing) rest(span time.Duration) {
	d.note("heal")
	d.heal()
	d.wait(span)
}

// finish ends all connections, amid the faults or after them.
func (d *drawing) finish() {
	if d.oneIn(2) {
		d.rest(30 * time.Second)
		d.judgeAnswers()
	}
	for _, c := range d.callers {
		if !c.ending {
			d.endConnection(c)
		}
	}
	for range 10 {
		d.fault()
	}
	d.rest(time.Minute)
}
