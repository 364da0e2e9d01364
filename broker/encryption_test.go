package broker_test

import (
	"bytes"
	"context"
	"errors"
	"net/http/httptest"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"
	"github.com/rs/zerolog"

	"github.com/warrenmq/warren/broker"
	record "github.com/warrenmq/warren/broker/message"
	"github.com/warrenmq/warren/broker/sealing"
	"github.com/warrenmq/warren/broker/topology"
	"github.com/warrenmq/warren/protocol"
	"github.com/warrenmq/warren/store/format"
	"github.com/warrenmq/warren/store/oplog"
)

// encrypted makes all vhosts encrypted ones. With WARREN_TEST_ENCRYPTED=1 all tests of this package run like that.
func encrypted(c *broker.Config) {
	master, err := sealing.NewMaster(context.Background(), "this test", func(context.Context) ([]byte, error) {
		return bytes.Repeat([]byte("k"), 32), nil
	})
	if err != nil {
		panic(err)
	}
	c.Encryption = broker.Encryption{Service: master, Always: true}
}

var allEncrypted = os.Getenv("WARREN_TEST_ENCRYPTED") == "1"

// withoutKeys is for tests whose fakes look into stored bodies, or replace a part of the Editor that the rewrapping of keys uses meanwhile.
func withoutKeys(c *broker.Config) { c.Encryption = broker.Encryption{} }

// TestAnEncryptedVHost gives its clients what they have published, also what has died, and is encrypted for as long as it is there.
func TestAnEncryptedVHost(t *testing.T) {
	b := start(t, encrypted)
	ctx := context.Background()
	c := connect(t, b)
	c.channel(1)
	c.queue(1, protocol.QueueDeclare{Queue: "dead"})
	c.queue(1, protocol.QueueDeclare{Queue: "q", Arguments: protocol.Table{
		{Key: "x-dead-letter-exchange", Value: ""}, {Key: "x-dead-letter-routing-key", Value: "dead"},
	}.Raw()})
	for _, body := range []string{"", "a secret", strings.Repeat("a long one", 20_000)} {
		c.publish(1, message{key: "q", body: body, properties: protocol.PropertyList{Present: protocol.FlagMessageID, MessageID: "id"}})
		m, got, ok := c.get(1, "q", false)
		if !ok || got != body {
			t.Fatalf("got %d octets of %d", len(got), len(body))
		}
		c.send(1, &protocol.BasicReject{DeliveryTag: m.DeliveryTag})
		eventually(t, "it is dead", func() bool { ready, _ := c.count(1, "dead"); return ready == 1 })
		c.send(1, &protocol.BasicGet{Queue: "dead", NoAck: true})
		expect[*protocol.BasicGetOk](c, 1)
		props, octets := c.content(1)
		headers, _ := props.Headers()
		if id, _ := props.MessageID(); string(octets) != body || string(id) != "id" || !strings.Contains(string(headers), "x-first-death-queue") {
			t.Fatalf("the dead letter has %d octets, the id %q and headers %q", len(octets), id, headers)
		}
	}
	no := false
	_, err := b.Editor().PutVHost(ctx, "/", func(r *topology.VHostRecord) { r.Encrypt = &no })
	if err == nil || !strings.Contains(err.Error(), "stays so") {
		t.Errorf("encryption can be taken away: %v", err)
	}
}

// older is a broker whose upgrade is not finalised.
type older struct{ format.Done }

func (older) Format() format.Version { return format.V2 }

// TestWhoCannotEncryptSaysSo, and makes no vhost in the clear instead.
func TestWhoCannotEncryptSaysSo(t *testing.T) {
	yes := true
	for want, change := range map[string]func(*broker.Config){
		"there is no master key":     func(c *broker.Config) { c.Encryption = broker.Encryption{} },
		"finalise the upgrade first": func(c *broker.Config) { encrypted(c); c.Encryption.Always, c.Upgrade = false, older{} },
	} {
		b := start(t, change)
		_, err := b.Editor().PutVHost(context.Background(), "v", func(r *topology.VHostRecord) { r.Encrypt = &yes })
		if err == nil || !strings.Contains(err.Error(), want) || b.Editor().Catalog().VHost("v") != nil {
			t.Errorf("%v, should say %q", err, want)
		}
	}
}

// spoiler is logs in memory in which somebody changes a bit of one message: the next that is proposed with a routing key.
type spoiler struct {
	oplog.Host
	next atomic.Pointer[string]
}

// spoils says whose next message it is. Acknowledgements and dead letters that are still under way stay as they are.
func (s *spoiler) spoils(key string) { s.next.Store(&key) }

func (s *spoiler) Open(group uint64, members []uint64, m oplog.Machine) (oplog.Log, error) {
	log, err := s.Host.Open(group, members, m)
	return &spoiledLog{log, s}, err
}

