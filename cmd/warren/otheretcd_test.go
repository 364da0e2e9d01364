package main

import (
	"context"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	amqp "github.com/rabbitmq/amqp091-go"
	"github.com/rs/zerolog"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/warrenmq/warren/cluster/etcdmeta"
)

// nodeWithEtcd is a cluster of one node, and an etcd outside that a test exchanges.
type nodeWithEtcd struct {
	t    *testing.T
	dir  string
	at   []string // of the node's clients; of etcd; of etcd while it is hidden from the node; of its peers
	etcd *etcdmeta.Embedded
	*process
}

func newNodeWithEtcd(t *testing.T) *nodeWithEtcd {
	t.Helper()
	n := &nodeWithEtcd{t: t, dir: t.TempDir(), at: freePorts(t, 4)}
	n.serve("etcd", n.at[1])
	t.Cleanup(func() { n.etcd.Close() })
	return n
}

// serve has etcd run on a directory, in place of the one before.
func (n *nodeWithEtcd) serve(dir, address string) {
	n.t.Helper()
	if n.etcd != nil {
		n.etcd.Close()
	}
	var err error
	n.etcd, err = etcdmeta.Embed(context.Background(), etcdmeta.EmbedOptions{
		Name: "one", Dir: filepath.Join(n.dir, dir), ClientURL: "http://" + address, PeerURL: "http://" + n.at[3], Logger: zerolog.Nop(),
	})
	if err != nil {
		n.t.Fatal(err)
	}
}

// snapshot stops the node, and copies etcd's directory.
func (n *nodeWithEtcd) snapshot(to string) {
	n.t.Helper()
	n.stop()
	n.etcd.Close()
	n.etcd = nil
	if err := os.CopyFS(filepath.Join(n.dir, to), os.DirFS(filepath.Join(n.dir, "etcd"))); err != nil {
		n.t.Fatal(err)
	}
	n.serve("etcd", n.at[1])
}

func (n *nodeWithEtcd) client(address string) *clientv3.Client {
	n.t.Helper()
	client, err := etcdmeta.Dial(clientv3.Config{Endpoints: []string{"http://" + address}})
	if err != nil {
		n.t.Fatal(err)
	}
	n.t.Cleanup(func() { _ = client.Close() })
	return client
}

// bump does to a snapshot what etcdutl's --bump-revision and --mark-compacted do.
func (n *nodeWithEtcd) bump(dir string) {
	n.t.Helper()
	n.serve(dir, n.at[2])
	client, revision := n.client(n.at[2]), int64(0)
	for range 100 {
		put, err := client.Put(n.t.Context(), "elsewhere", "")
		if err != nil {
			n.t.Fatal(err)
		}
		revision = put.Header.Revision
	}
	if _, err := client.Compact(n.t.Context(), revision); err != nil {
		n.t.Fatal(err)
	}
}

func (n *nodeWithEtcd) launchAlone(args ...string) {
	n.t.Helper()
	n.process = launch(n.t, n.dir, append([]string{
		"--data-dir", filepath.Join(n.dir, "n1"), "--listen", n.at[0], "--management-listen", "", "--metrics-listen", "", "--node-name", "n1",
	}, args...)...)
	n.addr = n.at[0]
}

func (n *nodeWithEtcd) launch(args ...string) {
	n.t.Helper()
	n.launchAlone(append([]string{"--cluster-listen", "127.0.0.1:0", "--cluster-lease", "3s", "--etcd-endpoints", "http://" + n.at[1]}, args...)...)
}

// fill declares a queue, and has a message with its name confirmed.
func (n *nodeWithEtcd) fill(name string, args amqp.Table) {
	n.t.Helper()
	ch := n.channel()
	if _, err := ch.QueueDeclare(name, true, false, false, false, args); err != nil {
		n.t.Fatal(err)
	}
	publish(n.t, ch, name, name)
}

func (n *nodeWithEtcd) has(name string) {
	n.t.Helper()
	if got := drain(n.t, n.process, name); !slices.Equal(got, []string{name}) {
		n.t.Errorf("%s has %q", name, got)
	}
}

