package main

import (
	"errors"
	"fmt"
	"net"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"
)

// Timeouts and limits of the clients.
const (
	dialTime   = 2 * time.Second
	heartbeat  = 2 * time.Second
	answerTime = 20 * time.Second // then they reconnect
	pauseTime  = 20 * time.Millisecond
	window     = 100 // unconfirmed messages
	ackEvery   = 7
)

// dial connects to a random node.
func (c *loadRun) dial(properties amqp.Table) (*amqp.Connection, error) {
	return amqp.DialConfig("amqp://guest:guest@"+c.where(), amqp.Config{
		Vhost: c.vhost, Heartbeat: heartbeat, Properties: properties,
		Dial: func(network, addr string) (net.Conn, error) {
			conn, err := net.DialTimeout(network, addr, dialTime)
			if err == nil {
				err = conn.SetDeadline(time.Now().Add(answerTime)) // of the handshake
			}
			return conn, err
		},
	})
}

// declare declares what the load needs.
func (c *loadRun) declare() error {
	var err error
	for range 200 { // a node may not be ready yet
		if err = c.declareOnce(); err == nil {
			return nil
		}
		time.Sleep(pauseTime)
	}
	return err
}

func (c *loadRun) declareOnce() error {
	if c.vhost != "" {
		if _, err := c.cluster.nodes[0].call("PUT", "vhosts/"+c.vhost, `{"encrypted": true}`); err != nil {
			return err
		}
	}
	conn, err := c.dial(nil)
	if err != nil {
		return err
	}
	defer conn.Close()
	ch, err := conn.Channel()
	if err != nil {
		return err
	}
	if c.script == nil {
		for _, q := range append(c.also, c.queues...) {
			if _, err := ch.QueueDeclare(q.name, true, false, false, false, q.args); err != nil {
				return err
			}
		}
	}
	if len(c.bind) == 0 {
		return nil
	}
	if err := ch.ExchangeDeclare(c.bind[0], c.bind[1], true, false, false, false, c.args); err != nil {
		return err
	}
	for i := 2; i < len(c.bind); i += 2 {
		if err := ch.QueueBind(c.bind[i], c.bind[i+1], c.bind[0], false, nil); err != nil {
			return err
		}
	}
	return nil
}

// clients returns the load's clients. Each runs until its Go channel is closed.
func (c *loadRun) clients() (list []func(<-chan struct{})) {
	if c.script != nil {
		return append(list, func(over <-chan struct{}) { c.script(c, over) })
	}
	list = append(list, func(over <-chan struct{}) { c.reconnecting(over, c.produce) })
	if c.beside != nil {
		list = append(list, func(over <-chan struct{}) { c.beside(c, over) })
	}
	if use := map[consuming]use{fromOffsets: c.reading, restlessly: c.work, seldom: c.visit, polling: c.poll}[c.consume]; use != nil {
		return append(list, func(over <-chan struct{}) { c.reconnecting(over, use) })
	}
	for i := range c.queues {
		list = append(list, func(over <-chan struct{}) {
			c.reconnecting(over, func(conn *amqp.Connection, over <-chan struct{}) error { return c.take(i, conn, over) })
		})
	}
	return list
}

// errEnding is returned by a client that has nothing left to do.
var errEnding = errors.New("the load ends")

// use is what a client does with a connection, until that breaks or the Go channel is closed.
type use func(*amqp.Connection, <-chan struct{}) error

// reconnecting runs use on one connection after another.
func (c *loadRun) reconnecting(over <-chan struct{}, use use) {
	properties := amqp.Table{"x-producer-id": c.name}
	for {
		select {
		case <-over:
			return
		case <-time.After(pauseTime):
		}
		conn, err := c.dial(properties)
		if err != nil {
			continue
		}
		err = use(conn, over)
		_ = conn.Close()
		if errors.Is(err, errEnding) {
			return
		}
	}
}

// produce publishes until the connection breaks or the load ends.
func (c *loadRun) produce(conn *amqp.Connection, over <-chan struct{}) error {
	ch, err := conn.Channel()
	if err != nil {
		return err
	}
	c.noteConnection(conn.RemoteAddr().String())
	if c.resends {
		return c.resendAll(conn, over)
	}
	if c.publish == inTransactions {
		return c.commit(ch, over)
	}
	if err := ch.Confirm(false); err != nil {
		return err
	}
	p := &producer{loadRun: c, ch: ch, flying: map[uint64]uint64{}}
	if c.publish == numbered {
		p.retry = c.unanswered()
		p.first = len(p.retry)
	}
	return p.run(over)
}

// unanswered returns, in order, the messages that were not confirmed.
func (c *loadRun) unanswered() (list []uint64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for n, m := range c.sent {
		if n > 0 && m&confirmed == 0 {
			if m&refused == 0 {
				c.sent[n] |= astray
			}
			list = append(list, uint64(n))
		}
	}
	return list
}

// producer publishes on one channel with confirms.
type producer struct {
	*loadRun
	ch     *amqp.Channel
	tag    uint64
	flying map[uint64]uint64 // messages that wait for their answer, by delivery tag
	first  int               // this many of retry were never answered, and go before anything new
	retry  []uint64          // that are sent again
}

