package main

import (
	"crypto/x509"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/warrenmq/warren/cluster/authority"
)

// command runs a command to its end, and gives what it says.
func command(t *testing.T, args ...string) string {
	t.Helper()
	said, err := exec.Command(binary, args...).CombinedOutput()
	if err != nil {
		t.Fatalf("warren %s: %v: %s", strings.Join(args, " "), err, said)
	}
	return string(said)
}

// refusal runs a command that fails, and gives what it says.
func refusal(t *testing.T, args ...string) string {
	t.Helper()
	said, err := exec.Command(binary, args...).CombinedOutput()
	if err == nil || strings.Count(string(said), "\n") != 1 {
		t.Fatalf("warren %s: %v: %s", strings.Join(args, " "), err, said)
	}
	return string(said)
}

// portsTried counts the ports that freePorts has looked at.
var portsTried atomic.Int64

// freePorts gives addresses that nobody listens on. They lie below the ports that the system hands out, so that no other test gets
// one by chance before it is used.
func freePorts(t *testing.T, n int) (list []string) {
	t.Helper()
	const first, count = 20000, 10000
	for tries := 0; len(list) < n; tries++ {
		address := fmt.Sprint("127.0.0.1:", first+(997*os.Getpid()+int(portsTried.Add(1)))%count)
		if l, err := net.Listen("tcp", address); err == nil {
			l.Close()
			list = append(list, address)
		} else if tries > count {
			t.Fatal(err)
		}
	}
	return list
}

// TestClusterCommands: what they refuse, and what they leave as it is.
func TestClusterCommands(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "n1")
	node := []string{"--data-dir", dir, "--cluster-listen", "127.0.0.1:1"}
	said := command(t, append([]string{"cluster", "init"}, node...)...)
	token := regexp.MustCompile(`warren cluster join (warren1_\S+) 127\.0\.0\.1:1 --cluster-listen ADDRESS`).FindStringSubmatch(said)
	if token == nil {
		t.Fatalf("init says %s", said)
	}
	before, err := os.ReadFile(filepath.Join(dir, "cluster", "node.pem"))
	if err != nil {
		t.Fatal(err)
	}
	if said := command(t, append([]string{"cluster", "init"}, node...)...); !strings.Contains(said, "in order as it is") {
		t.Errorf("again it says %s", said)
	}
	if after, err := os.ReadFile(filepath.Join(dir, "cluster", "node.pem")); err != nil || string(after) != string(before) {
		t.Errorf("a second init changes the certificate: %v", err)
	}
	other := []string{"--data-dir", filepath.Join(t.TempDir(), "n2"), "--cluster-listen", "127.0.0.1:2"}
	copied := command(t, append([]string{"cluster", "init", "--authority", filepath.Join(dir, "cluster", "authority.pem")}, other...)...)
	if strings.Contains(copied, "join") {
		t.Errorf("an init that adopts says %s", copied)
	}
	for _, c := range []struct {
		args []string
		says string
	}{
		{[]string{"cluster"}, "usage: "},
		{[]string{"cluster", "what"}, "usage: "},
		{[]string{"cluster", "init", "--data-dir", dir}, "give --cluster-listen"},
		{[]string{"cluster", "init", "--data-dir", dir, "--cluster-listen", "0.0.0.0:1"}, "give --cluster-address"},
		{[]string{"cluster", "token", "--data-dir", t.TempDir()}, "has no authority"},
		{[]string{"cluster", "token", "--revoke", "--data-dir", t.TempDir()}, "has no authority"},
		{[]string{"cluster", "token", "--valid", "soon"}, "is no time"},
		{[]string{"cluster", "join", "no", "127.0.0.1:1", "--cluster-listen", "127.0.0.1:3"}, "this is no token"},
		{append([]string{"cluster", "join", token[1], "127.0.0.1:1", "--data-dir", t.TempDir()}, other[2:]...), "connection refused"},
		{[]string{"--data-dir", t.TempDir(), "--cluster-listen", "0.0.0.0:0", "--etcd-embed"}, "see warren cluster init"},
		{[]string{"--data-dir", dir, "--cluster-listen", "127.0.0.1:0", "--etcd-endpoints", "http://203.0.113.1:2379"}, "etcd at http://203.0.113.1:2379 can be reached"},
	} {
		if said := refusal(t, c.args...); !strings.Contains(said, c.says) {
			t.Errorf("%q: %s", c.args, said)
		}
	}
}

// TestACertificateIsRenewed while the node runs, by the node that can sign and by one that asks it.
func TestACertificateIsRenewed(t *testing.T) {
	if testing.Short() {
		t.Skip("long")
	}
	dir, at := t.TempDir(), freePorts(t, 4)
	first := []string{"--data-dir", filepath.Join(dir, "n1"), "--cluster-listen", at[0], "--etcd-embed", "--etcd-listen", at[1], "--etcd-peer-listen", at[2],
		"--cluster-tls-lifetime", "6s", "--node-name", "n1"}
	second := []string{"--data-dir", filepath.Join(dir, "n2"), "--cluster-listen", at[3], "--node-name", "n2"}
	command(t, append([]string{"cluster", "init"}, first...)...)
	a := run(t, dir, append(first, "--metrics-listen", "")...)
	token := strings.TrimSpace(command(t, "cluster", "token", "--data-dir", filepath.Join(dir, "n1")))
	command(t, append([]string{"cluster", "join", "@" + write(t, dir, "token", "\ufeff"+token+"\r\n"), at[0]}, second...)...)
	b := run(t, dir, append(second, "--metrics-listen", "")...)
	for _, p := range []*process{a, b} {
		eventually(t, "its certificate is renewed twice", func() bool {
			return strings.Count(p.stdout.String(), "the node's certificate is renewed") >= 2
		})
	}
}

