package group

import (
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/rs/zerolog"

	"github.com/warrenmq/warren/broker/topology"
	"github.com/warrenmq/warren/store/oplog"
)

// TestAGroupLeadsOnlyOnceItIsKnown: it would miss a change of the Catalog between its first look and the first Follow.
func TestAGroupLeadsOnlyOnceItIsKnown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var known, looked atomic.Bool
		g, err := Open(1, oplog.DirectHost{Clock: func() int64 { return 1 }}, nil, NewInboxes(1), Hooks{
			Opened: func(*Group) { synctest.Wait(); known.Store(true) },
			Catalog: func() *topology.Catalog {
				if looked.Store(true); !known.Load() {
					t.Error("it looks at the Catalog, and nobody would tell it of a change")
				}
				return nil
			},
		}, zerolog.Nop())
		if err != nil {
			t.Fatal(err)
		}
		synctest.Wait()
		if err := g.Close(); err != nil || !looked.Load() {
			t.Errorf("%v; it has led: %v", err, looked.Load())
		}
	})
}
