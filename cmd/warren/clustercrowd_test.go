package main

import (
	"errors"
	"flag"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"
)

var crowdSize = flag.Int("crowd", 3000, "how many clients TestACrowdSubscribesAtOnce has")

// TestACrowdSubscribesAtOnce, as clients do behind a restart: nobody is refused, each gets what is published then, and their queues go with them.
func TestACrowdSubscribesAtOnce(t *testing.T) {
	c := startTrio(t)
	type client struct {
		conn  *amqp.Connection
		ch    *amqp.Channel
		queue string
		got   <-chan amqp.Delivery
	}
	clients := make([]client, *crowdSize)
	all := func(what string, do func(i int, c *client) error) {
		t.Helper()
		var done sync.WaitGroup
		failures, began := make([]error, len(clients)), time.Now()
		for i := range clients {
			done.Go(func() { failures[i] = do(i, &clients[i]) })
		}
		done.Wait()
		if err := errors.Join(failures...); err != nil {
			lines := strings.Split(err.Error(), "\n")
			t.Fatalf("%d clients fail to %s: %s", len(lines), what, lines[0])
		}
		t.Logf("%d clients %s in %v", len(clients), what, time.Since(began))
	}
	for i := range clients {
		clients[i].conn = c.nodes[i%2].dial()
	}
	all("subscribe", func(i int, c *client) (err error) {
		if c.ch, err = c.conn.Channel(); err != nil {
			return err
		}
		c.queue = fmt.Sprint("q", i)
		if _, err = c.ch.QueueDeclare(c.queue, i%3 == 0, true, i%3 != 0, false, nil); err != nil {
			return err
		}
		if err = c.ch.QueueBind(c.queue, "", "amq.fanout", false, nil); err == nil {
			c.got, err = c.ch.Consume(c.queue, "", true, false, false, false, nil)
		}
		return err
	})
	if err := c.nodes[2].channel().Publish("amq.fanout", "", false, false, amqp.Publishing{Body: []byte("news")}); err != nil {
		t.Fatal(err)
	}
	all("receive", func(_ int, c *client) error {
		select {
		case d := <-c.got:
			if string(d.Body) == "news" {
				return nil
			}
		case <-time.After(clusterPatience):
		}
		return errors.New("nothing has come")
	})
	all("leave", func(_ int, c *client) error { return c.conn.Close() })
	within(t, clusterPatience, "their queues are gone", func() bool {
		return !strings.Contains(command(t, "ctl", "--data-dir", c.dir+"/n3", "list_queues", "name", "--silent"), "q")
	})
}
