package archive

import (
	"errors"
	"testing"

	"github.com/warrenmq/warren/broker/jsonline"
	"github.com/warrenmq/warren/broker/message"
	"github.com/warrenmq/warren/broker/queue"
	"github.com/warrenmq/warren/store"
	"github.com/warrenmq/warren/store/entries"
	"github.com/warrenmq/warren/store/format"
	"github.com/warrenmq/warren/store/oplog"
)

// TestWhatAConsumerMayHaveHadIsMarked, also if it waits as a dead letter, or a crash has undone its delivery. The tenth message has expired,
// and is exported all the same.
func TestWhatAConsumerMayHaveHadIsMarked(t *testing.T) {
	const count = 2 * queue.EarlyMax
	attach := &queue.Attach{Queue: 1, Consumer: 1, Prefetch: 1, Window: 1 << 30}
	for name, c := range map[string]struct {
		commands     []queue.Command
		left, marked int
	}{
		"acked":       {[]queue.Command{attach, &queue.Settle{Consumer: 1, From: 1, To: 1}}, count - 1, 1},
		"rejected":    {[]queue.Command{attach, &queue.Reject{Consumer: 1, From: 1, To: 1}}, count, 2},
		"acked early": {[]queue.Command{attach, &queue.SettleEarly{Consumer: 1, From: 1, To: 1}}, count - 1, 1 + queue.EarlyMax},
		"polled":      {[]queue.Command{&queue.Get{Queue: 1, Consumer: 1, Early: true}}, count, 1 + queue.EarlyMax},
	} {
		config := queue.DefaultConfig()
		config.DeadLetter = name == "rejected"
		var fill, use queue.Batch
		fill.Add(&queue.Raise{Format: format.V3})
		fill.Add(&queue.Declare{Queue: 1, VHost: "/", Name: "q", Config: config})
		for i := range count {
			m := message.Message{Props: []byte{0, 0}}
			if i == 9 {
				m.Flags, m.Expiration = message.FlagExpiration, 1
			}
			fill.Publish(0, 0, []queue.ID{1}, &m)
		}
		for _, command := range c.commands {
			use.Add(command)
		}
		dir := written(t, 0, 0, func(s *store.Store) {
			log := entries.New(s, 1)
			b := log.NewBatch()
			for i, data := range [][]byte{fill.Bytes(), use.Bytes()} {
				log.AppendTo(b, &entries.Entry{Index: uint64(i + 1), Term: 2, Data: oplog.AppendEntry(nil, int64(1+1000*i), []oplog.Batch{{Data: data}})})
			}
			s.CommitAndWait(b)
		})
		marked := 0
		r, err := Read(dir, nil, func(m *jsonline.Message) error {
			if m.Flags&message.FlagRedelivered != 0 {
				marked++
			}
			return nil
		})
		if must(t, errors.Join(err, errors.Join(r.Damage...))); r.Messages != c.left || marked != c.marked {
			t.Errorf("%s: %d of %d messages are marked, want %d of %d", name, marked, r.Messages, c.marked, c.left)
		}
	}
}
