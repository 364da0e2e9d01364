package main

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/warrenmq/warren/broker/settings"
	"github.com/warrenmq/warren/cluster/authority"
)

// TestTheHostInAClusterCertificate: a node that others would refuse does not join, and one that listens on the name in its certificate serves.
func TestTheHostInAClusterCertificate(t *testing.T) {
	dir, at := t.TempDir(), freePorts(t, 4)
	first := []string{
		"--node-name", "n1", "--data-dir", filepath.Join(dir, "n1"), "--cluster-listen", "127.0.0.1:0",
		"--etcd-embed", "--etcd-listen", at[0], "--etcd-peer-listen", at[1],
	}
	command(t, append([]string{"cluster", "init"}, first...)...)
	run(t, dir, first...)
	command(t, "cluster", "init", "--data-dir", filepath.Join(dir, "named"), "--cluster-listen", "localhost:1",
		"--authority", filepath.Join(dir, "n1", "cluster", "authority.pem"))
	certified := strings.Fields("--node-name n2 --cluster-tls-cacertfile n1/cluster/ca.pem " +
		"--cluster-tls-certfile named/cluster/node.pem --cluster-tls-keyfile named/cluster/node.pem")
	second := []string{"--data-dir", "n2", "--etcd-endpoints", "https://" + at[0]}
	for setting, flags := range map[string][]string{
		"cluster_address": second,
		"etcd_address":    {"--data-dir", "own", "--etcd-embed", "--etcd-listen", at[2], "--etcd-peer-listen", at[3]},
	} {
		t.Run(setting, func(t *testing.T) {
			p := launch(t, dir, slices.Concat(certified, flags, []string{"--listen", "127.0.0.1:0", "--cluster-listen", "127.0.0.1:0"})...)
			code, said := p.ends(), p.stderr.String()
			for _, want := range []string{"is not for its address 127.0.0.1:", "[localhost]", setting} {
				if code != 1 || !strings.Contains(said, want) {
					t.Errorf("exit code %d, said %q, want %q", code, said, want)
				}
			}
		})
	}
	ch := run(t, dir, slices.Concat(certified, second, []string{"--cluster-listen", "localhost:0"})...).channel()
	declared(t, ch, "q", nil)
	publish(t, ch, "q", "confirmed")
}

// TestARenewalNamesAllHostsOfTheNode, or the old certificate stays: the embedded etcd shows it too.
func TestARenewalNamesAllHostsOfTheNode(t *testing.T) {
	dir, hosts := authority.Dir(t.TempDir()), []string{"node.test", "client.test", "peer.test"}
	a, err := dir.Create(time.Now())
	if err != nil {
		t.Fatal(err)
	}
	issue := func(names []string) {
		_ = os.Remove(dir.NodeFile()) // one that has the names would stay
		if _, err := dir.Issue(a, authority.Names{DNS: names}, time.Now(), time.Hour); err != nil {
			t.Fatal(err)
		}
	}
	v, err := settings.Load(settings.Sources{Flags: map[string]string{
		"cluster_tls.cacertfile": dir.CAFile(), "cluster_tls.certfile": dir.NodeFile(), "cluster_tls.keyfile": dir.NodeFile(), "etcd_embed": "true",
		"cluster_address": hosts[0] + ":1", "etcd_address": hosts[1] + ":2", "etcd_peer_address": hosts[2] + ":3",
	}})
	if err != nil {
		t.Fatal(err)
	}
	issue(hosts)
	i, _, err := clusterIdentity(v)
	if err != nil {
		t.Fatal(err)
	}
	for n, host := range hosts {
		if issue(slices.Delete(slices.Clone(hosts), n, n+1)); i.Certificate().Leaf.VerifyHostname(host) != nil {
			t.Errorf("a certificate without %s is taken", host)
		}
	}
	if issue(append(hosts, "new.test")); i.Certificate().Leaf.VerifyHostname("new.test") != nil {
		t.Error("a certificate with all hosts is not taken")
	}
}
