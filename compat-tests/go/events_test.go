package compat

import (
	"bytes"
	"fmt"
	"maps"
	"net"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"
)

// listen binds a queue to one of the exchanges through which the broker speaks of itself; a broker without it is not tested.
func (c *client) listen(exchange, key string) <-chan amqp.Delivery {
	c.t.Helper()
	probe := channelOf(c.t, c.conn)
	if err := probe.ExchangeDeclarePassive(exchange, "topic", true, false, true, false, nil); err != nil {
		c.t.Skipf("the broker has no exchange %s: %v", exchange, err)
	}
	q := c.exclusiveQueue()
	c.bind(q, key, exchange, nil)
	return c.consumeWith(q, "", true, nil)
}

// event waits for an event about something of a name.
func (c *client) event(ds <-chan amqp.Delivery, key, field string, value any) amqp.Delivery {
	c.t.Helper()
	for {
		if d := c.next(ds); d.RoutingKey == key && d.Headers[field] == value {
			return d
		}
	}
}

func TestEventsOfTopology(t *testing.T) {
	t.Parallel()
	c := connect(t)
	events := c.listen("amq.rabbitmq.event", "#")
	other := connect(t)
	x := other.exchange("topic", nil)
	q, err := other.QueueDeclare(unique("queue"), true, false, false, false, amqp.Table{"x-max-length": 10})
	other.must(err, "queue.declare")
	other.bind(q.Name, "k.#", x, nil)
	other.must(other.QueueUnbind(q.Name, "k.#", x, nil), "queue.unbind")
	_, err = other.QueueDelete(q.Name, false, false, false)
	other.must(err, "queue.delete")

	d := c.event(events, "exchange.created", "name", x)
	equal(t, "type", d.Headers["type"], any("topic"))
	equal(t, "who", d.Headers["user_who_performed_action"], any(c.user()))
	d = c.event(events, "queue.created", "name", q.Name)
	equal(t, "durable", d.Headers["durable"], any(true))
	equal(t, "queue type", d.Headers["type"], any("rabbit_classic_queue"))
	equal(t, "delivery mode", d.DeliveryMode, uint8(2))
	equal(t, "body", string(d.Body), "")
	if _, ok := d.Headers["timestamp_in_ms"].(int64); !ok || d.Timestamp.IsZero() {
		t.Errorf("no time: %v, %v", d.Headers["timestamp_in_ms"], d.Timestamp)
	}
	d = c.event(events, "binding.created", "destination_name", q.Name)
	equal(t, "source", d.Headers["source_name"], any(x))
	equal(t, "routing key", d.Headers["routing_key"], any("k.#"))
	c.event(events, "binding.deleted", "destination_name", q.Name)
	c.event(events, "queue.deleted", "name", q.Name)
}

func TestEventsOfPolicies(t *testing.T) {
	t.Parallel()
	m := manage(t)
	c := connect(t)
	c.since4()
	events := c.listen("amq.rabbitmq.event", "#")
	vhost, inPath := m.vhost()
	// want compares the next events of policies in the vhost, each as its key and name, in any order.
	want := func(wanted ...string) {
		t.Helper()
		var told []string
		for len(told) < len(wanted) {
			d := c.next(events)
			if d.Headers["vhost"] == vhost && (strings.Contains(d.RoutingKey, "policy.") || strings.HasPrefix(d.RoutingKey, "parameter.")) {
				told = append(told, fmt.Sprint(d.RoutingKey, " ", d.Headers["name"]))
			}
		}
		slices.Sort(told)
		equal(t, "events", strings.Join(told, ", "), strings.Join(wanted, ", "))
	}
	m.must(created, put, "/queues/"+inPath+"/q", object{"durable": true})
	m.must(created, put, "/queues/"+inPath+"/other", object{"durable": true})
	path, operator := "/policies/"+inPath+"/p", "/operator-policies/"+inPath+"/o"
	limit := object{"pattern": "^[qx]$", "definition": object{"max-length": 3}}

	m.must(created, put, path, limit)
	want("policy.set p", "queue.policy.updated q")
	m.must(created, put, "/exchanges/"+inPath+"/x", object{"type": "direct"})
	equal(t, "policy of the exchange", c.event(events, "exchange.created", "vhost", vhost).Headers["policy"], any("p"))
	m.must(http.StatusNoContent, put, path, limit) // as it is: no event
	m.must(created, put, operator, limit)
	want("parameter.set o", "policy.set o", "queue.policy.updated q")
	m.must(http.StatusNoContent, remove, operator, nil)
	want("operator.policy.cleared o", "parameter.cleared o", "queue.policy.cleared q")
	m.must(http.StatusNoContent, remove, path, nil)
	want("policy.cleared p", "queue.policy.cleared q")
}

