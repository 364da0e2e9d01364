package link

import (
	"errors"
	"fmt"

	"github.com/warrenmq/warren/broker/dispatch"
	"github.com/warrenmq/warren/broker/group"
	"github.com/warrenmq/warren/broker/queue"
	"github.com/warrenmq/warren/store/oplog"
)

// here is the way to a group that never leaves this node: its own transient groups, and all of them where there are no other nodes. There
// is nothing to send, and no leader to look for. Where the group takes nothing because it is damaged, or could not even be opened,
// whoever asks is answered in its place.
type here struct {
	*group.Group // nil: it could not be opened
	id           uint64
	inboxes      *group.Inboxes
}

// Stays reports whether a group never leaves this node.
func (l *Links) Stays(id uint64) bool {
	return l.Brokers == nil || l.Owner != nil && l.Owner(id) == l.Node
}

// here returns the way to a group that stays.
func (l *Links) here(id uint64) (dispatch.Handle, error) {
	opened := l.Local(id)
	way := dispatch.Unshared{Group: &here{opened, id, l.Inboxes}}
	switch {
	case opened != nil:
		way.Flight = &opened.Flight
	case l.Damage(id) == nil:
		return nil, fmt.Errorf("group %d is not on this node", id)
	}
	return way, nil
}

// Propose hands a batch to the group.
func (h *here) Propose(b oplog.Batch) error {
	if h.Group != nil {
		if err := h.Group.Propose(b); !errors.Is(err, oplog.ErrDamaged) {
			return err
		}
	}
	key := queue.SessionKey{Node: b.From.Node, Session: b.From.Session}
	if key.Node == queue.Forwarders { // who hears the error, and tries again
		return dispatch.ErrRefused
	}
	var said []group.Event
	say := func(e queue.Effect) {
		e.To = key
		said = append(said, group.Event{Effect: e, Group: h.id})
	}
	rest, _, err := queue.RejectNew(b.Data, true, true, say)
	if err == nil {
		err = queue.Commands(rest, func(c queue.Command) { // about what it knows of a session, which is nothing any more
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
