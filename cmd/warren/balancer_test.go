//go:build linux

package main

import (
	"fmt"
	"maps"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"
)

// balancer is a host with HAProxy, and keepalived where addresses move, as warren lb config sets them up.
type balancer struct {
	*network
	*host
	number    int      // 1 or 2, of the two that are partners
	addresses []string // that move between them, the first's first
	processes []*process
}

// balancerHost is the number of the first host that is a balancer.
const balancerHost = 6

// config is what warren lb config says.
func (b *balancer) config(name string, args ...string) string {
	b.t.Helper()
	file := filepath.Join(b.dir, name+b.addr)
	out, err := exec.Command(binary, append([]string{"lb", "config", name, "--data-dir", filepath.Join(b.dir, "n1"), "--file", file}, args...)...).CombinedOutput()
	if err != nil {
		b.t.Fatalf("%v: %s", err, out)
	}
	return file
}

// program starts a program on the balancer.
func (b *balancer) program(command ...string) {
	b.t.Helper()
	p := launchCommand(b.trio.t, b.dir, append(b.enter(), command...))
	b.processes = append(b.processes, p)
	b.trio.t.Cleanup(func() {
		if b.trio.t.Failed() {
			b.trio.t.Logf("%s\n%s%s", strings.Join(p.cmd.Args, " "), p.stdout.String(), p.stderr.String())
		}
	})
}

// balance starts HAProxy.
func (b *balancer) balance(args ...string) {
	b.t.Helper()
	b.program("haproxy", "-db", "-f", b.config("haproxy", args...))
}

// begin starts the balancer, on a host whose network works.
func (b *balancer) begin() {
	b.t.Helper()
	b.network.lan.run("ip", "link", "set", "host"+strings.TrimPrefix(b.addr, "10.77.0."), "up")
	b.balance()
	moves := b.config("keepalived", "--address", strings.Join(b.addresses, "/24,")+"/24", "--number", fmt.Sprint(b.number))
	pids := moves + ".pid"
	b.program("keepalived", "-n", "-l", "-P", "-f", moves, "-p", pids, "-r", pids+"-vrrp")
}

// die ends the balancer as a machine does that loses its power.
func (b *balancer) die() {
	b.t.Helper()
	b.network.lan.run("ip", "link", "set", "host"+strings.TrimPrefix(b.addr, "10.77.0."), "down")
	for _, p := range b.processes {
		p.kill()
	}
	b.processes = nil
	for _, address := range b.addresses {
		_ = exec.Command("nsenter", "--net=/proc/"+b.pid+"/ns/net", "ip", "addr", "del", address+"/24", "dev", "eth0").Run() // it may not have had it
	}
}

// hasItsOwn tells whether the balancer has its address, and no other that moves.
func (b *balancer) hasItsOwn() bool {
	out, _ := exec.Command("nsenter", "--net=/proc/"+b.pid+"/ns/net", "ip", "-o", "addr").CombinedOutput()
	return strings.Contains(string(out), b.addresses[b.number-1]+"/24") && !strings.Contains(string(out), b.addresses[2-b.number]+"/24")
}

// serves counts the clients that come through the balancer, by the address of their node.
func (b *balancer) serves() map[string]int {
	b.t.Helper()
	nodes := map[string]int{}
	for _, row := range b.rows(1, "list_connections", "host", "peer_host") {
		if row["peer_host"] == b.addr {
			nodes[fmt.Sprint(row["host"])]++
		}
	}
	return nodes
}

// servesItsAddress tells whether a client that comes to the balancer's address is served by it.
func (b *balancer) servesItsAddress() bool {
	b.t.Helper()
	conn, err := amqp.Dial("amqp://guest:guest@" + b.addresses[b.number-1] + ":5672")
	if err != nil {
		return false
	}
	defer conn.Close()
	return len(b.serves()) > 0
}

// needs skips the test where a program is not installed.
func needs(t *testing.T, programs ...string) {
	t.Helper()
	for _, program := range programs {
		if _, err := exec.LookPath(program); err != nil {
			t.Skip(err)
		}
	}
}

// servedWithin is how long clients may be without a confirm that connect again when their balancer is gone, or is back.
const servedWithin = 3 * time.Second

