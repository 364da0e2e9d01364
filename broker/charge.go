package broker

import (
	"errors"
	"sync"

	"github.com/warrenmq/warren/broker/dispatch"
	"github.com/warrenmq/warren/broker/group"
	"github.com/warrenmq/warren/broker/queue"
	"github.com/warrenmq/warren/store/oplog"
)

// charge is a batch of this node's usage counts that is in flight to a group. It implements group.Inbox.
type charge struct {
	inboxes *group.Inboxes
	key     queue.SessionKey
	way     dispatch.Handle
	applied chan struct{} // closed once the batch is applied
	once    sync.Once
}

// newCharge submits a list of usage counts to a group. It returns nil if the group does not accept it.
func (b *Broker) newCharge(id uint64, list []queue.AccountUsage) *charge {
	env := b.env.Load()
	way, err := b.groups.Handle(id)
	if err != nil {
		return nil
	}
	c := &charge{inboxes: env.Inboxes, key: queue.SessionKey{Node: env.Node, Session: env.Numbers.Add(2)}, way: way, applied: make(chan struct{})}
	c.inboxes.Add(c.key.Session, c)
	if err := c.propose(1, &queue.Charge{Accounts: list}); err != nil && !errors.Is(err, dispatch.ErrUnpublished) {
		c.inboxes.Remove(c.key.Session)
		return nil
	}
	return c
}

func (c *charge) propose(seq uint64, command queue.Command) error {
	return c.way.Propose(oplog.Batch{From: oplog.Origin{Node: c.key.Node, Session: c.key.Session, Seq: seq}, Data: queue.Encode(command)})
}

// Post implements group.Inbox.
func (c *charge) Post(events []group.Event) {
	for i := range events {
		if events[i].Kind == queue.Applied {
			c.once.Do(func() { close(c.applied) })
		}
	}
}

// Room implements group.Inbox: nothing is delivered here.
func (c *charge) Room(queue.SessionKey, group.Waker) bool { return true }

// over reports whether the group has applied the batch. If so, it ends the charge's session.
func (c *charge) over() bool {
	select {
	case <-c.applied:
	default:
		return false
	}
	_ = c.propose(2, &queue.Down{Node: c.key.Node, First: c.key.Session, Last: c.key.Session}) // on failure the node's next life ends the session
	c.inboxes.Remove(c.key.Session)
	return true
}
