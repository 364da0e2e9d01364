package main

import (
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/golang-jwt/jwt/v5"
	amqp "github.com/rabbitmq/amqp091-go"
)

// Keys of rabbitmq.conf that applications depend on. Unless a test says otherwise, the values are those of RabbitMQ 4.2.5 with the same lines.

// channel opens one as the user app.
func (e *entrance) channel(vhost string) *amqp.Channel {
	e.t.Helper()
	ch, err := e.mustDial("app", "app", vhost).Channel()
	if err != nil {
		e.t.Fatal(err)
	}
	return ch
}

// declared declares a durable queue.
func declared(t *testing.T, ch *amqp.Channel, name string, arguments amqp.Table) {
	t.Helper()
	if _, err := ch.QueueDeclare(name, true, false, false, false, arguments); err != nil {
		t.Fatal(err)
	}
}

// TestPublishedMessagesAreStamped by the incoming interceptors, and keep everything else.
func TestPublishedMessagesAreStamped(t *testing.T) {
	const lines = "message_interceptors.incoming.set_header_timestamp.overwrite = %v\nmessage_interceptors.incoming.set_header_routing_node.overwrite = %[1]v\n"
	own := amqp.Publishing{Headers: amqp.Table{"timestamp_in_ms": int64(7), "x-routed-by": "me", "kept": "yes"}, Timestamp: time.Unix(8, 0), Type: "t", MessageId: "m"}
	for _, c := range []struct {
		file    string
		message amqp.Publishing
		want    string
	}{
		{"", amqp.Publishing{}, "<nil> <nil> none <nil>  "},
		{fmt.Sprintf(lines, false), amqp.Publishing{}, "now rabbit@localhost now <nil>  "},
		{fmt.Sprintf(lines, false), own, "7 me 8 yes t m"},
		{fmt.Sprintf(lines, true), own, "now rabbit@localhost now yes t m"},
		{fmt.Sprintf(lines, true) + "frame_max = 8192\n", amqp.Publishing{Headers: amqp.Table{"fills": strings.Repeat("x", 8140)}}, "<nil> <nil> none <nil>  "}, // not RabbitMQ's
		{"message_interceptors.incoming.set_header_routing_node.overwrite = true\n", own, "7 rabbit@localhost 8 yes t m"},
	} {
		ch := enter(t, c.file).channel("/")
		declared(t, ch, "q", nil)
		if err := ch.Confirm(false); err != nil {
			t.Fatal(err)
		}
		began := time.Now()
		put(t, ch, "", "q", c.message)
		d, _, err := ch.Get("q", true)
		if err != nil {
			t.Fatal(err)
		}
		header, property := d.Headers["timestamp_in_ms"], any(d.Timestamp.Unix())
		if ms, _ := header.(int64); ms >= began.UnixMilli() && ms <= time.Now().UnixMilli() {
			if header = "now"; property == ms/1000 {
				property = "now"
			}
		}
		if d.Timestamp.IsZero() {
			property = "none"
		}
		if got := fmt.Sprintf("%v %v %v %v %s %s", header, d.Headers["x-routed-by"], property, d.Headers["kept"], d.Type, d.MessageId); got != c.want {
			t.Errorf("with %q: %q, want %q", c.file, got, c.want)
		}
	}
}

