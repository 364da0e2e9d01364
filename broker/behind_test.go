package broker_test

import (
	"context"
	"errors"
	"net/http"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/warrenmq/warren/broker"
	"github.com/warrenmq/warren/broker/auth"
	"github.com/warrenmq/warren/broker/listen"
	"github.com/warrenmq/warren/broker/topology"
	"github.com/warrenmq/warren/protocol"
)

// aheadNodes are nodes whose changes this one sees only when it catches up.
type aheadNodes struct {
	missed func() error
	quick  bool // otherwise catching up takes a second, for which a login does not wait
	seen   atomic.Bool
}

// Newest implements topology.Others.
func (o *aheadNodes) Newest(ctx context.Context) error {
	if end, bounded := ctx.Deadline(); bounded && !o.quick && time.Until(end) < time.Second {
		return context.DeadlineExceeded
	}
	if o.seen.Swap(true) {
		return nil
	}
	return o.missed()
}

// Spread implements topology.Others.
func (*aheadNodes) Spread(context.Context, int64, bool) error { return nil }

func startWithAPI(t *testing.T) *payer {
	return &payer{t: t, Broker: start(t, withoutKeys, func(c *broker.Config) { c.Management = []listen.Spec{{Address: "127.0.0.1:0"}} })}
}

// TestTheAPIOfANodeThatIsBehindTakesNoQueueForNew: it would not keep it from expiring.
func TestTheAPIOfANodeThatIsBehindTakesNoQueueForNew(t *testing.T) {
	p := startWithAPI(t)
	p.Editor().Others = &aheadNodes{missed: func() error {
		_, err := p.Editor().DeclareQueue(t.Context(), topology.QueueDeclaration{VHost: "/", Name: "q", Durable: true}, auth.System, nil)
		return err
	}}
	if status, said := p.try("guest", "PUT", "/queues/%2F/q", `{"durable":true}`); status != http.StatusNoContent {
		t.Errorf("%d %s", status, said)
	}
}

// TestTheAPIOfANodeThatIsBehindLetsConfirmedMessagesPass before it removes their way out of a deduplicating exchange.
func TestTheAPIOfANodeThatIsBehindLetsConfirmedMessagesPass(t *testing.T) {
	for _, path := range []string{"/exchanges/%2F/x", "/bindings/%2F/e/x/e/amq.fanout/k"} {
		p := startWithAPI(t)
		p.call("guest", "PUT", "/exchanges/%2F/x", `{"type":"fanout"}`)
		p.call("guest", "POST", "/bindings/%2F/e/x/e/amq.fanout", `{"routing_key":"k"}`)
		var waited atomic.Bool
		e, size := p.Editor(), protocol.Table{{Key: "x-cache-size", Value: int32(10)}}.Raw()
		e.AwaitRouted = func(context.Context, *topology.Queue) error { waited.Store(true); return nil }
		e.Others = &aheadNodes{missed: func() error {
			return errors.Join(
				e.DeclareExchange(t.Context(), topology.ExchangeDeclaration{VHost: "/", Name: "once", Type: "x-message-deduplication", Arguments: size}, auth.System, nil),
				e.Bind(t.Context(), topology.BindingRequest{VHost: "/", Source: "once", Destination: "x", ToExchange: true}, auth.System, nil))
		}}
		if p.call("guest", "DELETE", path, ""); !waited.Load() {
			t.Errorf("the deletion of %s has not waited", path)
		}
	}
}

// TestTheAPIOfANodeThatIsBehindFindsWhatItIsToRemove, or says that it cannot know: a 404 would say that it is gone.
func TestTheAPIOfANodeThatIsBehindFindsWhatItIsToRemove(t *testing.T) {
	p := startWithAPI(t)
	e := p.Editor()
	declare := func() error {
		_, err := e.DeclareQueue(t.Context(), topology.QueueDeclaration{VHost: "/", Name: "q", Durable: true}, auth.System, nil)
		return errors.Join(err,
			e.DeclareExchange(t.Context(), topology.ExchangeDeclaration{VHost: "/", Name: "x", Type: "fanout"}, auth.System, nil),
			e.Bind(t.Context(), topology.BindingRequest{VHost: "/", Source: "x", Destination: "q", Key: "k"}, auth.System, nil))
	}
	for _, path := range []string{"/queues/%2F/q", "/queues/%2F/q/contents", "/exchanges/%2F/x", "/bindings/%2F/e/x/q/q/k"} {
		e.Others = &aheadNodes{missed: func() error { return errors.New("cut off") }}
		if status, said := p.try("guest", "DELETE", path, ""); status != http.StatusServiceUnavailable {
			t.Errorf("%s, cut off: %d %s", path, status, said)
		}
		e.Others = &aheadNodes{missed: declare}
		if status, said := p.try("guest", "DELETE", path, ""); status != http.StatusNoContent {
			t.Errorf("%s: %d %s", path, status, said)
		}
		p.try("guest", "DELETE", "/queues/%2F/q", "")
		p.try("guest", "DELETE", "/exchanges/%2F/x", "")
	}
}

// TestANodeThatIsBehindChecksTheNewestPassword, over AMQP and HTTP.
func TestANodeThatIsBehindChecksTheNewestPassword(t *testing.T) {
	b := start(t, withoutKeys)
	changeTo := func(password string) {
		b.Editor().Others = &aheadNodes{quick: true, missed: func() error {
			return b.Editor().ChangeUser(t.Context(), "guest", func(r *topology.UserRecord) (err error) {
				r.PasswordHash, err = auth.Hash(r.Algorithm, password)
				return err
			})
		}}
		b.Registry().Volume() // new sessions take the same lock, which orders this write before their reads
	}
	changeTo("second")
	if status, _ := ask(t, b, "GET", "/whoami", ""); status != http.StatusUnauthorized {
		t.Errorf("the old password gets %d", status)
	}
	changeTo("third")
	how := guest
	how.password = "third"
	connectAs(t, b, how)
}

// unreachedNodes never answer.
type unreachedNodes struct{ aheadNodes }

// Newest implements topology.Others.
func (*unreachedNodes) Newest(ctx context.Context) error {
	<-ctx.Done()
	return ctx.Err()
}

// TestANodeThatIsCutOffAdmitsTheUsersItKnows, so that they can see what is wrong.
func TestANodeThatIsCutOffAdmitsTheUsersItKnows(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := start(t, func(c *broker.Config) { c.NoClients = true })
		synctest.Wait()
		b.Editor().Others = &unreachedNodes{}
		began := time.Now()
		if status, _ := ask(t, b, "GET", "/whoami", ""); status != http.StatusOK || time.Since(began) > 250*time.Millisecond {
			t.Errorf("%d after %v", status, time.Since(began))
		}
	})
}