type spoiledLog struct {
	oplog.Log
	*spoiler
}

func (l *spoiledLog) Propose(b oplog.Batch) error {
	if key := l.next.Load(); key != nil && bytes.Contains(b.Data, []byte(*key)) && l.next.CompareAndSwap(key, nil) {
		b.Data[len(b.Data)-lastOctet] ^= 1
	}
	return l.Log.Propose(b)
}

// lastOctet is the last octet of a message, seen from the end of the batch that it is the last of.
const lastOctet = record.TagSize + 1

// lines takes a log.
type lines struct {
	mu   sync.Mutex
	text strings.Builder
}

func (l *lines) Write(line []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.Write(line)
}

func (l *lines) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.String()
}

// TestAChangedMessageIsNotDelivered: the log says which it was, and those around it come.
func TestAChangedMessageIsNotDelivered(t *testing.T) {
	spoil := &spoiler{Host: oplog.DirectHost{Clock: func() int64 { return time.Now().UnixMilli() }}}
	var log lines
	b := start(t, encrypted, func(c *broker.Config) {
		logger := zerolog.New(&log)
		c.Log, c.Logger = spoil, &logger
	})
	c := connect(t, b)
	c.channel(1)
	say := func(queue string) {
		t.Helper()
		c.publish(1, message{key: queue, body: "one"})
		c.count(1, queue)
		spoil.spoils(queue)
		c.publish(1, message{key: queue, body: "two"})
		c.count(1, queue)
		c.publish(1, message{key: queue, body: "three"})
	}
	c.queue(1, protocol.QueueDeclare{Queue: "changed", Durable: true})
	say("changed")
	c.send(1, &protocol.BasicConsume{Queue: "changed"})
	expect[*protocol.BasicConsumeOk](c, 1)
	for _, want := range []string{"one", "three"} {
		if d, got := c.delivery(1); got != want {
			t.Errorf("got %q, want %q", got, want)
		} else {
			c.send(1, &protocol.BasicAck{DeliveryTag: d.DeliveryTag})
		}
	}
	if text := log.String(); !strings.Contains(text, `"queue":"changed","entry":`) || !strings.Contains(text, sealing.ErrChanged.Error()) {
		t.Errorf("the log does not say which it was: %s", text)
	}
	c.channel(2)
	c.queue(2, protocol.QueueDeclare{Queue: "got", Durable: true})
	spoil.spoils("got")
	c.publish(2, message{key: "got", body: "two"})
	c.count(2, "got")
	c.send(2, &protocol.BasicGet{Queue: "got"})
	if m := expect[*protocol.ChannelClose](c, 2); m.ReplyCode != protocol.CodeNotFound {
		t.Errorf("basic.get: %d %s", m.ReplyCode, m.ReplyText)
	}
	c.send(2, &protocol.ChannelCloseOk{})
	eventually(t, "it is in nobody's way", func() bool { ready, _ := c.count(1, "got"); return ready == 0 })
}

// TestAChangedMessageEndsAStream for its reader, who would miss it, and becomes no dead letter.
func TestAChangedMessageEndsAStream(t *testing.T) {
	spoil := &spoiler{Host: oplog.DirectHost{Clock: func() int64 { return time.Now().UnixMilli() }}}
	var log lines
	b := start(t, encrypted, func(c *broker.Config) {
		logger := zerolog.New(&log)
		c.Log, c.Logger = spoil, &logger
	})
	c := connect(t, b)
	c.channel(1)
	c.queue(1, protocol.QueueDeclare{Queue: "dead", Durable: true})
	for name, arguments := range map[string]protocol.Table{
		"stream": {{Key: "x-queue-type", Value: "stream"}},
		"brief":  {{Key: "x-message-ttl", Value: int32(0)}, {Key: "x-dead-letter-exchange", Value: ""}, {Key: "x-dead-letter-routing-key", Value: "dead"}},
	} {
		c.queue(1, protocol.QueueDeclare{Queue: name, Durable: true, Arguments: arguments.Raw()})
		c.publish(1, message{key: name, body: "one"})
		c.count(1, name)
		spoil.spoils(name)
		c.publish(1, message{key: name, body: "two"})
		c.count(1, name)
		c.publish(1, message{key: name, body: "three"})
	}
	for _, want := range []string{"one", "three"} {
		eventually(t, "a dead letter is there", func() bool {
			_, got, ok := c.get(1, "dead", true)
			if ok && got != want {
				t.Fatalf("got %q, want %q", got, want)
			}
			return ok
		})
	}
	c.send(1, &protocol.BasicQos{PrefetchCount: 10}, &protocol.BasicConsume{
		Queue: "stream", ConsumerTag: "reader", Arguments: protocol.Table{{Key: "x-stream-offset", Value: "first"}}.Raw(),
	})
	expect[*protocol.BasicQosOk](c, 1)
	expect[*protocol.BasicConsumeOk](c, 1)
	if _, got := c.delivery(1); got != "one" {
		t.Errorf("got %q", got)
	}
	if m := expect[*protocol.BasicCancel](c, 1); m.ConsumerTag != "reader" {
		t.Errorf("cancelled is %q", m.ConsumerTag)
	}
	for _, name := range []string{"stream", "brief"} {
		if !strings.Contains(log.String(), `"queue":"`+name+`"`) {
			t.Errorf("the log does not say that a message of %s is damaged: %s", name, log.String())
		}
	}
}

