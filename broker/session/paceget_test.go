package session

import (
	"context"
	"encoding/json"
	"fmt"
	"strconv"
	"testing"
	"testing/synctest"
	"time"

	"github.com/warrenmq/warren/broker/topology"
	"github.com/warrenmq/warren/protocol"
)

// limitQueue gives the queue q a limit.
func (n *node) limitQueue(limit string, to int) {
	n.t.Helper()
	policy := topology.PolicyWish{Pattern: "^q$", Definition: map[string]any{limit: json.Number(strconv.Itoa(to))}}
	if _, err := n.editor.PutPolicy(context.Background(), "/", "p", true, policy); err != nil {
		n.t.Fatal(err)
	}
	n.env.Registry.Follow(topology.Change{Catalog: n.editor.Catalog()})
}

// TestGetIsHeldToTheRatesOfDeliveries, as a consumer is.
func TestGetIsHeldToTheRatesOfDeliveries(t *testing.T) {
	const all, size = 300, 100
	for limit, to := range map[topology.Rate]int{topology.DeliverRate: 20, topology.DeliverBytesRate: 20 * (size + 2)} {
		for _, of := range []string{"user", "queue"} {
			t.Run(fmt.Sprint(limit, " of the ", of), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					n := newSilentNode(t)
					if of == "user" {
						n.limitUser(limit, to)
					} else {
						n.limitQueue(limit.String(), to)
					}
					p := n.pipe(0)
					p.send(1, &protocol.QueueDeclare{Queue: "q"})
					want[*protocol.QueueDeclareOk](p)
					p.flood(1, all, size)
					synctest.Wait()
					got := 0
					for began := time.Now(); got < all && time.Since(began) < 10*time.Second; got++ {
						p.send(1, &protocol.BasicGet{Queue: "q", NoAck: true})
						want[*protocol.BasicGetOk](p)
						p.frame()
						p.frame()
					}
					if !near(got, 200) {
						t.Errorf("%d messages in ten seconds", got)
					}
					time.Sleep(time.Second)
				})
			})
		}
	}
}
