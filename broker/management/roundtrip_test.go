package management

import (
	"strings"
	"testing"

	"github.com/warrenmq/warren/protocol"
)

// restored is an empty broker that has imported the definitions of another.
func (w *world) restored() *world {
	w.t.Helper()
	again := newWorld(w.t)
	again.do(204, "POST", "/definitions", w.do(200, "GET", "/definitions", "").body)
	return again
}

// TestATopicPermissionWithoutItsExchangeComesBack, and stands in no list that RabbitMQ would refuse for it.
func TestATopicPermissionWithoutItsExchangeComesBack(t *testing.T) {
	w := newWorld(t)
	w.do(201, "PUT", "/exchanges/%2F/gone", `{"type":"topic"}`)
	w.do(201, "PUT", "/topic-permissions/%2F/guest", `{"exchange":"gone","write":"^a","read":"^b"}`)
	w.do(204, "PUT", "/topic-permissions/%2F/guest", `{"exchange":"amq.topic","write":"^c","read":"^d"}`)
	w.do(204, "DELETE", "/exchanges/%2F/gone", "")
	if list := sortedObjects(t, at(w.get("/definitions"), "topic_permissions")); len(list) != 1 || !strings.Contains(list[0], "amq.topic") {
		t.Errorf("RabbitMQ is given %v", list)
	}
	if got, want := w.restored().do(200, "GET", "/topic-permissions", "").body, w.do(200, "GET", "/topic-permissions", "").body; got != want {
		t.Errorf("%s, want %s", got, want)
	}
	w.do(400, "POST", "/definitions", `{"topic_permissions":[{"vhost":"/","user":"guest","exchange":"gone","write":"","read":""}]}`)
}

// TestBindingsOfAQueueThatTheBrokerNamedAreLeftOut with their queue, and do not keep other bindings out.
func TestBindingsOfAQueueThatTheBrokerNamedAreLeftOut(t *testing.T) {
	w := newWorld(t)
	c := w.client("guest", "/")
	for _, m := range []protocol.Method{&protocol.QueueDeclare{AutoDelete: true}, &protocol.QueueBind{Exchange: "amq.direct"}} {
		_, err := c.Call(1, m)
		w.must(err)
	}
	w.do(201, "PUT", "/queues/%2F/q", `{"durable":true}`)
	w.do(201, "POST", "/bindings/%2F/e/amq.topic/q/q", `{"routing_key":"k"}`)
	if list := sortedObjects(t, at(w.restored().get("/definitions"), "bindings")); len(list) != 1 || !strings.Contains(list[0], "amq.topic") {
		t.Errorf("the bindings are %v", list)
	}
}

func TestDefinitionsNameTheCluster(t *testing.T) {
	w := newWorld(t)
	w.do(204, "PUT", "/cluster-name", `{"name":"ours"}`)
	if name := at(w.restored().get("/cluster-name"), "name"); name != "ours" {
		t.Errorf("it is called %v", name)
	}
}

func TestOnlyDefinitionsMayHaveAnEmptyDefaultQueueType(t *testing.T) {
	w := newWorld(t)
	w.do(400, "PUT", "/vhosts/a", `{"default_queue_type":""}`)
	w.do(400, "PUT", "/vhosts/a", `{"defaultqueuetype":""}`)
	w.do(204, "POST", "/definitions", `{"vhosts":[{"name":"a","default_queue_type":""},{"name":"b","metadata":{"default_queue_type":""}}]}`)
	for _, name := range []string{"a", "b"} {
		if got := at(w.get("/vhosts/"+name), "default_queue_type"); got != "classic" {
			t.Errorf("the default of %s is %v", name, got)
		}
	}
}

// TestWhereTheDefaultQueueTypeMayStand: under its old name too, and in definitions the metadata count first.
func TestWhereTheDefaultQueueTypeMayStand(t *testing.T) {
	for _, c := range []struct{ method, path, body string }{
		{"PUT", "/vhosts/%2F", `{"defaultqueuetype":"quorum"}`},
		{"PUT", "/vhosts/%2F", `{"defaultqueuetype":"stream","default_queue_type":"quorum"}`},
		{"POST", "/definitions", `{"vhosts":[{"name":"/","default_queue_type":"undefined","metadata":{"default_queue_type":"quorum"}}]}`},
	} {
		w := newWorld(t)
		w.do(204, c.method, c.path, c.body)
		w.do(400, "PUT", "/vhosts/%2F", `{"default_queue_type":{}}`)
		w.do(201, "PUT", "/queues/%2F/q", `{"durable":true}`)
		if got := at(w.get("/queues/%2F/q"), "type"); got != "quorum" {
			t.Errorf("%s: a queue is %v", c.body, got)
		}
	}
}
