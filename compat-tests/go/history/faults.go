package main

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"syscall"
	"time"
)

// fault is a failure that is injected into nodes, and is over when its function returns. An error means that the node did not come back.
type fault struct {
	name    string
	cluster bool // it needs several nodes
	spare   bool // it needs more nodes than a group has members
	drives  bool // it needs nodes with their own drives
	make    func(*cluster, *rand.Rand) error
}

var faults = []fault{
	{name: "none", make: none},
	{name: "kill", make: killOne},
	{name: "freeze", make: freeze},
	{name: "restart", make: restart},
	{name: "kill-two", cluster: true, make: killTwo},
	{name: "rolling-restart", cluster: true, make: rolling},
	{name: "drain", cluster: true, make: drain},
	{name: "etcd-away", cluster: true, make: etcdAway},
	{name: "etcd-tells-some", cluster: true, make: etcdTellsSome},
	{name: "cut-from-etcd", cluster: true, make: cutFromEtcd},
	{name: "hears-nobody", cluster: true, make: hearsNobody},
	{name: "broken-link", cluster: true, make: brokenLink},
	{name: "flapping", cluster: true, make: flapping},
	{name: "lost-directory", cluster: true, make: lostDirectory},
	{name: "damaged-file", cluster: true, make: damagedFile},
	{name: "full-disk", make: fullDisk},
	{name: "hung-disk", make: hungDisk},
	{name: "slow-disks", make: slowDisks},
	{name: "old-directory", cluster: true, make: oldDirectory},
	{name: "alarm", make: alarm},
	{name: "backup", make: func(c *cluster, r *rand.Rand) error { return c.backup(r) }},
	{name: "handovers", cluster: true, make: handovers},
	{name: "replica-removed", cluster: true, make: replicaRemoved},
	{name: "shrink", spare: true, make: shrink},
	{name: "power-cut", drives: true, make: powerCut},
	{name: "blackout", cluster: true, drives: true, make: blackout},
}

// groupSize is how many members a group has by default.
const groupSize = 3

// allows reports whether the cluster has what a fault needs.
func (c *cluster) allows(f fault) bool {
	return (!f.cluster || c.etcd != nil) && (!f.spare || len(c.nodes) > groupSize) && (!f.drives || c.drives != "")
}

// one picks the target node of the current fault.
func (c *cluster) one(r *rand.Rand) *node {
	n := c.nodes[r.IntN(len(c.nodes))]
	c.setBroken(n)
	return n
}

// randomTime returns a random duration below bound.
func randomTime(r *rand.Rand, bound time.Duration) time.Duration {
	return time.Duration(r.Int64N(int64(bound)))
}

// startAgain starts a node again, and waits until it is ready.
func (c *cluster) startAgain(n *node) error {
	if err := n.start(c.binary); err != nil {
		return err
	}
	return n.ready()
}

// none injects no fault. It shows the waits that the machine and the loads cause by themselves.
func none(_ *cluster, r *rand.Rand) error {
	time.Sleep(randomTime(r, 6*time.Second))
	return nil
}

func killOne(c *cluster, r *rand.Rand) error {
	n := c.one(r)
	n.signal(syscall.SIGKILL)
	time.Sleep(randomTime(r, 3*time.Second))
	return c.startAgain(n)
}

func freeze(c *cluster, r *rand.Rand) error {
	n := c.one(r)
	n.signal(syscall.SIGSTOP)
	time.Sleep(randomTime(r, 8*time.Second))
	n.signal(syscall.SIGCONT)
	return n.ready()
}

func restart(c *cluster, r *rand.Rand) error {
	n := c.one(r)
	n.signal(syscall.SIGTERM)
	return c.startAgain(n)
}

func killTwo(c *cluster, r *rand.Rand) error {
	first := r.IntN(len(c.nodes))
	two := []*node{c.nodes[first], c.nodes[(first+1)%len(c.nodes)]}
	c.setBroken(two...)
	for _, n := range two {
		n.signal(syscall.SIGKILL)
	}
	time.Sleep(randomTime(r, 2*time.Second))
	for _, n := range two {
		if err := n.start(c.binary); err != nil {
			return err
		}
	}
	return errors.Join(two[0].ready(), two[1].ready())
}

func rolling(c *cluster, _ *rand.Rand) error {
	for _, n := range c.nodes {
		c.setBroken(n)
		n.signal(syscall.SIGTERM)
		if err := c.startAgain(n); err != nil {
			return err
		}
		if err := c.awaitFullGroups(); err != nil {
			return err
		}
	}
	return nil
}

