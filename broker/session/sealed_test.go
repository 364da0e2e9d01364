package session

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/warrenmq/warren/broker/message"
	"github.com/warrenmq/warren/broker/queue"
	"github.com/warrenmq/warren/broker/topology"
	"github.com/warrenmq/warren/protocol"
	"github.com/warrenmq/warren/store/oplog"
)

// foreignKey seals records that no session here can open.
type foreignKey struct{}

func (foreignKey) Next() []byte     { return make([]byte, message.MarkSize, message.SealSize) }
func (foreignKey) Seal([]byte, int) {}

// put gives a queue a message of some size.
func (n *node) put(name string, size int, sealer message.Sealer) {
	n.t.Helper()
	var b queue.Batch
	id := queue.ID(n.editor.Catalog().VHost("/").Queue(name).ID)
	b.Publish(1, 0, []queue.ID{id}, &message.Message{Props: (&protocol.PropertyList{}).Append(nil), Body: make([]byte, size), Sealer: sealer})
	if err := n.group.Propose(oplog.Batch{Data: b.Bytes()}); err != nil {
		n.t.Fatal(err)
	}
	synctest.Wait()
}

// TestNothingIsDeliveredBehindAMessageWithoutAKey, whatever has held it back: all that is in the queue again, as if nobody had seen it.
func TestNothingIsDeliveredBehindAMessageWithoutAKey(t *testing.T) {
	consume := &protocol.BasicConsume{Queue: "q"}
	for name, c := range map[string]struct {
		before  int // readable messages
		prepare func(*node, *piped)
		lift    protocol.Method
	}{
		"consume-ok": {0, func(n *node, p *piped) { n.slow.Store(true); p.send(1, slowRequest, consume) }, nil},
		"a rate":     {5, func(n *node, p *piped) { n.limitUser(topology.DeliverRate, 1); p.send(1, consume) }, nil},
		"the channel's prefetch": {0, func(_ *node, p *piped) {
			p.send(1, &protocol.BasicQos{PrefetchCount: 3, Global: true}, &protocol.BasicConsume{Queue: "other"}, consume)
		}, &protocol.BasicAck{DeliveryTag: 3, Multiple: true}},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				n := newSilentNode(t)
				n.env.GlobalQoS = true
				p := n.pipe(0)
				p.fill("other", 3)
				p.fill("q", c.before)
				n.put("q", 1, foreignKey{})
				n.put("q", 2, nil)
				n.put("q", 3, nil)
				var got atomic.Int64
				go p.deliveries(&got)
				c.prepare(n, p)
				synctest.Wait()
				if c.lift != nil {
					got.Store(0) // those of the other queue
					p.send(1, c.lift)
				}
				time.Sleep(time.Minute)
				if sent, ready := int(got.Load()), n.ready("q"); sent != c.before || ready != 3 || n.bugs.Load() > 0 {
					t.Errorf("%d messages were delivered, %d are in the queue, %d bugs", sent, ready, n.bugs.Load())
				}
			})
		})
	}
}

// TestADamagedMessageTakesNoOthersWithIt, also if their consumer was cancelled while they waited for its consume-ok.
func TestADamagedMessageTakesNoOthersWithIt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newSilentNode(t)
		p := n.pipe(0)
		p.fill("q", 0)
		var b queue.Batch
		m := &message.Message{Props: (&protocol.PropertyList{}).Append(nil)}
		to := []queue.ID{queue.ID(n.editor.Catalog().VHost("/").Queue("q").ID)}
		b.Publish(1, 0, to, m)
		exchangeLength := b.Len() - m.Length() + 3
		b.Publish(1, 0, to, m)
		data := b.Bytes()
		data[exchangeLength] = 255
		if err := n.group.Propose(oplog.Batch{Data: data}); err != nil {
			t.Fatal(err)
		}
		n.put("q", 1, nil)
		var got atomic.Int64
		go p.deliveries(&got)
		n.slow.Store(true)
		p.send(1, slowRequest, &protocol.BasicConsume{Queue: "q", ConsumerTag: "c"}, &protocol.BasicCancel{ConsumerTag: "c"})
		time.Sleep(time.Minute)
		if got.Load() != 2 {
			t.Errorf("%d of 2 intact messages were delivered, %d are ready", got.Load(), n.ready("q"))
		}
	})
}
