package session

import (
	"errors"
	"io"
	"strconv"
	"testing"
	"testing/synctest"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/warrenmq/warren/protocol"
)

// fanOut binds so many queues, with numbers as names, to amq.fanout.
func (n *node) fanOut(queues int) *amqp.Channel {
	n.t.Helper()
	ch := n.channel()
	for i := range queues {
		_, err := ch.QueueDeclare(strconv.Itoa(i), false, false, false, true, nil)
		if err = errors.Join(err, ch.QueueBind(strconv.Itoa(i), "", "amq.fanout", i < queues-1, nil)); err != nil {
			n.t.Fatal(err)
		}
	}
	return ch
}

// TestMessagesForManyQueuesCountAsMany: a window of their bytes would take gigabytes in the queues before an alarm could hold the publisher back.
func TestMessagesForManyQueuesCountAsMany(t *testing.T) {
	const queues, messages = 200, 5500
	for name, around := range map[string][2]protocol.Method{
		"one after another":  {&protocol.BasicQos{}, &protocol.BasicQos{}},
		"behind a request":   {&protocol.QueuePurge{Queue: "0"}, &protocol.BasicQos{}},
		"in one transaction": {&protocol.TxSelect{}, &protocol.TxCommit{}},
	} {
		synctest.Test(t, func(t *testing.T) {
			n := newSilentNode(t)
			p := n.pipe(0)
			for i := range queues {
				q := strconv.Itoa(i)
				p.send(1, &protocol.QueueDeclare{Queue: q, NoWait: true}, &protocol.QueueBind{Queue: q, Exchange: "amq.fanout"})
				want[*protocol.QueueBindOk](p)
			}
			out := protocol.AppendMethodFrame(nil, 1, around[0])
			for i := range messages { // of two sizes, so that no two share a run
				out = protocol.AppendMethodFrame(out, 1, &protocol.BasicPublish{Exchange: []byte("amq.fanout")})
				out = protocol.AppendContent(out, 1, nil, make([]byte, 1+i%2), 131072)
			}
			n.hold()
			p.writeLater(protocol.AppendMethodFrame(out, 1, around[1]))
			go func() { _, _ = io.Copy(io.Discard, p.conn) }()
			synctest.Wait()
			n.step()
			synctest.Wait()
			if waiting := n.published.Load() - int64(n.ready("0")); waiting < 1100 || waiting > 1500 {
				t.Errorf("%s: %d messages are under way", name, waiting)
			}
			n.lift()
			if synctest.Wait(); n.ready("0") != messages {
				t.Errorf("%s: %d messages have arrived", name, n.ready("0"))
			}
		})
	}
}

// TestLikeMessagesOfATransactionShareAVeryWideRoute, although the first alone counts for more than a part.
func TestLikeMessagesOfATransactionShareAVeryWideRoute(t *testing.T) {
	if testing.Short() {
		t.Skip("long")
	}
	const queues, messages = 17_000, 100
	n := newNode(t)
	n.env.Budgets.Transactions.Resize(4 << 20)
	ch := n.fanOut(queues)
	err := ch.Tx()
	for range messages {
		err = errors.Join(err, ch.PublishWithContext(t.Context(), "amq.fanout", "", false, false, amqp.Publishing{}))
	}
	if err = errors.Join(err, ch.TxCommit()); err != nil {
		t.Fatal(err)
	}
	if ready := n.ready(strconv.Itoa(queues - 1)); ready != messages {
		t.Errorf("%d messages have arrived", ready)
	}
}
