package fields

import (
	"encoding/json"
	"fmt"
	"testing"

	"github.com/warrenmq/warren/broker/management/api"
)

func TestPropertiesComeBackAsTheyWereGiven(t *testing.T) {
	const all = `{"app_id":"a","cluster_id":"b","content_encoding":"c","content_type":"d","correlation_id":"e","delivery_mode":2,` +
		`"expiration":"60","headers":{"n":1},"message_id":"f","priority":7,"reply_to":"g","timestamp":1700000000,"type":"h","user_id":"i"}`
	given, err := api.Decode([]byte(all))
	if err != nil {
		t.Fatal(err)
	}
	raw, err := ReadProperties(given.(api.Object))
	if err != nil {
		t.Fatal(err)
	}
	if text, _ := json.Marshal(Properties(raw)); string(text) != all {
		t.Errorf("%s, want %s", text, all)
	}
}

func TestPropertiesOfAnotherTypeAreRefused(t *testing.T) {
	for _, c := range []struct {
		name   string
		value  any
		reason string
	}{
		{"headers", "text", "not_object"},
		{"priority", json.Number("256"), "not_int"},
		{"delivery_mode", "2", "not_int"},
		{"timestamp", json.Number("1.5"), "not_int"},
		{"type", json.Number("1"), "not_string"},
	} {
		_, err := ReadProperties(api.Object{c.name: c.value})
		if got := fmt.Sprint(api.AsFailure(err).Reason); got != "["+c.reason+" "+c.name+"]" {
			t.Errorf("%s: %s, want %s", c.name, got, c.reason)
		}
	}
}