// TestOldClientsMayDeclareAQuorumQueueAsClassic if the operator says so. The queue stays what it is.
func TestOldClientsMayDeclareAQuorumQueueAsClassic(t *testing.T) {
	relaxed, strict := enter(t, "quorum_queue.property_equivalence.relaxed_checks_on_redeclaration = true\n"), enter(t, "")
	for _, c := range []struct {
		broker                         *entrance
		durable, autoDelete, exclusive bool
		arguments                      amqp.Table
		refused                        string
	}{
		{strict, true, false, false, amqp.Table{"x-max-length": 5}, "inequivalent arg 'x-queue-type'"},
		{relaxed, true, false, false, amqp.Table{"x-max-length": 5}, ""},
		{relaxed, true, false, false, amqp.Table{"x-max-length": 5, "x-queue-type": "classic", "x-queue-mode": "lazy", "x-max-priority": 3}, ""},
		{relaxed, false, true, false, amqp.Table{"x-max-length": 5}, ""},
		{relaxed, true, false, false, nil, "inequivalent arg 'x-max-length'"},
		{relaxed, true, false, false, amqp.Table{"x-max-length": 5, "x-queue-type": "stream"}, "inequivalent arg 'x-queue-type'"},
		{relaxed, false, false, true, amqp.Table{"x-max-length": 5}, "RESOURCE_LOCKED"}, // RabbitMQ accepts it, and gives no exclusive queue
	} {
		ch := c.broker.channel("/")
		declared(t, ch, "q", amqp.Table{"x-queue-type": "quorum", "x-max-length": 5})
		_, err := ch.QueueDeclare("q", c.durable, c.autoDelete, c.exclusive, false, c.arguments)
		if (err == nil) != (c.refused == "") || !strings.Contains(fmt.Sprint(err), c.refused) {
			t.Errorf("%+v: %v", c, err)
		}
	}
	if _, said := relaxed.api("app", "app", http.MethodGet, "/queues?columns=type,durable,auto_delete", ""); !contains(decoded(t, said),
		decoded(t, `[{"type": "quorum", "durable": true, "auto_delete": false}]`)) {
		t.Errorf("afterwards: %s", said)
	}
}

func decoded(t *testing.T, text string) (value any) {
	t.Helper()
	if err := json.Unmarshal([]byte(text), &value); err != nil {
		t.Fatalf("%s: %v", text, err)
	}
	return value
}

// TestALargeTokenNeedsALargeFirstFrame, and the log says why a token is refused.
func TestALargeTokenNeedsALargeFirstFrame(t *testing.T) {
	i := newIssuer(t)
	large := i.token("ann", time.Hour, allScopes, jwt.MapClaims{"groups": strings.Repeat("group ", 4000)})
	if _, err := enter(t, i.trusted()+"initial_frame_max = 4096\n").dial("", large, "/"); err == nil {
		t.Error("a frame above the limit is read")
	}
	e := enter(t, i.trusted()+"initial_frame_max = 64KB\n")
	e.mustDial("", large, "/")
	if _, err := e.dial("", i.token("ann", -time.Hour, allScopes, nil), "/"); err == nil {
		t.Error("an expired token is taken")
	}
	e.logs("login refused", "the token has expired")
}

// TestPagesOfOtherOrigins may use the API if the operator names them. * gives no credentials, as in RabbitMQ 4.3.
func TestPagesOfOtherOrigins(t *testing.T) {
	const named, all = "management.cors.allow_origins.1 = https://a.test\nmanagement.cors.max_age = 60\n", "management.cors.allow_origins.2 = *\n"
	for _, c := range []struct{ file, method, origin, want string }{
		{"", http.MethodGet, "https://a.test", "|||"},
		{named, http.MethodGet, "https://a.test", "https://a.test|true||"},
		{named, http.MethodOptions, "https://a.test", "https://a.test|true|60|authorization"},
		{named, http.MethodOptions, "https://a.test.b.test", "|||"},
		{named + "management.cors.allow_origins = none\n", http.MethodGet, "https://a.test", "|||"},
		{all, http.MethodOptions, "https://b.test", "*||1800|authorization"},
		{all, http.MethodGet, "null", "|||"},
	} {
		r, err := http.NewRequestWithContext(t.Context(), c.method, "http://"+enter(t, c.file).address("http")+"/api/overview", http.NoBody)
		if err != nil {
			t.Fatal(err)
		}
		r.Header = http.Header{"Origin": {c.origin}, "Access-Control-Request-Headers": {"authorization"}}
		r.SetBasicAuth("app", "app")
		answer, err := http.DefaultClient.Do(r)
		if err != nil {
			t.Fatal(err)
		}
		_ = answer.Body.Close()
		h := func(name string) string { return answer.Header.Get("Access-Control-" + name) }
		got := strings.Join([]string{h("Allow-Origin"), h("Allow-Credentials"), h("Max-Age"), h("Allow-Headers")}, "|")
		if got != c.want || strings.Contains(h("Allow-Methods"), http.MethodGet) != (h("Max-Age") != "") {
			t.Errorf("%+v: %s, methods %q", c, got, h("Allow-Methods"))
		}
	}
}

