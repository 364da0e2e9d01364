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

// TestManyFilesAreCountedLessOften than few, which are in every round.
func TestManyFilesAreCountedLessOften(t *testing.T) {
	round := stats.Interval.Milliseconds()
	for _, c := range []struct {
		files   int
		afterMs int64
		due     bool
	}{{filesMany, round, true}, {filesMany + 1, round, false}, {filesMany + 1, filesEveryMs, true}} {
		last := openFiles{files: c.files, atMs: 1}
		if got := last.due(1 + c.afterMs); got != c.due {
			t.Errorf("%d files after %d ms: due is %t", c.files, c.afterMs, got)
		}
	}
}
