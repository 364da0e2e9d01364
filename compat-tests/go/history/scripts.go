package main

import (
	"errors"
	"fmt"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"
)

// reading consumes a stream from after the last offset received, and checks that there is no gap and no duplicate.
func (c *loadRun) reading(conn *amqp.Connection, over <-chan struct{}) error {
	ch, err := conn.Channel()
	if err != nil {
		return err
	}
	if err := ch.Qos(window, 0, false); err != nil {
		return err
	}
	deliveries, err := ch.Consume(c.queues[0].name, "", false, false, false, false, amqp.Table{"x-stream-offset": c.offset})
	if err != nil {
		return err
	}
	for {
		select {
		case d, open := <-deliveries:
			if !open {
				return amqp.ErrClosed
			}
			offset, _ := d.Headers["x-stream-offset"].(int64)
			if offset < c.offset {
				continue // a reader begins with the chunk that has its offset
			}
			if offset > c.offset {
				c.judge.breaks(ruleLost, "%s: offset %d comes behind %d", c.queues[0].name, offset, c.offset-1)
			}
			c.offset = offset + 1
			a := c.read(0, &d)
			c.checkDelivery(a)
			c.mark(0, []uint64{a.n}, acked)
			if err := d.Ack(false); err != nil {
				return err
			}
		case <-over:
			return errEnding
		}
	}
}

// scripted runs a script repeatedly, each time on new connections.
func scripted(round func(*loadRun, int) error) func(*loadRun, <-chan struct{}) {
	return func(c *loadRun, over <-chan struct{}) {
		for i := 1; !c.ending.Load(); i++ {
			select {
			case <-over:
				return
			case <-time.After(pauseTime + c.pause):
			}
			_ = round(c, i) // broken connections are expected
		}
	}
}

// checkFreshQueue publishes a few messages to a queue that was just declared, and gets them back. The queue must hold no others.
func (c *loadRun) checkFreshQueue(name string, publisher, reader *amqp.Channel) error {
	if err := publisher.Confirm(false); err != nil {
		return err
	}
	first := uint64(0)
	there := map[uint64]bool{}
	for range 5 {
		n := c.send()
		if first == 0 {
			first = n
		}
		answer, err := publisher.PublishWithDeferredConfirm("", name, false, false, c.message(n))
		if err != nil {
			return err
		}
		select {
		case <-answer.Done():
		case <-time.After(answerTime):
			return errors.New("no answer")
		}
		if answer.Acked() {
			c.answered(n, confirmed)
			there[n] = true
		}
	}
	for {
		d, ok, err := reader.Get(name, false) // with auto-ack, a message could be lost with the reply
		if err != nil {
			return err
		}
		if !ok {
			break
		}
		n := c.read(0, &d).n
		if n < first {
			c.judge.breaks(ruleStranger, "%s: message %d, from before it was declared", name, n)
		}
		delete(there, n)
		if err := d.Ack(false); err != nil {
			return err
		}
	}
	for n := range there {
		c.judge.breaks(ruleLost, "%s: message %d, behind queue.declare-ok", name, n)
	}
	return nil
}

// channels opens connections to random nodes, with one channel each.
func (c *loadRun) channels(count int) (list []*amqp.Channel, end func(), err error) {
	var conns []*amqp.Connection
	end = func() {
		for _, conn := range conns {
			_ = conn.Close()
		}
	}
	for range count {
		conn, err := c.dial(nil)
		if err != nil {
			end()
			return nil, nil, err
		}
		conns = append(conns, conn)
		ch, err := conn.Channel()
		if err != nil {
			end()
			return nil, nil, err
		}
		list = append(list, ch)
	}
	return list, end, nil
}

// remade deletes a queue and declares it again, under the same name.
var remade = scripted(func(c *loadRun, _ int) error {
	ch, end, err := c.channels(1)
	if err != nil {
		return err
	}
	defer end()
	name := c.queues[0].name
	for !c.ending.Load() {
		time.Sleep(c.pause)
		if _, err := ch[0].QueueDelete(name, false, false, false); err != nil {
			return err
		}
		if _, err := ch[0].QueueDeclare(name, true, false, false, false, nil); err != nil {
			return err
		}
		if err := c.checkFreshQueue(name, ch[0], ch[0]); err != nil {
			return err
		}
	}
	return nil
})

// elsewhere declares a queue through one node, and publishes to it through another.
var elsewhere = scripted(func(c *loadRun, round int) error {
	ch, end, err := c.channels(2)
	if err != nil {
		return err
	}
	defer end()
	for i := range 20 {
		time.Sleep(c.pause)
		name := fmt.Sprintf("%s.%d.%d", c.queues[0].name, round, i)
		if _, err := ch[0].QueueDeclare(name, true, false, false, false, nil); err != nil {
			return err
		}
		if err := c.checkFreshQueue(name, ch[1], ch[0]); err != nil {
			return err
		}
		if _, err := ch[0].QueueDelete(name, false, false, false); err != nil {
			return err
		}
	}
	return nil
})

// goneTime is how long an exclusive queue may outlive its connection: its node may be gone too, which has to be detected first.
const goneTime = 30 * time.Second

// exclusive uses an exclusive queue, and checks that it disappears with its connection.
var exclusive = scripted(func(c *loadRun, round int) error {
	ch, end, err := c.channels(1)
	if err != nil {
		return err
	}
	name := fmt.Sprint(c.queues[0].name, ".", round)
	if _, err = ch[0].QueueDeclare(name, false, false, true, false, nil); err == nil {
		err = c.checkFreshQueue(name, ch[0], ch[0])
	}
	end()
	if err != nil {
		return err
	}
	for late := time.Now().Add(goneTime); time.Now().Before(late); time.Sleep(pauseTime) {
		other, end, err := c.channels(1)
		if err != nil {
			continue
		}
		_, err = other[0].QueueDeclarePassive(name, false, false, false, false, nil)
		end()
		var why *amqp.Error
		if errors.As(err, &why) && why.Code == amqp.NotFound {
			return nil
		}
	}
	c.judge.breaks(ruleExclusive, "%s is there %v after its connection was closed", name, goneTime)
	return nil
})

// meddle changes policies and imports definitions in ways that must not affect the messages of a queue.
var meddle = scripted(func(c *loadRun, round int) error {
	n := c.cluster.nodes[round%len(c.cluster.nodes)]
	policy := fmt.Sprintf(`{"pattern": "^h\\.policies$", "apply-to": "queues", "definition": {"max-length": %d, "overflow": "reject-publish"}}`, 1_000_000+round)
	if _, err := n.call("PUT", "policies/%2F/h.policy", policy); err != nil {
		return err
	}
	definitions := `{"queues": [{"vhost": "/", "name": "h.policies", "durable": true, "auto_delete": false, "arguments": {}}],
		"exchanges": [{"vhost": "/", "name": "h.imported", "type": "topic", "durable": true, "auto_delete": false, "internal": false, "arguments": {}}]}`
	if _, err := n.call("POST", "definitions", definitions); err != nil {
		return err
	}
	_, err := n.call("DELETE", "policies/%2F/h.policy", "")
	return err
})
