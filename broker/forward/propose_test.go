package forward

import (
	"maps"
	"math"
	"slices"
	"testing"

	"github.com/warrenmq/warren/broker/message"
	"github.com/warrenmq/warren/broker/queue"
)

// smallLetters returns fetchMax letters of 1 KiB for the queue "target".
func smallLetters(id queue.ID) *batch {
	b := &batch{from: queue.Origin{ID: id, Source: uint64(id), VHost: "/", Name: "source"}}
	b.from.Config.DeadLetter = true
	record := message.Append(nil, &message.Message{RoutingKey: []byte("target"), Props: []byte{0, 0}, Body: make([]byte, 1024)})
	for number := range uint64(fetchMax) {
		b.letters = append(b.letters, fetched{queue.DeadLetter{Number: number + 1, Reason: queue.Rejected}, record})
	}
	return b
}

// TestSmallLettersShareBatches, and those of a batch that is not taken are all sent again.
func TestSmallLettersShareBatches(t *testing.T) {
	for _, limit := range []int{0, 1, 2 * proposalMax, math.MaxInt} {
		to := &narrow{share: 1 << 20, limit: limit}
		f, id := outboxOf(t, to)
		o, b := f.queues[id], smallLetters(id)
		f.send(o, b)
		taken := len(to.arrived)
		if len(o.flight) != taken || len(o.stuck) != fetchMax-taken || len(o.done) > 0 {
			t.Fatalf("limit %d: %d were taken; in flight: %d, to be retried: %d, settled: %v", limit, taken, len(o.flight), len(o.stuck), o.done)
		}
		to.limit, b.letters, b.again = math.MaxInt, b.letters[taken:], maps.Clone(o.stuck)
		f.send(o, b)
		if len(to.arrived) != fetchMax || !slices.IsSorted(to.arrived) || to.batches > 6 {
			t.Errorf("limit %d: %d batches with %v", limit, to.batches, to.arrived)
		}
	}
}
