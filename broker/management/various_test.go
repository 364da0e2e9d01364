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

func TestOnlyDefinitionsLiftDeletionProtectionInPassing(t *testing.T) {
	w := newWorld(t)
	w.do(201, "PUT", "/vhosts/v", `{"protected_from_deletion":true}`)
	w.do(204, "PUT", "/vhosts/v", `{"protected_from_deletion":false}`)
	w.do(204, "POST", "/definitions", `{"vhosts":[{"name":"v","metadata":{}}]}`)
	w.do(412, "DELETE", "/vhosts/v", "")
	w.do(204, "POST", "/definitions", `{"vhosts":[{"name":"v","metadata":{"protected_from_deletion":false}}]}`)
	w.do(204, "DELETE", "/vhosts/v", "")
}

func TestProtocolsAreCheckedByTheirOtherNames(t *testing.T) {
	w := newWorld(t)
	w.do(200, "GET", "/health/checks/protocol-listener/AMQP,amqp091,amqp0.9.1,amqp0-9-1,amqp0_9_1", "")
	if got := w.do(503, "GET", "/health/checks/protocol-listener/amqps,Management,ui", "").body; !strings.Contains(got, `"missing":["amqp/ssl","http","http"]`) {
		t.Error(got)
	}
}

func TestConditionsOfADeletionHoldAsScriptsSpellThem(t *testing.T) {
	w := newWorld(t)
	w.do(201, "PUT", "/queues/%2F/q", `{"durable":true}`)
	w.do(201, "PUT", "/exchanges/%2F/x", `{"type":"fanout"}`)
	w.do(201, "POST", "/bindings/%2F/e/x/q/q", `{}`)
	w.do(200, "POST", "/exchanges/%2F/x/publish", `{"routing_key":"","payload":"a","payload_encoding":"string","properties":{}}`)
	for _, truth := range []string{"true", "True", "1"} {
		w.do(400, "DELETE", "/queues/%2F/q?if-empty="+truth, "")
		w.do(400, "DELETE", "/exchanges/%2F/x?if-unused="+truth, "")
	}
	w.do(204, "DELETE", "/queues/%2F/q?if-empty=False", "")
}

// TestAValueThatIsNoNameIsShownAsItWasSent, not as Go prints it.
func TestAValueThatIsNoNameIsShownAsItWasSent(t *testing.T) {
	w := newWorld(t)
	w.do(201, "PUT", "/queues/%2F/q", `{"durable":true}`)
	for _, c := range [][3]string{
		{"PUT", "/exchanges/%2F/x", `{"type":{"a":null}}`},
		{"PUT", "/queues/%2F/other", `{"durable":true,"node":{"a":null}}`},
		{"POST", "/queues/%2F/q/get", `{"count":1,"encoding":"auto","ackmode":{"a":null}}`},
	} {
		if got := w.do(400, c[0], c[1], c[2]); !strings.Contains(got.body, `{\"a\":null}`) {
			t.Errorf("%s: %s", c[1], got.body)
		}
	}
}