// TestTagsOfTheClusterAndTheNode are shown.
func TestTagsOfTheClusterAndTheNode(t *testing.T) {
	i := newImage(t, "WARREN_LISTEN=127.0.0.1:0")
	write(t, i.dir, "rabbitmq.conf", "cluster_tags.region = north\nnode_tags.rack = 7\n")
	p := i.start()
	if _, said := p.ask("/overview"); !contains(decoded(t, said), decoded(t, `{"cluster_tags": {"region": "north"}, "node_tags": {"rack": "7"}}`)) {
		t.Errorf("the overview: %s", said)
	}
	if said := i.must("rabbitmqctl cluster_status"); !strings.Contains(said, "Cluster Tags\n\nregion: north\n") {
		t.Errorf("cluster_status: %s", said)
	}
	p.stop()
}

// TestDefinitionsMayBindToTheExchangeOfEvents at the first start, in whichever vhost it is.
func TestDefinitionsMayBindToTheExchangeOfEvents(t *testing.T) {
	const definitions = `{"vhosts": [{"name": "V"}], "users": [{"name": "guest", "password": "guest", "tags": "administrator"}],
		"permissions": [{"user": "guest", "vhost": "V", "configure": ".*", "write": ".*", "read": ".*"}],
		"queues": [{"name": "q", "vhost": "V", "durable": true}],
		"bindings": [{"source": "amq.rabbitmq.event", "vhost": "V", "destination": "q", "destination_type": "queue", "routing_key": "user.created"}]}`
	for vhost, line := range map[string]string{"/": "", "audit": "event_exchange.vhost = audit\n"} {
		i := newImage(t, "WARREN_LISTEN=127.0.0.1:0")
		write(t, i.dir, "rabbitmq.conf", line+"load_definitions = "+write(t, i.dir, "definitions.json", strings.ReplaceAll(definitions, "V", vhost)))
		p := i.start()
		i.must("rabbitmqctl add_user ann word")
		eventually(t, "the event arrives in "+vhost, func() bool {
			return strings.Contains(i.must("rabbitmqctl list_queues -p "+vhost), "q\t1")
		})
		i.must("rabbitmq-diagnostics consume_event_stream --duration 0.01")
		p.stop()
	}
	enter(t, "event_exchange.vhost = audit\nvhost_max = 1\n").logs("the vhost for events cannot be made")
	e := enter(t, "event_exchange.vhost = audit\n")
	if status, said := e.api("app", "app", http.MethodGet, "/exchanges/audit/amq.rabbitmq.event", ""); status != http.StatusOK {
		t.Errorf("without definitions: %d %s", status, said)
	}
}

// TestWhatOutlastsAChangeOfSettings: a vhost keeps its default type, so that applications can declare their queues as before. The
// cluster's name follows the file.
func TestWhatOutlastsAChangeOfSettings(t *testing.T) {
	i := newImage(t, "WARREN_LISTEN=127.0.0.1:0")
	write(t, i.dir, "rabbitmq.conf", "default_queue_type = rabbit_quorum_queue\ncluster_name = hive\n")
	p := i.start()
	declared(t, p.channel(), "q", nil)
	i.must("rabbitmqctl set_cluster_name renamed")
	p.stop()
	write(t, i.dir, "rabbitmq.conf", "cluster_name = hive\n")
	p = i.start()
	declared(t, p.channel(), "q", nil)
	declared(t, p.channel(), "new", amqp.Table{"x-queue-type": "undefined"})
	i.must("rabbitmqctl add_vhost later")
	p.same("/vhosts?columns=name,default_queue_type", `[{"name": "/", "default_queue_type": "quorum"}, {"name": "later", "default_queue_type": "classic"}]`)
	p.same("/queues?columns=type", `[{"type": "quorum"}, {"type": "quorum"}]`)
	p.same("/cluster-name", `{"name": "hive"}`)
	p.stop()
}

