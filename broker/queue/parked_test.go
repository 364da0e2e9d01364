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
