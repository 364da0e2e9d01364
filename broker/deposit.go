package broker

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"

	"github.com/warrenmq/warren/broker/dispatch"
	"github.com/warrenmq/warren/broker/group"
	"github.com/warrenmq/warren/broker/jsonline"
	"github.com/warrenmq/warren/broker/matching"
	"github.com/warrenmq/warren/broker/message"
	"github.com/warrenmq/warren/broker/queue"
	"github.com/warrenmq/warren/broker/routing"
	"github.com/warrenmq/warren/broker/topology"
	"github.com/warrenmq/warren/protocol"
)

// ErrNoQueue is returned, wrapped, for a message whose queue does not exist.
var ErrNoQueue = errors.New("there is no such queue")

// Deposit appends messages directly to their queues, in order and without routing, and waits until they are as safe as confirmed messages.
// It returns the indexes of those that their queues rejected. If any of the queues does not exist, or any properties are malformed,
// nothing is deposited.
func (b *Broker) Deposit(ctx context.Context, list []jsonline.Message) (refused []int, err error) {
	if err := b.cause(ctx, nil); err != nil {
		return nil, err
	}
	for i := range list {
		if len(list[i].Props) == 0 { // its export could not be imported
			list[i].Props = new(protocol.PropertyList).Append(nil)
		}
		if _, err := protocol.ParseProperties(list[i].Props); err != nil {
			return nil, fmt.Errorf("message %d: %w", i, err)
		}
	}
	refused, err = b.deposit(ctx, list)
	return refused, b.orClosed(err)
}

func (b *Broker) deposit(ctx context.Context, list []jsonline.Message) (refused []int, err error) {
	env := b.env.Load()
	if cleared, reason := env.Alarms.Cleared(); cleared != nil {
		select {
		case <-cleared:
		case <-b.running.Done():
			return nil, ErrClosed
		case <-ctx.Done():
			return nil, fmt.Errorf("the broker takes no messages: %s", reason)
		}
	}
	if env.MayRoute != nil && !env.MayRoute(ctx.Done()) {
		return nil, errors.New("the node does not know whether its metadata are the newest")
	}
	c := b.editor.Catalog()
	targets, groups, pairs := make([]queue.ID, len(list)), make([]uint64, len(list)), b.keys.Pairs()
	for i := range list {
		q := depositedIn(c, &list[i])
		if q == nil || list[i].QueueID != 0 && list[i].QueueID != q.ID {
			return nil, fmt.Errorf("%w: %q in vhost %q", ErrNoQueue, list[i].Queue, list[i].VHost)
		}
		p, err := pairs.Of(c.VHost(q.VHost))
		if err != nil {
			return nil, err
		}
		targets[i], groups[i], list[i].Sealer = queue.ID(q.ID), q.Group, p.Sealer
		if env.Old != nil && env.Old() {
			fitOldFormat(&list[i].Head)
		}
	}
	ctx, fail := context.WithCancelCause(ctx)
	defer fail(nil)
	d, leave := b.newDepositor(len(list), fail)
	defer leave()
	for i := range list {
		backend, err := d.door.Backend(groups[i])
		if err != nil {
			return nil, err
		}
		backend.SendMessage(1, uint64(i+1), targets[i:i+1], &list[i].Message)
	}
	if err := d.door.Flush(); err != nil {
		return nil, err
	}
	return d.wait(ctx, b.closed, len(list))
}

// fitOldFormat removes what a record before format.V3 cannot hold. The export may come from a broker with a newer format.
func fitOldFormat(h *message.Head) {
	h.HideFew()
	if h.Flags&message.FlagHighest != 0 {
		h.Priority = message.NoPriority - 1
	}
	h.Flags &^= message.FlagHighest | message.FlagRekeyed | message.FlagDelayOnly
}

// depositedIn returns a message's queue, or nil if there is none. Exports from the first release do not mark messages that an exchange
// held, so those are recognised by their delay.
func depositedIn(c *topology.Catalog, m *jsonline.Message) *topology.Queue {
	v := c.VHost(m.VHost)
	if q := v.Queue(m.Queue); q != nil && !m.Held {
		return q
	}
	headers, _ := protocol.Properties(m.Props).Headers()
	_, delayed := routing.Delay(headers)
	if x := v.Exchange(m.Queue); x != nil && (m.Held || delayed && x.Remembering() == matching.Delays) {
		return x.Memory
	}
	return nil
}

// depositor waits for the confirms of deposited messages. It implements group.Inbox.
type depositor struct {
	door     *dispatch.Door
	fail     context.CancelCauseFunc // ends the wait
	answered chan struct{}           // closed when all messages are answered

	mu      sync.Mutex // guards what follows
	open    map[uint64]bool
	refused []int // indexes into the list
}

// newDepositor begins a session that expects confirms for the numbers from 1 to count. leave ends it.
func (b *Broker) newDepositor(count int, fail context.CancelCauseFunc) (d *depositor, leave func()) {
	env := b.env.Load()
	key := queue.SessionKey{Node: env.Node, Session: env.Numbers.Add(2)}
	d = &depositor{door: dispatch.NewDoor(key, env.Groups), fail: fail, open: map[uint64]bool{}, answered: make(chan struct{})}
	for i := range count {
		d.open[uint64(i+1)] = true
	}
	env.Inboxes.Add(key.Session, d)
	return d, func() {
		d.leave(key)
		env.Inboxes.Remove(key.Session)
	}
}

// Post implements group.Inbox.
func (d *depositor) Post(events []group.Event) {
	for i := range events {
		switch e := &events[i]; e.Kind {
		case queue.Applied:
			d.door.Answered(e.Group, e.Number)
		case queue.DontWait:
			d.door.LetGo(e.Group)
		case queue.Forgotten:
			d.fail(errors.New("this node was taken for gone meanwhile"))
		case queue.Confirm, queue.Refuse:
			d.settle(&e.Effect)
		}
	}
}

func (d *depositor) settle(e *queue.Effect) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for number := e.Number; number < e.Number+uint64(e.Count); number++ {
		if !d.open[number] {
			continue
		}
		delete(d.open, number)
		if e.Kind == queue.Refuse {
			d.refused = append(d.refused, int(number-1))
		}
		if len(d.open) == 0 {
			close(d.answered)
		}
	}
}

// Room implements group.Inbox: nothing is delivered here.
func (d *depositor) Room(queue.SessionKey, group.Waker) bool { return true }

// wait waits until all messages are answered, and returns the indexes of the rejected ones.
func (d *depositor) wait(ctx context.Context, closed <-chan struct{}, count int) (refused []int, err error) {
	if count == 0 {
		return nil, nil
	}
	select {
	case <-d.answered:
	case <-closed:
		return nil, ErrClosed
	case <-ctx.Done():
		return nil, fmt.Errorf("not all messages were confirmed: %w", context.Cause(ctx))
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	slices.Sort(d.refused)
	return d.refused, nil
}

// leave ends the session in the groups.
func (d *depositor) leave(key queue.SessionKey) {
	for _, id := range d.door.Visited() {
		if b, err := d.door.Backend(id); err == nil {
			b.Do(&queue.Down{Node: key.Node, First: key.Session, Last: key.Session + 1})
		}
	}
	_ = d.door.Flush() // if a group is unavailable, the node's next life ends the session
	d.door.Close()
}