func (p *producer) run(over <-chan struct{}) error {
	answers := p.ch.NotifyPublish(make(chan amqp.Confirmation, window))
	pace := time.NewTicker(p.pace)
	defer pace.Stop()
	silence := time.NewTimer(answerTime)
	defer silence.Stop()
	for {
		due := pace.C
		if len(p.flying) >= window {
			due = nil
		}
		select {
		case a, open := <-answers:
			if !open {
				return amqp.ErrClosed
			}
			p.hear(a)
			silence.Reset(answerTime)
		case <-due:
			if len(p.retry) == 0 && p.ending.Load() {
				if len(p.flying) == 0 {
					return errEnding
				}
				continue
			}
			if p.behind() {
				continue
			}
			if err := p.next(); err != nil {
				return err
			}
		case <-silence.C:
			if len(p.flying) > 0 {
				return fmt.Errorf("no answer for %v", answerTime)
			}
		case <-over:
			return errEnding
		}
	}
}

func (p *producer) hear(a amqp.Confirmation) {
	n := p.flying[a.DeliveryTag]
	delete(p.flying, a.DeliveryTag)
	if a.Ack {
		p.answered(n, confirmed)
		return
	}
	p.answered(n, refused)
	if p.publish == numbered {
		p.retry = append(p.retry, n)
	}
}

// next publishes a message: a new one, or occasionally one that was nacked.
func (p *producer) next() error {
	var n uint64
	if len(p.retry) > 0 && (p.first > 0 || p.tag%3 == 0 || p.ending.Load() || len(p.retry) > window) {
		n, p.retry = p.retry[0], p.retry[1:]
		p.first = max(p.first-1, 0)
		p.resend(n)
	} else {
		n = p.send()
	}
	p.tag++
	p.flying[p.tag] = n
	exchange, key := p.target()
	return p.ch.Publish(exchange, key, false, false, p.message(n))
}

func (c *loadRun) target() (exchange, key string) {
	if c.to == [2]string{} {
		return "", c.queues[0].name
	}
	return c.to[0], c.to[1]
}

// commit publishes in transactions.
func (c *loadRun) commit(ch *amqp.Channel, over <-chan struct{}) error {
	if err := ch.Tx(); err != nil {
		return err
	}
	for !c.ending.Load() {
		select {
		case <-over:
			return errEnding
		case <-time.After(5 * usual):
		}
		var list []uint64
		exchange, key := c.target()
		for range 5 {
			n := c.send()
			list = append(list, n)
			if err := ch.Publish(exchange, key, false, false, c.message(n)); err != nil {
				return err
			}
		}
		if err := ch.TxCommit(); err != nil {
			return err
		}
		for _, n := range list {
			c.answered(n, confirmed)
		}
	}
	return errEnding
}

// take consumes from a queue until the connection breaks.
func (c *loadRun) take(queue int, conn *amqp.Connection, over <-chan struct{}) error {
	ch, err := conn.Channel()
	if err != nil {
		return err
	}
	if c.consume == committing {
		if err := ch.Tx(); err != nil {
			return err
		}
	}
	if err := ch.Qos(window/2, 0, false); err != nil {
		return err
	}
	deliveries, err := ch.Consume(c.queues[queue].name, "", c.automatic(queue), false, false, false, nil)
	if err != nil {
		c.doubtConsumers(queue)
		return err
	}
	t := &acker{loadRun: c, queue: queue, ch: ch}
	for {
		select {
		case d, open := <-deliveries:
			if !open {
				return amqp.ErrClosed
			}
			if c.slow > 0 {
				time.Sleep(c.slow) // simulates a slow consumer
			}
			if err := t.got(&d); err != nil {
				return err
			}
		case <-time.After(pauseTime):
			if err := t.acknowledge(); err != nil {
				return err
			}
		case <-over:
			_ = t.acknowledge()
			return errEnding
		}
	}
}

// visit lets a backlog build up, which stays on the disk across faults, and then consumes for a moment.
func (c *loadRun) visit(conn *amqp.Connection, over <-chan struct{}) error {
	for late := time.Now().Add(randomTime(c.choices, 15*time.Second)); time.Now().Before(late) && !c.ending.Load(); {
		time.Sleep(pauseTime)
	}
	defer time.AfterFunc(2*time.Second, func() { _ = conn.Close() }).Stop()
	return c.work(conn, over)
}

// acker acknowledges the deliveries of a channel.
type acker struct {
	*loadRun
	queue int
	ch    *amqp.Channel
	last  *amqp.Delivery
	open  []uint64 // not acknowledged
	sent  []uint64 // acknowledged, with no reply from the broker since
	sole  uint64   // see arrival
}

func (t *acker) got(d *amqp.Delivery) error {
	a := t.read(t.queue, d)
	a.sole = t.sole
	t.checkDelivery(a)
	t.open, t.last = append(t.open, a.n), d
	if len(t.open) < ackEvery {
		return nil
	}
	return t.acknowledge()
}

// acknowledge acks the open deliveries, and occasionally makes a round trip to learn that the broker has processed the acks.
func (t *acker) acknowledge() error {
	if len(t.open) == 0 {
		return nil
	}
	t.mark(t.queue, t.open, acked)
	if !t.automatic(t.queue) {
		if err := t.last.Ack(true); err != nil {
			return err
		}
	}
	t.sent, t.open = append(t.sent, t.open...), t.open[:0]
	switch {
	case t.consume == committing:
		if err := t.ch.TxCommit(); err != nil {
			return err
		}
	case len(t.sent) < 10*ackEvery:
		return nil
	default: // the reply comes after the acks are processed
		q, err := t.ch.QueueDeclarePassive(t.queues[t.queue].name, true, false, false, false, nil)
		if err != nil {
			return err
		}
		if q.Consumers == 1 && t.sole == 0 {
			t.sole = t.upcoming()
		}
	}
	if !t.automatic(t.queue) { // a crash may bring those back
		t.mark(t.queue, t.sent, settled)
	}
	t.sent = t.sent[:0]
	return nil
}
