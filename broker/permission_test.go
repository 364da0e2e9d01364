package broker_test

import (
	"testing"

	"github.com/warrenmq/warren/protocol"
)

// TestALineBreakInANameDeletesNoForbiddenQueue: the permission is asked about the name without its line breaks, since that is the queue that goes.
func TestALineBreakInANameDeletesNoForbiddenQueue(t *testing.T) {
	b := start(t)
	c := connect(t, b)
	c.channel(1)
	c.queue(1, protocol.QueueDeclare{Queue: "orders"})
	if _, err := b.Editor().PutPermission(t.Context(), "/", "guest", "^(?!orders)", ".*", ".*"); err != nil {
		t.Fatal(err)
	}
	c.channel(2)
	c.send(2, &protocol.QueueDelete{Queue: "or\nders"})
	c.wantClose(2, protocol.CodeAccessRefused, "ACCESS_REFUSED - configure access to queue 'orders' in vhost '/' refused for user 'guest'")
	c.queue(1, protocol.QueueDeclare{Queue: "orders", Passive: true})
}