func drain(c *cluster, r *rand.Rand) error {
	n := c.one(r)
	if err := n.order("drain"); err != nil {
		return err
	}
	time.Sleep(randomTime(r, 2*time.Second))
	if err := n.order("revive"); err != nil {
		return err
	}
	return n.ready()
}

// order sends a command to a node. The node may be restarting with an empty directory because of damage; then the request is retried until it listens.
func (n *node) order(what string) error {
	_, err := n.call("POST", "warren/nodes/"+n.name+"/"+what, "")
	for late := time.Now().Add(readyTime); errors.Is(err, syscall.ECONNREFUSED) && time.Now().Before(late) && n.runs(); {
		time.Sleep(20 * time.Millisecond)
		_, err = n.call("POST", "warren/nodes/"+n.name+"/"+what, "")
	}
	return err
}

func etcdAway(c *cluster, r *rand.Rand) error {
	c.etcd.signal(syscall.SIGSTOP)
	time.Sleep(2*time.Second + randomTime(r, 10*time.Second))
	c.etcd.signal(syscall.SIGCONT)
	return nil
}

// etcdTellsSome freezes etcd while its last changes have not reached one of the nodes. It stays frozen until all clients are served.
func etcdTellsSome(c *cluster, r *rand.Rand) error {
	n := c.nodes[r.IntN(len(c.nodes))] // not marked as broken: its clients must be served
	n.metadata.set(held)
	defer n.metadata.set(open)
	time.Sleep(200*time.Millisecond + randomTime(r, 200*time.Millisecond))
	c.etcd.signal(syscall.SIGSTOP)
	defer c.etcd.signal(syscall.SIGCONT)
	time.Sleep(2*time.Second + randomTime(r, 4*time.Second))
	return c.served()
}

func cutFromEtcd(c *cluster, r *rand.Rand) error {
	n := c.one(r)
	n.metadata.set([]proxyMode{held, cut}[r.IntN(2)])
	time.Sleep(time.Second + randomTime(r, 8*time.Second))
	n.metadata.set(open)
	return nil
}

func hearsNobody(c *cluster, r *rand.Rand) error {
	n := c.one(r)
	n.inbound.set([]proxyMode{held, cut}[r.IntN(2)])
	time.Sleep(randomTime(r, 8*time.Second))
	n.inbound.set(open)
	return nil
}

// brokenLink partitions two nodes that both still reach the third. The link stays broken until all clients are served.
func brokenLink(c *cluster, r *rand.Rand) error {
	first := r.IntN(len(c.nodes))
	a, b, how := c.nodes[first], c.nodes[(first+1)%len(c.nodes)], []proxyMode{held, cut}[r.IntN(2)]
	a.inbound.setFor(how, b.owns)
	b.inbound.setFor(how, a.owns)
	defer a.inbound.set(open)
	defer b.inbound.set(open)
	time.Sleep(time.Second + randomTime(r, 8*time.Second))
	return c.served()
}

func flapping(c *cluster, r *rand.Rand) error {
	n := c.one(r)
	for range 10 {
		n.inbound.set(cut)
		time.Sleep(randomTime(r, 300*time.Millisecond))
		n.inbound.set(open)
		time.Sleep(randomTime(r, 300*time.Millisecond))
	}
	return nil
}

func lostDirectory(c *cluster, r *rand.Rand) error {
	n := c.oneDisk(r)
	if c.killToLose(n) {
		if err := os.RemoveAll(n.dir); err != nil {
			return err
		}
	}
	return errors.Join(c.startAgain(n), c.awaitFullGroups())
}

// oldDirectory replaces a node's directory with a copy that was made a while before.
func oldDirectory(c *cluster, r *rand.Rand) error {
	n := c.oneDisk(r)
	copied := n.dir + ".old"
	n.signal(syscall.SIGTERM)
	if err := os.CopyFS(copied, os.DirFS(n.dir)); err != nil {
		return err
	}
	if n.drive != nil {
		syscall.Sync() // otherwise a power cut would leave a partial copy
	}
	if err := errors.Join(c.startAgain(n), c.awaitFullGroups()); err != nil {
		return err
	}
	time.Sleep(2*time.Second + randomTime(r, 5*time.Second))
	if c.killToLose(n) {
		if err := errors.Join(os.RemoveAll(n.dir), os.Rename(copied, n.dir)); err != nil {
			return err
		}
	}
	return errors.Join(os.RemoveAll(copied), c.startAgain(n), c.awaitFullGroups())
}

