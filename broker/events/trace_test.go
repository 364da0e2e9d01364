package events

import (
	"errors"
	"testing"
	"testing/synctest"

	"github.com/warrenmq/warren/broker/auth"
	"github.com/warrenmq/warren/broker/dispatch"
	"github.com/warrenmq/warren/broker/group"
	"github.com/warrenmq/warren/broker/topology"
	"github.com/warrenmq/warren/store/meta"
	"github.com/warrenmq/warren/store/oplog"
)

// closedGroups counts the attempts to reach them.
type closedGroups struct{ attempts int }

func (g *closedGroups) Handle(uint64) (dispatch.Handle, error) {
	g.attempts++
	return nil, oplog.ErrClosed
}

// TestAWaitingTraceStaysOutOfTheNextVHost of its name: it has a message of another tenant.
func TestAWaitingTraceStaysOutOfTheNextVHost(t *testing.T) {
	for _, remade := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			ctx, groups, ready := t.Context(), &closedGroups{}, make(chan struct{})
			e, err := topology.Open(ctx, meta.NewMemory(nil, 0), topology.Options{Place: func(*topology.Catalog, *topology.Queue) uint64 { return 1 }})
			if err != nil {
				t.Fatal(err)
			}
			remake := func() {
				_, deleted := e.DeleteVHost(ctx, "v")
				_, made := e.PutVHost(ctx, "v", nil)
				_, declared := e.DeclareQueue(ctx, topology.QueueDeclaration{VHost: "v", Name: "q"}, auth.System, nil)
				bound := e.Bind(ctx, topology.BindingRequest{VHost: "v", Source: traceExchange, Destination: "q", Key: "#"}, auth.System, nil)
				if err := errors.Join(deleted, made, declared, bound); err != nil {
					t.Fatal(err)
				}
			}
			remake()
			a := New(Env{Catalog: e.Catalog, Groups: groups, Inboxes: group.NewInboxes(1), Ready: ready})
			defer a.Close()
			a.Published(&Passing{VHost: "v", Revision: e.Catalog().Revision, Properties: []byte{0, 0}}, nil)
			if remade {
				remake()
			}
			close(ready)
			if synctest.Wait(); (groups.attempts == 0) != remade {
				t.Errorf("made again: %v, published %d times", remade, groups.attempts)
			}
		})
	}
}