// TestACertificateIsCheckedEveryMinute: one that a wrong clock has signed cuts the node off from the moment that the clock is corrected.
func TestACertificateIsCheckedEveryMinute(t *testing.T) {
	now := time.Now()
	if pause := renewIn(&x509.Certificate{NotBefore: now, NotAfter: now.Add(authority.NodeLife)}, now, false); pause != time.Minute {
		t.Errorf("the next check is in %v", pause)
	}
}

// TestImpostorsDoNotStart: without a certificate, with one of another authority, with one that has ended, a node does not get
// into a cluster, and both sides say why.
func TestImpostorsDoNotStart(t *testing.T) {
	dir, at := t.TempDir(), freePorts(t, 3)
	first := []string{"--data-dir", filepath.Join(dir, "n1"), "--cluster-listen", at[0], "--etcd-embed", "--etcd-listen", at[1], "--etcd-peer-listen", at[2]}
	command(t, append([]string{"cluster", "init"}, first...)...)
	p := run(t, dir, append(first, "--metrics-listen", "")...)
	own := filepath.Join(dir, "n1", "cluster", "authority.pem")
	impostor := func(name string, init ...string) []string {
		data := filepath.Join(dir, name)
		command(t, append([]string{"cluster", "init", "--data-dir", data, "--cluster-listen", "127.0.0.1:1"}, init...)...)
		return []string{"--data-dir", data}
	}
	ended := impostor("ended", "--authority", own, "--cluster-tls-lifetime", "1ns")
	for _, c := range []struct {
		what        string
		args        []string
		here, there string
	}{
		{"of another authority", impostor("other"), "certificate signed by unknown authority", "bad certificate"},
		{"that has ended", ended, "expired certificate", "certificate has expired"},
	} {
		from := len(p.stdout.String())
		q := launch(t, dir, append(c.args, "--listen", "127.0.0.1:0", "--management-listen", "", "--metrics-listen", "", "--cluster-listen", "127.0.0.1:0",
			"--etcd-endpoints", "https://"+at[1])...)
		if code := q.ends(); code != 1 || !strings.Contains(q.stderr.String(), c.here) {
			t.Errorf("a certificate %s: exit code %d, says %s", c.what, code, q.stderr.String())
		}
		eventually(t, "the other side says why", func() bool { return strings.Contains(p.stdout.String()[from:], c.there) })
	}
}

// TestAFrontendOutlivesTheMemberOfEtcdThatItJoinedBy: it starts again while that one is down.
func TestAFrontendOutlivesTheMemberOfEtcdThatItJoinedBy(t *testing.T) {
	c := &trio{t: t, dir: t.TempDir(), nodes: make([]*process, 3)}
	c.hold(4)
	data := filepath.Join(c.dir, "front")
	front := []string{"--node-name", "front", "--data-dir", data, "--cluster-listen", c.ports[3*portsOfNode]}
	for i := range c.nodes {
		c.join(i)
		c.begin(i)
		if c.nodes[i].ready(); i == 0 {
			token := strings.TrimSpace(command(t, "cluster", "token", "--data-dir", filepath.Join(c.dir, "n1")))
			command(t, append([]string{"cluster", "join", token, c.ports[1]}, front...)...)
		}
	}
	front = append(front, "--role", "frontend", "--metrics-listen", "")
	p := run(t, c.dir, front...)
	within(t, clusterPatience, "it knows all members", func() bool {
		joined, err := authority.Dir(filepath.Join(data, "cluster")).Joined()
		return err == nil && len(joined.Endpoints) == len(c.nodes)
	})
	p.stop()
	c.nodes[0].kill()
	run(t, c.dir, front...)
}

// TestANodeDoesNotBecomeAMemberOfAnExternalEtcd, which would lose its majority with it.
func TestANodeDoesNotBecomeAMemberOfAnExternalEtcd(t *testing.T) {
	t.Setenv("RABBITMQ_ERLANG_COOKIE", runbookCookie)
	c := &trio{t: t, dir: t.TempDir(), nodes: make([]*process, 2)}
	c.hold(2)
	c.begin(1)
	c.flags = []string{"--etcd-endpoints", usualEtcd(t)}
	c.join(0)
	c.begin(0)
	c.nodes[0].ready()
	c.nodes[1].ready()
	c.expect(1, "join_cluster "+c.ports[1], 69, "without etcd_embed")
	c.nodes[1].stop()
	c.keep(0, "q")
	c.flags = []string{}
	c.begin(1)
	c.nodes[1].ready()
	c.has(1, "q")
}
