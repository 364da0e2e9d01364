package broker_test

import (
	"errors"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/rs/zerolog"

	"github.com/warrenmq/warren/broker"
	"github.com/warrenmq/warren/broker/topology"
	"github.com/warrenmq/warren/store/oplog"
)

// renewing is logs in memory whose records can be resealed, behind a gate.
type renewing struct {
	*gate
	changed atomic.Int64    // spans
	closed  bool            // the first group cannot be opened
	failing atomic.Bool     // the first group cannot be read
	passes  [2]atomic.Int64 // over the first group, and the others
}

type renewingLog struct {
	oplog.Log
	machine oplog.Machine
	host    *renewing
	group   uint64
}

func (h *renewing) Open(group uint64, members []uint64, m oplog.Machine) (oplog.Log, error) {
	if h.closed && group == 1 {
		return nil, oplog.ErrDamaged
	}
	log, err := h.gate.Open(group, members, m)
	return renewingLog{log, m, h, group}, err
}

// Renew implements oplog.Renewer.
func (l renewingLog) Renew(change func([]byte) bool, done func(error)) error {
	if l.host.passes[min(l.group-1, 1)].Add(1); l.group == 1 && l.host.failing.Load() {
		return oplog.ErrDamaged
	}
	return l.Do(func() {
		l.machine.Live(0, 1<<32, func(s oplog.Span) {
			if data, there := l.Near(s); there && change(data) {
				l.host.changed.Add(1)
			}
		})
		done(nil)
	})
}

// TestAMessageInFlightWhenTheKeyChanges is resealed if it arrives within five seconds. A later one keeps the old key, and stays readable.
func TestAMessageInFlightWhenTheKeyChanges(t *testing.T) {
	for late, resealed := range map[time.Duration]int64{4900 * time.Millisecond: 1, 20 * time.Second: 0} {
		synctest.Test(t, func(t *testing.T) {
			logs := &renewing{gate: newGate()}
			b := start(t, encrypted, func(c *broker.Config) { c.Log, c.NoClients = logs, true })
			d := topology.QueueDeclaration{VHost: "/", Name: "q", Durable: true}
			if _, err := b.Editor().DeclareQueue(t.Context(), d, topology.Unlimited("test"), nil); err != nil {
				t.Fatal(err)
			}
			time.Sleep(10*time.Second - time.Millisecond) // the broker is about to look for new keys
			logs.Shut()
			confirmed := make(chan error, 1)
			go func() { confirmed <- b.SendMessage(t.Context(), broker.Message{RoutingKey: "q", Body: []byte("m")}) }()
			synctest.Wait()
			renewed := b.Editor().RenewVHostKey(t.Context(), "/")
			time.Sleep(late)
			logs.Lift()
			if err := errors.Join(renewed, <-confirmed); err != nil {
				t.Fatal(err)
			}
			time.Sleep(time.Hour)
			if _, said := ask(t, b, "GET", "/vhosts/%2F/key", ""); !strings.Contains(said, `"done":true`) || logs.changed.Load() != resealed {
				t.Errorf("%v late: %d resealed, want %d: %s", late, logs.changed.Load(), resealed, said)
			}
			m, err := b.ReceiveMessage(t.Context(), "/", "q")
			if err != nil || string(m.Body) != "m" || m.Ack() != nil {
				t.Errorf("%v late: %+v, %v", late, m, err)
			}
		})
	}
}

// TestAGroupThatCannotBeResealed holds up no other, is tried ever more rarely, and keeps the status from saying that all is done.
func TestAGroupThatCannotBeResealed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		logs := &renewing{gate: newGate()}
		b := start(t, encrypted, func(c *broker.Config) { c.Log, c.NoClients, c.Groups = logs, true, 2 })
		if err := b.Editor().RenewVHostKey(t.Context(), "/"); err != nil {
			t.Fatal(err)
		}
		for _, failing := range []bool{true, false} {
			logs.failing.Store(failing)
			time.Sleep(time.Hour)
			_, said := ask(t, b, "GET", "/vhosts/%2F/key", "")
			if first, others := logs.passes[0].Load(), logs.passes[1].Load(); first > 12 || others == 0 || strings.Contains(said, `"done":true`) == failing {
				t.Errorf("failing: %v; %d passes over the first group, %d over others: %s", failing, first, others, said)
			}
		}
	})
}

// TestAGroupThatCannotBeOpenedIsNotResealed: its messages have the old key, so the status must not say that all is done.
func TestAGroupThatCannotBeOpenedIsNotResealed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		logs := &renewing{gate: newGate(), closed: true}
		b := start(t, encrypted, func(c *broker.Config) { c.Log, c.NoClients, c.Groups, c.Logger = logs, true, 2, new(zerolog.Nop()) })
		if err := b.Editor().RenewVHostKey(t.Context(), "/"); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Hour)
		if _, said := ask(t, b, "GET", "/vhosts/%2F/key", ""); logs.passes[1].Load() == 0 || !strings.Contains(said, `"done":false,"groups_left":1`) {
			t.Errorf("%d passes over the other group: %s", logs.passes[1].Load(), said)
		}
	})
}
