//go:build linux

package main

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/warrenmq/warren/broker/auth"
	"github.com/warrenmq/warren/protocol"
)

// crowdBytes is the memory of a broker that many want too much of.
const crowdBytes = 512 << 20

// crowdPatience is what tells a client that is held up from one on a busy machine. How long it waits on a quiet one, the log says.
const crowdPatience = 10 * time.Second

// TestACrowd asks a broker for more than its memory, each in its own way. It never takes more than it was given, and a client that behaves
// does not notice. That holds with few cores and with many, since a container may have little memory and all cores of its host.
func TestACrowd(t *testing.T) {
	if testing.Short() || len(buildFlags) > 0 {
		t.Skip("long, and for a broker without the race detector, which has its own need for memory")
	}
	for name, load := range map[string]func(t *testing.T, p *process, good *behaving){
		"60 that publish 15 MiB each":                      publishLarge(60, 15<<20, 1),
		"six of 128 MiB":                                   publishTooLarge,
		"60 that begin 15 MiB and stop":                    beginLarge,
		"300 that ask for 20,000 queues and do not read":   askFor("queues"),
		"300 that ask for all definitions and do not read": askFor("definitions"),
		"120 connections that open 2,047 channels each":    openChannels,
		"40 that publish 8 MiB each by HTTP":               publishByHTTP,
		"16 that take 24 MiB each by HTTP":                 takeByHTTP,
		"300 consumers that do not read":                   consumeNothing,
		"400 that publish small messages without a pause":  publishSmall,
		"100 users who log in for the first time":          logIn,
	} {
		for _, cores := range []string{"2", "192"} {
			t.Run(name+" on "+cores+" cores", func(t *testing.T) {
				t.Setenv("GOMAXPROCS", cores)
				pressed(t, load)
			})
		}
	}
}

// flood publishes a message again and again, until the connection ends.
func flood(ch *amqp.Channel, queue string, m amqp.Publishing) {
	for ch.Publish("", queue, false, false, m) == nil {
		continue
	}
}

func pressed(t *testing.T, load func(t *testing.T, p *process, good *behaving)) {
	dir := t.TempDir()
	t.Setenv("WARREN_MAX_MESSAGE_SIZE", "128MiB")
	args := []string{"--data-dir", "data", "--vm-memory-high-watermark-absolute", fmt.Sprint(crowdBytes)}
	p := run(t, dir, args...)
	over := make(chan struct{})
	good := behave(t, p, over)
	good.goOn(t, 100) // what a start takes is not the crowd's
	good.longest.Store(0)
	sockets := p.watchSockets()
	load(t, p, good)
	longest, rounds := good.longest.Load(), good.rounds.Load()
	close(over)
	good.running.Wait()
	most, kernel := p.peak(), sockets()
	t.Logf("at most %d MiB resident, and %d in sockets; the good client waited %v at most, in %d rounds", most>>20, kernel>>20, time.Duration(longest), rounds)
	if most+kernel > crowdBytes {
		t.Errorf("%d MiB were given", crowdBytes>>20)
	}
	if longest > int64(crowdPatience) {
		t.Error("the good client was held up")
	}
	if said := p.stdout.String(); strings.Contains(said, "alarm raised") {
		t.Error("there was an alarm")
	}
	p.kill()
}

// behaving is a client that publishes a message, waits for its confirm, and for the message, again and again.
type behaving struct {
	longest, rounds atomic.Int64
	running         sync.WaitGroup
}

// goOn waits for so many rounds more.
func (b *behaving) goOn(t *testing.T, rounds int64) {
	t.Helper()
	until := b.rounds.Load() + rounds
	within(t, 2*patience, "the good client goes on", func() bool { return b.rounds.Load() >= until })
}

func behave(t *testing.T, p *process, over <-chan struct{}) *behaving {
	t.Helper()
	b, ch := &behaving{}, p.channel()
	if _, err := ch.QueueDeclare("good", true, false, false, false, nil); err != nil {
		t.Fatal(err)
	}
	got, err := ch.Consume("good", "", false, false, false, false, nil)
	if err == nil {
		err = ch.Confirm(false)
	}
	if err != nil {
		t.Fatal(err)
	}
	b.running.Go(func() {
		for {
			select {
			case <-over:
				return
			default:
			}
			began := time.Now()
			c, err := ch.PublishWithDeferredConfirm("", "good", true, false, amqp.Publishing{Body: make([]byte, 1000), DeliveryMode: amqp.Persistent})
			if err != nil || !c.Wait() {
				t.Error("the good client is refused:", err)
				return
			}
			if m, ok := <-got; !ok || m.Ack(false) != nil {
				t.Error("the good client gets nothing")
				return
			}
			b.rounds.Add(1)
			b.longest.Store(max(b.longest.Load(), int64(time.Since(began))))
		}
	})
	return b
}

