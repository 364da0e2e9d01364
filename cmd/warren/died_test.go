package main

import (
	"cmp"
	"errors"
	"net"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"
)

// TestWhatADeadNodeHeldIsFreeLongBeforeItsLeaseEnds: its client connects elsewhere, and gets its exclusive queue and its message again.
// A node that is only frozen meanwhile keeps what it has.
func TestWhatADeadNodeHeldIsFreeLongBeforeItsLeaseEnds(t *testing.T) {
	c := &trio{t: t, dir: t.TempDir(), nodes: make([]*process, 3), lease: "1h"}
	c.hold(3)
	c.start()
	lock := func(conn *amqp.Connection) error {
		ch, err := conn.Channel()
		must(t, err)
		_, err = ch.QueueDeclare("lock", false, false, true, false, nil)
		return err
	}
	victim, other := c.nodes[2], c.nodes[0].dial()
	ch := c.nodes[0].channel()
	_, err := ch.QueueDeclare("q", true, false, false, false, nil)
	must(t, err)
	must(t, ch.Publish("", "q", false, false, amqp.Publishing{}))
	holder, err := amqp.Dial("amqp://guest:guest@" + victim.addr + "/?heartbeat=600")
	must(t, err)
	defer holder.Close()
	must(t, lock(holder))
	takeOne(t, holder, false)

	must(t, victim.cmd.Process.Signal(syscall.SIGSTOP))
	frozen := time.Now()
	within(t, clusterPatience, "the others have given up its connections", func() bool {
		if lock(other) == nil {
			t.Fatal("a frozen node has lost its exclusive queue")
		}
		return time.Since(frozen) > 8*time.Second
	})
	victim.kill()
	within(t, patience, "the lock is free", func() bool { return lock(other) == nil })
	within(t, clusterPatience, "the message is back", func() bool {
		d, there, err := ch.Get("q", true)
		must(t, err)
		return there && d.Redelivered
	})
}

// TestAClientOfADeadNodeIsNotRefusedWhatItHad: it connects elsewhere at once, and asks only once, as a Celery worker does.
func TestAClientOfADeadNodeIsNotRefusedWhatItHad(t *testing.T) {
	c := startTrio(t)
	_, err := c.nodes[0].channel().QueueDeclare("durable", true, false, false, false, nil)
	must(t, err)
	asks := map[string]func(*amqp.Channel) error{
		"an exclusive queue": func(ch *amqp.Channel) error {
			_, err := ch.QueueDeclare("exclusive", false, false, true, false, nil)
			return err
		},
		"a queue that is not durable": func(ch *amqp.Channel) error {
			_, err := ch.QueueDeclare("passing", false, true, false, false, nil)
			return err
		},
		"a queue that is bound to an auto-delete exchange": func(ch *amqp.Channel) error {
			if err := ch.ExchangeDeclare("events", "fanout", false, true, false, false, nil); err != nil {
				return err
			}
			if _, err := ch.QueueDeclare("bound", false, false, true, false, nil); err != nil {
				return err
			}
			return ch.QueueBind("bound", "", "events", false, nil)
		},
		"a durable auto-delete queue": func(ch *amqp.Channel) error {
			q, err := ch.QueueDeclare("consumed", true, true, false, false, nil)
			if err != nil {
				return err
			}
			if q.Consumers > 0 {
				return errors.New("it is declared, and about to go with the consumer of the dead node")
			}
			_, err = ch.Consume("consumed", "", false, false, false, false, nil)
			return err
		},
		"a durable auto-delete queue that is bound to an auto-delete exchange": func(ch *amqp.Channel) error {
			return cmp.Or(
				ch.ExchangeDeclare("answers", "fanout", false, true, false, false, nil),
				failure(ch.QueueDeclare("answered", true, true, false, false, nil)),
				ch.QueueBind("answered", "", "answers", false, nil),
				failure(ch.Consume("answered", "", false, false, false, false, nil)))
		},
		"a chain of auto-delete exchanges": func(ch *amqp.Channel) error {
			return cmp.Or(
				ch.ExchangeDeclare("first", "fanout", false, true, false, false, nil),
				ch.ExchangeDeclare("second", "fanout", false, true, false, false, nil),
				failure(ch.QueueDeclare("last", false, false, true, false, nil)),
				ch.ExchangeBind("second", "", "first", false, nil),
				ch.QueueBind("last", "", "second", false, nil))
		},
		"an exclusive consumer": func(ch *amqp.Channel) error {
			_, err := ch.Consume("durable", "", false, true, false, false, nil)
			return err
		},
	}
	for _, ask := range asks {
		must(t, ask(c.nodes[2].channel()))
	}
	c.nodes[2].kill()
	_, err = c.nodes[0].channel().QueueDeclare("", false, true, true, false, nil) // which is answered when the node is missed
	must(t, err)
	var asked sync.WaitGroup
	for what, ask := range asks {
		ch := c.nodes[0].channel()
		asked.Go(func() {
			if err := ask(ch); err != nil {
				t.Errorf("%s: %v", what, err)
			}
		})
	}
	asked.Wait()
}

