package management

import (
	"strings"
	"testing"
)

func TestASuperStreamHasNoMoreKeysThanPartitions(t *testing.T) {
	w := newWorld(t)
	w.do(400, "PUT", "/stream/super-streams/%2F/s", `{"partitions":1001}`)
	w.do(400, "PUT", "/stream/super-streams/%2F/s", `{"binding-keys":"`+strings.Repeat("k,", partitionsMax)+`last"}`)
	w.do(404, "GET", "/exchanges/%2F/s", "")
	w.do(204, "PUT", "/stream/super-streams/%2F/s", `{"binding-keys":"a, b"}`)
	w.do(200, "GET", "/queues/%2F/s-b", "")
}
