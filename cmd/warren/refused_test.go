package main

import (
	"fmt"
	"net"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"
)

// TestABrokerWithDataCannotJoin: the cluster keeps its majority of etcd, and the broker goes on alone.
func TestABrokerWithDataCannotJoin(t *testing.T) {
	refused := func(t *testing.T, c *trio, join func()) {
		t.Helper()
		alone := func() { c.nodes[1] = run(t, c.dir, "--data-dir", filepath.Join(c.dir, "n2"), "--metrics-listen", "") }
		alone()
		c.keep(1, "own")
		c.nodes[1].stop()
		join()
		c.begin(1)
		if code := c.nodes[1].ends(); code != 1 || !strings.Contains(c.nodes[1].stderr.String(), "a broker that was alone") {
			t.Fatalf("exit code %d: %s", code, c.nodes[1].stderr.String())
		}
		c.must(0, "add_vhost more")
		alone()
		c.has(1, "own")
	}
	t.Run("etcd in the nodes", func(t *testing.T) {
		c := &trio{t: t, dir: t.TempDir(), nodes: make([]*process, 2), ports: freePorts(t, 2*portsOfNode)}
		c.join(0)
		c.begin(0)
		c.nodes[0].ready()
		refused(t, c, func() { c.join(1) })
	})
	t.Run("etcd elsewhere", func(t *testing.T) {
		c := startBesideEtcd(t, 1)
		c.nodes, c.ports = append(c.nodes, nil), append(c.ports, freePorts(t, portsOfNode)...)
		refused(t, c, func() {})
	})
}

// TestAFirstStartThatFailsTakesNoVote: with one of two members of etcd away, nothing could be declared.
func TestAFirstStartThatFailsTakesNoVote(t *testing.T) {
	c := &trio{t: t, dir: t.TempDir(), nodes: make([]*process, 2), ports: freePorts(t, 2*portsOfNode)}
	c.join(0)
	c.begin(0)
	c.nodes[0].ready()
	c.join(1)
	for _, address := range []string{c.ports[portsOfNode+1], c.ports[portsOfNode]} { // for nodes, and for clients
		taken, err := net.Listen("tcp", address)
		if err != nil {
			t.Fatal(err)
		}
		c.begin(1)
		c.nodes[1].ends()
		taken.Close()
		c.must(0, "add_vhost "+address)
	}
	c.begin(1)
	c.healthy(0, 2)
}

// TestWrongSettingsOfANewNodeTakeNoVote: these would be met only when the broker starts.
func TestWrongSettingsOfANewNodeTakeNoVote(t *testing.T) {
	for name, wrong := range map[string]func(c *trio) []string{
		"one address twice": func(c *trio) []string {
			at := freePorts(c.t, 1)[0]
			return []string{"--listen", at, "--management-listen", at}
		},
		"the address for nodes": func(c *trio) []string { return []string{"--listen", c.ports[portsOfNode+1]} },
		"the address of etcd":   func(c *trio) []string { return []string{"--listen", c.ports[portsOfNode+2]} },
		"a ready file":          func(c *trio) []string { return []string{"--ready-file", filepath.Join(c.dir, "none", "ready")} },
		"too small a backlog":   func(*trio) []string { return []string{"--cluster-backlog", "1MB"} },
		"too little patience":   func(*trio) []string { return []string{"--cluster-patience", "2s"} },
	} {
		t.Run(name, func(t *testing.T) {
			c := &trio{t: t, dir: t.TempDir(), nodes: make([]*process, 2)}
			c.hold(2)
			c.join(0)
			c.begin(0)
			c.nodes[0].ready()
			c.join(1)
			right := []string{"--listen", "127.0.0.1:0", "--management-listen", "", "--metrics-listen", ""}
			p := launch(t, c.dir, slices.Concat(c.args(1), right, wrong(c))...)
			if code := p.ends(); code != 1 {
				t.Errorf("exit code %d: %s", code, p.stderr.String())
			}
			c.must(0, "add_vhost more")
			c.begin(1)
			c.healthy(0, 2)
		})
	}
}

// TestTwoClustersOfOneJoinEachOtherAtOnce: each would leave the cluster that the other is about to enter. A node that is refused keeps its messages.
func TestTwoClustersOfOneJoinEachOtherAtOnce(t *testing.T) {
	t.Setenv("WARREN_DISTRIBUTED_COOKIE", runbookCookie)
	c := &trio{t: t, dir: t.TempDir(), nodes: make([]*process, 2)}
	c.hold(2)
	for i := range c.nodes {
		c.begin(i)
		c.nodes[i].ready()
		c.keep(i, fmt.Sprint("own", i))
	}
	var codes [2]int
	var both sync.WaitGroup
	meet, ended := make(chan struct{}), make(chan struct{})
	end := sync.OnceFunc(func() { close(ended) })
	for i := range c.nodes {
		at := heldUp(t, c.ports[portsOfNode*(1-i)+1], func() { // they ask in step
			select {
			case meet <- struct{}{}:
			case <-meet:
			case <-ended:
			case <-time.After(5 * time.Second):
			}
		})
		both.Go(func() {
			defer end()
			var said string
			said, codes[i] = c.ctl(i, "join_cluster", at)
			t.Log(said)
		})
	}
	both.Wait()
	for i, code := range codes {
		if code != 0 {
			c.has(i, fmt.Sprint("own", i))
		}
	}
	c.must(1, "join_cluster "+c.ports[1])
	c.healthy(0, 2)
}