// TestBalancers: clients know four addresses in front of a cluster, of two pairs of balancers. When the balancer is gone that has one, its partner has two;
// when it is back, it takes its share. Nothing that was confirmed is lost.
func TestBalancers(t *testing.T) {
	if testing.Short() {
		t.Skip("long")
	}
	needs(t, "haproxy", "keepalived", "curl")
	if !inNamespaces(t) {
		return
	}
	n := startNetwork(t)
	t.Cleanup(n.tell)
	addresses := []string{"10.77.0.100", "10.77.0.101", "10.77.0.102", "10.77.0.103"}
	var balancers []*balancer
	for i := range addresses {
		b := &balancer{network: n, host: n.lan.add(balancerHost + i), number: i%2 + 1, addresses: addresses[i/2*2:][:2]}
		balancers = append(balancers, b)
		b.begin()
	}
	eachHasItsOwn := func() bool {
		return !slices.ContainsFunc(balancers, func(b *balancer) bool { return !b.hasItsOwn() })
	}
	within(t, clusterPatience, "each balancer has its address", eachHasItsOwn)
	if len(buildFlags) > 0 { // under the race detector two cores cannot carry the full load, and clients would wait for that, not for a balancer
		n.setPace(20 * pace)
	}
	var turn atomic.Uint64
	n.load(t, func() string { // as names do that have several addresses
		return addresses[turn.Add(1)%uint64(len(addresses))] + ":5672"
	})
	n.goesOn(t)
	for _, b := range balancers[:2] {
		n.anew()
		b.die()
		n.goesOn(t)
		n.servedInTime(t, fmt.Sprintf("balancer %d is gone", b.number))
		n.anew()
		b.begin()
		within(t, clusterPatience, "each balancer has its address again", eachHasItsOwn)
		within(t, clusterPatience, "the balancer serves who comes to its address", b.servesItsAddress)
		n.goesOn(t)
		n.servedInTime(t, fmt.Sprintf("balancer %d is back", b.number))
	}
	n.anew()
	n.nodes[0].stop() // it is drained first
	n.goesOn(t)
	n.servedInTime(t, "a node behind them has ended")
	n.trio.begin(0)
	n.nodes[0].ready()
	n.end()
	n.settle(n.names())
	n.judge(t, n.front, "balancers that came and went")
}

// servedInTime tells how long the queues were without a confirm, and fails the test if that was too long.
func (n *network) servedInTime(t *testing.T, what string) {
	t.Helper()
	gaps := n.gaps()
	t.Logf("%s: longest time without a confirm, by queue: %v", what, gaps)
	if longest := slices.Max(gaps); longest > servedWithin {
		t.Errorf("%s: clients were not served for %v", what, longest)
	}
}

// reconnected is a client whose node was drained: what it was told, and how its first attempt to connect again went.
type reconnected struct {
	told *amqp.Error
	err  error
	took time.Duration
}

// clients connects as many through the balancer. Those that are disconnected connect again, once.
func (b *balancer) clients(count int) <-chan reconnected {
	b.t.Helper()
	all := make(chan reconnected, count)
	p := process{t: b.t, addr: b.addr + ":5672"}
	for range count {
		closed := p.dial().NotifyClose(make(chan *amqp.Error, 1))
		go func() {
			told := <-closed
			if told == nil {
				return // the test is over
			}
			began := time.Now()
			conn, err := amqp.Dial("amqp://guest:guest@" + p.addr)
			took := time.Since(began)
			if err == nil {
				b.t.Cleanup(func() { conn.Close() })
			}
			all <- reconnected{told, err, took}
		}()
	}
	return all
}

// TestDrainingBehindBalancers: clients of a node that is drained are told, and their first attempt to connect again succeeds at once. One balancer uses all
// nodes, the other those of a zone as long as one of them serves.
func TestDrainingBehindBalancers(t *testing.T) {
	if testing.Short() {
		t.Skip("long")
	}
	needs(t, "haproxy")
	if !inNamespaces(t) {
		return
	}
	n := startNetwork(t)
	t.Cleanup(n.tell)
	const clients = 40
	drained := n.lan.hosts[0].addr
	everywhere, near := &balancer{network: n, host: n.lan.add(balancerHost)}, &balancer{network: n, host: n.lan.add(balancerHost + 1)}
	everywhere.balance()
	near.balance("--zone", "zone1")
	for _, b := range []*balancer{everywhere, near} {
		within(t, patience, "HAProxy listens", func() bool { return open(b.addr + ":5672") })
	}
	ofAll, ofZone := everywhere.clients(clients), near.clients(clients)
	spread := everywhere.serves()
	t.Logf("clients by node: %v", spread)
	if len(spread) != 4 || slices.Min(slices.Collect(maps.Values(spread))) < clients/8 {
		t.Errorf("clients are not spread over three nodes and the frontend: %v", spread)
	}
	if got := near.serves(); got[drained] != clients {
		t.Errorf("clients are served outside their zone: %v", got)
	}
	if said, code := n.tool(0, "rabbitmq-upgrade", "drain"); code != 0 {
		t.Fatalf("%d: %s", code, said)
	}
	for _, who := range []struct {
		name  string
		from  <-chan reconnected
		count int
		most  time.Duration
	}{{"of all nodes", ofAll, spread[drained], 500 * time.Millisecond}, {"of a zone", ofZone, clients, 2 * time.Second}} {
		longest := time.Duration(0)
		for range who.count {
			select {
			case r := <-who.from:
				if r.told.Code != amqp.ConnectionForced || !strings.Contains(r.told.Reason, "Node was put into maintenance mode") {
					t.Errorf("clients %s are told %v", who.name, r.told)
				}
				if r.err != nil {
					t.Errorf("clients %s do not come in again: %v", who.name, r.err)
				}
				longest = max(longest, r.took)
			case <-time.After(patience):
				t.Fatalf("not all clients %s are told", who.name)
			}
		}
		t.Logf("%d clients %s are connected again after %v at most", who.count, who.name, longest)
		if longest > who.most {
			t.Errorf("clients %s have waited for something", who.name)
		}
	}
	if said, code := n.tool(0, "rabbitmq-upgrade", "revive"); code != 0 {
		t.Fatalf("%d: %s", code, said)
	}
	within(t, patience, "clients are served in their zone again", func() bool {
		near.clients(1)
		return near.serves()[drained] > 0
	})
}
