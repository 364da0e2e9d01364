package main

import (
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	amqp "github.com/rabbitmq/amqp091-go"
)

// TestTheProxyOfTheEnvironment gets spans, and no passwords. Go takes none for localhost, but does for another spelling of it.
func TestTheProxyOfTheEnvironment(t *testing.T) {
	spans := &receiver{}
	proxy, service := httptest.NewServer(spans), newJudge(t, fair)
	defer proxy.Close()
	for name, value := range map[string]string{"HTTP_PROXY": proxy.URL, "NO_PROXY": "example.invalid"} {
		t.Setenv(name, value)
		t.Setenv(strings.ToLower(name), value)
	}
	t.Setenv("OTEL_BSP_SCHEDULE_DELAY", "10")
	dir := t.TempDir()
	service.URL = "http://LocalHost" + service.URL[strings.LastIndex(service.URL, ":"):]
	settings := "auth_backends.1 = internal\nauth_backends.2 = http\ntracing.otlp.endpoint = " + service.URL + "\n" + service.paths()
	if err := os.WriteFile(filepath.Join(dir, "warren.conf"), []byte(settings), 0o600); err != nil {
		t.Fatal(err)
	}
	p := run(t, dir, "--ephemeral", "--metrics-listen", "", "--config", "warren.conf")
	conn, err := amqp.DialConfig("amqp://"+p.addr, amqp.Config{SASL: []amqp.Authentication{&amqp.PlainAuth{Username: "bob", Password: "s3cret &="}}})
	if err != nil {
		t.Fatal("a login that the service allows: ", err)
	}
	defer conn.Close()
	const trace, parent = "0af7651916cd43dd8448eb211c80319c", "b7ad6b7169203331"
	ch := p.channel()
	if _, err := ch.QueueDeclare("q", true, false, false, false, nil); err != nil {
		t.Fatal(err)
	}
	if err := ch.Publish("", "q", false, false, amqp.Publishing{Headers: amqp.Table{"traceparent": "00-" + trace + "-" + parent + "-01"}}); err != nil {
		t.Fatal(err)
	}
	eventually(t, "a span goes through the proxy", func() bool { return len(spans.names(trace, parent)) > 0 })
}
