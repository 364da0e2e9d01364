package main

import (
	"fmt"
	"net/url"
	"path/filepath"
	"strings"
	"testing"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/server/v3/embed"

	"github.com/warrenmq/warren/cluster/etcdmeta"
)

// usualEtcd is an etcd outside as its own defaults have it: 128 operations at a time.
func usualEtcd(t *testing.T) string {
	t.Helper()
	return usualEtcdAt(t, freePorts(t, 2))
}

// usualEtcdAt is usualEtcd with addresses for clients and for other members.
func usualEtcdAt(t *testing.T, at []string, change ...func(*embed.Config)) string {
	t.Helper()
	dir := t.TempDir()
	c := embed.NewConfig()
	c.Dir, c.LogLevel, c.LogOutputs = filepath.Join(dir, "etcd"), "error", []string{filepath.Join(dir, "etcd.log")}
	client, peer := url.URL{Scheme: "http", Host: at[0]}, url.URL{Scheme: "http", Host: at[1]}
	c.ListenClientUrls, c.AdvertiseClientUrls = []url.URL{client}, []url.URL{client}
	c.ListenPeerUrls, c.AdvertisePeerUrls = []url.URL{peer}, []url.URL{peer}
	c.InitialCluster = c.InitialClusterFromName(c.Name)
	for _, f := range change {
		f(c)
	}
	server, err := embed.StartEtcd(c)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(server.Close)
	<-server.Server.ReadyNotify()
	return client.String()
}

// TestAnEtcdThatTakesLittleAtATime: a broker that was alone and has more than that becomes the first node; exclusive queues go with
// their connection, and a queue with its bindings, however many they are.
func TestAnEtcdThatTakesLittleAtATime(t *testing.T) {
	if testing.Short() {
		t.Skip("long")
	}
	const many = 300
	etcd, dir := usualEtcd(t), t.TempDir()
	node := func(name string, more ...string) *process {
		return run(t, dir, append([]string{"--node-name", name, "--data-dir", filepath.Join(dir, name), "--metrics-listen", ""}, more...)...)
	}
	clustered := []string{"--cluster-insecure", "--cluster-listen", "127.0.0.1:0", "--cluster-lease", "3s", "--etcd-endpoints", etcd}
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	alone := node("n1")
	ch := alone.channel()
	for i := range many {
		_, err := ch.QueueDeclare(fmt.Sprint("q", i), true, false, false, false, nil)
		must(err)
	}
	alone.stop()
	a, b := node("n1", clustered...), node("n2", clustered...)
	there := func(name string) bool {
		conn := b.dial()
		defer conn.Close()
		ch, err := conn.Channel()
		must(err)
		_, err = ch.QueueDeclarePassive(name, true, false, false, false, nil)
		return err == nil
	}
	if !there("q0") || !there(fmt.Sprint("q", many-1)) {
		t.Fatal("what it had is not there")
	}
	conn := a.dial()
	ch, err := conn.Channel()
	must(err)
	for i := range many {
		_, err := ch.QueueDeclare(fmt.Sprint("mine", i), false, false, true, false, nil)
		must(err)
		must(ch.QueueBind("q0", fmt.Sprint("k", i), "amq.direct", false, nil))
	}
	must(conn.Close())
	for _, i := range []int{0, many - 1} {
		if name := fmt.Sprint("mine", i); there(name) {
			t.Errorf("%s is there, and its connection is not", name)
		}
	}
	_, err = a.channel().QueueDelete("q0", false, false, false)
	must(err)
	second := b.channel()
	_, err = second.QueueDeclare("q0", true, false, false, false, nil)
	must(err)
	a.stop()
	again := node("n1", clustered...).channel() // which reads it all anew
	for _, ch := range []*amqp.Channel{second, again} {
		returned := ch.NotifyReturn(make(chan amqp.Return, 1))
		for _, i := range []int{0, many - 1} {
			must(ch.Publish("amq.direct", fmt.Sprint("k", i), true, false, amqp.Publishing{}))
			select {
			case <-returned:
			case <-time.After(clusterPatience):
				t.Errorf("a binding of a queue that was deleted, k%d, leads somewhere", i)
			}
		}
	}
}

