package browse

import (
	"testing"

	"github.com/warrenmq/warren/broker/queue/runs"
)

// TestATimestampGoesWithItsMessage: the next one has none until it is read.
func TestATimestampGoesWithItsMessage(t *testing.T) {
	h := NewHeads()
	h.known.Add(7, head{runs.Place{Index: 1}, 1_700_000_000})
	if timestamp, known := h.remembered(7, runs.Place{Index: 1}); timestamp != 1_700_000_000 || !known {
		t.Errorf("of the message: %d, known %v", timestamp, known)
	}
	if timestamp, known := h.remembered(7, runs.Place{Index: 2}); timestamp != 0 || known {
		t.Errorf("of the next: %d, known %v", timestamp, known)
	}
}
