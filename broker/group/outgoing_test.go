package group

import (
	"slices"
	"testing"

	"github.com/warrenmq/warren/broker/queue"
)

// TestADeliveryIsAheadOfItsConfirm, though they are for different halves of a connection. Answers overtake nothing.
func TestADeliveryIsAheadOfItsConfirm(t *testing.T) {
	publisher := queue.SessionKey{Node: me.Node, Session: me.Session + 1}
	for _, c := range []struct{ consumed, want []queue.Kind }{
		{[]queue.Kind{queue.Deliver}, []queue.Kind{queue.Deliver, queue.Confirm}},
		{[]queue.Kind{queue.Deliver, queue.Answer}, []queue.Kind{queue.Confirm, queue.Deliver, queue.Answer}},
	} {
		w, inboxes := &world{}, NewInboxes(me.Node)
		inboxes.Add(me.Session, w)
		inboxes.Add(publisher.Session, w)
		var o outgoing
		o.add(Event{Kind: queue.Confirm, To: publisher})
		for _, kind := range c.consumed {
			o.add(Event{Kind: kind, To: me})
		}
		o.send(inboxes)
		if !slices.EqualFunc(w.events, c.want, func(e Event, kind queue.Kind) bool { return e.Kind == kind }) {
			t.Errorf("%v are posted, want the kinds %v", w.events, c.want)
		}
	}
}