// publishLarge lets many clients publish large messages at the same time, each to a queue that keeps one.
func publishLarge(clients, size, each int) func(*testing.T, *process, *behaving) {
	return func(t *testing.T, p *process, _ *behaving) {
		body := make([]byte, size)
		var all sync.WaitGroup
		for i := range clients {
			ch, queue := p.channel(), fmt.Sprint("large", i)
			_, err := ch.QueueDeclare(queue, true, false, false, false, amqp.Table{"x-max-length": 1})
			if err != nil || ch.Confirm(false) != nil {
				t.Fatal(err)
			}
			all.Go(func() {
				for range each {
					c, err := ch.PublishWithDeferredConfirm("", queue, true, false, amqp.Publishing{Body: body, DeliveryMode: amqp.Persistent})
					if err != nil || !c.Wait() {
						t.Error("a large message is refused:", err)
						return
					}
				}
			})
		}
		all.Wait()
	}
}

func publishTooLarge(t *testing.T, p *process, _ *behaving) {
	body := make([]byte, 128<<20)
	var all sync.WaitGroup
	for range 6 {
		ch := p.channel()
		closed := ch.NotifyClose(make(chan *amqp.Error, 1))
		all.Go(func() {
			_ = ch.Publish("", "good", false, false, amqp.Publishing{Body: body}) // the answer says more
			if err := <-closed; err == nil || err.Reason != "PRECONDITION_FAILED - message size 134217728 is larger than configured max size 33554432" {
				t.Error(err)
			}
		})
	}
	all.Wait()
}

// raw is a connection to the broker that is open, and whose client does what it wants from then on.
func (p *process) raw(t *testing.T) net.Conn {
	t.Helper()
	conn, err := net.Dial("tcp", p.addr)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = conn.Close() })
	out := []byte(protocol.ProtocolHeader)
	out = protocol.AppendMethodFrame(out, 0, &protocol.ConnectionStartOk{Mechanism: "PLAIN", Response: "\x00guest\x00guest", Locale: "en_US"})
	out = protocol.AppendMethodFrame(out, 0, &protocol.ConnectionTuneOk{ChannelMax: 2047, FrameMax: 131072})
	out = protocol.AppendMethodFrame(out, 0, &protocol.ConnectionOpen{VirtualHost: "/"})
	if _, err := conn.Write(out); err != nil {
		t.Fatal(err)
	}
	read(t, conn, protocol.ConnectionOpenOkID)
	return conn
}

// read reads up to a method, or connection.close, and gives which it was.
func read(t *testing.T, conn net.Conn, until protocol.MethodID) protocol.MethodID {
	t.Helper()
	var in []byte
	part := make([]byte, 64<<10)
	for {
		f, n, err := protocol.ParseFrame(in, 131072)
		if err != nil {
			t.Fatal(err)
		}
		if n > 0 {
			in = in[n:]
			if id, _ := protocol.SplitMethod(f.Payload); f.Type == protocol.FrameMethod && (id == until || id == protocol.ConnectionCloseID) {
				return id
			}
			continue
		}
		got, err := conn.Read(part)
		if err != nil {
			t.Error(err)
			return 0
		}
		in = append(in, part[:got]...)
	}
}

// beginLarge lets many clients begin large messages and send half of each.
func beginLarge(t *testing.T, p *process, good *behaving) {
	for range 60 {
		conn := p.raw(t)
		out := protocol.AppendMethodFrame(nil, 1, &protocol.ChannelOpen{})
		out = protocol.AppendMethodFrame(out, 1, &protocol.BasicPublish{RoutingKey: []byte("good")})
		whole := protocol.AppendContent(nil, 1, nil, make([]byte, 15<<20), 131072)
		go func() { _, _ = conn.Write(append(out, whole[:len(whole)/2]...)) }() // it may be held back
	}
	good.goOn(t, 2000) // it is all on its way by then
}

