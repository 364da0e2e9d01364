package session

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/warrenmq/warren/broker/limits"
	"github.com/warrenmq/warren/broker/message"
	"github.com/warrenmq/warren/broker/routing"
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

// TestATransactionIsWrittenAsAWhole: so it is refused where it becomes larger than a write can be, however much memory there is.
func TestATransactionIsWrittenAsAWhole(t *testing.T) {
	tx := newTransaction()
	m, everywhere := &message.Message{Body: make([]byte, 1000)}, &routing.Route{Groups: make([]routing.GroupQueues, 1_000_000)}
	var unbounded limits.Pool
	if refusal := tx.claim(&unbounded, everywhere, m); refusal != nil {
		t.Errorf("%d bytes are refused: %v", tx.claimed, refusal)
	}
	for range 4 {
		_ = tx.claim(&unbounded, everywhere, m)
	}
	if tx.claimed > 1<<30 {
		t.Errorf("it has %d bytes", tx.claimed)
	}
}

// TestAcknowledgementsOfATransactionAreJoined: each new one is compared with all that are noted.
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
