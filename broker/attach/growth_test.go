package attach

import (
	"testing"

	"github.com/warrenmq/warren/broker/group"
	"github.com/warrenmq/warren/broker/queue"
	"github.com/warrenmq/warren/store/oplog"
)

// consuming is an attached Client with one session, whose consumer 1 exists.
type consuming struct {
	*Client
	t   *testing.T
	key queue.SessionKey
	seq uint64
}

func newConsuming(t *testing.T) *consuming {
	c := &consuming{Client: NewClient(Options{Group: 7, Node: 1, Patience: 10e9, Backlog: 1 << 20}), t: t, key: queue.SessionKey{Node: 1, Session: 100}}
	c.send(&queue.Attach{Queue: 1, Consumer: 1, Request: 1})
	c.Search(Facts{Members: []uint64{2}, Leader: 2})
	if !c.Attached(2, c.epoch, []uint64{0, 0}) {
		t.Fatal("it is not attached")
	}
	c.hear(queue.Effect{Kind: queue.Answer, Request: 1}, queue.Effect{Kind: queue.Applied, Number: 1})
	return c
}

func (c *consuming) send(command queue.Command) {
	c.seq++
	if _, err := c.Propose(oplog.Batch{From: oplog.Origin{Node: 1, Session: 100, Seq: c.seq}, Data: queue.Encode(command)}, false); err != nil {
		c.t.Fatal(err)
	}
}

func (c *consuming) hear(effects ...queue.Effect) {
	for _, e := range effects {
		c.Receive(2, c.epoch, c.key, []group.Event{{Effect: e, Group: 7}})
	}
}

// TestASessionThatSettlesAfterItsEndIsForgotten: its writer may see the last deliveries only then, and the group does not answer any more.
func TestASessionThatSettlesAfterItsEndIsForgotten(t *testing.T) {
	c := newConsuming(t)
	c.send(&queue.Down{Node: 1, First: 100, Last: 101, Request: 2})
	c.hear(queue.Effect{Kind: queue.Answer, Request: 2}, queue.Effect{Kind: queue.Applied, Number: 2})
	c.send(&queue.Settle{Consumer: 1, From: 1, To: 1})
	c.Ended(c.key)
	if s := c.Status(); s.Sessions != 0 || s.Waiting != 0 {
		t.Errorf("%+v", s)
	}
}

func TestTheConsumersOfAClosedChannelAreForgotten(t *testing.T) {
	c := newConsuming(t)
	c.send(&queue.Leave{Channel: 1, Request: 2, Seen: []queue.Seen{{Consumer: 1}}})
	c.hear(queue.Effect{Kind: queue.Deliver, Consumer: 1, Number: 1, Count: 1}, queue.Effect{Kind: queue.Answer, Request: 2}, queue.Effect{Kind: queue.Applied, Number: 2})
	if left := c.sessions[c.key].consumers; len(left) > 0 {
		t.Error(left)
	}
}
