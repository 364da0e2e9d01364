package history

import (
	"slices"
	"testing"

	"github.com/warrenmq/warren/broker/stats"
)

// TestASampleOfAQueueHasRoomForAllThatIsShownOfIt, though not for every kind of count.
func TestASampleOfAQueueHasRoomForAllThatIsShownOfIt(t *testing.T) {
	for _, kind := range slices.Concat([]stats.Kind{stats.Publish}, delivered, handed) {
		if lengths+int(kind) >= queueWidth {
			t.Errorf("there is no room for %s", kind)
		}
	}
}
