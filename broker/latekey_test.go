package broker_test

import (
	"bytes"
	"context"
	"errors"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/rs/zerolog"

	"github.com/warrenmq/warren/broker"
	"github.com/warrenmq/warren/broker/sealing"
	"github.com/warrenmq/warren/broker/topology"
	"github.com/warrenmq/warren/protocol"
)

// logsTo has a broker write its log to lines.
func logsTo(log *lines) func(*broker.Config) {
	return func(c *broker.Config) {
		logger := zerolog.New(log).Level(zerolog.InfoLevel)
		c.Logger = &logger
	}
}

// putKeys gives a vhost other keys, and gives back those that it had.
func putKeys(t *testing.T, b *broker.Broker, vhost string, keys []topology.VHostKey) (before []topology.VHostKey) {
	t.Helper()
	before = b.Editor().Catalog().VHost(vhost).Keys
	if err := b.Editor().ReplaceVHostKeys(context.Background(), vhost, func([]topology.VHostKey) []topology.VHostKey { return keys }); err != nil {
		t.Fatal(err)
	}
	return before
}

// TestALateKeyLosesNothing, also for those who acknowledge nothing: the messages stay until the node has their key.
func TestALateKeyLosesNothing(t *testing.T) {
	b := start(t, encrypted, logsTo(&lines{}))
	if err := b.Editor().RenewVHostKey(context.Background(), "/"); err != nil {
		t.Fatal(err)
	}
	c := connect(t, b)
	c.channel(1)
	names := []string{"get", "consume", "export"}
	for _, name := range names {
		c.queue(1, protocol.QueueDeclare{Queue: name, Durable: true})
		c.publish(1, message{key: name, body: "one"})
		c.publish(1, message{key: name, body: "two"})
		c.count(1, name)
	}
	all := putKeys(t, b, "/", b.Editor().Catalog().VHost("/").Keys[:1])
	getter, consumer := connect(t, b), connect(t, b)
	getter.channel(1)
	consumer.channel(1)
	getter.send(1, &protocol.BasicGet{Queue: "get", NoAck: true})
	consumer.send(1, &protocol.BasicConsume{Queue: "consume", NoAck: true})
	if status, said := ask(t, b, "GET", "/queues/%2F/export/messages/export", ""); status < 500 {
		t.Errorf("an export leaves messages out: %d %s", status, said)
	}
	expect[*protocol.BasicConsumeOk](consumer, 1)
	expect[*protocol.BasicCancel](consumer, 1)
	expect[*protocol.ChannelClose](getter, 1)
	putKeys(t, b, "/", all)
	for _, name := range names {
		eventually(t, "both are back in "+name, func() bool { ready, _ := c.count(1, name); return ready == 2 })
		for _, want := range []string{"one", "two"} {
			if _, got, _ := c.get(1, name, true); got != want {
				t.Errorf("%s gives %q, want %q", name, got, want)
			}
		}
		eventually(t, "nothing is left of "+name, func() bool {
			_, said := ask(t, b, "GET", "/queues/%2F/"+name, "")
			return strings.Contains(said, `"messages":0,`)
		})
	}
}

// TestAReplacedMasterKeyIsSaid while the vhost is still open, and its messages can be saved.
func TestAReplacedMasterKeyIsSaid(t *testing.T) {
	var octet atomic.Int32
	master, err := sealing.NewMaster(context.Background(), "this test", func(context.Context) ([]byte, error) {
		return bytes.Repeat([]byte{byte(octet.Add(1))}, 32), nil
	})
	if err != nil {
		t.Fatal(err)
	}
	var log lines
	var config broker.Config
	b := start(t, logsTo(&log), func(c *broker.Config) { c.Encryption = broker.Encryption{Service: master, Always: true}; config = *c })
	connect(t, b)
	if err := master.Reload(context.Background()); err != nil {
		t.Fatal(err)
	}
	if err := b.Reload(config); err != nil {
		t.Fatal(err)
	}
	eventually(t, "the log says so", func() bool { return strings.Contains(log.String(), sealing.ErrLost.Error()) })
	doctorSays := func(want bool) func() bool {
		return func() bool {
			_, said := ask(t, b, "GET", "/warren/doctor", "")
			return strings.Contains(said, "cannot be opened after a restart") == want
		}
	}
	eventually(t, "the doctor says so", doctorSays(true))
	connect(t, b)
	octet.Store(0)
	if err := errors.Join(master.Reload(context.Background()), b.Reload(config)); err != nil {
		t.Fatal(err)
	}
	eventually(t, "the doctor knows that the key is back", doctorSays(false))
}

// TestQueuesOfAClosedVHostAreNotUnused: nobody could use them. Those of other vhosts expire meanwhile.
func TestQueuesOfAClosedVHostAreNotUnused(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var log lines
		k := &keeper{}
		b := start(t, encrypted, logsTo(&log), func(c *broker.Config) {
			k.Service, c.NoClients = c.Encryption.Service, true
			c.Encryption = broker.Encryption{Service: k}
		})
		k.away.Store(true)
		if _, err := b.Editor().PutVHost(t.Context(), "v", func(r *topology.VHostRecord) { r.Encrypt = new(true) }); err != nil {
			t.Fatal(err)
		}
		left := func(vhost string) bool { return b.Editor().Catalog().VHost(vhost).Queue("q") != nil }
		for _, vhost := range []string{"/", "v"} {
			d := topology.QueueDeclaration{VHost: vhost, Name: "q", Durable: true, Arguments: protocol.AppendField(nil, "x-expires", int64(60_000))}
			if _, err := b.Editor().DeclareQueue(t.Context(), d, topology.Unlimited("test"), func(error) {}); err != nil {
				t.Fatal(err)
			}
		}
		time.Sleep(10 * time.Minute)
		if !left("v") || left("/") {
			t.Fatalf("the queue of the closed vhost is left: %v, the other: %v", left("v"), left("/"))
		}
		k.away.Store(false)
		time.Sleep(2 * time.Minute)
		if left("v") {
			t.Error("the queue does not expire when its vhost is open again")
		}
	})
}
