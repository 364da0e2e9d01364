package queue

import (
	"testing"

	"github.com/warrenmq/warren/store/format"
)

// stored is what the only queue counts for in quotas and usage: messages and bytes.
func (w *world) stored() (n [2]int64) {
	w.set.EachStored(func(_ ID, _ string, messages, bytes int64) { n = [2]int64{messages, bytes} })
	return n
}

func TestAStreamStoresAMessageOnceForAllItsReaders(t *testing.T) {
	w := streamOf(t, format.V3, 10, false)
	w.do(reading, readerFrom(1, 0), readerFrom(2, 0))
	if got := w.stored(); got != [2]int64{10, 10} {
		t.Errorf("ten messages of a byte count as %v", got)
	}
}

// TestDeadLettersThatAQueueKeepsAreStored: they may wait for ever, and its length shows them.
func TestDeadLettersThatAQueueKeepsAreStored(t *testing.T) {
	w, key, m := newWorld(t), SessionKey{1, 1}, plain("abc")
	var b Batch
	b.Add(declare(1, func(c *Config) {
		c.Type, c.Overflow, c.DeadLetter, c.AtLeastOnce, c.MessageTTLMs = Quorum, RejectPublish, true, true, 0
	}))
	b.Publish(1, 0, []ID{1}, &m)
	w.apply(batchOf(key, 0, &b))
	if got := w.stored(); got != [2]int64{1, 3} {
		t.Errorf("a dead letter of three bytes counts as %v", got)
	}
	if w.do(key, &Forwarded{Queue: 1, To: Everything}); w.stored() != [2]int64{} {
		t.Errorf("once it has arrived it counts as %v", w.stored())
	}
}
