package broker_test

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/warrenmq/warren/broker"
	"github.com/warrenmq/warren/broker/auth"
	"github.com/warrenmq/warren/broker/jsonline"
	"github.com/warrenmq/warren/broker/sealing"
	"github.com/warrenmq/warren/broker/topology"
	"github.com/warrenmq/warren/protocol"
)

// remakeVHost replaces a vhost by one with the queue q, to which only guest has access.
func remakeVHost(t *testing.T, b *broker.Broker, name string) {
	t.Helper()
	e, ctx := b.Editor(), t.Context()
	_, deleted := e.DeleteVHost(ctx, name)
	_, made := e.PutVHost(ctx, name, nil)
	_, permitted := e.PutPermission(ctx, name, "guest", ".*", ".*", ".*")
	_, declared := e.DeclareQueue(ctx, topology.QueueDeclaration{VHost: name, Name: "q", Durable: true}, auth.System, nil)
	if err := errors.Join(deleted, made, permitted, declared); err != nil {
		t.Fatal(err)
	}
}

// remakeUser replaces the user ann by one with access to the default vhost.
func remakeUser(t *testing.T, b *broker.Broker, password string) {
	t.Helper()
	ask(t, b, "DELETE", "/users/ann", "")
	ask(t, b, "PUT", "/users/ann", `{"tags":"management","password":"`+password+`"}`)
	if _, err := b.Editor().PutPermission(t.Context(), "/", "ann", ".*", ".*", ".*"); err != nil {
		t.Fatal(err)
	}
}

// TestALoginIsNotForTheNextUserOfItsName. Only open connections are closed with their user.
func TestALoginIsNotForTheNextUserOfItsName(t *testing.T) {
	b, how := start(t), guest
	how.user, how.password = "ann", "first"
	remakeUser(t, b, "first")
	changed, replaced := dial(t, b), dial(t, b)
	for _, c := range []*client{changed, replaced} {
		c.login(how)
		expect[*protocol.ConnectionTune](c, 0)
	}
	ask(t, b, "PUT", "/users/ann", `{"tags":"monitoring","password":"first"}`)
	changed.tune(how)
	expect[*protocol.ConnectionOpenOk](changed, 0)
	remakeUser(t, b, "second")
	replaced.tune(how)
	expect[*protocol.ConnectionClose](replaced, 0)
}

// midway is an empty part of a request's body. It is called when it is read.
type midway func()

func (m midway) Read([]byte) (int, error) {
	m()
	return 0, io.EOF
}

// importNothing has ann import a line, while before and after happen around it. It must not arrive.
func importNothing(t *testing.T, b *broker.Broker, before, after midway) {
	t.Helper()
	remakeVHost(t, b, "/")
	remakeUser(t, b, "first")
	var line bytes.Buffer
	if err := jsonline.NewWriter(&line).Write(&jsonline.Message{VHost: "/", Queue: "q", Props: []byte{0, 0}}); err != nil {
		t.Fatal(err)
	}
	r, w := httptest.NewRequest("POST", "/api/messages/import", io.MultiReader(before, &line, after)), httptest.NewRecorder()
	r.SetBasicAuth("ann", "first")
	r.Header.Set("Content-Type", "application/x-ndjson")
	if b.API().ServeHTTP(w, r); !strings.Contains(w.Body.String(), `"messages":0`) {
		t.Errorf("%d %s", w.Code, w.Body)
	}
}

func TestAnImportGetsNoRightsOfTheNextUserOfItsName(t *testing.T) {
	b := start(t)
	importNothing(t, b, func() { remakeUser(t, b, "second") }, func() {})
}

// TestAnImportLeavesTheNextVHostOfItsNameAlone: its lines were checked when they came, and wait for the rest of their batch.
func TestAnImportLeavesTheNextVHostOfItsNameAlone(t *testing.T) {
	b := start(t)
	importNothing(t, b, func() {}, func() { remakeVHost(t, b, "/") })
}

// slowKeys is a key service that is slow for the vhost "slow".
type slowKeys struct {
	sealing.Service
	answer chan struct{}
}

func (s *slowKeys) Unwrap(ctx context.Context, vhost, wrapped, by string) ([]byte, error) {
	if vhost == "slow" {
		<-s.answer
	}
	return s.Service.Unwrap(ctx, vhost, wrapped, by)
}

// TestADepositIntoAVHostThatIsDeletedMeanwhile fails. Without the vhost's keys its messages would reach the log in the clear.
func TestADepositIntoAVHostThatIsDeletedMeanwhile(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		keys := &slowKeys{answer: make(chan struct{})}
		b := start(t, encrypted, func(c *broker.Config) {
			keys.Service, c.Encryption.Service, c.NoClients = c.Encryption.Service, keys, true
		})
		remakeVHost(t, b, "v")
		remakeVHost(t, b, "slow")
		go func() {
			defer close(keys.answer)
			synctest.Wait()
			if _, err := b.Editor().DeleteVHost(t.Context(), "v"); err != nil {
				t.Error(err)
			}
		}()
		list := []jsonline.Message{{VHost: "slow", Queue: "q"}, {VHost: "v", Queue: "q"}}
		if _, err := b.Deposit(t.Context(), list); err == nil {
			t.Errorf("it was deposited, sealed by %v", list[1].Sealer)
		}
	})
}