func TestEventsOfVHosts(t *testing.T) {
	t.Parallel()
	m := manage(t)
	c := connect(t)
	c.since4()
	events := c.listen("amq.rabbitmq.event", "vhost.*")
	vhost, inPath := m.vhost()
	equal(t, "queue type", c.event(events, "vhost.created", "name", vhost).Headers["default_queue_type"], any("classic"))
	m.must(http.StatusNoContent, put, "/vhosts/"+inPath, object{"description": "new"})
	equal(t, "description", c.event(events, "vhost.updated", "name", vhost).Headers["description"], any("new"))
}

func TestEventsOfQueuesByType(t *testing.T) {
	t.Parallel()
	m := manage(t)
	c := connect(t)
	c.since4()
	events := c.listen("amq.rabbitmq.event", "#")
	const all = "arguments auto_delete durable name timestamp_in_ms type user_who_performed_action vhost"
	for _, want := range []struct{ kind, more, unbinder string }{
		{"classic", "exclusive leader members owner_pid", "rmq-internal"},
		{"quorum", "exclusive", c.user()},
		{"stream", "", "rmq-internal"},
	} {
		vhost, inPath := m.vhost()
		declare := func(name string) {
			m.must(created, put, "/queues/"+inPath+"/"+name, object{"durable": true, "arguments": object{"x-queue-type": want.kind}})
			m.must(created, post, "/bindings/"+inPath+"/e/amq.direct/q/"+name, object{"routing_key": "k"})
		}
		declare("q")
		headers := slices.Sorted(maps.Keys(c.event(events, "queue.created", "vhost", vhost).Headers))
		wanted := slices.Sorted(strings.FieldsSeq(all + " " + want.more))
		equal(t, "headers for "+want.kind, strings.Join(headers, " "), strings.Join(wanted, " "))
		unbinds := func(path, who string) {
			t.Helper()
			m.must(http.StatusNoContent, remove, path, nil)
			equal(t, "who unbinds for "+want.kind+" "+path, c.event(events, "binding.deleted", "vhost", vhost).Headers["user_who_performed_action"], any(who))
		}
		unbinds("/queues/"+inPath+"/q", want.unbinder)
		declare("unbound")
		unbinds("/bindings/"+inPath+"/e/amq.direct/q/unbound/k", c.user())
		declare("last")
		unbinds("/vhosts/"+inPath, want.unbinder)
	}
}

func TestAUserThatIsImportedAgainIsNoEvent(t *testing.T) {
	t.Parallel()
	m := manage(t)
	c := connect(t)
	c.since4()
	events := c.listen("amq.rabbitmq.event", "user.#")
	name := unique("user")
	user := object{
		"name": name, "tags": []string{"management"}, "hashing_algorithm": "rabbit_password_hashing_sha256", "password_hash": strings.Repeat("A", 48),
	}
	for range 2 {
		m.must(http.StatusNoContent, post, "/definitions", object{"users": []object{user}})
	}
	m.must(http.StatusNoContent, remove, "/users/"+name, nil)
	var told []string
	for !slices.Contains(told, "user.deleted") {
		if d := c.next(events); d.Headers["name"] == name {
			told = append(told, d.RoutingKey)
		}
	}
	equal(t, "events", strings.Join(told, " "), "user.created user.tags.set user.deleted")
}

// user is who the tests log in as.
func (c *client) user() string {
	uri, err := amqp.ParseURI(brokerURL)
	c.must(err, "the broker's address")
	return uri.Username
}

func TestEventsOfConnections(t *testing.T) {
	t.Parallel()
	c := connect(t)
	events := c.listen("amq.rabbitmq.event", "#")
	other := connect(t)
	q := other.exclusiveQueue()
	other.consumeWith(q, "a tag", true, nil)
	consumer := c.event(events, "consumer.created", "queue", q)
	equal(t, "consumer tag", consumer.Headers["consumer_tag"], any("a tag"))
	equal(t, "acknowledgements", consumer.Headers["ack_required"], any(false))
	other.must(other.Cancel("a tag", false), "basic.cancel")
	c.event(events, "consumer.deleted", "queue", q)
	name := other.conn.LocalAddr().String() + " -> " + other.conn.RemoteAddr().String()
	other.must(other.conn.Close(), "connection.close")
	c.event(events, "connection.closed", "name", name)
}

