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
