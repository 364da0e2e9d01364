package clustered

import (
	"context"
	"errors"
	"io"
	"net"
	"os"
	"path/filepath"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/rs/zerolog"

	"github.com/warrenmq/warren/cluster/etcdmeta"
	"github.com/warrenmq/warren/cluster/membership"
	"github.com/warrenmq/warren/cluster/raftlog"
	"github.com/warrenmq/warren/store"
	"github.com/warrenmq/warren/store/format"
	"github.com/warrenmq/warren/store/meta"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// startEtcd runs an etcd until the test ends, and gives its endpoints.
func startEtcd(t *testing.T) []string {
	t.Helper()
	return startEtcdWith(t, etcdmeta.EmbedOptions{})
}

func startEtcdWith(t *testing.T, o etcdmeta.EmbedOptions) []string {
	t.Helper()
	o = memberOptions(t, "etcd", o)
	etcd, err := etcdmeta.Embed(t.Context(), o)
	must(t, err)
	t.Cleanup(etcd.Close)
	return []string{o.ClientURL}
}

// memberOptions gives a member of etcd a name, a directory and free ports.
func memberOptions(t *testing.T, name string, o etcdmeta.EmbedOptions) etcdmeta.EmbedOptions {
	t.Helper()
	if !etcdmeta.CanEmbed {
		t.Skip("this build has no etcd")
	}
	client, err := net.Listen("tcp", "127.0.0.1:0")
	must(t, err)
	peer, err := net.Listen("tcp", "127.0.0.1:0")
	must(t, err)
	must(t, errors.Join(client.Close(), peer.Close()))
	o.Name, o.Dir, o.ClientURL, o.PeerURL = name, t.TempDir(), "http://"+client.Addr().String(), "http://"+peer.Addr().String()
	return o
}

// directory is a data directory of the newest format. beforeJoin is called between adopt and join.
type directory struct {
	Directory
	beforeJoin func()
}

func (directory) Format() format.Version { return format.Newest }
func (directory) Mark() uint64           { return 1 }
func (d directory) KeepLife() error      { d.beforeJoin(); return nil }

// starting is a node that has read etcd, and has not joined yet. local are its metadata from when it was alone.
func starting(t *testing.T, etcd []string, name string, local ...meta.KV) *Node {
	t.Helper()
	n := unopened(t, etcd, name, local...)
	must(t, n.openEtcd(t.Context()))
	return n
}

// unopened is starting before it has connected to etcd.
func unopened(t *testing.T, etcd []string, name string, local ...meta.KV) *Node {
	t.Helper()
	disk, err := store.Open("data", store.Options{FS: vfs.NewMem()})
	must(t, err)
	n := newNode(Options{
		Dir: t.TempDir(), Name: name, Endpoints: etcd, Prefix: "/warren/", Local: meta.NewMemory(local, 1), Logs: raftlog.Options{Store: disk},
		Directory: directory{beforeJoin: func() {}},
	})
	t.Cleanup(func() { must(t, errors.Join(n.Close(), disk.Close())) })
	return n
}

// TestABrokerWithDataIsTheFirstNodeOrNone: its groups know it as node 1. An empty node that starts with it may take that number while the
// metadata are copied.
func TestABrokerWithDataIsTheFirstNodeOrNone(t *testing.T) {
	etcd := startEtcd(t)
	n, empty := starting(t, etcd, "full", meta.KV{Key: "a", Value: []byte("1"), Revision: 1}), starting(t, etcd, "empty")
	n.Directory = directory{beforeJoin: func() {
		_, err := empty.join(t.Context(), membership.Node{UUID: "other", Name: empty.Name})
		must(t, err)
	}}
	uuid, err := n.identify(t.Context())
	must(t, err)
	if err := n.register(t.Context(), uuid); !errors.Is(err, errNotFirst) {
		t.Errorf("it is node %d: %v", n.Self.ID, err)
	}
	if err := CheckAlone(n.Dir); err != nil {
		t.Errorf("it does not start alone as before: %v", err)
	}
}

// TestABrokerWithDataBeginsACluster, and comes back to it when it has more nodes.
func TestABrokerWithDataBeginsACluster(t *testing.T) {
	n := starting(t, startEtcd(t), "full", meta.KV{Key: "a", Value: []byte("1"), Revision: 1})
	for range 2 {
		uuid, err := n.identify(t.Context())
		must(t, err)
		if must(t, n.register(t.Context(), uuid)); n.Self.ID != aloneNode || CheckAlone(n.Dir) == nil {
			t.Fatalf("it is node %d, and starts alone: %v", n.Self.ID, CheckAlone(n.Dir))
		}
		_, err = n.join(t.Context(), membership.Node{UUID: "other", Name: "empty"})
		must(t, err)
	}
}

// TestABrokerWhoseMetadataEtcdRefusesStaysAlone: only a broker that runs can delete the value that is too large.
func TestABrokerWhoseMetadataEtcdRefusesStaysAlone(t *testing.T) {
	small, large := meta.KV{Key: "a", Value: []byte("1"), Revision: 1}, meta.KV{Key: "b", Value: make([]byte, etcdmeta.EmbeddedMaxBytes+1), Revision: 1}
	n := starting(t, startEtcd(t), "full", small, large)
	register := func() error {
		uuid, err := n.identify(t.Context())
		must(t, err)
		return n.register(t.Context(), uuid)
	}
	if register() == nil {
		t.Fatal("etcd has taken the value")
	}
	if err := CheckAlone(n.Dir); err != nil {
		t.Errorf("it starts neither in a cluster nor alone: %v", err)
	}
	n.Local = meta.NewMemory([]meta.KV{small}, 2)
	if must(t, register()); CheckAlone(n.Dir) == nil {
		t.Error("a node of a cluster starts alone")
	}
}

// TestABrokerStartsAloneUntilItsMetadataAreCopied: it may be killed meanwhile.
func TestABrokerStartsAloneUntilItsMetadataAreCopied(t *testing.T) {
	n := starting(t, startEtcd(t), "full", meta.KV{Key: "a", Value: []byte("1"), Revision: 1})
	alone := errors.New("nothing was copied")
	n.Logger = zerolog.New(io.Discard).Hook(zerolog.HookFunc(func(_ *zerolog.Event, _ zerolog.Level, said string) {
		if said == "the metadata was copied to etcd" {
			alone = CheckAlone(n.Dir)
		}
	}))
	uuid, err := n.identify(t.Context())
	must(t, err)
	must(t, n.register(t.Context(), uuid))
	must(t, alone)
}

// TestABrokerThatIsOvertakenWhileItIsDownStaysAlone: its start has ended between the copy and the join. A directory that has been in a
// cluster keeps its identity, even without a witness, as the first release leaves it: its own metadata are outdated.
func TestABrokerThatIsOvertakenWhileItIsDownStaysAlone(t *testing.T) {
	for _, hasJoined := range []bool{false, true} {
		n := starting(t, startEtcd(t), "full", meta.KV{Key: "a", Value: []byte("1"), Revision: 1})
		ctx, kill := context.WithCancel(t.Context())
		if !hasJoined {
			n.Directory = directory{beforeJoin: kill}
		}
		uuid, err := n.identify(ctx)
		must(t, err)
		if err := n.register(ctx, uuid); (err == nil) != hasJoined {
			t.Fatalf("the first start: %v", err)
		}
		kill()
		must(t, os.RemoveAll(filepath.Join(n.Dir, witnessFile)))

		again := starting(t, startEtcd(t), "full")
		again.Dir, again.Local = n.Dir, n.Local
		joined(t, again, membership.Node{Name: "empty"})
		if err := again.register(t.Context(), uuid); !errors.Is(err, errNotFirst) {
			t.Errorf("it is node %d: %v", again.Self.ID, err)
		}
		if err := CheckAlone(n.Dir); errors.Is(err, ErrAlone) != hasJoined || !hasJoined && err != nil {
			t.Errorf("it has joined: %v; a start alone: %v", hasJoined, err)
		}
	}
}