func TestEventsOfLogins(t *testing.T) {
	t.Parallel()
	c := connect(t)
	events := c.listen("amq.rabbitmq.event", "user.authentication.*")
	name := unique("nobody")
	uri, err := amqp.ParseURI(brokerURL)
	c.must(err, "the broker's address")
	uri.Username, uri.Password = name, "wrong"
	if _, err := amqp.Dial(uri.String()); err == nil {
		t.Fatal("somebody unknown was let in")
	}
	d := c.event(events, "user.authentication.failure", "name", name)
	equal(t, "mechanism", d.Headers["auth_mechanism"], any("PLAIN"))
}

func TestLogIsHeard(t *testing.T) {
	t.Parallel()
	c := connect(t)
	if platform := c.conn.Properties["platform"]; platform != "Warren" {
		t.Skip("RabbitMQ logs to its exchange only where log.exchange is set")
	}
	lines := c.listen("amq.rabbitmq.log", "#")
	uri, err := amqp.ParseURI(brokerURL)
	c.must(err, "the broker's address")
	uri.Password = "wrong"
	if _, err := amqp.Dial(uri.String()); err == nil {
		t.Fatal("a wrong password was taken")
	}
	for {
		d := c.next(lines)
		if d.RoutingKey != "debug" && d.RoutingKey != "info" && strings.Contains(string(d.Body), "refused") {
			equal(t, "content type", d.ContentType, "text/plain")
			equal(t, "the line names the client: "+string(d.Body), strings.Contains(string(d.Body), " peer="), true)
			return
		}
	}
}

func TestFirehose(t *testing.T) {
	api := manage(t)
	vhost, inPath := api.vhost()
	api.must(http.StatusNoContent, http.MethodPut, "/vhosts/"+inPath, map[string]any{"tracing": true})
	c := api.enter(vhost)
	traces := c.exclusiveQueue()
	c.bind(traces, "#", "amq.rabbitmq.trace", nil)
	ds := c.consumeWith(traces, "", true, nil)
	q := c.queue(nil)
	c.send("", q, amqp.Publishing{Body: []byte("m"), MessageId: "id", Headers: amqp.Table{"h": int32(1)}})
	in := c.next(ds)
	equal(t, "key", in.RoutingKey, "publish.")
	equal(t, "body", string(in.Body), "m")
	equal(t, "queues", in.Headers["routed_queues"], any([]any{q}))
	equal(t, "keys", in.Headers["routing_keys"], any([]any{q}))
	equal(t, "vhost", in.Headers["vhost"], any(vhost))
	properties, _ := in.Headers["properties"].(amqp.Table)
	equal(t, "message id", properties["message_id"], any("id"))
	equal(t, "headers", properties["headers"], any(amqp.Table{"h": int32(1)}))
	c.get(q)
	out := c.next(ds)
	equal(t, "key", out.RoutingKey, "deliver."+q)
	equal(t, "redelivered", out.Headers["redelivered"], any(int32(0)))
	large := bytes.Repeat([]byte("0123456789"), 1_000_000)
	for range 3 {
		c.send("", q, amqp.Publishing{Body: large})
		equal(t, "a large body", bytes.Equal(c.next(ds).Body, large), true)
	}
}

func TestFirehoseShowsAllRoutingKeys(t *testing.T) {
	api := manage(t)
	vhost, inPath := api.vhost()
	api.must(http.StatusNoContent, http.MethodPut, "/vhosts/"+inPath, map[string]any{"tracing": true})
	c := api.enter(vhost)
	traces, q := c.exclusiveQueue(), c.exclusiveQueue()
	c.bind(traces, "#", "amq.rabbitmq.trace", nil)
	ds := c.consumeWith(traces, "", true, nil)
	c.send("", q, amqp.Publishing{Headers: amqp.Table{"CC": []any{"shown"}, "BCC": []any{"hidden"}}})
	equal(t, "published", c.next(ds).Headers["routing_keys"], any([]any{q, "shown", "hidden"}))
	c.get(q)
	equal(t, "delivered", c.next(ds).Headers["routing_keys"], any([]any{q, "shown", "hidden"}))
}

