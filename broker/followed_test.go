package broker_test

import (
	"context"
	"sync/atomic"
	"testing"
	"time"

	"github.com/warrenmq/warren/broker"
	"github.com/warrenmq/warren/broker/topology"
	"github.com/warrenmq/warren/store/oplog"
)

// watchedHost has logs that call a function, once, before they take the next batch.
type watchedHost struct {
	oplog.DirectHost
	before atomic.Pointer[func()]
}

func (h *watchedHost) Open(group uint64, members []uint64, m oplog.Machine) (oplog.Log, error) {
	log, err := h.DirectHost.Open(group, members, m)
	return watchedLog{log, h}, err
}

type watchedLog struct {
	oplog.Log
	host *watchedHost
}

func (l watchedLog) Propose(b oplog.Batch) error {
	if f := l.host.before.Swap(nil); f != nil {
		(*f)()
	}
	return l.Log.Propose(b)
}

// TestOtherNodesWaitUntilAChangeIsProposed: what they publish by it must not come before it in the log.
func TestOtherNodesWaitUntilAChangeIsProposed(t *testing.T) {
	host := &watchedHost{Clock: func() int64 { return time.Now().UnixMilli() }}
	b := start(t, func(c *broker.Config) { c.Log = host })
	var admitted atomic.Int64
	look := func() { admitted.Store(b.Admits()) }
	host.before.Store(&look)
	_, err := b.Editor().DeclareQueue(context.Background(), topology.QueueDeclaration{VHost: "/", Name: "q", Durable: true}, topology.Unlimited("anybody"), nil)
	if err != nil {
		t.Fatal(err)
	}
	if revision := b.Editor().Catalog().Revision; admitted.Load() != revision-1 || b.Admits() != revision {
		t.Errorf("revision %d: %d was admitted while it was proposed, %d is now", revision, admitted.Load(), b.Admits())
	}
}