// askFor has 300 ask for something of which there are 20,000.
func askFor(what string) func(t *testing.T, p *process, good *behaving) {
	return func(t *testing.T, p *process, good *behaving) { ask(t, p, good, what) }
}

// define imports definitions of one kind.
func define(t *testing.T, p *process, kind string, objects []map[string]any) {
	t.Helper()
	body, err := json.Marshal(map[string]any{kind: objects})
	if err != nil {
		t.Fatal(err)
	}
	request, err := http.NewRequestWithContext(t.Context(), http.MethodPost, "http://"+p.api()+"/api/definitions", bytes.NewReader(body))
	if err != nil {
		t.Fatal(err)
	}
	request.SetBasicAuth("guest", "guest")
	request.Header.Set("Content-Type", "application/json")
	response, err := http.DefaultClient.Do(request)
	if err != nil || response.StatusCode >= 300 {
		t.Fatal(err, response)
	}
	_ = response.Body.Close()
}

// logIn has many users log in at once. Each needs a hash of argon2id, and its memory.
func logIn(t *testing.T, p *process, _ *behaving) {
	hash, err := auth.Hash(auth.Argon2, "secret")
	must(t, err)
	var users []map[string]any
	for i := range 100 {
		users = append(users, map[string]any{"name": fmt.Sprint("user", i), "password_hash": hash, "hashing_algorithm": auth.Argon2, "tags": "management"})
	}
	define(t, p, "users", users)
	api := p.api()
	var all sync.WaitGroup
	for _, user := range users {
		all.Go(func() {
			response, err := http.Get(fmt.Sprintf("http://%s:secret@%s/api/whoami", user["name"], api))
			if err != nil {
				t.Error(err)
				return
			}
			if _ = response.Body.Close(); response.StatusCode != http.StatusOK {
				t.Errorf("%s: %s", user["name"], response.Status)
			}
		})
	}
	all.Wait()
}

func ask(t *testing.T, p *process, good *behaving, what string) {
	api := p.api()
	var queues []map[string]any
	for i := range 20000 {
		queues = append(queues, map[string]any{"name": fmt.Sprint("queue-of-some-service-", i), "vhost": "/", "durable": true, "arguments": map[string]any{}})
	}
	define(t, p, "queues", queues)
	good.longest.Store(0) // an import is no crowd
	for i := range 300 {
		conn, err := net.Dial("tcp", api)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = conn.Close() })
		packed := ""
		if i%2 == 0 {
			packed = "Accept-Encoding: gzip\r\n"
		}
		fmt.Fprintf(conn, "GET /api/%s HTTP/1.1\r\nHost: x\r\nAuthorization: Basic Z3Vlc3Q6Z3Vlc3Q=\r\n%s\r\n", what, packed)
	}
	good.goOn(t, 300) // the answers are on their way by then
}

// postAtOnce sends the same request many times at once, and demands answers of some size at least.
func postAtOnce(t *testing.T, p *process, clients int, path string, body []byte, least int64) {
	url := "http://guest:guest@" + p.api() + "/api" + path
	var all sync.WaitGroup
	for range clients {
		all.Go(func() {
			request, err := http.NewRequestWithContext(t.Context(), http.MethodPost, url, bytes.NewReader(body))
			if err != nil {
				t.Error(err)
				return
			}
			request.Header.Set("Content-Type", "application/json")
			response, err := http.DefaultClient.Do(request)
			if err != nil {
				t.Error(err)
				return
			}
			defer response.Body.Close()
			if n, err := io.Copy(io.Discard, response.Body); err != nil || response.StatusCode != http.StatusOK || n < least {
				t.Errorf("%s, %d bytes, %v", response.Status, n, err)
			}
		})
	}
	all.Wait()
}

func publishByHTTP(t *testing.T, p *process, _ *behaving) {
	if _, err := p.channel().QueueDeclare("large", true, false, false, false, amqp.Table{"x-max-length": 1}); err != nil {
		t.Fatal(err)
	}
	body := `{"routing_key":"large","properties":{},"payload_encoding":"string","payload":"` + strings.Repeat("a", 8<<20) + `"}`
	postAtOnce(t, p, 40, "/exchanges/%2F/amq.default/publish", []byte(body), 1)
}

