package clusterapi

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/warrenmq/warren/broker/management/api"
	"github.com/warrenmq/warren/broker/management/cluster"
	"github.com/warrenmq/warren/broker/topology"
	"github.com/warrenmq/warren/store/meta"
)

// TestRebalanceMovesTheGroupsOfQueuesThatMatch, and all groups if nothing is selected.
func TestRebalanceMovesTheGroupsOfQueuesThatMatch(t *testing.T) {
	group := uint64(0)
	editor, err := topology.Open(t.Context(), meta.NewMemory(nil, 0), topology.Options{
		Node: 1, DefaultQueueType: "quorum", Place: func(*topology.Catalog, *topology.Queue) uint64 { return group },
	})
	for _, vhost := range []string{"a", "b"} {
		if err == nil {
			_, err = editor.PutVHost(t.Context(), vhost, nil)
		}
		for _, name := range []string{"orders", "mails"} {
			if group++; err == nil {
				_, err = editor.DeclareQueue(t.Context(), topology.QueueDeclaration{VHost: vhost, Name: name, Durable: true}, topology.Unlimited("test"), nil)
			}
		}
	}
	if err != nil {
		t.Fatal(err)
	}
	moved, nodes := "", cluster.Alone("n1", 1)
	nodes.Wanted = func() map[uint64]cluster.GroupWish { return nil }
	nodes.Rebalance = func() int { moved = "all"; return 0 }
	nodes.RebalanceGroups = func(groups []uint64) int { moved = fmt.Sprint(groups); return 0 }
	s := New(cluster.NewSelf(cluster.Broker{Nodes: nodes}))
	for query, want := range map[string]string{
		"": "all", "type=quorum": "[1 2 3 4]", "type=stream": "[]", "vhost_pattern=b": "[3 4]", "queue_pattern=^ord": "[1 3]",
		"type=quorum&vhost_pattern=a&queue_pattern=mail": "[2]", "queue_pattern=(": "refused",
	} {
		moved = "nothing"
		q := request{&api.Request{HTTP: httptest.NewRequest(http.MethodPost, "/?"+query, nil), Catalog: editor.Catalog()}, s}
		if _, err := q.rebalance(); err != nil && moved == "nothing" {
			moved = "refused"
		}
		if moved != want {
			t.Errorf("%q: %s", query, moved)
		}
	}
}
