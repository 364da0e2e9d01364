package main

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"sync"
	"sync/atomic"
	"syscall"
	"time"
)

// cluster is the nodes that hold queues. With several, one more node runs etcd; only the etcd faults and a blackout affect it.
type cluster struct {
	binary, dir string
	drives      string // see newDrive; "": the nodes have none of their own
	nodes       []*node
	etcd        *node                  // nil: there is one node
	etcdAt      string                 // where it serves the nodes
	served      func() error           // waits until every load has a confirm
	backup      func(*rand.Rand) error // takes a backup, and checks it
	broken      atomic.Pointer[broken]
	weak        bool // a node has given up copies because of damage, and the groups have not recovered since
	second      bool // the current fault has hit such groups
}

// node is a broker that is restarted repeatedly.
type node struct {
	name       string
	dir, log   string
	drive      *drive // nil: it has none of its own
	amqp, http string
	args       []string
	inbound    *proxy        // for connections from other nodes
	metadata   *proxy        // for its connections to etcd
	read       int64         // bytes of its log that were searched for damage
	rotten     []os.FileInfo // its files with a flipped bit

	mu  sync.Mutex // guards what follows
	cmd *exec.Cmd
	end chan struct{}
}

// readyTime is how long a node may take to become ready: it may have to wait for others.
const readyTime = 60 * time.Second

func startCluster(binary, dir, drives string, nodes int) (*cluster, error) {
	c := &cluster{binary: binary, dir: dir, drives: drives}
	c.setBroken()
	if err := errors.Join(os.MkdirAll(dir, 0o700), os.WriteFile(c.keyFile(), octets[:32], 0o600)); err != nil {
		return c, err
	}
	if nodes > 1 {
		if err := c.startEtcd(); err != nil {
			return c, err
		}
	}
	for i := range nodes {
		n, err := c.add(fmt.Sprint("n", i+1))
		if err != nil {
			return c, err
		}
		c.nodes = append(c.nodes, n)
		if err := n.start(binary); err != nil {
			return c, err
		}
	}
	for _, n := range c.nodes {
		if err := n.ready(); err != nil {
			return c, err
		}
	}
	return c, c.awaitFullGroups()
}

// keyFile returns the file with the master key of encrypted vhosts.
func (c *cluster) keyFile() string { return filepath.Join(c.dir, "master.key") }

// portsTried makes port go through its range in order: a port that it has returned stays free until its node starts.
var portsTried atomic.Int64

// port returns an address with a free port below the ephemeral range.
func port() (string, error) {
	for range 1000 {
		addr := fmt.Sprint("127.0.0.1:", 12000+(997*int64(os.Getpid())+portsTried.Add(1))%18000)
		if l, err := net.Listen("tcp", addr); err == nil {
			return addr, l.Close()
		}
	}
	return "", errors.New("there is no free port")
}

func ports(n int) (list []string, err error) {
	for range n {
		addr, err := port()
		if err != nil {
			return nil, err
		}
		list = append(list, addr)
	}
	return list, nil
}

// startEtcd starts a node without queues whose etcd the others use.
func (c *cluster) startEtcd() error {
	at, err := ports(3)
	if err != nil {
		return err
	}
	if c.etcd, err = c.newNode("etcd"); err != nil {
		return err
	}
	c.etcdAt = at[1]
	c.etcd.args = append(c.etcd.args,
		"--role", "frontend", "--cluster-listen", at[0], "--etcd-embed", "--etcd-listen", at[1], "--etcd-peer-listen", at[2], "--cluster-lease", "3s",
	)
	return c.etcd.start(c.binary) // it is ready when there are groups
}

// newNode creates a node with client addresses and a data directory.
func (c *cluster) newNode(name string) (*node, error) {
	at, err := ports(2)
	if err != nil {
		return nil, err
	}
	home := filepath.Join(c.dir, name)
	n := &node{name: name, dir: home, log: home + ".log", amqp: at[0], http: at[1], args: []string{"--encryption-key-file", c.keyFile()}}
	if c.drives != "" {
		n.dir = filepath.Join(home, "data")
		n.drive, err = newDrive(home, c.drives)
	}
	return n, err
}

// add creates a node that holds queues.
func (c *cluster) add(name string) (*node, error) {
	n, err := c.newNode(name)
	if err != nil || c.etcd == nil {
		return n, err
	}
	at, err := port()
	if err != nil {
		return nil, err
	}
	if n.inbound, err = newProxy(at); err != nil {
		return nil, err
	}
	if n.metadata, err = newProxy(c.etcdAt); err != nil {
		return nil, err
	}
	n.args = append(n.args,
		"--cluster-listen", at, "--cluster-address", n.inbound.addr(), "--etcd-endpoints", "http://"+n.metadata.addr(),
		"--cluster-lease", "3s", "--cluster-patience", "3s",
	)
	return n, nil
}

