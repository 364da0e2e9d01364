package session

import (
	"encoding/json"
	"fmt"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/warrenmq/warren/broker/topology"
	"github.com/warrenmq/warren/protocol"
)

// TestWhatALimitHoldsBackIsNotLost, whoever has the limit and since when, however the consumer ends, and whether it acknowledges or not.
func TestWhatALimitHoldsBackIsNotLost(t *testing.T) {
	limits := map[string]func(*node){
		"user":  func(n *node) { n.limitUser(topology.DeliverRate, 100) },
		"queue": func(n *node) { n.limitWithPolicy(1e6, map[string]any{"max-deliver-rate": json.Number("100")}) },
	}
	ends := map[string]func(*piped){
		"cancel":           func(p *piped) { p.send(1, &protocol.BasicCancel{ConsumerTag: "c"}) },
		"channel.close":    func(p *piped) { p.send(1, &protocol.ChannelClose{}) },
		"channel error":    func(p *piped) { p.send(1, &protocol.BasicAck{DeliveryTag: 1 << 40}) },
		"connection.close": func(p *piped) { p.send(0, &protocol.ConnectionClose{}) },
		"cut":              func(p *piped) { p.conn.Close() },
	}
	for whose, limit := range limits {
		for how, end := range ends {
			for _, c := range []pacedCase{{limit, end, false, false}, {limit, end, true, false}, {limit, end, true, true}} {
				t.Run(fmt.Sprintf("%s/%s/noAck=%v/late=%v", whose, how, c.noAck, c.late), c.run)
			}
		}
	}
}

type pacedCase struct {
	limit func(*node)
	end   func(*piped)
	noAck bool
	late  bool // the consumer is there before the limit
}

func (c pacedCase) run(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const all = 1000
		n := newSilentNode(t)
		if !c.late {
			c.limit(n)
		}
		p := n.pipe(0)
		p.send(1, &protocol.QueueDeclare{Queue: "q"}, &protocol.BasicConsume{Queue: "q", ConsumerTag: "c", NoAck: c.noAck})
		want[*protocol.QueueDeclareOk](p)
		want[*protocol.BasicConsumeOk](p)
		if c.late {
			c.limit(n)
		}
		var got atomic.Int64
		go p.deliveries(&got)
		synctest.Wait()
		p.flood(1, all, 10)
		synctest.Sleep(2 * time.Second)
		sent := int(got.Load())
		if !c.noAck {
			p.send(1, &protocol.BasicAck{DeliveryTag: uint64(sent), Multiple: true})
		}
		c.end(p)
		synctest.Wait()
		if ready := n.ready("q"); !near(sent, 250) || sent+ready != all {
			t.Errorf("%d of %d messages were sent, and %d are in the queue", sent, all, ready)
		}
	})
}
