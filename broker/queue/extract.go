package queue

import (
	"slices"

	"github.com/warrenmq/warren/broker/queue/runs"
)

// picked is a run of extracted messages with the index of its target.
type picked struct {
	runs.Run
	to uint32
}

// extract removes those messages of parts that are ready, and returns them in log order. parts must be in log order too.
func (q *queue) extract(parts []runs.Part) (all []picked) {
	if len(parts) == 0 {
		return nil
	}
	take := func(r runs.Run, to uint32) {
		q.ready -= int64(r.Count)
		q.bytes -= r.Bytes()
		all = append(all, picked{r, to})
	}
	q.lanes.Extract(parts, take)
	q.ownExtras()
	q.returned.Extract(parts, take)
	slices.SortFunc(all, func(a, b picked) int { return a.Place().Compare(b.Place()) })
	return all
}

// reinsert makes extracted messages ready again: at their old position, or, in a quorum queue, before all others.
func (q *queue) reinsert(r runs.Run) {
	lane := q.lanes.Lane(int(r.Priority))
	if front := lane.Front(); q.config.Type == Quorum || front == nil || r.Before(front) {
		q.putBack(r)
		return
	}
	q.ready += int64(r.Count)
	q.bytes += r.Bytes()
	lane.Insert(r)
}
