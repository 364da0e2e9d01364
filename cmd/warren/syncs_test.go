package main

import (
	"context"
	"errors"
	"net/http"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
	amqp "github.com/rabbitmq/amqp091-go"
	"github.com/rs/zerolog"

	"github.com/warrenmq/warren/broker"
	"github.com/warrenmq/warren/cluster/raftlog"
	"github.com/warrenmq/warren/store"
	"github.com/warrenmq/warren/store/metadb"
)

func nowMs() int64 { return time.Now().UnixMilli() }

// storedBroker is a broker in the test's process, with what it stores its data in.
type storedBroker struct {
	*broker.Broker
	store *store.Store
	host  *raftlog.Host
}

// startWithStore starts a standalone broker within the test, wired to its store as the program does it. fs may be nil.
func startWithStore(t *testing.T, dir string, fs vfs.FS, c broker.Config) (stored storedBroker, stop func()) {
	t.Helper()
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	c.Fatal = func(err error) { t.Error(err) }
	opened, err := store.Open(dir, store.Options{FS: fs, Fatal: c.Fatal})
	must(err)
	metadata, err := metadb.Open(t.Context(), opened)
	must(err)
	c.FirstSession, err = opened.BeginLife(broker.SessionsOf(c.Clock()), lifeSessions)
	must(err)
	host := raftlog.NewHost(raftlog.Options{Node: 1, Store: opened, Clock: c.Clock, Fatal: c.Fatal, Logger: zerolog.Nop()})
	c.Meta, c.Log, metadata.AfterLogs = metadata, host, host.AfterRound
	b, err := broker.Start(context.Background(), c)
	must(err)
	return storedBroker{Broker: b, store: opened, host: host}, func() {
		if err := errors.Join(b.Close(), host.Close(), opened.Close()); err != nil {
			t.Error(err)
		}
	}
}

// syncTime is how long a sync takes on the disk of a countedBroker. Nothing else takes any time there.
const syncTime = time.Millisecond

// countedBroker is a standalone broker in a synctest bubble.
type countedBroker struct {
	*broker.Broker
	t     *testing.T
	syncs atomic.Int64
}

func startCounted(t *testing.T) *countedBroker {
	t.Helper()
	b := &countedBroker{t: t}
	var timed atomic.Bool // a start syncs under locks, and the bubble's time stands while somebody waits for one
	fs := errorfs.Wrap(vfs.NewMem(), errorfs.InjectorFunc(func(op errorfs.Op) error {
		if op.Kind == errorfs.OpFileSyncData && timed.Load() {
			b.syncs.Add(1)
			<-time.After(syncTime)
		}
		return nil
	}))
	stored, stop := startWithStore(t, "data", fs, broker.Config{NoClients: true, Clock: nowMs})
	b.Broker = stored.Broker
	synctest.Wait()
	timed.Store(true)
	t.Cleanup(func() { timed.Store(false); stop() })
	return b
}

func (b *countedBroker) call(method, path, body string) func() {
	return func() {
		if status, said, err := b.CallAPI(b.t.Context(), method, path, []byte(body)); err != nil || status >= http.StatusMultipleChoices {
			b.t.Fatalf("%s %s: %d %s %v", method, path, status, said, err)
		}
	}
}

// TestEachRequestTakesOneSync: it is not answered before, does not wait for a second, and leaves none that the next request would wait for.
func TestEachRequestTakesOneSync(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := startCounted(t)
		for _, kind := range []string{"classic", "quorum", "stream"} {
			for _, request := range []struct {
				name string
				do   func()
			}{
				{"declare", b.call(http.MethodPut, "/api/queues/%2F/q", `{"durable": true, "arguments": {"x-queue-type": "`+kind+`"}}`)},
				{"bind", b.call(http.MethodPost, "/api/bindings/%2F/e/amq.direct/q/q", `{"routing_key": "k"}`)},
				{"set a policy", b.call(http.MethodPut, "/api/policies/%2F/p", `{"pattern": "q", "definition": {"max-length-bytes": 9999}}`)},
				{"clear it", b.call(http.MethodDelete, "/api/policies/%2F/p", "")},
				{"connect, publish, close", b.call(http.MethodPost, "/api/exchanges/%2F/amq.direct/publish",
					`{"routing_key": "k", "properties": {}, "payload": "", "payload_encoding": "string"}`)},
				{"delete", b.call(http.MethodDelete, "/api/queues/%2F/q", "")},
			} {
				before, began := b.syncs.Load(), time.Now()
				request.do()
				took := time.Since(began)
				if synctest.Wait(); took != syncTime || b.syncs.Load() != before+1 {
					t.Errorf("%s, %s: answered after the time of %d syncs, and %d have begun", kind, request.name, took/syncTime, b.syncs.Load()-before)
				}
			}
		}
	})
}

// TestAPrefetchForNewConsumersWritesNothing: clients set one before each consumer, and may have thousands on a channel.
func TestAPrefetchForNewConsumersWritesNothing(t *testing.T) {
	b, stop := startWithStore(t, "data", vfs.NewMem(), broker.Config{Listen: "127.0.0.1:0", Clock: nowMs, Groups: 1})
	defer stop()
	conn, err := amqp.Dial("amqp://guest:guest@" + b.Addr().String())
	must(t, err)
	defer conn.Close()
	ch, err := conn.Channel()
	must(t, err)
	_, err = ch.QueueDeclare("q", true, false, false, false, nil)
	must(t, err)
	var written []uint64
	for i := range 100 {
		before := b.host.Progress()[0].Bytes
		must(t, ch.Qos(1+i, 0, false))
		_, err := ch.Consume("q", "", false, false, false, false, nil)
		must(t, err)
		written = append(written, b.host.Progress()[0].Bytes-before)
	}
	if early, late := slices.Max(written[:10]), slices.Min(written[90:]); late > early {
		t.Errorf("the first consumers took up to %d bytes of the log each, the last at least %d", early, late)
	}
}
