package broker_test

import (
	"runtime"
	"testing"
	"weak"

	"github.com/warrenmq/warren/protocol"
)

// TestARestingConnectionKeepsNoOldMetadata, whether it has last published or received: each would keep all queues of that moment in memory.
func TestARestingConnectionKeepsNoOldMetadata(t *testing.T) {
	b := start(t)
	c := connect(t, b)
	c.channel(1)
	c.queue(1, protocol.QueueDeclare{Queue: "q", Durable: true})
	pass := func() {
		t.Helper()
		c.publish(1, message{key: "q", body: "a"})
		if _, _, ok := c.get(1, "q", true); !ok {
			t.Fatal("the message is not there")
		}
	}
	pass()
	old := weak.Make(b.Editor().Catalog())
	c.queue(1, protocol.QueueDeclare{Queue: "other", Durable: true})
	c.write(protocol.AppendFrame(nil, protocol.Frame{Type: protocol.FrameHeartbeat}))
	eventually(t, "the old Catalog is freed", func() bool { runtime.GC(); return old.Value() == nil })
	pass()
}
