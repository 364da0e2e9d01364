package session

import (
	"testing"
	"testing/synctest"

	"github.com/warrenmq/warren/broker/queue"
	"github.com/warrenmq/warren/protocol"
)

// TestWhichGetsGoAheadOfTheDisk, and how far: the queue counts on that when it flags messages after a crash.
func TestWhichGetsGoAheadOfTheDisk(t *testing.T) {
	const messages = earlyFrom + 2*queue.EarlyMax + 10
	for name, c := range map[string]struct {
		kind            string
		noAck           bool
		replicated, old bool
		most            int // in a row
	}{
		"a classic queue":    {kind: "classic", most: queue.EarlyMax},
		"no-ack":             {kind: "classic", noAck: true},
		"a quorum queue":     {kind: "quorum"},
		"a cluster":          {kind: "classic", replicated: true},
		"an upgrade pending": {kind: "classic", old: true},
	} {
		synctest.Test(t, func(t *testing.T) {
			n := newSilentNode(t)
			n.env.Replicated, n.env.Old = c.replicated, func() bool { return c.old }
			p := n.pipe(0)
			p.send(1, &protocol.QueueDeclare{Queue: "q", Durable: true, Arguments: protocol.AppendField(nil, "x-queue-type", c.kind)})
			want[*protocol.QueueDeclareOk](p)
			p.write(publishesTo("q", 1, messages, 0))
			get := &protocol.BasicGet{Queue: "q", NoAck: c.noAck}
			most, row := 0, 0
			for i := range messages {
				synced := n.synced.Load()
				p.send(1, get)
				tag := want[*protocol.BasicGetOk](p).DeliveryTag
				p.frame() // the header
				if row++; n.synced.Load() != synced {
					row = 0
				} else if i <= earlyFrom {
					t.Fatalf("%s: get %d is early", name, i)
				}
				if !c.noAck {
					p.send(1, &protocol.BasicAck{DeliveryTag: tag})
				}
				if synctest.Wait(); row > 0 && !n.early.Load() {
					t.Fatalf("%s: ack %d holds up the next get", name, i)
				}
				most = max(most, row)
			}
			if most != c.most {
				t.Errorf("%s: %d in a row are early, want %d", name, most, c.most)
			}
			for i, early := range []bool{false, c.most > 0} { // the first one waits for the acks
				p.send(1, get)
				if want[*protocol.BasicGetEmpty](p); n.early.Load() != early {
					t.Errorf("%s: empty answer %d is early: %v", name, i, !early)
				}
			}
		})
	}
}

// TestPollsOfManyQueuesStayBounded, and a queue whose counts are dropped waits for the disk again.
func TestPollsOfManyQueuesStayBounded(t *testing.T) {
	var p polls
	for id := range uint64(3 * pollsMax) {
		for range earlyFrom {
			p.noteAnswer(id)
		}
		p.next(id)
	}
	if _, ahead := p.next(0); ahead || len(p) > pollsMax {
		t.Errorf("%d queues are counted for; the first goes ahead: %v", len(p), ahead)
	}
}
