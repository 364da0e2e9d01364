package main

import (
	"errors"
	"fmt"
	"sync"
	"testing"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"
)

// loseAutomatic: a consumer without acknowledgements has no gap and nothing twice when the leader dies while messages flow.
func loseAutomatic(t *testing.T, c *trio) func(*testing.T) {
	name := c.at(t, victimNode).durable("acknowledged automatically")
	g, publisher := c.at(t, 1), c.at(t, 0)
	ds, err := g.Consume(name, "", true, false, false, false, nil)
	g.must(err)
	over, count := make(chan struct{}), make(chan int, 1)
	go func() {
		pace := time.NewTicker(time.Millisecond)
		defer pace.Stop()
		sent := 0
		defer func() { count <- sent }()
		for publisher.Publish("", name, false, false, amqp.Publishing{Body: fmt.Append(nil, sent)}) == nil {
			sent++
			select {
			case <-pace.C:
			case <-over:
				return
			}
		}
	}()
	return func(t *testing.T) {
		close(over)
		for i := range <-count {
			if d := g.in(t).next(ds); string(d.Body) != fmt.Sprint(i) || d.Redelivered {
				t.Fatalf("%s comes, redelivered %v, not %d", d.Body, d.Redelivered, i)
			}
		}
		g.in(t).must(g.Close())
		c.at(t, 0).settles(name, 0)
	}
}

// loseGetters: the same for clients that fetch each message, and have asked for one when the leader dies.
func loseGetters(t *testing.T, c *trio) func(*testing.T) {
	const getters = 8
	name := c.at(t, victimNode).durable("fetched automatically")
	over, missed := make(chan struct{}), make([]error, getters)
	var all sync.WaitGroup
	for i := range getters {
		g := c.at(t, 1)
		all.Go(func() { missed[i] = putAndGet(g.Channel, name, over) })
	}
	return func(t *testing.T) {
		close(over)
		all.Wait()
		if err := errors.Join(missed...); err != nil {
			t.Fatal(err)
		}
		c.at(t, 0).settles(name, 0)
	}
}

// putAndGet publishes a message and fetches one, again and again: the queue is never empty for it.
func putAndGet(ch *amqp.Channel, name string, over <-chan struct{}) error {
	for {
		select {
		case <-over:
			return nil
		default:
		}
		if err := ch.Publish("", name, false, false, amqp.Publishing{}); err != nil {
			return err
		}
		if d, got, err := ch.Get(name, true); err != nil || !got || d.Redelivered {
			return errors.Join(err, fmt.Errorf("a message is got: %v, redelivered: %v", got, d.Redelivered))
		}
	}
}
