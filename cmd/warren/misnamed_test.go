package main

import (
	"path/filepath"
	"slices"
	"strings"
	"testing"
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
