package queue

import (
	"slices"
	"testing"

	"github.com/warrenmq/warren/broker/message"
	"github.com/warrenmq/warren/store/format"
)

// TestANumberedMessageBehindTooManyThatWait reaches its queue: if it is refused, then when it is sent again behind a later one.
func TestANumberedMessageBehindTooManyThatWait(t *testing.T) {
	w, key := newWorld(t), SessionKey{1, 1}
	w.do(key, &Raise{Format: format.V3})
	publish := func(first, last uint64) []Effect {
		var b Batch
		for n := first; n <= last; n++ {
			m := plain("")
			m.Flags, m.Producer, m.Sequence = message.FlagProducer, 7, n
			b.Publish(1, n, []ID{1}, &m)
		}
		return w.apply(batchOf(key, 0, &b))
	}
	refused := slices.ContainsFunc(publish(1, parkedMost+1), func(e Effect) bool { return e.Kind == Refuse })
	w.do(key, declare(1, func(*Config) {}))
	publish(parkedMost+2, parkedMost+2)
	if refused {
		if said := publish(parkedMost+1, parkedMost+1); said[0].Kind != Confirm {
			t.Fatalf("%+v", said)
		}
	}
	if c, _ := w.set.Counts(1); c.Ready != parkedMost+2 {
		t.Errorf("%d messages are confirmed, and the queue has %d", parkedMost+2, c.Ready)
	}
}

// TestAMessageThatMayWaitForOnlyOneOfItsQueuesIsRefused, and not confirmed later by that one.
func TestAMessageThatMayWaitForOnlyOneOfItsQueuesIsRefused(t *testing.T) {
	w, key, m := newWorld(t), SessionKey{1, 1}, plain("")
	w.do(key, &Raise{Format: format.V3})
	var b Batch
	for n := range parkedMost - 1 {
		b.Publish(uint16(n%2), 0, []ID{1}, &m)
	}
	b.Publish(1, 1, []ID{2, 3}, &m)
	said := append(w.apply(batchOf(key, 0, &b)), w.do(key, declare(2, nil), declare(3, nil))...)
	said = slices.DeleteFunc(said, func(e Effect) bool { return e.Kind == Unknown })
	if len(said) != 1 || said[0].Kind != Refuse {
		t.Errorf("%+v", said)
	}
}