func takeByHTTP(t *testing.T, p *process, good *behaving) {
	const clients, each = 16, 24
	ch := p.channel()
	if _, err := ch.QueueDeclare("large", true, false, false, false, nil); err != nil || ch.Confirm(false) != nil {
		t.Fatal(err)
	}
	for range clients * each {
		c, err := ch.PublishWithDeferredConfirm("", "large", true, false, amqp.Publishing{Body: make([]byte, 1<<20)})
		if err != nil || !c.Wait() {
			t.Fatal("a message is refused:", err)
		}
	}
	good.longest.Store(0)
	postAtOnce(t, p, clients, "/queues/%2F/large/get", fmt.Appendf(nil, `{"count":%d,"ackmode":"ack_requeue_false","encoding":"base64"}`, each), each<<20)
}

// openChannels opens as many channels as connections may have. From some number on the broker refuses more, and says why.
func openChannels(t *testing.T, p *process, _ *behaving) {
	var opened, refused atomic.Int64
	var all sync.WaitGroup
	for range 120 {
		conn := p.raw(t)
		all.Go(func() {
			var out []byte
			for number := range uint16(2047) {
				out = protocol.AppendMethodFrame(out, number+1, &protocol.ChannelOpen{})
			}
			out = protocol.AppendMethodFrame(out, 1, &protocol.BasicQos{PrefetchCount: 1})
			if _, err := conn.Write(out); err != nil {
				t.Error(err)
			}
			if read(t, conn, protocol.BasicQosOkID) == protocol.BasicQosOkID {
				opened.Add(1)
			} else {
				refused.Add(1)
			}
		})
	}
	all.Wait()
	t.Logf("%d connections have their channels, %d were refused", opened.Load(), refused.Load())
}

// consumeNothing lets many consumers take messages that they do not read.
func consumeNothing(t *testing.T, p *process, _ *behaving) { stallConsumers(t, p, 300, 200) }

// stallConsumers sends messages of 100 KB to each of some consumers that do not read.
func stallConsumers(t *testing.T, p *process, consumers, messages int) {
	ch := p.channel()
	if err := ch.ExchangeDeclare("all", "fanout", true, false, false, false, nil); err != nil {
		t.Fatal(err)
	}
	for i := range consumers {
		conn, queue := p.raw(t), fmt.Sprint("deaf", i)
		out := protocol.AppendMethodFrame(nil, 1, &protocol.ChannelOpen{})
		out = protocol.AppendMethodFrame(out, 1, &protocol.QueueDeclare{Queue: queue, Durable: true})
		out = protocol.AppendMethodFrame(out, 1, &protocol.QueueBind{Queue: queue, Exchange: "all"})
		out = protocol.AppendMethodFrame(out, 1, &protocol.BasicConsume{Queue: queue})
		if _, err := conn.Write(out); err != nil {
			t.Fatal(err)
		}
		read(t, conn, protocol.BasicConsumeOkID)
	}
	if err := ch.Confirm(false); err != nil {
		t.Fatal(err)
	}
	for range messages {
		c, err := ch.PublishWithDeferredConfirm("all", "", false, false, amqp.Publishing{Body: make([]byte, 100_000), DeliveryMode: amqp.Persistent})
		if err != nil || !c.Wait() {
			t.Fatal(err)
		}
	}
}

// publishSmall lets many clients publish without confirms as fast as they can.
func publishSmall(t *testing.T, p *process, _ *behaving) {
	ch := p.channel()
	if _, err := ch.QueueDeclare("busy", true, false, false, false, amqp.Table{"x-max-length": 1000}); err != nil {
		t.Fatal(err)
	}
	var out []byte
	for range 1000 {
		out = protocol.AppendMethodFrame(out, 1, &protocol.BasicPublish{RoutingKey: []byte("busy")})
		out = protocol.AppendContent(out, 1, nil, make([]byte, 1000), 131072)
	}
	end := time.Now().Add(10 * time.Second)
	var all sync.WaitGroup
	for range 400 {
		conn := p.raw(t)
		all.Go(func() {
			_, _ = conn.Write(protocol.AppendMethodFrame(nil, 1, &protocol.ChannelOpen{}))
			_ = conn.SetWriteDeadline(end)
			for {
				if _, err := conn.Write(out); err != nil {
					if !errors.Is(err, os.ErrDeadlineExceeded) {
						t.Error(err)
					}
					return
				}
			}
		})
	}
	all.Wait()
}