// keeper keeps a master key, and can be away.
type keeper struct {
	sealing.Service
	away atomic.Bool
}

var errAway = errors.New("nobody answers")

func (k *keeper) Unwrap(ctx context.Context, vhost, wrapped, by string) ([]byte, error) {
	if k.away.Load() {
		return nil, errAway
	}
	return k.Service.Unwrap(ctx, vhost, wrapped, by)
}

// TestAVHostWithoutItsKeyIsClosed until the key can be had. Others serve.
func TestAVHostWithoutItsKeyIsClosed(t *testing.T) {
	k := &keeper{}
	b, address := metered(t, encrypted, func(c *broker.Config) {
		logger := zerolog.Nop()
		k.Service = c.Encryption.Service
		c.Encryption, c.Logger = broker.Encryption{Service: k}, &logger
	})
	ctx, yes := context.Background(), true
	k.away.Store(true)
	if _, err := b.Editor().PutVHost(ctx, "v", func(r *topology.VHostRecord) { r.Encrypt = &yes }); err != nil {
		t.Fatal(err)
	}
	if _, err := b.Editor().PutPermission(ctx, "v", "guest", ".*", ".*", ".*"); err != nil {
		t.Fatal(err)
	}
	connect(t, b)
	there := guest
	there.vhost = "v"
	c := dial(t, b)
	c.login(there)
	expect[*protocol.ConnectionTune](c, 0)
	c.tune(there)
	c.wantClose(0, protocol.CodeInternalError, "INTERNAL_ERROR - access to vhost 'v' refused for user 'guest': vhost 'v' is down")
	if _, said := ask(t, b, "GET", "/warren/doctor", ""); !strings.Contains(said, "an encrypted vhost is closed: v: its key cannot be unwrapped: nobody answers") {
		t.Errorf("the doctor says %s", said)
	}
	if open := sum(t, read(t, address+"/metrics"), "warren_encrypted_vhost_open", "vhost=v"); open != 0 {
		t.Errorf("Prometheus is told %v", open)
	}
	k.away.Store(false)
	eventually(t, "the vhost is open", func() bool {
		conn, err := amqp.Dial("amqp://guest:guest@" + b.Addr().String() + "/v")
		if err == nil {
			_ = conn.Close()
		}
		return err == nil
	})
}

// ask asks the HTTP API as guest.
func ask(t *testing.T, b *broker.Broker, method, path, body string) (status int, said string) {
	t.Helper()
	r := httptest.NewRequest(method, "/api"+path, strings.NewReader(body))
	r.SetBasicAuth("guest", "guest")
	r.Header.Set("Content-Type", "application/json")
	r.RemoteAddr = "127.0.0.1:1"
	w := httptest.NewRecorder()
	b.API().ServeHTTP(w, r)
	return w.Code, w.Body.String()
}