func TestFirehoseShowsTheHeadersThatADeliveryGets(t *testing.T) {
	api := manage(t)
	vhost, inPath := api.vhost()
	api.must(http.StatusNoContent, put, "/vhosts/"+inPath, object{"tracing": true})
	api.must(created, put, "/queues/"+inPath+"/q", object{"durable": true, "arguments": object{"x-queue-type": "quorum"}})
	api.must(created, put, "/queues/"+inPath+"/s", object{"durable": true, "arguments": object{"x-queue-type": "stream"}})
	c := api.enter(vhost)
	c.since4()
	traces := c.listen("amq.rabbitmq.trace", "deliver.*")
	traced := func(name string) any {
		properties, _ := c.next(traces).Headers["properties"].(amqp.Table)
		headers, _ := properties["headers"].(amqp.Table)
		return headers[name]
	}
	c.fill("q", "m")
	c.must(c.get("q").Reject(true), "basic.reject")
	equal(t, "count at first", traced("x-delivery-count"), nil)
	c.must(c.get("q").Reject(true), "basic.reject")
	equal(t, "count of basic.get", traced("x-delivery-count"), any(int64(1)))
	c.next(c.consumeWith("q", "", true, nil))
	equal(t, "count of a consumer", traced("x-delivery-count"), any(int64(2)))
	c.fill("s", "m")
	c.must(c.Qos(1, 0, false), "basic.qos")
	c.next(c.consumeWith("s", "", false, amqp.Table{"x-stream-offset": "first"}))
	equal(t, "offset", traced("x-stream-offset"), any(int64(0)))
}

// Whoever mirrors the topology by events hears of a queue's end after that of its bindings, and of a vhost's after all that was in it.
func TestEventsOfDeletionsInOrder(t *testing.T) {
	t.Parallel()
	m := manage(t)
	c := connect(t)
	c.since4()
	events := c.listen("amq.rabbitmq.event", "#")
	vhost, inPath := m.vhost()
	m.must(http.StatusNoContent, put, "/vhost-limits/"+inPath+"/max-queues", object{"value": 9})
	for _, name := range []string{"first", "second"} {
		m.must(created, put, "/queues/"+inPath+"/"+name, object{"durable": true})
		m.must(created, post, "/bindings/"+inPath+"/e/amq.direct/q/"+name, object{"routing_key": "k"})
	}
	m.must(http.StatusNoContent, remove, "/queues/"+inPath+"/first", nil)
	m.must(http.StatusNoContent, remove, "/vhosts/"+inPath, nil)
	wanted := strings.Fields("binding.deleted queue.deleted binding.deleted queue.deleted parameter.cleared vhost.limits.cleared vhost.deleted vhost.down")
	var told []string
	var d amqp.Delivery
	for !slices.Contains(told, "vhost.down") {
		if d = c.next(events); (d.Headers["vhost"] == vhost || d.Headers["name"] == vhost) && slices.Contains(wanted, d.RoutingKey) {
			told = append(told, d.RoutingKey)
		}
	}
	equal(t, "events", told, wanted)
	equal(t, "who stops the vhost", d.Headers["user_who_performed_action"], any("rmq-internal"))
	equal(t, "where the vhost is down", d.Headers["node"], follow(m.get("/overview"), "node"))
}

// TestEventsSayWhoHasConnected with the values that the list of connections shows: audit trails are made of them.
func TestEventsSayWhoHasConnected(t *testing.T) {
	t.Parallel()
	c := connect(t)
	events := c.listen("amq.rabbitmq.event", "connection.*")
	name := unique("application")
	conn, err := amqp.DialConfig(brokerURL, amqp.Config{Heartbeat: 7 * time.Second, Properties: amqp.Table{"connection_name": name}})
	c.must(err, "connection.open")
	defer conn.Close()
	headers := c.event(events, "connection.created", "user_provided_name", name).Headers
	_, port, _ := net.SplitHostPort(conn.RemoteAddr().String())
	for key, want := range map[string]string{
		"user": c.user(), "user_who_performed_action": c.user(), "port": port, "timeout": "7", "ssl": "false", "ssl_protocol": "", "peer_cert_subject": "",
	} {
		equal(t, key, fmt.Sprint(headers[key]), want)
	}
	c.must(conn.Close(), "connection.close")
	c.event(events, "connection.closed", "user_provided_name", name)
}
