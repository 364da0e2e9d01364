package main

import (
	"fmt"
	"strings"
	"syscall"
	"testing"
)

// TestANodeThatWakesBringsNoOldPolicyBack: each node is frozen in turn, so one of them while it leads etcd and is handed a change.
func TestANodeThatWakesBringsNoOldPolicyBack(t *testing.T) {
	c := startTrio(t)
	for i, victim := range c.nodes {
		other := (i + 1) % len(c.nodes)
		c.healthy(other, 3)
		must(t, victim.cmd.Process.Signal(syscall.SIGSTOP))
		for _, length := range []int{1, 1000} {
			within(t, clusterPatience, "the policy is set", func() bool {
				_, code := c.ctl(other, "set_policy", "p", "^q", fmt.Sprintf(`{"max-length":%d}`, length))
				return code == 0
			})
		}
		must(t, victim.cmd.Process.Signal(syscall.SIGCONT))
		c.healthy(i, 3)
		c.must(i, fmt.Sprint("add_vhost behind", i)) // what it has passed on is applied before this
		if said := c.must(i, "list_policies"); !strings.Contains(said, `"max-length":1000`) {
			t.Errorf("after n%d woke: %s", i+1, said)
		}
	}
}
