package clusterapi

import (
	"context"
	"net/http/httptest"
	"testing"

	"github.com/warrenmq/warren/broker/management/api"
	"github.com/warrenmq/warren/broker/management/cluster"
)

func TestALeaderMovesOnlyForAGroupsWholeNumber(t *testing.T) {
	for group, want := range map[string]bool{"1": true, "2": false, "1,2": false, "1O": false, "1-3": false} {
		moved, nodes := false, cluster.Alone("n1", 1)
		nodes.Wanted = func() map[uint64]cluster.GroupWish { return map[uint64]cluster.GroupWish{1: {Members: []uint64{1}}} }
		nodes.Transfer = func(context.Context, uint64, uint64) error { moved = true; return nil }
		asked := &api.Request{HTTP: httptest.NewRequest("POST", "/", nil), Values: map[string]string{"group": group, "node": "n1"}}
		if _, err := (&request{asked, New(cluster.NewSelf(cluster.Broker{Nodes: nodes}))}).moveLeader(); moved != want || (err == nil) != want {
			t.Errorf("%s: moved %v, %v", group, moved, err)
		}
	}
}

func TestADrainedNodeIsRefusedAsLeader(t *testing.T) {
	moved, nodes := false, cluster.Alone("n1", 1)
	nodes.Nodes = func() []cluster.Node { return []cluster.Node{{ID: 1, Name: "n1", Alive: true, Drained: true}} }
	nodes.Wanted = func() map[uint64]cluster.GroupWish { return map[uint64]cluster.GroupWish{1: {Members: []uint64{1}}} }
	nodes.Transfer = func(context.Context, uint64, uint64) error { moved = true; return nil }
	asked := &api.Request{HTTP: httptest.NewRequest("POST", "/", nil), Values: map[string]string{"group": "1", "node": "n1"}}
	if _, err := (&request{asked, New(cluster.NewSelf(cluster.Broker{Nodes: nodes}))}).moveLeader(); moved || err == nil {
		t.Errorf("moved %v, %v", moved, err)
	}
}
