package session

import (
	"bytes"
	"context"
	"errors"
	"io"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/warrenmq/warren/broker/dispatch"
	"github.com/warrenmq/warren/protocol"
)

// TestACommitToAGroupThatCannotBeReached is refused, as a message without a transaction is; it does not hang.
func TestACommitToAGroupThatCannotBeReached(t *testing.T) {
	n := newNode(t)
	if _, err := n.channel().QueueDeclare("q", false, false, false, false, nil); err != nil {
		t.Fatal(err)
	}
	ch := n.channel()
	if err := ch.Tx(); err != nil {
		t.Fatal(err)
	}
	if err := ch.PublishWithContext(context.Background(), "", "q", false, false, amqp.Publishing{}); err != nil {
		t.Fatal(err)
	}
	n.damaged.Store(true)
	committed := make(chan error, 1)
	go func() { committed <- ch.TxCommit() }()
	select {
	case err := <-committed:
		if err == nil {
			t.Error("it is committed")
		}
	case <-time.After(patience):
		t.Fatal("it is not answered")
	}
}

// TestACommitOfAcknowledgementsThatAreRefused, because their group has no leader, is refused.
func TestACommitOfAcknowledgementsThatAreRefused(t *testing.T) {
	n := newNode(t)
	ch := n.channel()
	if _, err := ch.QueueDeclare("q", false, false, false, false, nil); err != nil {
		t.Fatal(err)
	}
	if err := ch.PublishWithContext(context.Background(), "", "q", false, false, amqp.Publishing{}); err != nil {
		t.Fatal(err)
	}
	if err := ch.Tx(); err != nil {
		t.Fatal(err)
	}
	m, ok, err := ch.Get("q", false)
	if err != nil || !ok {
		t.Fatal(ok, err)
	}
	if err := m.Ack(false); err != nil {
		t.Fatal(err)
	}
	n.refuses.Store(true)
	err = ch.TxCommit()
	var refusal *amqp.Error
	if !errors.As(err, &refusal) || refusal.Code != amqp.PreconditionFailed || refusal.Reason != "PRECONDITION_FAILED - partial tx completion" {
		t.Errorf("the commit is answered with %v", err)
	}
}

// TestTransactionsHaveABound: one that grows beyond what there is for all of them ends its channel, and leaves others alone. Whatever
// ends one gives its memory back.
func TestTransactionsHaveABound(t *testing.T) {
	n := newNode(t)
	budget := &n.env.Budgets.Transactions
	budget.Resize(1 << 20)
	if _, err := n.channel().QueueDeclare("q", false, false, false, false, nil); err != nil {
		t.Fatal(err)
	}
	begin := func(parts int) *amqp.Channel {
		t.Helper()
		ch := n.channel()
		if err := ch.Tx(); err != nil {
			t.Fatal(err)
		}
		for range parts {
			if err := ch.PublishWithContext(context.Background(), "", "q", false, false, amqp.Publishing{Body: make([]byte, 100<<10)}); err != nil {
				t.Fatal(err)
			}
		}
		return ch
	}
	for what, end := range map[string]func(*amqp.Channel) error{
		"commit": (*amqp.Channel).TxCommit, "rollback": (*amqp.Channel).TxRollback, "close": (*amqp.Channel).Close,
	} {
		if err := end(begin(4)); err != nil {
			t.Errorf("%s: %v", what, err)
		}
		if used := 1<<20 - budget.Left(); used != 0 {
			t.Errorf("%d octets are held after %s", used, what)
		}
	}

	large := begin(4)
	closed := large.NotifyClose(make(chan *amqp.Error, 1))
	for range 3 { // more than half
		_ = large.PublishWithContext(context.Background(), "", "q", false, false, amqp.Publishing{Body: make([]byte, 100<<10)})
	}
	select {
	case refusal := <-closed:
		if refusal == nil || refusal.Code != amqp.PreconditionFailed || !strings.Contains(refusal.Reason, "commit sooner") {
			t.Errorf("the channel ends with %v", refusal)
		}
	case <-time.After(patience):
		t.Fatal("a transaction takes what it wants")
	}
	if err := begin(4).TxCommit(); err != nil {
		t.Errorf("another transaction: %v", err)
	}
}

// working opens a channel whose transaction has taken the one message of the queue "in" and settled it, and has published bodies to "out".
func (n *node) working(settle func(amqp.Delivery) error, bodies ...[]byte) *amqp.Channel {
	n.t.Helper()
	ch := n.channel()
	_, errIn := ch.QueueDeclare("in", false, false, false, false, nil)
	_, errOut := ch.QueueDeclare("out", false, false, false, false, nil)
	err := errors.Join(errIn, errOut, ch.PublishWithContext(context.Background(), "", "in", false, false, amqp.Publishing{}), ch.Tx())
	m, ok, errGet := ch.Get("in", false)
	if err = errors.Join(err, errGet); err != nil || !ok {
		n.t.Fatal(ok, err)
	}
	err = settle(m)
	for _, body := range bodies {
		err = errors.Join(err, ch.PublishWithContext(context.Background(), "", "out", false, false, amqp.Publishing{Body: body}))
	}
	if err != nil {
		n.t.Fatal(err)
	}
	return ch
}

