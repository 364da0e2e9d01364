package perf

import (
	"encoding/pem"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"path/filepath"
	"testing"

	amqp "github.com/rabbitmq/amqp091-go"
)

func TestTheAuthorityOfTheURIIsTrusted(t *testing.T) {
	server := httptest.NewTLSServer(http.NotFoundHandler())
	defer server.Close()
	file := filepath.Join(t.TempDir(), "ca.pem")
	if err := os.WriteFile(file, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw}), 0o600); err != nil {
		t.Fatal(err)
	}
	authority := "cacertfile=" + url.QueryEscape(file)
	for query, trusted := range map[string]bool{"": false, authority: true, authority + "&server_name_indication=other.test": false} {
		u, err := amqp.ParseURI("amqps://" + server.Listener.Addr().String() + "/?" + query)
		if err != nil {
			t.Fatal(err)
		}
		socket, err := reach(&u)
		if (err == nil) != trusted {
			t.Errorf("with %q: %v", query, err)
		}
		if err == nil {
			_ = socket.Close()
		}
	}
}
