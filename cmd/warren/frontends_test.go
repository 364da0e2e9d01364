package main

import (
	"strings"
	"syscall"
	"testing"
)

// TestDepartedFrontendsAreForgotten, and one that was only frozen serves again.
func TestDepartedFrontendsAreForgotten(t *testing.T) {
	if testing.Short() {
		t.Skip("long")
	}
	n := newNodeWithEtcd(t)
	n.launch("--cluster-forget-frontends-after", "1s")
	n.ready()
	frontend := func(name string) *nodeWithEtcd {
		f := &nodeWithEtcd{t: t, dir: t.TempDir(), at: append(freePorts(t, 1), n.at[1])}
		f.launch("--role", "frontend", "--node-name", name, "--cluster-forget-frontends-after", "1s")
		f.ready()
		f.fill(name, nil)
		return f
	}
	frontend("front-stopped").stop()
	frontend("front-killed").kill()
	frozen := frontend("front-frozen")
	must(t, frozen.cmd.Process.Signal(syscall.SIGSTOP))
	within(t, clusterPatience, "all are forgotten", func() bool {
		said, code := (&trio{t: t, dir: n.dir}).ctl(0, "cluster_status")
		return code == 0 && !strings.Contains(said, "front-")
	})
	must(t, frozen.cmd.Process.Signal(syscall.SIGCONT))
	within(t, clusterPatience, "it starts again, and serves", func() bool {
		_, after, _ := strings.Cut(frozen.stdout.String(), "it joins again")
		return strings.Contains(after, "Server startup complete")
	})
	for _, name := range []string{"front-stopped", "front-killed", "front-frozen"} {
		frozen.has(name)
	}
}
