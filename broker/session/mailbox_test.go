package session

import (
	"reflect"
	"sync"
	"testing"

	"github.com/warrenmq/warren/broker/group"
	"github.com/warrenmq/warren/broker/limits"
	"github.com/warrenmq/warren/broker/queue"
)

func newMailbox() *mailbox {
	b := &mailbox{}
	b.init()
	return b
}

func confirmEvent(channel uint16, number uint64) group.Event {
	return group.Event{Kind: queue.Confirm, Channel: channel, Number: number, Count: 1}
}

// TestAFullMailboxHoldsItsReaderBack, for each of the reasons, until the writer has taken what is in it or has ended.
func TestAFullMailboxHoldsItsReaderBack(t *testing.T) {
	nothing := func(*writer) {}
	for _, c := range []struct {
		what string
		fill func(b *mailbox)
	}{
		{"orders", func(b *mailbox) {
			for range ordersMax + 1 {
				b.order(nothing)
			}
		}},
		{"bytes", func(b *mailbox) { b.post([]order{{do: nothing, bytes: orderBytesMax + 1}}, nil) }},
		{"debts", func(b *mailbox) { b.take(nil, nil, owedMax+1) }},
		{"answers", func(b *mailbox) {
			for i := range uint64(answersMax + 1) {
				b.postEvents([]group.Event{confirmEvent(uint16(i%2), i)})
			}
		}},
	} {
		for _, end := range []string{"take", "close"} {
			b := newMailbox()
			c.fill(b)
			var done sync.WaitGroup
			posted := make(chan struct{})
			done.Go(func() {
				b.post([]order{{do: nothing}}, func(wait func()) { wait() })
				close(posted)
			})
			select {
			case <-posted:
				t.Errorf("%s: the reader is not held back", c.what)
			default:
			}
			if end == "take" {
				b.take(nil, nil, 0)
			} else {
				b.close()
			}
			done.Wait()
			if b.take(nil, nil, 0); b.full() {
				t.Errorf("%s: still full", c.what)
			}
		}
	}
}

// TestNeighbouringConfirmsShareAnEvent, and others do not.
func TestNeighbouringConfirmsShareAnEvent(t *testing.T) {
	b := newMailbox()
	b.postEvents([]group.Event{confirmEvent(1, 1), confirmEvent(1, 2), confirmEvent(1, 3)})
	b.postEvents([]group.Event{confirmEvent(1, 4), confirmEvent(2, 5), confirmEvent(2, 7)})
	refused := confirmEvent(2, 8)
	refused.Kind = queue.Refuse
	b.postEvents([]group.Event{refused, refused})
	_, events := b.take(nil, nil, 0)
	if len(events) != 5 || events[0].Count != 4 || events[1].Count != 1 {
		t.Errorf("%+v", events)
	}
}

// TestAnIdleMailboxIsSmall: what a flood has made it need is given back.
func TestAnIdleMailboxIsSmall(t *testing.T) {
	b := newMailbox()
	for i := range uint64(3 * mailboxCapMax) {
		b.postEvents([]group.Event{confirmEvent(uint16(i%2), i)})
		b.order(nil)
	}
	orders, events := b.take(nil, nil, 0)
	orders, events = b.take(orders[:0], events[:0], 0)
	orders, events = b.take(orders[:0], events[:0], 0)
	if cap(orders) > mailboxCapMax || cap(events) > mailboxCapMax || cap(b.orders) > mailboxCapMax || cap(b.events) > mailboxCapMax {
		t.Errorf("room for %d and %d, %d and %d", cap(orders), cap(events), cap(b.orders), cap(b.events))
	}
}

func TestDirectRepliesAreBoundedAndDoNotStopTheReader(t *testing.T) {
	for size, want := range map[int]int{1: repliesMax, 1 << 20: replyBytesMax >> 20} {
		b, posted := mailbox{pool: &limits.Pool{}}, 0
		b.init()
		for b.orderReply(func(*writer) {}, size) {
			posted++
		}
		if posted != want || b.full() {
			t.Errorf("%d replies of %d bytes are pending; full: %v", posted, size, b.full())
		}
		if b.take(nil, nil, 0); !b.orderReply(func(*writer) {}, size) {
			t.Error("there is no room after the writer has taken them")
		}
	}
}

// TestAMailboxPinsFewEntries, however many deliveries it has of each, and does not copy those of the first ones.
func TestAMailboxPinsFewEntries(t *testing.T) {
	const each = 50
	b := newMailbox()
	for range 2 {
		var posted []group.Event
		for i := range uint64(3 * copyBehind * each) {
			posted = append(posted, group.Event{Kind: queue.Deliver, Index: i / each, Data: []byte("record")})
		}
		b.postEvents(posted)
		_, taken := b.take(nil, nil, 0)
		for i := range posted {
			if pins := &taken[i].Data[0] == &posted[i].Data[0]; pins != (i < copyBehind*each) {
				t.Fatalf("delivery %d pins its entry: %v", i, pins)
			}
		}
	}
}

// TestShortDeliveriesCountWithTheirEvents: the events take more memory than their records, and it is given up afterwards.
func TestShortDeliveriesCountWithTheirEvents(t *testing.T) {
	var b mailbox
	b.init()
	size := int(reflect.TypeFor[group.Event]().Size())
	for b.load < loadMax {
		b.postEvents([]group.Event{{Kind: queue.Deliver, Number: uint64(len(b.events)), Data: make([]byte, 20)}})
	}
	_, events := b.take(nil, nil, 0)
	for i := range events {
		if events[i].Number != uint64(i) || i*size > loadMax {
			t.Fatalf("event %d of %d has the number %d", i, len(events), events[i].Number)
		}
	}
	if _, events = b.take(nil, events, 0); (cap(events)+cap(b.events))*size > 10<<10 {
		t.Errorf("an idle mailbox has room for %d and %d events", cap(events), cap(b.events))
	}
}
