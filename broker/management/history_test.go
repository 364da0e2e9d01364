package management

import (
	"testing"

	"github.com/warrenmq/warren/broker/group"
	"github.com/warrenmq/warren/broker/stats"
	"github.com/warrenmq/warren/protocol"
)

// round moves the clock by one interval, and samples.
func (w *world) round() {
	w.now.Add(stats.Interval.Milliseconds())
	w.history.Sample(w.t.Context())
}

// TestAChannelHasNoHistoryOfAnotherWithItsNumber: clients reuse numbers at once, and the counts begin again.
func TestAChannelHasNoHistoryOfAnotherWithItsNumber(t *testing.T) {
	w := newWorld(t)
	w.do(201, "PUT", "/queues/%2F/q", "")
	c := w.client("guest", "/")
	send := func(n int) {
		w.send(c, "q", n, nil)
		w.eventually("they are counted", func() bool { return at(w.get("/channels"), 0, "message_stats", "publish") == float64(n) })
		w.round()
	}
	send(10)
	for _, m := range []protocol.Method{&protocol.ChannelClose{}, &protocol.ChannelOpen{}} {
		_, err := c.Call(1, m)
		w.must(err)
	}
	send(1)
	details := at(w.get("/channels?msg_rates_age=5&msg_rates_incr=5"), 0, "message_stats", "publish_details")
	if at(details, "rate") != 0.0 || at(details, "samples", 0, "sample") != 1.0 || at(details, "samples", 1, "sample") != 0.0 {
		t.Errorf("the new channel has %v", details)
	}
}

// TestWhatAQueueCountedEarlierIsNoRate: its counts outlast a restart and a change of leader, but its samples do not.
func TestWhatAQueueCountedEarlierIsNoRate(t *testing.T) {
	w := newWorld(t)
	c, led := w.client("guest", "/"), w.Groups
	w.do(201, "PUT", "/queues/%2F/old", "")
	w.do(201, "PUT", "/queues/%2F/unused", "")
	w.send(c, "old", 10, nil)
	w.Groups = func() []*group.Group { return nil }
	w.round()
	w.Groups = led
	w.do(201, "PUT", "/queues/%2F/new", "")
	w.send(c, "new", 10, nil)
	w.round()
	w.send(c, "unused", 10, nil)
	w.round()
	for name, want := range map[string]float64{"old": 0, "new": 1, "unused": 1} {
		q := w.get("/queues/%2F/" + name + "?msg_rates_age=10&msg_rates_incr=5")
		if got := at(q, "message_stats", "publish_details", "avg_rate"); got != want {
			t.Errorf("%s got %v messages a second, want %v", name, got, want)
		}
	}
}