func acknowledge(m amqp.Delivery) error { return m.Ack(false) }

// largeBodies makes bodies of 100 KiB, each of its own byte.
func largeBodies(count int) (bodies [][]byte) {
	for i := range count {
		bodies = append(bodies, bytes.Repeat([]byte{byte(i)}, 100<<10))
	}
	return bodies
}

// TestACommitWhoseMessagesAreRefusedSettlesNothing: a worker's input must not be gone when its output is not kept.
func TestACommitWhoseMessagesAreRefusedSettlesNothing(t *testing.T) {
	for name, settle := range map[string]func(amqp.Delivery) error{"ack": acknowledge, "reject": func(m amqp.Delivery) error { return m.Reject(false) }} {
		for _, count := range []int{1, 200} {
			n := newNode(t)
			ch := n.working(settle, largeBodies(count)...)
			n.refuses.Store(true)
			if err := ch.TxCommit(); err == nil || !strings.Contains(err.Error(), "partial tx completion") {
				t.Errorf("%s with %d messages: the commit is answered with %v", name, count, err)
			}
			n.refuses.Store(false)
			if m, ok, err := n.channel().Get("in", true); err != nil || !ok || !m.Redelivered {
				t.Errorf("%s with %d messages: the input is back: %v, flagged: %v, %v", name, count, ok, m.Redelivered, err)
			}
		}
	}
}

// TestALargeTransactionGoesInParts, no faster than its group takes them: as one entry it would hold up every group of the cluster.
// A smaller one stays whole.
func TestALargeTransactionGoesInParts(t *testing.T) {
	for count, whole := range map[int]bool{160: true, 200: false} {
		n, bodies := newNode(t), largeBodies(count)
		ch := n.working(acknowledge, bodies...)
		n.hold()
		committed := make(chan error, 1)
		go func() { committed <- ch.TxCommit() }()
		eventually(t, "a window is under way", func() bool { return n.waiting.Load() > dispatch.Window })
		if waiting := n.waiting.Load(); whole && waiting < int64(count)*100<<10 || !whole && waiting > dispatch.Window+txPartMost {
			t.Errorf("of %d messages, %d bytes are under way at once", count, waiting)
		}
		n.lift()
		if err := errors.Join(<-committed, ch.Close()); err != nil {
			t.Fatal(err)
		}
		ch = n.channel()
		for i, body := range append(bodies, nil) {
			if m, _, err := ch.Get("out", true); err != nil || !bytes.Equal(m.Body, body) {
				t.Fatalf("of %d messages, number %d is not in its place: %v", count, i, err)
			}
		}
		if _, ok, err := ch.Get("in", true); ok || err != nil {
			t.Errorf("with %d messages, what was acknowledged is back: %v, %v", count, ok, err)
		}
	}
}

// TestATransactionPaysForItsListsOfQueues, which are longer than its messages where these go to many.
func TestATransactionPaysForItsListsOfQueues(t *testing.T) {
	n := newNode(t)
	n.env.Budgets.Transactions.Resize(1 << 20)
	ch := n.fanOut(500)
	if err := ch.Tx(); err != nil {
		t.Fatal(err)
	}
	closed := ch.NotifyClose(make(chan *amqp.Error, 1))
	for i := range 1000 { // two routes in turn, so that no message shares the list of the one before
		_ = ch.PublishWithContext(context.Background(), []string{"", "amq.fanout"}[i%2], "0", false, false, amqp.Publishing{})
	}
	if ch.TxCommit() == nil {
		t.Fatal("it is taken")
	}
	if refusal := <-closed; !strings.Contains(refusal.Reason, "commit sooner") {
		t.Errorf("the channel ends with %v", refusal)
	}
}

// TestAcknowledgementsOfATransactionAreJoined, so that a million in order take no memory.
func TestAcknowledgementsOfATransactionAreJoined(t *testing.T) {
	acked, requeued := ack{method: protocol.BasicAckID}, ack{method: protocol.BasicNackID, requeue: true}
	var tx txAcks
	for tag := uint64(1); tag <= 1000; tag++ {
		tx.add(tag, tag, &acked)
	}
	tx.add(1001, 1001, &requeued)
	tx.add(1003, 1003, &requeued)
	if wanted := []txAck{{1, 1000, acked}, {1001, 1001, requeued}, {1003, 1003, requeued}}; !slices.Equal(tx.acks, wanted) {
		t.Errorf("noted: %+v", tx.acks)
	}
}