func failure[T any](_ T, err error) error { return err }

// muted is a socket whose client has stopped answering.
type muted struct {
	net.Conn
	is atomic.Bool
}

func (m *muted) Write(b []byte) (int, error) {
	if m.is.Load() {
		return len(b), nil
	}
	return m.Conn.Write(b)
}

func (m *muted) Close() error { return nil }

// TestAClientOfAStoppingNodeIsNotGivenAQueueThatEndsThere: the node has sent it away, and waits for another client's answer meanwhile.
func TestAClientOfAStoppingNodeIsNotGivenAQueueThatEndsThere(t *testing.T) {
	c := startTrio(t)
	victim, elsewhere := c.nodes[2], c.nodes[0].channel()
	socket, err := net.Dial("tcp", victim.addr)
	must(t, err)
	defer socket.Close()
	slow := &muted{Conn: socket}
	_, err = amqp.DialConfig("amqp://guest:guest@"+victim.addr, amqp.Config{Dial: func(string, string) (net.Conn, error) { return slow, nil }})
	must(t, err)
	slow.is.Store(true)
	home := victim.channel()
	must(t, failure(home.QueueDeclare("passing", false, false, false, false, nil)))
	sentAway := home.NotifyClose(make(chan *amqp.Error, 1))
	must(t, victim.cmd.Process.Signal(syscall.SIGTERM))
	<-sentAway
	must(t, failure(elsewhere.QueueDeclare("passing", false, false, false, false, nil)))
	victim.ends()
	if _, _, err := elsewhere.Get("passing", true); err != nil {
		t.Errorf("after declare-ok: %v", err)
	}
}

// TestADeclarationOutlivesTheLeaderOfEtcd: clients declare when they connect elsewhere, which is the moment at which a node has died.
// One of the three leads etcd, or comes to.
func TestADeclarationOutlivesTheLeaderOfEtcd(t *testing.T) {
	c := startTrio(t)
	for i := range c.nodes {
		ch := c.nodes[(i+1)%len(c.nodes)].channel()
		c.nodes[i].kill()
		if _, err := ch.QueueDeclare("", false, true, true, false, nil); err != nil {
			t.Errorf("when node %d has died: %v", i+1, err)
		}
		c.begin(i)
		c.nodes[i].ready()
	}
}

// TestDeclarationsGoOnWhileTheFirstNodeIsFrozen: the others have joined through its member of etcd, and have not been restarted since.
func TestDeclarationsGoOnWhileTheFirstNodeIsFrozen(t *testing.T) {
	c := startTrio(t)
	channels := []*amqp.Channel{c.nodes[1].channel(), c.nodes[2].channel()}
	must(t, c.nodes[0].cmd.Process.Signal(syscall.SIGSTOP))
	defer c.nodes[0].kill()
	for i, ch := range channels {
		if _, err := ch.QueueDeclare("", false, true, true, false, nil); err != nil {
			t.Errorf("node %d: %v", i+2, err)
		}
	}
}
