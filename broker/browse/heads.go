package browse

import (
	"context"

	lru "github.com/hashicorp/golang-lru/v2"

	"github.com/warrenmq/warren/broker/group"
	"github.com/warrenmq/warren/broker/message"
	"github.com/warrenmq/warren/broker/queue"
	"github.com/warrenmq/warren/broker/queue/runs"
	"github.com/warrenmq/warren/protocol"
)

// Heads provides the timestamps of the first messages of queues. A message on disk is read once, and cached by its place. It is safe for concurrent use.
type Heads struct {
	known *lru.Cache[queue.ID, head]
}

// head is the first message of a queue that was read from the disk.
type head struct {
	runs.Place
	timestamp uint64
}

const (
	headsKnown = 100_000 // queues whose first message is cached; for others it is read again
	headsRead  = 200     // messages that one call reads from the disk at most
)

// NewHeads makes an empty Heads.
func NewHeads() *Heads {
	known, _ := lru.New[queue.ID, head](headsKnown) // an error means that the size is wrong
	return &Heads{known: known}
}

// Timestamps returns the timestamp property of the first message of each given queue of a group, in seconds since the epoch. A message
// counts until it is settled. A queue is omitted if its first message has no timestamp, or if the limit of disk reads is reached; the next
// call continues with those.
func (h *Heads) Timestamps(ctx context.Context, g *group.Group, ids []queue.ID) map[queue.ID]uint64 {
	views, err := group.Asked(ctx, g, func(set *queue.Set) []group.View {
		views := make([]group.View, len(ids))
		for i, id := range ids {
			views[i] = g.Look(set, id, runs.Place{}, 1)
		}
		return views
	})
	if err != nil {
		return nil
	}
	timestamps, reads := map[queue.ID]uint64{}, 0
	for i, id := range ids {
		v := &views[i]
		if len(v.List) == 0 {
			continue
		}
		first := &v.List[0]
		first.Count = 1
		timestamp, known := h.remembered(id, first.Place)
		if !known && (first.InMemory() || reads < headsRead) {
			if !first.InMemory() {
				reads++
			}
			timestamp = h.read(id, v)
		}
		if timestamp != 0 {
			timestamps[id] = timestamp
		}
	}
	return timestamps
}

func (h *Heads) remembered(id queue.ID, at runs.Place) (timestamp uint64, known bool) {
	if one, is := h.known.Get(id); is && one.Place == at {
		return one.timestamp, true
	}
	return 0, false
}

// read returns the timestamp of the only message of a view, 0 if it has none.
func (h *Heads) read(id queue.ID, v *group.View) (timestamp uint64) {
	first := v.List[0]
	v.Each(func(_ *queue.Stretch, record []byte, _ int64, failed error) bool {
		var m message.Message
		if failed == nil && message.Parse(record, &m) == nil {
			timestamp, _ = protocol.Properties(m.Props).Timestamp()
		}
		if failed == nil && !first.InMemory() {
			h.known.Add(id, head{first.Place, timestamp})
		}
		return false
	})
	return timestamp
}
