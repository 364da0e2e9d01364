package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	amqp "github.com/rabbitmq/amqp091-go"
	"github.com/rs/zerolog"

	"github.com/warrenmq/warren/cluster/etcdmeta"
)

// TestEtcdIsAwayAndComesBackOlder: while it is away a declaration costs its channel alone; when it is back as it was a while ago, the node
// begins again with that.
func TestEtcdIsAwayAndComesBackOlder(t *testing.T) {
	if testing.Short() {
		t.Skip("long")
	}
	at, dir := freePorts(t, 3), t.TempDir()
	o := etcdmeta.EmbedOptions{Name: "one", Dir: filepath.Join(dir, "etcd"), ClientURL: "http://" + at[0], PeerURL: "http://" + at[1], Logger: zerolog.Nop()}
	start := func() *etcdmeta.Embedded {
		t.Helper()
		server, err := etcdmeta.Embed(context.Background(), o)
		if err != nil {
			t.Fatal(err)
		}
		return server
	}
	server := start()
	defer func() { server.Close() }()
	p := run(t, dir, "--node-name", "n1", "--data-dir", filepath.Join(dir, "n1"), "--metrics-listen", "", "--cluster-insecure",
		"--cluster-listen", "127.0.0.1:0", "--cluster-lease", "3s", "--etcd-endpoints", o.ClientURL, "--listen", at[2])
	p.addr = at[2]
	conn := p.dial()
	open := func() *amqp.Channel {
		t.Helper()
		ch, err := conn.Channel()
		if err != nil {
			t.Fatal(err)
		}
		return ch
	}
	declare := func(ch *amqp.Channel, name string) error {
		_, err := ch.QueueDeclare(name, true, false, false, false, nil)
		return err
	}
	if err := declare(open(), "kept"); err != nil {
		t.Fatal(err)
	}
	publish(t, open(), "kept", "message")
	server.Close()
	copied := filepath.Join(dir, "copy")
	if err := os.CopyFS(copied, os.DirFS(o.Dir)); err != nil {
		t.Fatal(err)
	}
	var refusal *amqp.Error
	if err := declare(open(), "in vain"); !errors.As(err, &refusal) || refusal.Code != amqp.ResourceLocked {
		t.Errorf("without etcd: %v", err)
	}
	write(t, dir, "definitions.json", `{"vhosts": [{"name": "in vain"}]}`)
	for _, line := range []string{`set_policy p ^x {"max-length":1}`, "import_definitions " + filepath.Join(dir, "definitions.json")} {
		(&trio{t: t, dir: dir}).expect(0, line, 69, "the metadata store cannot take changes") // not 65: nothing is wrong with the data
	}
	publish(t, open(), "kept", "another") // over the same connection
	server = start()
	within(t, clusterPatience, "declarations go on", func() bool { return declare(open(), "later0") == nil })
	for i := range 10 {
		if err := declare(open(), fmt.Sprint("later", i)); err != nil {
			t.Fatal(err)
		}
	}
	server.Close()
	o.Dir = copied
	server = start()
	within(t, clusterPatience, "the node begins again", func() bool {
		return strings.Count(p.stdout.String(), "Server startup complete") == 2
	})
	if !strings.Contains(p.stdout.String(), "etcd was set back") {
		t.Error("nothing says why")
	}
	if err := declare(p.channel(), "new"); err != nil {
		t.Error(err)
	}
	if got := drain(t, p, "kept"); len(got) != 2 {
		t.Errorf("there are %q", got)
	}
}
