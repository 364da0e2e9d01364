package broker_test

import (
	"bytes"
	"context"
	"strings"
	"sync/atomic"
	"testing"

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
	connect(t, b)
}
