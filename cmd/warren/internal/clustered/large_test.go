package clustered

import (
	"context"
	"strconv"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/warrenmq/warren/broker/topology"
	"github.com/warrenmq/warren/cluster/etcdmeta"
	"github.com/warrenmq/warren/cluster/membership"
	"github.com/warrenmq/warren/store/entries"
	"github.com/warrenmq/warren/store/format"
	"github.com/warrenmq/warren/store/meta"
)

// defaultOps is how many operations an external etcd takes in one transaction by default.
const defaultOps = 128

func TestAnUpgradeOfManyNodesIsFinalised(t *testing.T) {
	n := starting(t, startEtcdWith(t, etcdmeta.EmbedOptions{MaxOps: defaultOps}), "a")
	for i := range defaultOps {
		_, err := n.registry.Join(t.Context(), membership.Node{UUID: strconv.Itoa(i), Knows: format.V3})
		must(t, err)
	}
	must(t, n.registry.Finalise(t.Context(), format.V3))
}

// TestPlacingABrokersGroupsIsResumed: many groups take several transactions, and the first start may end between two.
func TestPlacingABrokersGroupsIsResumed(t *testing.T) {
	n := starting(t, startEtcd(t), "full")
	for id := uint64(1); id <= 2; id++ {
		log := entries.New(n.Logs.Store, id)
		b := log.NewBatch()
		log.SetHardState(b, entries.HardState{Term: 1})
		n.Logs.Store.CommitAndWait(b)
	}
	must(t, n.registry.Place(t.Context(), n.registry.View(), map[uint64]membership.Group{1: {Members: []uint64{aloneNode}}}))
	must(t, n.placeOwn(t.Context()))
	if groups := n.registry.View().Alone(aloneNode); len(groups) != 2 {
		t.Errorf("the cluster knows of the groups %v", groups)
	}
}

// stalled is a way to etcd that lets some transactions pass, and holds the others back until a time.
type stalled struct {
	clientv3.KV
	pass  chan struct{}
	until <-chan time.Time
}

func (s *stalled) Txn(ctx context.Context) clientv3.Txn {
	select {
	case <-s.pass:
	case <-ctx.Done():
	case <-s.until:
		close(s.pass)
	}
	return s.KV.Txn(ctx)
}

// TestAQueueWithManyBindingsIsDeletedInTimeOrNotAtAll: after the deadline its group accepts messages for it again. The bindings may take longer.
func TestAQueueWithManyBindingsIsDeletedInTimeOrNotAtAll(t *testing.T) {
	if testing.Short() {
		t.Skip("long")
	}
	for inTime, want := range []int{1203, 2} { // by the number of transactions in time: the pairs that are left
		n := starting(t, startEtcd(t), "a")
		must(t, n.copy(t.Context(), boundQueue(1200)))
		options := n.metadata.Options
		options.LeaseOf, options.Timeout = n.metadata.Store, time.Minute // only the caller's deadline is to pass
		patient, err := etcdmeta.Open(t.Context(), options)
		must(t, err)
		t.Cleanup(func() { must(t, patient.Close()) })
		editor, err := topology.Open(t.Context(), patient, topology.Options{})
		must(t, err)
		way := &stalled{n.client.KV, make(chan struct{}, 1), time.After(3 * time.Second)}
		for range inTime {
			way.pass <- struct{}{}
		}
		n.client.KV = way
		ctx, cancel := context.WithTimeout(t.Context(), 2*time.Second)
		err = editor.DeleteQueue(ctx, "v", "q", 0, nil)
		cancel()
		if left, _, _ := patient.Load(t.Context(), nil); len(left) != want || (err == nil) != (inTime > 0) {
			t.Errorf("%d transactions in time: %d pairs are left, want %d; %v", inTime, len(left), want, err)
		}
	}
}

// boundQueue returns the metadata of the vhost v, with the queue q that is bound to the exchange x.
func boundQueue(bindings int) []meta.KV {
	pairs := []meta.KV{
		{Key: "vhost/v", Value: []byte(`{}`)},
		{Key: "exchange/v/x", Value: []byte(`{"type":"direct","durable":true}`)},
		{Key: "queue/v/q", Value: []byte(`{"id":1,"durable":true}`)},
	}
	for i := range bindings {
		pairs = append(pairs, meta.KV{Key: "binding/v/x/q/q/" + strconv.Itoa(i) + "/", Value: []byte(`{}`)})
	}
	return pairs
}
