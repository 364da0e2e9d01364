package history

import (
	"cmp"
	"slices"
	"sync"

	"github.com/warrenmq/warren/broker/topology"
)

// declarations knows in which round the sampler first saw a queue. Queues that were declared between two rounds share one sighting, so an
// unused queue costs no memory of its own.
type declarations struct {
	mu        sync.Mutex // guards what follows
	sightings []sighting // by revision
	kept      int        // how many were needed at the last pruning
}

// sighting is a revision of the metadata, and when it was first seen.
type sighting struct{ revision, ms int64 }

// spareSightings is how many sightings there may be beyond twice the needed ones. Then those that no queue refers to are dropped.
const spareSightings = 64

// note records that the metadata has reached a revision, and reports whether it is time to prune.
func (d *declarations) note(revision, nowMs int64) (crowded bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if n := len(d.sightings); n == 0 || d.sightings[n-1].revision < revision {
		d.sightings = append(d.sightings, sighting{revision, nowMs})
	}
	return len(d.sightings) > 2*d.kept+spareSightings
}

// prune keeps only the sightings of the given queues.
func (d *declarations) prune(queues []*topology.Queue) {
	d.mu.Lock()
	defer d.mu.Unlock()
	needed := make([]bool, len(d.sightings)+1)
	for _, q := range queues {
		needed[d.find(q)] = true
	}
	var kept []sighting
	for i, s := range d.sightings {
		if needed[i] {
			kept = append(kept, s)
		}
	}
	d.sightings, d.kept = kept, len(kept)
}

// firstSeen returns when a queue was first seen, in milliseconds; 0 if it is newer than the last round.
func (d *declarations) firstSeen(q *topology.Queue) int64 {
	d.mu.Lock()
	defer d.mu.Unlock()
	if at := d.find(q); at < len(d.sightings) {
		return d.sightings[at].ms
	}
	return 0
}

// find returns the index of the first sighting that includes a queue.
func (d *declarations) find(q *topology.Queue) int {
	at, _ := slices.BinarySearchFunc(d.sightings, q.Revision, func(s sighting, revision int64) int { return cmp.Compare(s.revision, revision) })
	return at
}