// TestANodeRefusesAnEtcdThatDoesNotKnowIt: that names none of its queues, and they would count as deleted. With the right one all is there.
func TestANodeRefusesAnEtcdThatDoesNotKnowIt(t *testing.T) {
	empty := func(n *nodeWithEtcd) { n.serve("empty", n.at[1]); n.launch() }
	for name, c := range map[string]struct {
		wasAlone, running bool
		mishap            func(*nodeWithEtcd)
	}{
		"another prefix":          {mishap: func(n *nodeWithEtcd) { n.launch("--etcd-prefix", "/typo/") }},
		"an empty etcd":           {wasAlone: true, mishap: empty},
		"as the release left it":  {mishap: func(n *nodeWithEtcd) { remove(n.t, filepath.Join(n.dir, "n1"), "etcd-revision"); empty(n) }},
		"exchanged while it runs": {running: true, mishap: func(n *nodeWithEtcd) { n.serve("empty", n.at[1]) }},
		"emptied while it runs": {running: true, mishap: func(n *nodeWithEtcd) {
			if _, err := n.client(n.at[1]).Delete(n.t.Context(), "/", clientv3.WithPrefix()); err != nil {
				n.t.Fatal(err)
			}
		}},
	} {
		t.Run(name, func(t *testing.T) {
			if c.running && testing.Short() {
				t.Skip("long")
			}
			n := newNodeWithEtcd(t)
			if c.wasAlone { // its directory keeps the metadata of that time
				n.launchAlone()
				n.ready()
				n.stop()
			}
			n.launch()
			n.ready()
			n.fill("q", nil)
			n.snapshot("right")
			if c.running {
				n.launch()
				n.ready()
			}
			c.mishap(n)
			within(t, clusterPatience, "the node says why it ends", func() bool { return strings.Contains(n.stderr.String(), "has never heard of this node") })
			if code := n.ends(); code != 1 {
				t.Errorf("exit code %d", code)
			}
			n.serve("right", n.at[1])
			n.launch()
			n.ready()
			n.has("q")
		})
	}
}

// TestQueuesThatARestoredEtcdLacks leave their messages in a copy. All others go on, and new queues can be had.
func TestQueuesThatARestoredEtcdLacks(t *testing.T) {
	for name, c := range map[string]struct{ running, bumped, garbled bool }{
		"the noted revision is damaged": {garbled: true},

		"stopped": {}, "stopped, bumped": {bumped: true}, "running": {running: true}, "running, bumped": {running: true, bumped: true},
	} {
		t.Run(name, func(t *testing.T) {
			if c.running && testing.Short() {
				t.Skip("long")
			}
			n := newNodeWithEtcd(t)
			n.launch()
			n.ready()
			n.fill("early", nil)
			n.snapshot("old")
			n.launch()
			n.ready()
			five := amqp.Table{"x-queue-type": "quorum", "x-quorum-initial-group-size": 5} // in a group that the snapshot does not know
			n.fill("late", nil)
			n.fill("apart", five)
			n.stop()
			if c.running {
				n.launch()
				n.ready()
			}
			if c.garbled {
				if err := os.WriteFile(filepath.Join(n.dir, "n1", "etcd-revision"), []byte{0, 0, 0}, 0o600); err != nil {
					t.Fatal(err)
				}
			}
			if c.bumped {
				n.bump("old")
			}
			n.serve("old", n.at[1])
			if !c.running {
				n.launch()
			}
			within(t, clusterPatience, "the node serves, and says where the messages are", func() bool {
				_, after, _ := strings.Cut(n.stdout.String(), "before-etcd-restore-")
				return strings.Contains(after, "Server startup complete")
			})
			n.has("early")
			n.fill("apart", five)
			n.has("apart")
			n.stop()
			n.launch() // which makes no further copy
			n.ready()
			if got := keptAtRestore(t, filepath.Join(n.dir, "n1")); !slices.Equal(got, []string{"apart", "early", "late"}) {
				t.Errorf("the copy has messages of %q", got)
			}
		})
	}
}

