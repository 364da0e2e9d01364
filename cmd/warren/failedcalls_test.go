//go:build linux

package main

import (
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"
)

// needStrace skips a test that cannot make system calls fail.
func needStrace(t *testing.T) {
	t.Helper()
	if out, err := exec.Command("strace", "-q", "-o", os.DevNull, "true").CombinedOutput(); err != nil {
		t.Skipf("strace cannot be used here: %v %s", err, out)
	}
}

// failAccept connects to the process while one of the system calls that accept a connection finds no memory, and returns when that is over.
func (p *process) failAccept(call, network, address string) {
	p.t.Helper()
	pid := strconv.Itoa(p.cmd.Process.Pid)
	tracer := launchCommand(p.t, "", []string{"strace", "-f", "-yy", "-p", pid, "-e", "trace=" + call, "-e", "inject=" + call + ":error=ENOBUFS"})
	traced := func() string {
		said := tracer.stderr.String()
		if strings.Contains(said, "not permitted") || strings.Contains(said, "<socket:[") {
			p.t.Skip("strace cannot attach here, or is not told the addresses of sockets:", said)
		}
		return said
	}
	eventually(p.t, "strace has attached", func() bool { return strings.Contains(traced(), "attached") })
	conn, err := net.Dial(network, address)
	must(p.t, err)
	defer conn.Close()
	eventually(p.t, "accepting has failed", func() bool {
		_, after, _ := strings.Cut(traced(), address)
		return strings.Contains(after, "INJECTED")
	})
	tracer.kill() // asked to end, it may wait for ever for a process that is exiting
}

// answers returns an error unless something answers at an address, in whatever protocol.
func answers(network, address string) error {
	conn, err := net.Dial(network, address)
	if err != nil {
		return err
	}
	defer conn.Close()
	_ = conn.SetDeadline(time.Now().Add(patience))
	if _, err = io.WriteString(conn, "GET /nothing/of/the/kind HTTP/1.0\r\n\r\n"); err == nil {
		_, err = io.ReadFull(conn, make([]byte, 1))
	}
	return err
}

// TestNoListenerEndsUnnoticed: after a failed accept each serves the next client. etcd's own cannot, so the node ends.
func TestNoListenerEndsUnnoticed(t *testing.T) {
	needStrace(t)
	dir, at := t.TempDir(), freePorts(t, 5)
	socket := filepath.Join(dir, "s")
	p := run(t, dir, "--data-dir", "data", "--control-socket", socket, "--management-listen", at[0], "--metrics-listen", at[1],
		"--cluster-listen", at[2], "--etcd-embed", "--etcd-peer-listen", at[3], "--etcd-listen", at[4])
	for address, network := range map[string]string{p.addr: "tcp", at[0]: "tcp", at[1]: "tcp", at[2]: "tcp", at[3]: "tcp", socket: "unix"} {
		for _, call := range []string{"accept4", "getsockname"} {
			p.failAccept(call, network, address)
			if err := answers(network, address); err != nil {
				t.Fatalf("%s does not answer after a failed %s: %v; %s", address, call, err, p.stderr.String())
			}
		}
	}
	p.failAccept("accept4", "tcp", at[4])
	if code, said := p.ends(), p.stderr.String(); code != 1 || !strings.Contains(said, "no longer accepts clients at http://"+at[4]) {
		t.Errorf("exit code %d: %s", code, said)
	}
}

// TestAFailedLookAtItsDataFoundsNoSecondCluster: a node that is to join cannot tell at first whether it has data of etcd.
func TestAFailedLookAtItsDataFoundsNoSecondCluster(t *testing.T) {
	needStrace(t)
	c := &trio{t: t, dir: t.TempDir(), nodes: make([]*process, 2)}
	c.hold(2)
	c.join(0)
	c.begin(0)
	c.nodes[0].ready()
	_, err := c.nodes[0].channel().QueueDeclare("q", true, false, false, false, nil)
	must(t, err)
	c.join(1)
	log := filepath.Join(c.dir, "n2", "etcd", "member", "wal")
	c.enter = map[int][]string{1: {"strace", "-D", "-f", "-q", "-o", os.DevNull, "-P", log, "-e", "trace=/stat", "-e", "inject=/stat:error=EIO:when=1"}}
	c.begin(1)
	within(t, clusterPatience, "it is ready, or has ended", func() bool {
		return strings.Contains(c.nodes[1].stdout.String(), "Server startup complete") || c.nodes[1].stderr.String() != ""
	})
	c.nodes[1].kill()
	c.enter = nil
	c.begin(1)
	c.nodes[1].ready()
	_, err = c.nodes[1].channel().QueueDeclarePassive("q", true, false, false, false, nil)
	must(t, err)
}
