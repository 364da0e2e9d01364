package cluster

import (
	"encoding/json"
	"testing"

	"github.com/warrenmq/warren/broker/management/api"
	"github.com/warrenmq/warren/broker/stats"
)

// TestEverySampleCountsAllNodes, whichever is asked: a chart must not dip because one node is a step ahead.
func TestEverySampleCountsAllNodes(t *testing.T) {
	nodes := [][]stats.Sample{
		{{Value: 30, Time: 10_000}, {Value: 20, Time: 5000}},
		{{Value: 400, Time: 15_000}, {Value: 300, Time: 10_000}},
		{}, // has just started
	}
	const want = `{"samples":[{"sample":430,"timestamp":15000},{"sample":330,"timestamp":10000}]}`
	for asked := range nodes {
		of := func(i int) api.Object { return api.Object{"samples": nodes[(asked+i)%len(nodes)]} }
		if got, err := json.Marshal(Sum(of(0), of(1), of(2))); string(got) != want {
			t.Errorf("node %d: %s, %v", asked, got, err)
		}
	}
}