func (n *node) start(binary string) error {
	n.mu.Lock()
	defer n.mu.Unlock()
	log, err := os.OpenFile(n.log, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	args := append([]string{
		"--node-name", n.name, "--data-dir", n.dir, "--listen", n.amqp, "--management-listen", n.http, "--metrics-listen", "",
	}, n.args...)
	n.cmd, n.end = exec.Command(binary, args...), make(chan struct{}) //nolint:gosec // that is what the program is for
	n.cmd.Stdout, n.cmd.Stderr = log, log
	if err := n.cmd.Start(); err != nil {
		close(n.end)
		return errors.Join(err, log.Close())
	}
	go func(cmd *exec.Cmd, end chan struct{}) {
		_ = cmd.Wait() // its log has the reason
		_ = log.Close()
		close(end)
	}(n.cmd, n.end)
	return nil
}

// signal sends a signal. After SIGKILL or SIGTERM it waits for the process to end.
func (n *node) signal(s syscall.Signal) {
	n.mu.Lock()
	defer n.mu.Unlock()
	_ = n.cmd.Process.Signal(s) // it may have ended
	if s == syscall.SIGKILL || s == syscall.SIGTERM {
		select {
		case <-n.end:
		case <-time.After(readyTime):
			_ = n.cmd.Process.Kill()
			<-n.end
		}
	}
}

// kill does not wait for the end of the process.
func (n *node) kill() {
	n.mu.Lock()
	defer n.mu.Unlock()
	_ = n.cmd.Process.Kill() // it may have ended
}

// runs reports whether the process is running.
func (n *node) runs() bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	select {
	case <-n.end:
		return false
	default:
		return true
	}
}

// ready waits until clients are served.
func (n *node) ready() error {
	for late := time.Now().Add(readyTime); time.Now().Before(late); time.Sleep(20 * time.Millisecond) {
		if !n.runs() {
			return fmt.Errorf("node %s has ended by itself, see %s", n.name, n.log)
		}
		if conn, err := net.Dial("tcp", n.amqp); err == nil {
			return conn.Close()
		}
	}
	return fmt.Errorf("node %s is not ready after %v, see %s", n.name, readyTime, n.log)
}

// call sends a request to the node's HTTP API.
func (n *node) call(method, path, body string) (string, error) {
	r, err := http.NewRequest(method, "http://"+n.http+"/api/"+path, bytes.NewReader([]byte(body)))
	if err != nil {
		return "", err
	}
	r.SetBasicAuth("guest", "guest")
	r.Header.Set("Content-Type", "application/json")
	client := http.Client{Timeout: 30 * time.Second}
	answer, err := client.Do(r)
	if err != nil {
		return "", err
	}
	defer answer.Body.Close()
	said, err := io.ReadAll(answer.Body)
	if err == nil && answer.StatusCode/100 != 2 {
		err = fmt.Errorf("%s %s: %d %s", method, path, answer.StatusCode, said)
	}
	return string(said), err
}

// awaitFullGroups waits until every group has all its members.
func (c *cluster) awaitFullGroups() error {
	if c.etcd == nil {
		return nil
	}
	var said string
	for late := time.Now().Add(readyTime); time.Now().Before(late); time.Sleep(100 * time.Millisecond) {
		var err error
		if said, err = c.nodes[0].call("GET", "warren/doctor", ""); err == nil && !bytes.Contains([]byte(said), []byte("group ")) {
			return nil
		}
	}
	return fmt.Errorf("the groups are not at their strength after %v: %.500s", readyTime, said)
}

// anywhere returns a function that picks the address of a random node.
func (c *cluster) anywhere(seed uint64) func() string {
	random := rand.New(rand.NewPCG(seed, 2))
	var mu sync.Mutex
	return func() string {
		mu.Lock()
		defer mu.Unlock()
		return c.nodes[random.IntN(len(c.nodes))].amqp
	}
}

// nameOf returns the name of the node with this client address.
func (c *cluster) nameOf(addr string) string {
	for _, n := range c.nodes {
		if n.amqp == addr {
			return n.name
		}
	}
	return "no node"
}

// heal undoes the remaining effects of faults.
func (c *cluster) heal() {
	for _, n := range c.all() {
		if n.inbound != nil {
			n.inbound.set(open)
			n.metadata.set(open)
		}
		n.signal(syscall.SIGCONT)
	}
}

func (c *cluster) all() []*node {
	if c.etcd == nil {
		return c.nodes
	}
	return append([]*node{c.etcd}, c.nodes...)
}

// dump ends the nodes with SIGQUIT, so they write goroutine dumps to their logs.
func (c *cluster) dump() {
	for _, n := range c.nodes {
		n.signal(syscall.SIGQUIT)
	}
}

func (c *cluster) stop() {
	if c == nil {
		return
	}
	for _, n := range c.all() {
		if n.cmd != nil && n.runs() {
			n.signal(syscall.SIGKILL)
		}
		if n.drive != nil {
			_ = n.drive.unmount() // otherwise it ends with the namespace
			n.drive = nil
		}
	}
}