// TestACommitOfAClientThatIsGone is completed, or a worker that is killed would do its work twice. If its messages take too long, what it has
// acknowledged comes again. The transaction is large, so that its acknowledgement waits though there is only one group.
func TestACommitOfAClientThatIsGone(t *testing.T) {
	for takes, back := range map[time.Duration]int{commitPatience / 2: 0, 2 * commitPatience: 1} {
		synctest.Test(t, func(t *testing.T) {
			n := newSilentNode(t)
			p := n.pipe(0)
			go func() { _, _ = io.Copy(io.Discard, p.conn) }()
			p.send(1, &protocol.QueueDeclare{Queue: "in"}, &protocol.QueueDeclare{Queue: "out"})
			p.write(publishesTo("in", 1, 1, 0))
			p.send(1, &protocol.TxSelect{}, &protocol.BasicGet{Queue: "in"})
			synctest.Wait()
			p.send(1, &protocol.BasicAck{DeliveryTag: 1})
			p.write(slices.Concat(publishesTo("out", 1, 1, 1<<20), publishesTo("out", 1, 1, txWholeMost)))
			n.hold()
			p.send(1, &protocol.TxCommit{})
			synctest.Wait()
			n.env.Registry.Each((*Session).Abort)
			time.Sleep(takes)
			n.lift()
			synctest.Wait()
			if n.connections() != 0 || n.ready("in") != back || n.ready("out") != 2 {
				t.Errorf("after %v: %d connections, %d inputs, %d outputs", takes, n.connections(), n.ready("in"), n.ready("out"))
			}
		})
	}
}

// TestACommitStaysWholeWhenItsAcksReleaseDeliveries that a global prefetch count has held back. Writing them submits the open batch.
func TestACommitStaysWholeWhenItsAcksReleaseDeliveries(t *testing.T) {
	for refused, left := range map[bool]int{true: 2, false: 1} {
		synctest.Test(t, func(t *testing.T) {
			n := newSilentNode(t)
			n.env.GlobalQoS = true
			p := n.pipe(0)
			p.send(1, &protocol.QueueDeclare{Queue: "in", NoWait: true}, &protocol.QueueDeclare{Queue: "out", NoWait: true})
			p.write(publishesTo("in", 1, 2, 4*outMax))
			go func() { _, _ = io.Copy(io.Discard, p.conn) }()
			p.send(1, &protocol.TxSelect{}, &protocol.BasicQos{PrefetchCount: 1, Global: true}, &protocol.BasicConsume{Queue: "in"}, &protocol.BasicConsume{Queue: "in"})
			p.write(publishesTo("out", 1, 1, 0))
			synctest.Wait()
			n.refuses.Store(refused)
			n.inOneRound(func() { p.send(1, &protocol.BasicAck{DeliveryTag: 1}, &protocol.TxCommit{}) })
			if !refused { // it ends the channel unless the second message has been delivered
				p.send(1, &protocol.BasicAck{DeliveryTag: 2})
				synctest.Wait()
			}
			if c := n.countsOf("in"); int(c.Ready+c.Unacked) != left || !refused && c.Ready > 0 || n.ready("out") != 2-left {
				t.Errorf("refused %v: inputs %+v, %d outputs", refused, c, n.ready("out"))
			}
		})
	}
}

// inOneRound keeps the writers busy until the readers have handled what send sends.
func (n *node) inOneRound(send func()) {
	busy := make(chan struct{})
	n.env.Registry.Each(func(s *Session) { s.writer.box.order(func(*writer) { <-busy }) })
	synctest.Wait()
	send()
	synctest.Wait()
	close(busy)
	synctest.Wait()
}

// TestARefusedCommitSparesTheAcksOfOtherChannels: their messages would come a second time.
func TestARefusedCommitSparesTheAcksOfOtherChannels(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newSilentNode(t)
		p := n.pipe(0)
		go func() { _, _ = io.Copy(io.Discard, p.conn) }()
		p.send(1, &protocol.QueueDeclare{Queue: "q"})
		p.write(publishesTo("q", 1, 1, 0))
		p.send(2, &protocol.ChannelOpen{}, &protocol.BasicGet{Queue: "q"})
		p.send(1, &protocol.TxSelect{})
		p.write(publishesTo("q", 1, 1, 0))
		synctest.Wait()
		n.refuses.Store(true)
		n.inOneRound(func() {
			p.send(1, &protocol.TxCommit{})
			p.send(2, &protocol.BasicAck{DeliveryTag: 1})
		})
		if c := n.countsOf("q"); c.Ready+c.Unacked > 0 {
			t.Errorf("the queue has %+v", c)
		}
	})
}

// TestACommitWithAnUnroutedMessageSettlesNothing: the node could not tell whether its metadata were the newest.
func TestACommitWithAnUnroutedMessageSettlesNothing(t *testing.T) {
	n := newNode(t)
	var outdated atomic.Bool
	n.env.MayRoute = func(<-chan struct{}) bool { return !outdated.Load() }
	ch := n.working(func(m amqp.Delivery) error { outdated.Store(true); return m.Ack(false) }, []byte("output"))
	if ch.TxCommit() == nil {
		t.Error("it is committed")
	}
	outdated.Store(false)
	if _, ok, err := n.channel().Get("in", true); !ok {
		t.Errorf("the input is gone: %v", err)
	}
}
