package management

import (
	"math"
	"net/url"
	"runtime"
	"testing"

	"github.com/warrenmq/warren/protocol"
)

// TestOtherConnectionsAddLittleToTheCostOfAnObject: a list pays that cost again for each of its chunks.
func TestOtherConnectionsAddLittleToTheCostOfAnObject(t *testing.T) {
	const others, bytesEach = 200, 40
	w := newWorld(t)
	w.user("app")
	w.permit("app", "/")
	w.do(201, "PUT", "/vhosts/v", "{}")
	_, err := w.client("guest", "v").Call(1, &protocol.QueueDeclare{Queue: "q", Exclusive: true})
	w.must(err)
	if at(w.get("/queues/v/q"), "owner_pid_details") == nil || at(w.get("/vhosts/v"), "recv_oct") == nil {
		t.Error("the queue or the vhost does not show the connection")
	}
	alone := map[string]uint64{}
	for _, path := range []string{"/queues/v/q", "/vhosts/v", "/vhosts/v/connections"} {
		alone[path] = w.allocatedBy(path)
	}
	for range others {
		w.client("app", "/")
	}
	for path, few := range alone {
		if many := w.allocatedBy(path); many > few+others*bytesEach {
			t.Errorf("%s: %d bytes among %d connections, %d without them", path, many, others, few)
		}
	}
}

func TestOtherConsumersAddLittleToTheCostOfAChannel(t *testing.T) {
	const others, bytesEach = 200, 40
	w := newWorld(t)
	w.do(201, "PUT", "/queues/%2F/q", `{"durable":true}`)
	c, other := w.client("guest", "/"), w.client("guest", "/")
	_, err := c.Call(2, &protocol.ChannelOpen{}) // the connections have the same name
	w.must(err)
	_, err = c.Call(2, &protocol.BasicConsume{Queue: "q"})
	w.must(err)
	path := "/channels/" + url.PathEscape("pipe -> pipe (2)")
	few := w.allocatedBy(path)
	for range others {
		_, err := other.Call(1, &protocol.BasicConsume{Queue: "q"})
		w.must(err)
	}
	if own := at(w.get(path), "consumer_details").([]any); len(own) != 1 {
		t.Errorf("the channel has %d consumers, want 1", len(own))
	}
	if many := w.allocatedBy(path); many > few+others*bytesEach {
		t.Errorf("%d bytes among %d consumers, %d without them", many, others, few)
	}
}

// allocatedBy returns the fewest bytes that one of several requests allocates.
func (w *world) allocatedBy(path string) uint64 {
	least := uint64(math.MaxUint64)
	for range 20 {
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		w.do(200, "GET", path, "")
		runtime.ReadMemStats(&after)
		least = min(least, after.TotalAlloc-before.TotalAlloc)
	}
	return least
}
