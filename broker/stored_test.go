package broker_test

import (
	"context"
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"github.com/warrenmq/warren/broker/topology"
	"github.com/warrenmq/warren/protocol"
)

// TestWhoStoresTooMuchIsRefused, by the quota of the vhost or of who has declared the queue, until there is room again.
func TestWhoStoresTooMuchIsRefused(t *testing.T) {
	b := start(t)
	ctx := context.Background()
	policy := topology.PolicyWish{Pattern: "", Definition: map[string]any{"publish-limit-action": "reject"}}
	if _, err := b.Editor().PutPolicy(ctx, "/", "p", false, policy); err != nil {
		t.Fatal(err)
	}
	c := connect(t, b)
	c.channel(1)
	c.queue(1, protocol.QueueDeclare{Queue: "q"})
	c.send(1, &protocol.ConfirmSelect{})
	expect[*protocol.ConfirmSelectOk](c, 1)
	refuses := func() bool {
		t.Helper()
		c.publish(1, message{key: "q", body: "a message of some length"})
		_, m, err := c.method()
		if err != nil {
			t.Fatal(err)
		}
		_, refused := m.(*protocol.BasicNack)
		return refused
	}
	vhost := func(n json.Number) error { return b.Editor().SetVHostLimit(ctx, "/", "max-stored-messages", n) }
	user := func(n json.Number) error { return b.Editor().SetUserLimit(ctx, "guest", "max-stored-bytes", n) }
	for _, limit := range []func(json.Number) error{vhost, user} {
		if err := limit("100"); err != nil {
			t.Fatal(err)
		}
		eventually(t, "the quota is used", refuses)
		c.send(1, &protocol.QueuePurge{Queue: "q"})
		expect[*protocol.QueuePurgeOk](c, 1)
		eventually(t, "there is room again", func() bool { return !refuses() })
		if err := limit("-1"); err != nil {
			t.Fatal(err)
		}
	}
}

func TestTheDoctorKnowsAQuotaThatNobodyPublishesTo(t *testing.T) {
	p := startMover(t, "{}")
	p.call("guest", "PUT", "/user-limits/ann/max-stored-messages", `{"value":1}`)
	p.awaitFinding("max-stored-messages of user 'ann' (1): 1 is stored")
}

// awaitFinding waits until the doctor says something.
func (p *payer) awaitFinding(what string) {
	p.t.Helper()
	eventually(p.t, "the doctor says: "+what, func() bool { return strings.Contains(fmt.Sprint(p.call("guest", "GET", "/warren/doctor", "")), what) })
}
