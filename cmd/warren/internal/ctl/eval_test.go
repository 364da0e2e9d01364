package ctl

import "testing"

// TestTheOperatorsStartupProbe prints "true", and nothing else, only if the health check passes.
func TestTheOperatorsStartupProbe(t *testing.T) {
	for _, c := range []struct {
		answer, want string
		fails        bool
	}{
		{`{"status":"ok"}`, "true\n", false},
		{`503 {"status":"failed","reason":"target cluster size not reached: 1 of 3 nodes are online"}`, "false\n", false},
		{`500 {}`, "", true},
	} {
		f := newFake(t, map[string]string{
			"GET /api/overview": `{"node":"rabbit@a"}`, "GET /api/health/checks/reached-target-cluster-size": c.answer,
		})
		stdout, stderr, code := f.run("rabbitmqctl", "eval", "rabbit_nodes:reached_target_cluster_size().")
		if stdout != c.want || (code != 0) != c.fails {
			t.Errorf("for %s: exit code %d, %q, %q", c.answer, code, stdout, stderr)
		}
	}
}