// fullDisk keeps a node's files from growing for a while, as on a full disk. The node may end by itself; either way it is restarted.
func fullDisk(c *cluster, r *rand.Rand) error {
	n := c.one(r)
	if err := n.fileLimit(1 << 12); err != nil {
		return err
	}
	time.Sleep(randomTime(r, 3*time.Second))
	if n.runs() {
		if err := n.fileLimit(1 << 62); err != nil {
			return err
		}
		n.signal(syscall.SIGKILL)
	}
	return c.startAgain(n)
}

// injectFaults injects one fault after another for a while.
func (w *world) injectFaults(names string, lasts time.Duration) error {
	chosen := strings.Split(names, ",")
	var list []fault
	for _, f := range faults {
		if !w.cluster.allows(f) || names != "" && !slices.Contains(chosen, f.name) {
			continue
		}
		list = append(list, f)
	}
	if len(list) == 0 {
		return fmt.Errorf("there is no fault %q for so many nodes, or without -drives", names)
	}
	for until := time.Now().Add(lasts); time.Now().Before(until); {
		time.Sleep(randomTime(w.random, 2*time.Second))
		f := list[w.random.IntN(len(list))]
		if err := w.injectFault(f); err != nil {
			return fmt.Errorf("after %s: %w", f.name, err)
		}
	}
	return nil
}

// injectFault injects a fault, waits until all clients are served again, and reports to the judge how long that took.
func (w *world) injectFault(f fault) error {
	w.cluster.second = w.cluster.lacksCopies()
	made := madeFault{kind: f.name, began: time.Now()}
	w.disk.take()
	watch := w.watch()
	err := f.make(w.cluster, w.random)
	hit := w.cluster.broken.Load().nodes
	w.cluster.setBroken() // no node is broken any more
	if err == nil {
		err = w.served()
	}
	made.longest, made.stayed = watch()
	made.sync = w.disk.take()
	if w.cluster.readLogs(hit); w.cluster.second {
		made.kind += " beside damage"
	}
	for _, addr := range hit {
		made.nodes += " " + w.cluster.nameOf(addr)
	}
	w.judge.fault(made)
	return err
}

// setBroken records which nodes are broken.
func (c *cluster) setBroken(nodes ...*node) {
	now := broken{since: time.Now()}
	for _, n := range nodes {
		now.nodes = append(now.nodes, n.amqp)
	}
	c.broken.Store(&now)
}

// broken holds the nodes that a fault targets, and since when.
type broken struct {
	nodes []string // their addresses
	since time.Time
}

// watch measures the longest time without a confirm until stop is called. A producer that was connected to a node before it broke can only
// wait or reconnect, so it is measured separately. stop returns the longest wait of the producers that could be served, and of those that
// stayed.
func (w *world) watch() (stop func() (longest wait, stayed time.Duration)) {
	over, ended := make(chan struct{}), make(chan struct{})
	var longest wait
	var stayed time.Duration
	go func() {
		defer close(ended)
		again := time.NewTicker(10 * time.Millisecond)
		defer again.Stop()
		for {
			select {
			case <-over:
				return
			case <-again.C:
			}
			for _, c := range w.courses {
				if c.script == nil {
					if waits, stays := c.waits(w.cluster.broken.Load()); stays {
						stayed = max(stayed, waits)
					} else if waits > longest.time {
						longest = wait{waits, c.name, w.cluster.nameOf(c.connected()), time.Now()}
					}
				}
			}
		}
	}()
	return func() (wait, time.Duration) {
		close(over)
		<-ended
		return longest, stayed
	}
}

// wait is how long a load had no confirm.
type wait struct {
	time  time.Duration
	load  string
	node  string // that its producer was connected to
	ended time.Time
}

// serveTime is how long a load may have no confirm after a fault.
const serveTime = 60 * time.Second

// served waits until every load has had a new confirm.
func (w *world) served() error {
	healed := time.Now()
	for _, c := range w.courses {
		for c.script == nil && !c.served().After(healed) {
			if time.Since(healed) > serveTime {
				return fmt.Errorf("load %s has no confirm for %v", c.name, serveTime)
			}
			time.Sleep(10 * time.Millisecond)
		}
	}
	return nil
}
