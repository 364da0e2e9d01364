package main

import (
	"math/rand/v2"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"
)

// worker is a channel with a consumer that does everything that clients do: it acks, rejects, holds, cancels, gets and closes.
type worker struct {
	*loadRun
	conn       *amqp.Connection
	random     *rand.Rand
	ch         *amqp.Channel
	deliveries <-chan amqp.Delivery
	kept       []amqp.Delivery // neither acked nor rejected
	sent       []uint64        // acknowledged, with no reply from the broker since
}

const (
	workerTag      = "worker"
	workerPrefetch = 20
	// keepTime is for how long a worker holds deliveries when nothing else arrives.
	keepTime = 200 * time.Millisecond
)

// work consumes with two workers until the connection breaks. One goroutine drives both, so that it sees events in order.
func (c *loadRun) work(conn *amqp.Connection, over <-chan struct{}) (err error) {
	var workers [2]*worker
	for i := range workers {
		workers[i] = &worker{loadRun: c, conn: conn, random: c.choices}
		if err := workers[i].open(); err != nil {
			return err
		}
	}
	for err == nil {
		select {
		case d, open := <-workers[0].deliveries:
			err = workers[0].next(&d, open)
		case d, open := <-workers[1].deliveries:
			err = workers[1].next(&d, open)
		case <-time.After(keepTime):
			err = workers[c.choices.IntN(len(workers))].giveBack()
		case <-over:
			return errEnding
		}
	}
	return err
}

func (w *worker) open() (err error) {
	w.kept, w.sent = nil, nil
	if w.ch, err = w.conn.Channel(); err != nil {
		return err
	}
	if err := w.ch.Qos(workerPrefetch, 0, w.random.IntN(2) == 0); err != nil {
		return err
	}
	return w.subscribe()
}

func (w *worker) subscribe() (err error) {
	w.deliveries, err = w.ch.Consume(w.queues[0].name, workerTag, false, false, false, false, nil)
	return err
}

// next handles a delivery, and occasionally follows it with another action.
func (w *worker) next(d *amqp.Delivery, open bool) error {
	if !open {
		return amqp.ErrClosed
	}
	if err := w.answer(d); err != nil {
		return err
	}
	switch choice := w.random.IntN(100); {
	case choice == 0:
		return w.reopen()
	case choice == 1:
		return w.resubscribe()
	case choice == 2:
		return w.get()
	case choice < 6:
		return w.settle()
	case len(w.kept) > workerPrefetch/2:
		return w.giveBack()
	}
	return nil
}

// answer checks a delivery, and acks, rejects or holds it.
func (w *worker) answer(d *amqp.Delivery) error {
	a := w.read(0, d)
	w.checkDelivery(a)
	switch choice := w.random.IntN(20); {
	case choice == 0:
		w.kept = append(w.kept, *d)
		return nil
	case choice == 1:
		return d.Nack(false, true)
	case choice == 2:
		return d.Reject(true)
	case choice < 6 && w.buries:
		w.forget(a)
		return d.Reject(false)
	}
	w.mark(0, []uint64{a.n}, acked)
	w.sent = append(w.sent, a.n)
	return d.Ack(false)
}

// giveBack requeues all deliveries that the worker holds.
func (w *worker) giveBack() error {
	if len(w.kept) == 0 {
		return nil
	}
	kept := w.kept
	w.kept = nil
	for i := range kept {
		if err := kept[i].Nack(false, true); err != nil {
			return err
		}
	}
	return nil
}

// reopen closes the channel, with its held and unread deliveries, and opens another.
func (w *worker) reopen() error {
	if err := w.ch.Close(); err != nil {
		return err
	}
	return w.open()
}

// resubscribe cancels the consumer, handles the remaining deliveries, and starts another.
func (w *worker) resubscribe() error {
	if err := w.ch.Cancel(workerTag, false); err != nil {
		return err
	}
	for d := range w.deliveries {
		if err := w.answer(&d); err != nil {
			return err
		}
	}
	return w.subscribe()
}

func (w *worker) get() error {
	if w.queues[0].args["x-single-active-consumer"] != nil {
		return nil // basic.get would be rejected
	}
	d, ok, err := w.ch.Get(w.queues[0].name, false)
	if err != nil || !ok {
		return err
	}
	return w.answer(&d)
}

// settle makes a round trip, whose reply shows that the broker has processed the acks so far.
func (w *worker) settle() error {
	if _, err := w.ch.QueueDeclarePassive(w.queues[0].name, true, false, false, false, nil); err != nil {
		return err
	}
	w.mark(0, w.sent, settled)
	w.sent = nil
	return nil
}
