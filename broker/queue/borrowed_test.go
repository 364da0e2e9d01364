package queue

import (
	"runtime"
	"testing"
	"weak"

	"github.com/warrenmq/warren/broker/message"
)

// TestASetKeepsNoAppliedEntry: a large one would keep the memory alarm raised, which blocks the publish that would displace it.
func TestASetKeepsNoAppliedEntry(t *testing.T) {
	b := newBench()
	batch := b.batch(SessionKey{1, 1}, func(batch *Batch) {
		batch.Add(&Credit{Consumer: 1, Bytes: 1})
		batch.Publish(1, 1, []ID{1}, &message.Message{Body: make([]byte, 1<<20)})
	})
	memory := weak.Make(&batch.Data[0])
	b.apply(t, batch)
	clear(b.entry.Batches)
	if runtime.GC(); memory.Value() != nil {
		t.Error("the entry is still in memory")
	}
	runtime.KeepAlive(b)
}
