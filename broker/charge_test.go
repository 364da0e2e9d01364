package broker_test

import (
	"encoding/json"
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"github.com/warrenmq/warren/broker"
	"github.com/warrenmq/warren/broker/usage"
	"github.com/warrenmq/warren/protocol"
	"github.com/warrenmq/warren/store/oplog"
)

// total gives the whole bill.
func (p *payer) total() usage.Row {
	p.t.Helper()
	_, body := p.ask("group_by=", "")
	var rows []usage.Row
	if err := json.Unmarshal([]byte(body), &rows); err != nil {
		p.t.Fatal(err, body)
	}
	return append(rows, usage.Row{})[0]
}

// stalling keeps logs in memory. That of one group applies nothing more once it stalls.
type stalling struct {
	oplog.Host
	group  uint64
	stalls atomic.Bool
}

type stallingLog struct {
	oplog.Log
	stalls *atomic.Bool
}

func (h *stalling) Open(group uint64, members []uint64, m oplog.Machine) (oplog.Log, error) {
	log, err := h.Host.Open(group, members, m)
	if err != nil || group != h.group {
		return log, err
	}
	return stallingLog{log, &h.stalls}, nil
}

func (l stallingLog) Propose(b oplog.Batch) error {
	if l.stalls.Load() {
		return nil
	}
	return l.Log.Propose(b)
}

// TestAGroupWithoutAQuorumKeepsOneChargeWaiting and no more: what stays on the node would be lost with it.
func TestAGroupWithoutAQuorumKeepsOneChargeWaiting(t *testing.T) {
	for group := range uint64(2) {
		t.Run(fmt.Sprint("group ", group+1), func(t *testing.T) {
			host := &stalling{group: group + 1}
			p := startPayer(t, func(c *broker.Config) { host.Host = oplog.DirectHost{Clock: c.Clock}; c.Log, c.Groups = host, 2 })
			c := connect(t, p.Broker)
			c.confirming(1)
			host.stalls.Store(true)
			for i := range uint64(3) {
				c.publish(1, message{key: "nowhere"})
				wantAcked(t, c.confirms(1, i+1, 1))
				p.Account()
				p.total() // the groups have applied what they were given
			}
			host.stalls.Store(false)
			if got := p.total().Published; got < 2 {
				t.Errorf("%d of 3 messages are on the bill", got)
			}
		})
	}
}

// TestNobodyPaysForANodeThatStoodStill: meanwhile other nodes have led its groups, and counted their bytes.
func TestNobodyPaysForANodeThatStoodStill(t *testing.T) {
	p := startPayer(t)
	c := connect(t, p.Broker)
	c.confirming(1)
	c.queue(1, protocol.QueueDeclare{Queue: "q", Durable: true})
	c.publish(1, message{key: "q", body: string(make([]byte, 3600))})
	wantAcked(t, c.confirms(1, 1, 1))
	p.StandStill(time.Hour)
	p.Account()
	if seconds := p.total().StoredByteHours; seconds < 10 || seconds > 30 {
		t.Errorf("the message is paid for %v seconds", seconds)
	}
}