// TestANodeWaitsForEtcd at its start, says so, and goes on.
func TestANodeWaitsForEtcd(t *testing.T) {
	if testing.Short() {
		t.Skip("long")
	}
	at, dir := freePorts(t, 2), t.TempDir()
	p := launch(t, dir, "--node-name", "n1", "--data-dir", filepath.Join(dir, "n1"), "--metrics-listen", "", "--management-listen", "",
		"--listen", "127.0.0.1:0", "--cluster-insecure", "--cluster-listen", "127.0.0.1:0", "--cluster-lease", "3s", "--etcd-endpoints", "http://"+at[0])
	within(t, clusterPatience, "the node says what it waits for, twice", func() bool {
		return strings.Count(p.stdout.String(), "etcd does not answer: the node waits for it") > 1
	})
	usualEtcdAt(t, at)
	p.ready()
}

// TestTheDoctorSeesThatEtcdIsFull, and before that it soon will be.
func TestTheDoctorSeesThatEtcdIsFull(t *testing.T) {
	url := usualEtcdAt(t, freePorts(t, 2), func(c *embed.Config) {
		c.QuotaBackendBytes, c.BackendBatchLimit = 16<<20, 1 // the database grows with each change, not in leaps
	})
	dir := t.TempDir()
	data := filepath.Join(dir, "n1")
	run(t, dir, "--node-name", "n1", "--data-dir", data, "--metrics-listen", "", "--cluster-insecure", "--cluster-listen", "127.0.0.1:0", "--etcd-endpoints", url)
	doctor := func() string {
		p := launchCommand(t, dir, []string{binary, "doctor"}, "WARREN_DATA_DIR="+data)
		p.ends()
		return p.stdout.String() + p.stderr.String()
	}
	client, err := etcdmeta.Dial(clientv3.Config{Endpoints: []string{url}})
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	fill := func(size int64) { // as another program would, up to that size or until etcd refuses
		for {
			status, err := client.Status(t.Context(), url)
			if err != nil {
				t.Fatal(err)
			}
			if status.DbSize >= size {
				return
			}
			if _, err := client.Put(t.Context(), "other", strings.Repeat("x", 128<<10)); err != nil {
				return
			}
		}
	}
	if fill(10 << 20); strings.Contains(doctor(), "its database") {
		t.Error("the doctor warns at two thirds")
	}
	for _, step := range []struct {
		size int64
		want string
	}{{13 << 20, "MiB of the 16 that it may have"}, {32 << 20, "its database is full, and takes no changes"}} {
		fill(step.size)
		if said := doctor(); !strings.Contains(said, step.want) {
			t.Errorf("no %q in: %s", step.want, said)
		}
	}
}

// TestMoreDefaultUsersThanEtcdTakesAtATime get their permissions in the first vhost, and in one that is made when they exist.
func TestMoreDefaultUsersThanEtcdTakesAtATime(t *testing.T) {
	const many = 150
	c := &trio{t: t, dir: t.TempDir(), nodes: make([]*process, 1)}
	c.hold(1)
	conf := ""
	for i := range many {
		conf += fmt.Sprintf("default_users.brought%d.tags = management\n", i)
	}
	c.flags = []string{"--etcd-endpoints", usualEtcd(t), "--config", write(t, c.dir, "users.conf", conf)}
	c.begin(0)
	c.nodes[0].ready()
	c.must(0, "add_vhost second")
	for _, vhost := range []string{"/", "second"} {
		if got := strings.Count(c.must(0, "list_permissions -p "+vhost), "brought"); got != many {
			t.Errorf("%d users have permissions in %s", got, vhost)
		}
	}
}
