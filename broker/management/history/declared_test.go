package history

import (
	"testing"

	"github.com/warrenmq/warren/broker/topology"
)

// TestSightingsAreBoundedByTheQueues that exist, which keep their times however much else changes.
func TestSightingsAreBoundedByTheQueues(t *testing.T) {
	var d declarations
	queues := []*topology.Queue{{Revision: 1}, {Revision: 495}, {Revision: 500}, {Revision: 501}}
	for round := int64(1); round <= 1000; round++ {
		if d.note(10*round, round) {
			d.prune(queues)
		}
		if len(d.sightings) > 2*len(queues)+spareSightings {
			t.Fatalf("%d sightings in round %d", len(d.sightings), round)
		}
	}
	for i, want := range []int64{1, 50, 50, 51} {
		if got := d.firstSeen(queues[i]); got != want {
			t.Errorf("revision %d was first seen at %d, want %d", queues[i].Revision, got, want)
		}
	}
}
