package broker

import (
	"errors"
	"sync"

	"github.com/warrenmq/warren/broker/dispatch"
	"github.com/warrenmq/warren/broker/group"
	"github.com/warrenmq/warren/broker/queue"
	"github.com/warrenmq/warren/store/oplog"
)

// charge is a batch on its way to a group, with what a node has counted, as a group.Inbox.
type charge struct {
	inboxes *group.Inboxes
	key     queue.SessionKey
	way     dispatch.Handle
	applied chan struct{} // closed once it is
	once    sync.Once
}

// newCharge hands a list to a group. It gives nil if the group does not take it.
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

// over reports whether the group has the list. It then need not know where it came from.
func (c *charge) over() bool {
	select {
	case <-c.applied:
	default:
		return false
	}
	_ = c.propose(2, &queue.Down{Node: c.key.Node, First: c.key.Session, Last: c.key.Session}) // else it hears of it with the node's next life
	c.inboxes.Remove(c.key.Session)
	return true
}