// keptAtRestore gives the queue of each message in the one copy that a data directory has.
func keptAtRestore(t *testing.T, dir string) (queues []string) {
	t.Helper()
	kept, err := filepath.Glob(filepath.Join(dir, "before-etcd-restore-*"))
	if err != nil || len(kept) != 1 {
		t.Fatalf("copies: %q, %v", kept, err)
	}
	lines, said, code := export(t, kept[0])
	if code != 0 {
		t.Errorf("exit code %d: %s", code, said)
	}
	for i := range lines {
		queues = append(queues, lines[i].Queue)
	}
	slices.Sort(queues)
	return queues
}

// TestAFrontendThatHasMetAnEmptyEtcd got a number there which in the restored one is another node's. It does not pass for that node.
func TestAFrontendThatHasMetAnEmptyEtcd(t *testing.T) {
	if testing.Short() {
		t.Skip("long")
	}
	n := newNodeWithEtcd(t)
	n.launch()
	n.ready()
	n.fill("q", nil)
	n.snapshot("right")
	n.serve("empty", n.at[1])
	front := &nodeWithEtcd{t: t, dir: t.TempDir(), at: append(freePorts(t, 1), n.at[1])}
	front.launch("--role", "frontend", "--node-name", "front")
	eventually(t, "it has joined", func() bool {
		_, err := os.Stat(filepath.Join(front.dir, "n1", "etcd-revision"))
		return err == nil
	})
	n.serve("right", n.at[1])
	n.launch()
	n.ready()
	within(t, clusterPatience, "it starts again, and serves", func() bool {
		_, after, _ := strings.Cut(front.stdout.String(), "etcd was set back")
		return strings.Contains(after, "Server startup complete")
	})
	front.has("q")
}

// TestAFlippedBitInAMemberOfEtcd gives a queue another number there. Its node would delete the queue everywhere as soon as it led it.
// It does not start, and comes back the way that it names.
func TestAFlippedBitInAMemberOfEtcd(t *testing.T) {
	if testing.Short() {
		t.Skip("long")
	}
	r := joined(t)
	r.must(2, "join_cluster "+r.address(0))
	r.healthy(0, 3)
	r.nodes[2].stop()
	file := filepath.Join(r.dir, "n3", "etcd", "member", "snap", "db")
	data, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	for _, at := range regexp.MustCompile(`(\d),"type":"quorum"`).FindAllSubmatchIndex(data, -1) { // old pages have it too
		data[at[2]] ^= 1
	}
	if err := os.WriteFile(file, data, 0o600); err != nil {
		t.Fatal(err)
	}
	r.begin(2)
	if code, said := r.nodes[2].ends(), r.nodes[2].stderr.String(); code != 1 || !strings.Contains(said, "forget_cluster_node n3") {
		t.Fatalf("exit code %d: %s", code, said)
	}
	r.must(0, "forget_cluster_node n3")
	r.begin(2)
	r.nodes[2].says("run rabbitmqctl reset")
	r.must(2, "reset", "join_cluster "+r.address(0), "start_app")
	r.healthy(0, 3)
	r.has(2, "q")
}

// TestANodeBeginsNoSecondEtcd when the directory of its member is missing: that one would pass for the first, and spoil the other members.
func TestANodeBeginsNoSecondEtcd(t *testing.T) {
	n := &nodeWithEtcd{t: t, dir: t.TempDir(), at: freePorts(t, 3)}
	launch := func() {
		n.launchAlone("--cluster-listen", "127.0.0.1:0", "--etcd-embed", "--etcd-listen", n.at[1], "--etcd-peer-listen", n.at[2])
	}
	launch()
	n.ready()
	n.fill("q", nil)
	n.stop()
	dir, away := filepath.Join(n.dir, "n1", "etcd"), filepath.Join(n.dir, "away")
	if err := os.Rename(dir, away); err != nil {
		t.Fatal(err)
	}
	launch()
	if code, said := n.ends(), n.stderr.String(); code != 1 || !strings.Contains(said, dir+" has no data") {
		t.Errorf("exit code %d: %s", code, said)
	}
	if err := os.Rename(away, dir); err != nil { // nothing was made in its place
		t.Fatal(err)
	}
	launch()
	n.ready()
	n.has("q")
}
