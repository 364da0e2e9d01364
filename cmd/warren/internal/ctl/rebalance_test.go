package ctl

import (
	"slices"
	"strings"
	"testing"
)

// TestRebalanceCountsTheQueuesInQuestion: banners, columns and JSON are those of RabbitMQ 4.3.6.
func TestRebalanceCountsTheQueuesInQuestion(t *testing.T) {
	for _, c := range []struct{ args, query, says string }{
		{"all", "", `Re-balancing leaders of all queues...
+-----------+-------------------------+-------------------+
| Node name | Number of quorum queues | Number of streams |
+-----------+-------------------------+-------------------+
| a         | 1                       | 1                 |
| b         | 1                       | 0                 |
`},
		{"quorum --vhost-pattern ^v --formatter json", "?type=quorum&vhost_pattern=%5Ev",
			`{"node":"a","result":"ok","value":[{"Node name":"b","Number of quorum queues":1}]}`},
		{"stream --queue-pattern nope --formatter json", "?queue_pattern=nope&type=stream", `{"node":"a","result":"ok","value":[]}`},
		{"stream", "?type=stream", "Re-balancing leaders of streams...\n"},
	} {
		post := "POST /api/rebalance/queues" + c.query
		f := newFake(t, map[string]string{
			"GET /api/overview": `{"node":"a"}`, post: "204 ",
			"GET /api/queues?columns=vhost,name,type,leader,node": `[{"vhost":"/","name":"q","type":"quorum","leader":"a"},
				{"vhost":"v","name":"q","type":"quorum","leader":"b"}, {"vhost":"v","name":"s","type":"stream","leader":"a"},
				{"vhost":"v","name":"c","type":"classic","node":"c"}]`,
		})
		stdout, stderr, code := f.run(queues, strings.Fields("rebalance "+c.args)...)
		if code != 0 || !strings.HasPrefix(stdout, c.says) || !slices.Contains(f.asked, post) {
			t.Errorf("%s: exit code %d after %q: %s%s", c.args, code, f.asked, stdout, stderr)
		}
	}
}
