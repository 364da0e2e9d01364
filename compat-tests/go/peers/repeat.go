package main

import (
	"cmp"
	"errors"
	"net"
	"os"
	"sync/atomic"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"
)

// repeat measures how often some clients get through their steps, one round after another.
func (t *turn) repeat(clients int, round func() error) (figures, error) {
	stop, began := watch(t.peer.pids, os.Getpid()), time.Now()
	var rounds atomic.Int64
	err := together(clients, func(int) (err error) {
		for err == nil && time.Since(began) < t.lasts {
			err = round()
			rounds.Add(1)
		}
		return err
	})
	f := stop().cost(began, time.Since(began).Seconds(), float64(rounds.Load()))
	f.Written = 0 // there are no bodies to compare it with
	return f, err
}

// churn makes four clients connect and disconnect.
func (t *turn) churn() (figures, error) {
	return t.repeat(4, func() error { return visit(t.peer.uri) })
}

// connectForEach makes a client connect, declare its queue, publish a message, wait for the confirm and close, as a script or a web request does.
func (t *turn) connectForEach() (figures, error) {
	return t.repeat(1, func() error {
		conn, err := amqp.Dial(t.peer.uri)
		if err != nil {
			return err
		}
		return errors.Join(publishOne(conn, t.name), conn.Close())
	})
}

func publishOne(conn *amqp.Connection, name string) error {
	ch, err := conn.Channel()
	if err != nil {
		return err
	}
	if err := cmp.Or(durableQueue(link{ch, conn}, name), ch.Confirm(false)); err != nil {
		return err
	}
	confirm, err := ch.PublishWithDeferredConfirm("", name+"-1", false, false, amqp.Publishing{DeliveryMode: amqp.Persistent})
	if err == nil && !confirm.Wait() {
		err = errors.New("a message was not confirmed")
	}
	return err
}

// declareAndDelete makes a client declare a durable queue, bind it and delete it, as a test suite does.
func (t *turn) declareAndDelete() (figures, error) {
	ch, err := t.open(t.lasts + spareTime)
	if err != nil {
		return figures{}, err
	}
	defer ch.end()
	return t.repeat(1, func() error {
		if err := cmp.Or(durableQueue(ch, t.name), ch.QueueBind(t.name+"-1", t.name, "amq.direct", false, nil)); err != nil {
			return err
		}
		_, err := ch.QueueDelete(t.name+"-1", false, false, false)
		return err
	})
}

// pollWithNagle makes a client publish a message, get it and acknowledge it. Its socket has Nagle's algorithm, as amqplib's has by default.
func (t *turn) pollWithNagle() (figures, error) {
	conn, err := amqp.DialConfig(t.peer.uri, amqp.Config{Dial: func(network, address string) (net.Conn, error) {
		socket, err := amqp.DefaultDial(answerTime)(network, address)
		if err != nil {
			return nil, err
		}
		return socket, socket.(*net.TCPConn).SetNoDelay(false)
	}})
	if err != nil {
		return figures{}, err
	}
	defer link{conn: conn}.end()
	ch, err := conn.Channel()
	if err != nil {
		return figures{}, err
	}
	q, err := ch.QueueDeclare("", false, false, true, false, nil)
	if err != nil {
		return figures{}, err
	}
	return t.repeat(1, func() (err error) {
		var d amqp.Delivery
		err = ch.Publish("", q.Name, false, false, amqp.Publishing{})
		for got := false; !got && err == nil; {
			d, got, err = ch.Get(q.Name, false)
		}
		if err != nil {
			return err
		}
		return d.Ack(false)
	})
}