// TestEncryptionOverHTTP: a vhost is made with it, says so, and brings it along in definitions; who has no master key is told.
func TestEncryptionOverHTTP(t *testing.T) {
	b := start(t, encrypted, func(c *broker.Config) { c.Encryption.Always, c.DefaultQueueType = false, "classic" })
	if status, said := ask(t, b, "PUT", "/vhosts/v", `{"encrypted": true}`); status != 201 {
		t.Fatal(status, said)
	}
	if status, said := ask(t, b, "PUT", "/vhosts/v", `{"description": "as before"}`); status != 204 {
		t.Error(status, said)
	}
	if _, said := ask(t, b, "GET", "/vhosts/v", ""); !strings.Contains(said, `"encrypted":true`) {
		t.Error(said)
	}
	if status, said := ask(t, b, "PUT", "/vhosts/%2F", `{"encrypted": true}`); status != 400 || !strings.Contains(said, "made without encryption") {
		t.Error(status, said)
	}
	for _, slip := range []string{`"encryption": true`, `"Encrypted": true`, `"metadata": {"encrypted": true}`} {
		put, _ := ask(t, b, "PUT", "/vhosts/w", "{"+slip+"}")
		imported, said := ask(t, b, "POST", "/definitions", `{"vhosts": [{"name": "w", `+slip+"}]}")
		if put != 400 || imported != 400 || b.Editor().Catalog().VHost("w") != nil {
			t.Error(slip, put, imported, said)
		}
	}
	if status, said := ask(t, b, "POST", "/vhosts/v/key", ""); status != 204 {
		t.Error(status, said)
	}
	if status, said := ask(t, b, "GET", "/vhosts/v/key", ""); status != 200 || !strings.Contains(said, `"keys":2`) {
		t.Error(status, said)
	}
	for path, want := range map[string]int{"/vhosts/%2F/key": 400, "/vhosts/missing/key": 404} {
		for _, method := range []string{"GET", "POST"} {
			if status, said := ask(t, b, method, path, ""); status != want {
				t.Error(method, path, status, said)
			}
		}
	}
	_, definitions := ask(t, b, "GET", "/definitions", "")
	if strings.Contains(definitions, "wrapped") {
		t.Errorf("definitions have keys: %s", definitions)
	}
	other := start(t, encrypted, func(c *broker.Config) { c.Encryption.Always, c.DefaultQueueType = false, "classic" })
	if status, said := ask(t, other, "POST", "/definitions", definitions); status != 204 || !other.Editor().Catalog().VHost("v").Encrypted() {
		t.Error(status, said)
	}
	clear := start(t, func(c *broker.Config) { c.Encryption, c.DefaultQueueType = broker.Encryption{}, "classic" })
	if status, said := ask(t, clear, "POST", "/definitions", definitions); status != 400 || !strings.Contains(said, "there is no master key") {
		t.Error(status, said)
	}
}

// TestMessagesMoveBetweenVHosts of which one is encrypted: each has them as it keeps its own.
func TestMessagesMoveBetweenVHosts(t *testing.T) {
	b := start(t, encrypted, func(c *broker.Config) { c.Encryption.Always = false })
	if status, said := ask(t, b, "PUT", "/vhosts/v", `{"encrypted": true}`); status != 201 {
		t.Fatal(status, said)
	}
	there := guest
	there.vhost = "v"
	clients := map[string]*client{"%2F": connect(t, b), "v": connectAs(t, b, there)}
	for _, c := range clients {
		c.channel(1)
		c.queue(1, protocol.QueueDeclare{Queue: "q"})
	}
	clients["%2F"].publish(1, message{key: "q", body: "moved"})
	clients["%2F"].count(1, "q")
	for _, way := range [][2]string{{"%2F", "v"}, {"v", "%2F"}} {
		vhost := strings.ReplaceAll(way[1], "%2F", "/")
		if status, said := ask(t, b, "POST", "/queues/"+way[0]+"/q/moves", `{"to": {"vhost": "`+vhost+`", "queue": "q"}}`); status != 201 {
			t.Fatal(status, said)
		}
		eventually(t, "it is there", func() bool { ready, _ := clients[way[1]].count(1, "q"); return ready == 1 })
		if _, said := ask(t, b, "GET", "/queues/"+way[1]+"/q/messages", ""); !strings.Contains(said, `"payload":"moved"`) {
			t.Errorf("in %s: %s", vhost, said)
		}
	}
	if _, got, ok := clients["%2F"].get(1, "q", true); !ok || got != "moved" {
		t.Errorf("got %q", got)
	}
}

// TestAWrongMasterKeyEncryptsNoNewVHost: its messages would be lost when the right key is put back.
func TestAWrongMasterKeyEncryptsNoNewVHost(t *testing.T) {
	var file atomic.Value
	file.Store("r")
	master, err := sealing.NewMaster(t.Context(), "this test", func(context.Context) ([]byte, error) { return []byte(strings.Repeat(file.Load().(string), 32)), nil })
	if err != nil {
		t.Fatal(err)
	}
	b := start(t, func(c *broker.Config) {
		c.Encryption, c.Logger = broker.Encryption{Service: master}, new(zerolog.Nop())
	})
	for _, step := range []struct {
		key, method, vhost string
		status             int
	}{
		{"r", "PUT", "a", 201}, {"w", "PUT", "b", 400}, {"r", "PUT", "b", 201},
		{"w", "DELETE", "a", 204}, {"w", "PUT", "c", 400}, {"w", "DELETE", "b", 204}, {"w", "PUT", "c", 201},
	} {
		file.Store(step.key)
		if err := master.Reload(t.Context()); err != nil {
			t.Fatal(err)
		}
		if status, said := ask(t, b, step.method, "/vhosts/"+step.vhost, `{"encrypted": true}`); status != step.status {
			t.Fatal(step, status, said)
		}
	}
}
