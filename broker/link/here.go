package link

import (
	"errors"
	"fmt"

	"github.com/warrenmq/warren/broker/dispatch"
	"github.com/warrenmq/warren/broker/group"
	"github.com/warrenmq/warren/broker/queue"
	"github.com/warrenmq/warren/store/oplog"
)

// localHandle is the handle of a group that never leaves this node: the node's own transient groups, and all groups of a standalone broker.
// It needs no network and no search for a leader. If the group is damaged or could not be opened, the handle answers in its place.
type localHandle struct {
	*group.Group // nil: it could not be opened
	id           uint64
	inboxes      *group.Inboxes
}

// Stays reports whether a group never leaves this node.
func (l *Links) Stays(id uint64) bool {
	return l.Brokers == nil || l.Owner != nil && l.Owner(id) == l.Node
}

// here returns the handle of a group that stays on this node.
func (l *Links) here(id uint64) (dispatch.Handle, error) {
	opened := l.Local(id)
	way := dispatch.Unshared{Group: &localHandle{opened, id, l.Inboxes}}
	switch {
	case opened != nil:
		way.Flight, way.Keeps = &opened.Flight, opened.InMemory()
	case l.Damage(id) == nil:
		return nil, fmt.Errorf("group %d is not on this node", id)
	}
	return way, nil
}

// Propose submits a batch to the group.
func (h *localHandle) Propose(b oplog.Batch) error {
	if h.Group != nil {
		if err := h.Group.Propose(b); !errors.Is(err, oplog.ErrDamaged) {
			return err
		}
	}
	key := queue.SessionKey{Node: b.From.Node, Session: b.From.Session}
	if key.Node == queue.Forwarders { // a forwarder gets the error, and retries
		return dispatch.ErrRefused
	}
	var said []group.Event
	say := func(e queue.Effect) {
		e.To = key
		said = append(said, group.Event{Effect: e, Group: h.id})
	}
	rest, _, err := queue.RejectNew(b.Data, true, true, say)
	if err == nil {
		err = queue.Commands(rest, func(c queue.Command) { // these concern the session's state in the group, which is gone
			if request := queue.RequestOf(c); request != 0 {
				say(queue.Effect{Kind: queue.Answer, Request: request})
			}
		})
	}
	if err != nil {
		return fmt.Errorf("group %d: %w", h.id, err)
	}
	h.inboxes.Post(key, said)
	return dispatch.ErrRefused
}
