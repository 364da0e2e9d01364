package main

import (
	"context"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"time"
)

// stopTime is how long Warren gets for a clean shutdown.
const stopTime = 10 * time.Second

// startWarren runs one node or three in the turn's directory, and waits until they accept connections.
func (t *turn) startWarren(ctx context.Context) error {
	nodes := 1
	if t.load.is(threeNodes) {
		nodes = 3
	}
	const client, tls, cluster, etcd, etcdPeer, each = 0, 1, 2, 3, 4, 5
	free, err := freeAddresses(nodes * each)
	if err != nil {
		return err
	}
	var members []string
	for n := range nodes {
		members = append(members, fmt.Sprintf("n%d=http://%s", n, free[n*each+etcdPeer]))
	}
	t.peer.pids, t.peer.uri = nil, "amqp://guest:guest@"+free[client]
	for n := range nodes {
		at, name := free[n*each:], fmt.Sprint("n", n)
		args := []string{"--listen", at[client], "--management-listen", "", "--metrics-listen", "", "--data-dir", filepath.Join(t.dir, name)}
		if nodes > 1 {
			args = append(args, "--node-name", name, "--cluster-name", "peers", "--cluster-listen", at[cluster],
				"--etcd-embed", "--etcd-listen", at[etcd], "--etcd-peer-listen", at[etcdPeer], "--etcd-members", strings.Join(members, ","))
		}
		if t.load.is(overTLS) {
			args = append(args, "--listen-tls", at[tls], "--ssl-options-certfile", t.cert, "--ssl-options-keyfile", t.key)
			t.peer.uri = "amqps://guest:guest@" + at[tls]
		}
		if err := t.startNode(args); err != nil {
			return err
		}
	}
	for n := range nodes {
		for visit("amqp://guest:guest@"+free[n*each+client]) != nil {
			if ctx.Err() != nil {
				said, _ := os.ReadFile(filepath.Join(t.dir, "log"))
				return fmt.Errorf("warren takes no connection: %s", said[max(len(said)-500, 0):])
			}
			time.Sleep(time.Millisecond)
		}
	}
	return nil
}

func (t *turn) startNode(args []string) error {
	log, err := os.OpenFile(filepath.Join(t.dir, "log"), os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o600)
	if err != nil {
		return err
	}
	defer log.Close()
	c := exec.Command(t.warren, args...) //nolint:gosec // whoever calls this says what is run
	c.Stdout, c.Stderr = log, log
	c.SysProcAttr = &syscall.SysProcAttr{Setsid: true} // Linux shares processors among sessions, and the other brokers have their own
	if err := c.Start(); err != nil {
		return err
	}
	t.nodes, t.peer.pids = append(t.nodes, c), append(t.peer.pids, c.Process.Pid)
	return nil
}

// stopWarren ends the nodes that this turn has started.
func (t *turn) stopWarren(signal os.Signal) {
	for _, c := range t.nodes {
		_ = c.Process.Signal(signal) // it may have ended by itself
		late := time.AfterFunc(stopTime, func() { _ = c.Process.Kill() })
		_ = c.Wait() // the results are already taken
		late.Stop()
	}
	t.nodes = nil
}

func freeAddresses(count int) (list []string, err error) {
	for range count {
		l, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			return nil, err
		}
		defer l.Close() // deferred, so that no port is returned twice
		list = append(list, l.Addr().String())
	}
	return list, nil
}
