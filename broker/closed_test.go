package broker_test

import (
	"context"
	"errors"
	"net/http"
	"net/http/httptest"
	"runtime"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"
	"weak"

	"github.com/warrenmq/warren/broker"
	"github.com/warrenmq/warren/broker/jsonline"
	"github.com/warrenmq/warren/store/meta"
)

// slowToClose is a metadata store whose Close takes a second.
type slowToClose struct{ meta.Store }

func (s slowToClose) Close() error {
	<-time.After(time.Second)
	return s.Store.Close()
}

// TestEveryCloseWaitsForTheEnd: a program may exit as soon as either call returns.
func TestEveryCloseWaitsForTheEnd(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := start(t, func(c *broker.Config) { c.NoClients, c.Meta = true, slowToClose{meta.NewMemory(nil, 0)} })
		began := time.Now()
		var callers sync.WaitGroup
		for range 2 {
			callers.Go(func() {
				if err := b.Close(); err != nil || time.Since(began) < time.Second {
					t.Errorf("after %v: %v", time.Since(began), err)
				}
			})
		}
		callers.Wait()
	})
}

func TestCallsEndWithTheBroker(t *testing.T) {
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	for i := 0; i < 30 && !t.Failed(); i++ {
		b := start(t, func(c *broker.Config) { c.Definitions = []byte(`{"queues":[{"vhost":"/","name":"q","durable":true}]}`) })
		var callers sync.WaitGroup
		for name, call := range map[string]func(context.Context) error{
			"AwaitApplied": b.AwaitApplied,
			"Deposit": func(ctx context.Context) error {
				_, err := b.Deposit(ctx, []jsonline.Message{{VHost: "/", Queue: "q"}})
				return err
			},
		} {
			callers.Go(func() {
				var err error
				for err == nil {
					err = call(ctx)
				}
				if !errors.Is(err, broker.ErrClosed) {
					t.Errorf("%s: %v", name, err)
				}
			})
		}
		r, err := b.ReceiveMessage(ctx, "", "q")
		within(t, "closing", closing(b))
		callers.Wait()
		if err != nil {
			t.Fatal(err)
		}
		if err := r.Ack(); !errors.Is(err, broker.ErrClosed) {
			t.Errorf("Ack: %v", err)
		}
	}
}

// TestAGroupThatDoesNotAnswerShowsNoEmptyPage, which a client would ask for again and again.
func TestAGroupThatDoesNotAnswerShowsNoEmptyPage(t *testing.T) {
	b := start(t, func(c *broker.Config) { c.Definitions = []byte(`{"queues":[{"vhost":"/","name":"q","durable":true}]}`) })
	within(t, "closing", closing(b))
	for _, request := range []string{"GET /api/queues/%2F/q/messages", "GET /api/queues/%2F/q/deaths"} {
		if answer := askAsOperator(b, request, ""); answer.Code != http.StatusServiceUnavailable {
			t.Errorf("%s: %d %s", request, answer.Code, answer.Body)
		}
	}
}

// TestRequestsAboutMessagesAtAStop get 503, on which a client can try another node. It would give up after 400 or 401.
func TestRequestsAboutMessagesAtAStop(t *testing.T) {
	for i := 0; i < 30 && !t.Failed(); i++ {
		b := start(t, func(c *broker.Config) { c.Definitions = []byte(`{"queues":[{"vhost":"/","name":"q","durable":true}]}`) })
		var callers, served sync.WaitGroup
		for request, body := range map[string]string{
			"DELETE /api/queues/%2F/q/contents":           "",
			"POST /api/queues/%2F/q/get":                  `{"count":5,"encoding":"auto","ackmode":"ack_requeue_true"}`,
			"POST /api/exchanges/%2F/amq.default/publish": `{"routing_key":"q","properties":{},"payload":"one","payload_encoding":"string"}`,
		} {
			served.Add(1)
			callers.Go(func() {
				answer := askAsOperator(b, request, body)
				served.Done()
				for late := time.Now().Add(patience); answer.Code/100 == 2 && time.Now().Before(late); {
					answer = askAsOperator(b, request, body)
				}
				if answer.Code != http.StatusServiceUnavailable {
					t.Errorf("%s: %d %s", request, answer.Code, answer.Body)
				}
			})
		}
		served.Wait()
		within(t, "closing", closing(b))
		callers.Wait()
	}
}

// askAsOperator passes a request, "METHOD PATH", to the API's handler, which outlasts the listeners.
func askAsOperator(b *broker.Broker, request, body string) *httptest.ResponseRecorder {
	method, path, _ := strings.Cut(request, " ")
	r, answer := httptest.NewRequest(method, path, strings.NewReader(body)), httptest.NewRecorder()
	r.RemoteAddr = "127.0.0.1:0"
	r.Header.Set("Content-Type", "application/json")
	r.SetBasicAuth(b.Operator())
	b.API().ServeHTTP(answer, r)
	return answer
}

// TestAClosedBrokerIsFreed, whatever it had planned for later. Programs start another: after stop_app, or for each test.
func TestAClosedBrokerIsFreed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, err := broker.Start(t.Context(), broker.Config{NoClients: true})
		if err != nil {
			t.Fatal(err)
		}
		const message = `{"routing_key":"q","properties":{"headers":{"x-delay":3600000}},"payload":"one","payload_encoding":"string"}`
		for _, r := range [][2]string{
			{"PUT /api/queues/%2F/q", `{"durable":true,"arguments":{"x-message-ttl":3600000,"x-expires":7200000}}`},
			{"PUT /api/exchanges/%2F/recent", `{"type":"x-recent-history"}`},
			{"PUT /api/exchanges/%2F/delayed", `{"type":"x-delayed-message","arguments":{"x-delayed-type":"fanout"}}`},
			{"POST /api/bindings/%2F/e/delayed/q/q", `{}`},
			{"POST /api/exchanges/%2F/delayed/publish", message},
			{"POST /api/exchanges/%2F/recent/publish", message},
			{"POST /api/bindings/%2F/e/recent/q/q", `{}`},
			{"PUT /api/vhost-limits/%2F/max-deliver-rate", `{"value":1}`},
			{"POST /api/queues/%2F/q/get", `{"count":1,"encoding":"auto","ackmode":"ack_requeue_true"}`},
			{"POST /api/queues/%2F/q/moves", `{"to":"origin"}`},
		} {
			if answer := askAsOperator(b, r[0], r[1]); answer.Code/100 != 2 {
				t.Fatalf("%s: %d %s", r[0], answer.Code, answer.Body)
			}
		}
		closed := weak.Make(b)
		if err := b.Close(); err != nil {
			t.Fatal(err)
		}
		synctest.Sleep(50 * time.Second) // past the deadlines of the API's connections: until then the runtime may keep stopped timers
		synctest.Sleep(time.Second)      // it drops them when another is set
		for range 3 {                    // pools take two
			runtime.GC()
		}
		if closed.Value() != nil {
			t.Error("something still refers to the broker")
		}
	})
}
