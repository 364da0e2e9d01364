package main

import (
	"cmp"
	"math/rand/v2"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"
)

// resendingLoads rely on the broker to drop copies, by their numbers or by their keys. It must drop nothing else.
func resendingLoads() []load {
	short := amqp.Table{"x-max-length": int32(4), "x-overflow": "reject-publish"}
	longer := amqp.Table{"x-max-length": int32(100), "x-overflow": "reject-publish"}
	dying := amqp.Table{"x-message-ttl": int32(50), "x-dead-letter-exchange": "", "x-dead-letter-routing-key": "h.re.attic"}
	list := []load{
		{name: "resent", queues: []queue{{"h.re1", short}, {"h.re2", nil}, {"h.re3", amqp.Table{"x-queue-type": "quorum"}}}, publish: numbered,
			bind: []string{"h.re", "fanout", "h.re1", "", "h.re2", "", "h.re3", ""}},
		{name: "resent-far", queues: []queue{{"h.re.far", longer}}, also: []queue{{"h.re.dying", dying}, {"h.re.attic", nil}}, publish: numbered, delay: 50,
			bind: []string{"h.re.later", "x-delayed-message", "h.re.dying", ""}, args: amqp.Table{"x-delayed-type": "fanout"},
			beside: moving("h.re.attic", `{"queue": "h.re.far"}`)},
		{name: "keyed", queues: []queue{{"h.keyed1", short}}, publish: keyed,
			bind: []string{"h.keyed", "x-message-deduplication", "h.keyed1", ""}, args: amqp.Table{"x-cache-size": int32(1 << 20)}},
		{name: "keyed-queue", queues: []queue{{"h.keyed2", amqp.Table{"x-message-deduplication": true}}}, publish: keyed, copies: true,
			bind: []string{"h.keys", "fanout", "h.keyed2", ""}},
	}
	for i := range list {
		l := &list[i]
		l.to[0], l.pace, l.resends, l.unordered, l.small = l.bind[0], 10*usual, true, true, true
	}
	return list
}

// resender publishes in rounds, on channels with confirms and with transactions, and sends again what was not confirmed. Now and then it
// rolls back, breaks a channel, or leaves without its answers.
type resender struct {
	*loadRun
	conn     *amqp.Connection
	random   *rand.Rand
	channels [4]*amqp.Channel // the even ones have confirms
	first    []uint64         // left by earlier connections: they go before all others, in order
	retry    []uint64
}

// attempt is one publish of a message.
type attempt struct {
	n      uint64
	answer *amqp.DeferredConfirmation // nil in a transaction
	err    error
}

// roundMost is how many messages a round may have.
const roundMost = 8

// resendAll runs a resender until the connection breaks or the load ends.
func (c *loadRun) resendAll(conn *amqp.Connection, over <-chan struct{}) error {
	r := &resender{loadRun: c, conn: conn, random: rand.New(rand.NewPCG(c.seed, c.choices.Uint64())), first: c.unanswered()}
	for !c.ending.Load() {
		select {
		case <-over:
			return errEnding
		case <-time.After(c.pace):
		}
		if err := r.round(); err != nil {
			return err
		}
	}
	return errEnding
}

func (r *resender) round() error {
	defer time.AfterFunc(answerTime, func() { _ = r.conn.CloseDeadline(time.Now()) }).Stop()
	if err := r.openChannels(); err != nil {
		return err
	}
	var sent [len(r.channels)][]attempt
	for range 1 + r.random.IntN(roundMost) {
		i := r.random.IntN(len(sent))
		a := r.attempt(r.channels[i])
		if a.err != nil { // the broker has not seen this number, so no later one may follow
			return a.err
		}
		sent[i] = append(sent[i], a)
	}
	if r.random.IntN(50) == 0 {
		return cmp.Or[error](r.conn.CloseDeadline(time.Now()), amqp.ErrClosed)
	}
	for _, i := range r.random.Perm(len(sent)) {
		committed := i%2 == 1 && r.endTransaction(r.channels[i])
		for _, a := range sent[i] {
			if committed || a.answer != nil && a.answer.Wait() {
				r.answered(a.n, confirmed)
			} else {
				r.retry = append(r.retry, a.n)
			}
		}
	}
	return nil
}

func (r *resender) openChannels() (err error) {
	for i, ch := range r.channels {
		if ch != nil && !ch.IsClosed() {
			continue
		}
		if ch, err = r.conn.Channel(); err != nil {
			return err
		}
		if r.channels[i] = ch; i%2 == 0 {
			err = ch.Confirm(false)
		} else {
			err = ch.Tx()
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// attempt publishes a message, old or new.
func (r *resender) attempt(ch *amqp.Channel) (a attempt) {
	switch {
	case len(r.first) > 0:
		a.n, r.first = r.first[0], r.first[1:]
	case r.random.IntN(2*roundMost) < len(r.retry):
		a.n, r.retry = r.retry[0], r.retry[1:]
	default:
		a.n = r.send()
	}
	exchange, key := r.target()
	if r.random.IntN(100) == 0 {
		exchange = "h.nowhere"
	}
	a.answer, a.err = ch.PublishWithDeferredConfirm(exchange, key, false, false, r.message(a.n))
	return a
}

func (r *resender) endTransaction(ch *amqp.Channel) (committed bool) {
	if r.random.IntN(10) == 0 {
		_ = ch.TxRollback() // if it fails, the channel is closed
		return false
	}
	return ch.TxCommit() == nil
}