// TestAnswersThatDependOnSettings of the HTTP API.
func TestAnswersThatDependOnSettings(t *testing.T) {
	e := enter(t, "management.path_prefix = /mq\nmanagement.restrictions.operator_policy_changes.disabled = true\n")
	for _, c := range []struct{ method, path, body, want string }{
		{http.MethodGet, "/", "", "/api/openapi.json"},
		{http.MethodPut, "/mq/api/operator-policies/%2f/o", "{}", `"Broker settings disallow editing of operator policies."`},
		{http.MethodPut, "/mq/api/vhosts/v", `{"default_queue_type": "rabbit_stream_queue", "protected_from_deletion": true}`, ""},
		{http.MethodGet, "/mq/api/vhosts/v?columns=metadata", "", `"default_queue_type":"stream","description":"","protected_from_deletion":true`},
	} {
		status, said := e.get(http.DefaultClient, c.method, "http://"+e.address("http")+c.path, c.body, func(r *http.Request) { r.SetBasicAuth("app", "app") })
		if !strings.Contains(said, c.want) {
			t.Errorf("%s %s: %d %s", c.method, c.path, status, said)
		}
	}
}

// TestAConnectionThroughAProxyIsNamedByItsHeader.
func TestAConnectionThroughAProxyIsNamedByItsHeader(t *testing.T) {
	e := enter(t, "proxy_protocol = true\n")
	conn, err := net.Dial("tcp", e.address("amqp"))
	must(t, err)
	_, err = conn.Write([]byte("PROXY TCP4 192.0.2.1 192.0.2.2 1111 2222\r\n"))
	must(t, err)
	client, err := amqp.Open(conn, amqp.Config{SASL: []amqp.Authentication{&amqp.PlainAuth{Username: "app", Password: "app"}}, Vhost: "/"})
	must(t, err)
	defer client.Close()
	if _, said := e.api("app", "app", http.MethodGet, "/connections?columns=name,port", ""); !contains(decoded(t, said), decoded(t, `[{"name": "192.0.2.1:1111 -> 192.0.2.2:2222", "port": 2222}]`)) {
		t.Error(said)
	}
}

// TestOptionalCertificatesAreNotLeftToChance: with verify_peer alone RabbitMQ demands a certificate, and Warren never has.
func TestOptionalCertificatesAreNotLeftToChance(t *testing.T) {
	s := newSigner(t)
	s.server()
	lines := fmt.Sprintf("listeners.ssl.1 = 127.0.0.1:0\nssl_options.certfile = %s\nssl_options.keyfile = %s\nssl_options.cacertfile = %s\nssl_options.verify = verify_peer\n",
		s.file("server.pem"), s.file("server.key"), s.file("ca.pem"))
	for more, warned := range map[string]bool{"": true, "ssl_options.fail_if_no_peer_cert = false\n": false} {
		if said := enter(t, lines+more).log.String(); strings.Contains(said, "fail_if_no_peer_cert is not set") != warned {
			t.Errorf("with %q: %s", more, said)
		}
	}
}

// TestBindingsOfAFederationLinkAreLeftOut: RabbitMQ exports them without their exchange.
func TestBindingsOfAFederationLinkAreLeftOut(t *testing.T) {
	file := write(t, t.TempDir(), "definitions.json", `{"queues": [{"vhost": "/", "name": "q"}], "bindings": [
		{"vhost": "/", "source": "amq.topic", "destination": "federation: x -> y A", "destination_type": "exchange", "routing_key": "#"},
		{"vhost": "/", "source": "federation: x -> y A", "destination": "q", "destination_type": "queue", "routing_key": ""},
		{"vhost": "/", "source": "amq.topic", "destination": "q", "destination_type": "queue", "routing_key": "kept"}]}`)
	i := newImage(t, "WARREN_LISTEN=127.0.0.1:0")
	p := i.start()
	i.must("rabbitmqctl import_definitions " + file)
	p.same("/exchanges/%2f/amq.topic/bindings/source?columns=routing_key", `[{"routing_key": "kept"}]`)
	p.stop()
}

// TestTheClusterKeepsItsNameWhenANodeRestarts that has none in its settings.
func TestTheClusterKeepsItsNameWhenANodeRestarts(t *testing.T) {
	c := startTrio(t)
	if said, code := c.ctl(0, "set_cluster_name", "production"); code != 0 {
		t.Fatal(said)
	}
	c.nodes[1].stop()
	c.begin(1)
	c.nodes[1].ready()
	if said, _ := c.ctl(1, "cluster_status"); !strings.Contains(said, "Cluster name: production") {
		t.Error(said)
	}
}
