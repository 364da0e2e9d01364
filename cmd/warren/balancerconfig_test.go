//go:build linux

package main

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
)

// takenByHAProxy fails the test if the real program does not take a configuration, or warns of something. Without the program nothing is known.
func takenByHAProxy(t *testing.T, text string) {
	t.Helper()
	if _, err := exec.LookPath("haproxy"); err != nil {
		return
	}
	file := filepath.Join(t.TempDir(), "haproxy.cfg")
	if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	if out, err := exec.Command("haproxy", "-c", "-f", file).CombinedOutput(); err != nil || strings.Contains(string(out), "WARNING") {
		t.Errorf("%v: %s\n%s", err, out, text)
	}
}

// TestBalancerConfig: what warren lb config prints is taken by the real programs, and says what is wrong with what it is told.
func TestBalancerConfig(t *testing.T) {
	p := run(t, t.TempDir(), "--node-name", "rabbit@tester")
	url := "http://guest:guest@" + p.api()
	config := func(args ...string) (string, int) {
		c := exec.Command(binary, append([]string{"lb", "config", "--url", url}, args...)...)
		out, _ := c.CombinedOutput() // ProcessState has what there is to know
		return string(out), c.ProcessState.ExitCode()
	}
	for args, want := range map[string]string{
		"haproxy":                                   "server rabbit-tester " + p.addr,
		"haproxy --proxy-protocol":                  "check-send-proxy",
		"haproxy --zone nowhere":                    "no running node is in the zone",
		"haproxy --watch":                           "which file?",
		"nginx":                                     "there are configurations for haproxy and for keepalived",
		"keepalived":                                "which addresses shall move?",
		"keepalived --address 10.0.0.1":             "with the length of its network",
		"keepalived --address 10.0.0.1/24":          "priority 150",
		"keepalived --address ::1/64 --number 2":    "priority 100",
		"keepalived --address ::1/64 --number many": "this one is 1 or 2",
	} {
		text, code := config(strings.Fields(args)...)
		if !strings.Contains(text, want) || (code == 0) != strings.HasPrefix(text, "# ") {
			t.Errorf("%s: exit code %d: %s", args, code, text)
		}
		if code == 0 && strings.HasPrefix(args, "haproxy") {
			takenByHAProxy(t, text)
		}
	}
}

// shownCluster is the HTTP API of a cluster, as far as balancers are concerned.
type shownCluster struct {
	*httptest.Server
	nodes atomic.Value // what it says of its nodes
	asked atomic.Int64 // how often it was asked for them
}

// Nodes as the HTTP API shows them.
const (
	nodeA = `{"name":"n1","zone":"a","running":true,"cluster_address":"10.0.0.1:25672"}`
	nodeB = `{"name":"n2","zone":"b","running":true,"cluster_address":"10.0.0.2:25672"}`
	downB = `{"name":"n2","zone":"b","running":false,"cluster_address":"10.0.0.2:25672"}`
	nodeC = `{"name":"n3","zone":"c","running":true,"cluster_address":"10.0.0.3:25672"}`
)

func showCluster(t *testing.T, nodes ...string) *shownCluster {
	t.Helper()
	var listeners []string
	for n := range 3 {
		for protocol, port := range map[string]int{"amqp": 5672, "amqp/ssl": 5671, "http": 15672} {
			listeners = append(listeners, fmt.Sprintf(`{"node":"n%d","protocol":%q,"ip_address":"::","port":%d}`, n+1, protocol, port))
		}
	}
	c := &shownCluster{}
	c.show(nodes...)
	c.Server = httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		said := `{"cluster_name":"shown","listeners":[` + strings.Join(listeners, ",") + "]}"
		if strings.HasSuffix(r.URL.Path, "/nodes") {
			said = c.nodes.Load().(string)
			c.asked.Add(1)
		}
		_, _ = io.WriteString(w, said) // whoever asked may be gone
	}))
	t.Cleanup(c.Close)
	return c
}

func (c *shownCluster) show(nodes ...string) { c.nodes.Store("[" + strings.Join(nodes, ",") + "]") }

// TestBalancerConfigOfACluster: nodes of the preferred zone come first, TLS ends where it is to, and HAProxy takes all of it.
func TestBalancerConfigOfACluster(t *testing.T) {
	c, s := showCluster(t, nodeA, nodeB, nodeC), newSigner(t)
	s.server()
	certificate, err := os.ReadFile(s.file("server.pem"))
	s.must(err)
	key, err := os.ReadFile(s.file("server.key"))
	s.must(err)
	pem := s.file("balancer.pem") // HAProxy wants both in one file
	s.must(os.WriteFile(pem, append(certificate, key...), 0o600))
	for args, want := range map[string][]string{
		"":                            {"listen amqps\n    bind :5671\n", "server n2 10.0.0.2:5671 no-check track amqp/n2\n", "server n3 10.0.0.3:15672\n"},
		"--zone b":                    {"server n1 10.0.0.1:5672 backup\n", "server n2 10.0.0.2:5672\n", "server n3 10.0.0.3:5672 backup\n", "option allbackups"},
		"--certificate " + pem:        {"bind :5671 ssl crt " + pem + "\n", "server n2 10.0.0.2:5672 no-check track amqp/n2\n"},
		"--proxy-protocol":            {"send-proxy-v2"},
		"--ipv6 --certificate " + pem: {"bind :5672\n    bind :::5672 v6only\n", "bind :::5671 v6only ssl crt " + pem + "\n"},
	} {
		out, err := exec.Command(binary, append([]string{"lb", "config", "haproxy", "--url", c.URL}, strings.Fields(args)...)...).Output()
		if err != nil {
			t.Errorf("%s: %v: %s", args, err, out)
		}
		for _, line := range want {
			if !strings.Contains(string(out), line) {
				t.Errorf("%s: no %q in %s", args, line, out)
			}
		}
		takenByHAProxy(t, string(out))
	}
}

// TestABalancerConfigIsKeptCurrent: nodes that join and that are forgotten change it, and HAProxy is told each time. A node that is down stays.
func TestABalancerConfigIsKeptCurrent(t *testing.T) {
	c := showCluster(t, nodeA, nodeB)
	dir := t.TempDir()
	file, reloads := filepath.Join(dir, "haproxy.cfg"), filepath.Join(dir, "reloads")
	reload := "grep -c 'server n.*:5672$' " + file + " | tee -a " + reloads + " | grep -v 1" // it fails for a single node
	launchCommand(t, dir, []string{binary, "lb", "config", "haproxy", "--url", c.URL, "--file", file, "--watch", "--reload", reload})
	told := func() string {
		text, _ := os.ReadFile(reloads) // it is not there before the first time
		return string(text)
	}
	eventually(t, "HAProxy is told of two nodes", func() bool { return told() == "2\n" })
	c.show(nodeA, downB)
	looks := c.asked.Load()
	eventually(t, "the cluster is looked at twice", func() bool { return c.asked.Load() >= looks+2 })
	c.show(nodeA, downB, nodeC)
	eventually(t, "HAProxy is told of three", func() bool { return told() == "2\n3\n" })
	c.show(nodeA, nodeC)
	eventually(t, "HAProxy is told of two again", func() bool { return told() == "2\n3\n2\n" })
	c.show(nodeA)
	eventually(t, "a reload fails", func() bool { return strings.HasSuffix(told(), "1\n") })
	c.show(nodeA, nodeC)
	eventually(t, "the file has what HAProxy was last told", func() bool { return strings.HasSuffix(told(), "1\n2\n") })
}
