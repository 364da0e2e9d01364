package broker_test

import (
	"context"
	"errors"
	"net/http"
	"net/http/httptest"
	"sync"
	"testing"
	"testing/synctest"
	"time"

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
	for _, path := range []string{"/api/queues/%2F/q/messages", "/api/queues/%2F/q/deaths"} {
		r, answer := httptest.NewRequest(http.MethodGet, path, nil), httptest.NewRecorder()
		r.RemoteAddr = "127.0.0.1:0"
		r.SetBasicAuth(b.Operator())
		if b.API().ServeHTTP(answer, r); answer.Code != http.StatusServiceUnavailable {
			t.Errorf("%s: %d %s", path, answer.Code, answer.Body)
		}
	}
}
