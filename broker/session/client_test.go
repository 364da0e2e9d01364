package session

import (
	"reflect"
	"testing"

	"github.com/warrenmq/warren/protocol"
)

// TestClientPropertiesOfAnotherTypeMeanNothing, and what is kept of them is not the buffer that they were read into.
func TestClientPropertiesOfAnotherTypeMeanNothing(t *testing.T) {
	able := protocol.Table{field("consumer_cancel_notify", true), field("connection.blocked", false), field("authentication_failure_close", "yes")}
	for name, c := range map[string]struct {
		said protocol.Table
		want clientProperties
	}{
		"as they should be": {
			protocol.Table{field("connection_name", "n"), field("x-producer-id", "p"), field("capabilities", able)},
			clientProperties{name: "n", producer: "p", cancelNotify: true},
		},
		"of other types": {
			protocol.Table{field("connection_name", []byte("n")), field("x-producer-id", int32(1)), field("capabilities", "all")},
			clientProperties{},
		},
	} {
		raw := c.said.Raw()
		got := readClientProperties(raw)
		clear(raw)
		if c.want.table = c.said.Raw(); !reflect.DeepEqual(got, c.want) {
			t.Errorf("%s: %+v, and not %+v", name, got, c.want)
		}
	}
}
