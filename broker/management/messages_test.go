package management

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/warrenmq/warren/protocol"
)

// takeOne takes the first message out of the queue q.
func (w *world) takeOne() any {
	w.t.Helper()
	var list any
	w.must(json.Unmarshal([]byte(w.do(200, "POST", "/queues/%2F/q/get", `{"count":1,"ackmode":"ack_requeue_false","encoding":"auto"}`).body), &list))
	return at(list, 0)
}

// TestAHeaderThatIsNoTextIsShownInBase64, in RabbitMQ's words and lines: whoever takes the message has no other way to its octets.
func TestAHeaderThatIsNoTextIsShownInBase64(t *testing.T) {
	const says = "Not UTF-8, base64 is: "
	line := strings.Repeat("/", 76) + "\n"
	w := newWorld(t)
	w.do(201, "PUT", "/queues/%2F/q", "")
	c := w.client("guest", "/")
	for octets, want := range map[string]string{
		"ü": "ü", "\xff\x00": says + "/wA=", strings.Repeat("\xff", 57): says + line, strings.Repeat("\xff", 120): says + line + line + "////////",
	} {
		l := protocol.PropertyList{Present: protocol.FlagHeaders, Headers: protocol.Table{{Key: "a", Value: protocol.Array{octets, []byte(octets)}}}.Raw()}
		_, err := c.Publish("", "q", l.Append(nil), nil)
		w.must(err)
		if got := at(w.takeOne(), "properties", "headers", "a"); at(got, 0) != want || at(got, 1) != want {
			t.Errorf("%q, want twice %q", got, want)
		}
	}
}

// publishing is the body of a request that publishes to the queue q.
func publishing(properties, payload, encoding string) string {
	return `{"routing_key":"q","properties":` + properties + `,"payload":"` + payload + `","payload_encoding":"` + encoding + `"}`
}

const publishPath = "/exchanges/%2F/amq.default/publish"

// TestHalfASurrogatePairIsRefused: no octets stand for it, so the message would not be the one that was sent.
func TestHalfASurrogatePairIsRefused(t *testing.T) {
	w := newWorld(t)
	w.do(201, "PUT", "/queues/%2F/q", "")
	for _, payload := range []string{`\ud800`, `a\udc80b`, `\ud800\u0041`, `\ud83d\ud83d\ude00`, `\ude00\ud83d`, `\\\uD800`, `\ud83d\ude00\ude00`} {
		if got := w.do(400, "POST", publishPath, publishing("{}", payload, "string")).body; got != `{"error":"bad_request","reason":"not_json"}` {
			t.Errorf("%s: %s", payload, got)
		}
	}
	w.do(400, "POST", "/definitions", `{"queues":[{"vhost":"/","name":"a\ud800"}]}`)
	for payload, want := range map[string]string{`\ud83d\uDE00`: "\U0001F600", `\\ud800`: `\ud800`, `\ufffd\n`: "\ufffd\n"} {
		w.do(200, "POST", publishPath, publishing("{}", payload, "string"))
		if got := at(w.takeOne(), "payload"); got != want {
			t.Errorf("%s arrives as %q", payload, got)
		}
	}
}

// TestPublishTakesWhatScriptsWrite: PHP writes no headers as an empty list, and a shell makes blanks of the line breaks in base64.
func TestPublishTakesWhatScriptsWrite(t *testing.T) {
	w := newWorld(t)
	w.do(201, "PUT", "/queues/%2F/q", "")
	for _, body := range []string{publishing(`{"headers":[]}`, "hi", "string"), publishing("{}", `aG k=\t\r\n`, "base64")} {
		if r := w.as("guest", "POST", publishPath, body); r.status != 200 || at(w.takeOne(), "payload") != "hi" {
			t.Errorf("%s: %d %s", body, r.status, r.body)
		}
	}
	w.do(400, "POST", publishPath, publishing(`{"headers":null}`, "hi", "string"))
}

// TestALimitOfNoConnectionsKeepsMessagesOutAndIn, as in RabbitMQ: it is the way to lock a vhost or a user.
func TestALimitOfNoConnectionsKeepsMessagesOutAndIn(t *testing.T) {
	w := newWorld(t)
	w.do(201, "PUT", "/queues/%2F/q", "")
	for _, limit := range []string{"/vhost-limits/%2F/max-connections", "/user-limits/guest/max-connections"} {
		w.do(204, "PUT", limit, `{"value":0}`)
		w.do(401, "POST", publishPath, publishing("{}", "hi", "string"))
		w.do(401, "POST", "/queues/%2F/q/get", `{"count":1,"ackmode":"ack_requeue_true","encoding":"auto"}`)
		w.do(204, "DELETE", "/queues/%2F/q/contents", "")
		w.do(204, "PUT", limit, `{"value":1}`)
		w.do(200, "POST", publishPath, publishing("{}", "hi", "string"))
	}
}
