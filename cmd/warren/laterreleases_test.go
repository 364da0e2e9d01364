package main

import (
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"regexp"
	"strings"
	"testing"

	amqp "github.com/rabbitmq/amqp091-go"
)

// What people bring from releases of RabbitMQ after 4.3.6. The values are from their release notes and schemas.

func (e *entrance) mustAPI(status int, method, path, body string) string {
	e.t.Helper()
	got, said := e.api("app", "app", method, path, body)
	if got != status {
		e.t.Fatalf("%s %s: %d %s, want %d", method, path, got, said, status)
	}
	return said
}

// TestUsersWithHashesOfPBKDF2LogIn: the first hash is from Python's hashlib, with RabbitMQ's 600,000 iterations.
func TestUsersWithHashesOfPBKDF2LogIn(t *testing.T) {
	const password, imported = "pässwörd €", "AAECAwQFBgcICQoLDA0ODwgAniP3eKajA3ELlGMjNDkq8zrSuAqWWZPkQwPqvjuB"
	e := enter(t, "password_hashing_module = rabbit_password_hashing_pbkdf2_sha256\n")
	var asked struct{ OK string }
	if err := json.Unmarshal([]byte(e.mustAPI(200, "POST", "/auth/hash_password", fmt.Sprintf(`{"password":%q}`, password))), &asked); err != nil {
		t.Fatal(err)
	}
	e.mustAPI(400, "POST", "/auth/hash_password", `{"password":1}`)
	e.mustAPI(201, "PUT", "/users/asked", fmt.Sprintf(`{"password_hash":%q,"tags":"management"}`, asked.OK))
	definitions := fmt.Appendf(nil,
		`{"users":[{"name":"imported","password_hash":%q,"hashing_algorithm":"rabbit_password_hashing_pbkdf2_sha256","tags":["management"]}]}`, imported)
	if status, said, err := e.broker.CallAPI(t.Context(), "POST", "/api/definitions", definitions); status/100 != 2 {
		t.Fatal(status, said, err)
	}
	for _, user := range []string{"imported", "asked"} {
		if status, _ := e.api(user, password, "GET", "/whoami", ""); status != http.StatusOK {
			t.Errorf("%s: %d", user, status)
		}
	}
	if status, _ := e.api("imported", password+"x", "GET", "/whoami", ""); status != http.StatusUnauthorized {
		t.Errorf("with a wrong password: %d", status)
	}
}

func TestWhatBecomesOfAConsumerThatTimesOut(t *testing.T) {
	for _, response := range []string{"notify_consumer", "close_channel"} {
		ch := enter(t, "consumer_timeout = 50\nconsumer_timeout_response = "+response).channel("/")
		declared(t, ch, "q", amqp.Table{"x-queue-type": "quorum"})
		cancelled, closed := ch.NotifyCancel(make(chan string, 1)), ch.NotifyClose(make(chan *amqp.Error, 1))
		_, err := ch.Consume("q", "slow", false, false, false, false, nil)
		if err := errors.Join(err, ch.PublishWithContext(t.Context(), "", "q", false, false, amqp.Publishing{})); err != nil {
			t.Fatal(err)
		}
		if tag := <-cancelled; (tag == "slow") != (response == "notify_consumer") {
			t.Fatalf("%s: %q is cancelled", response, tag)
		}
		if response == "close_channel" {
			if refusal := <-closed; refusal == nil || refusal.Code != amqp.PreconditionFailed || !strings.Contains(refusal.Reason, "timed out") {
				t.Errorf("the channel closes with %v", refusal)
			}
		}
	}
}

// TestAGetOfTheAPIKeepsToItsLimits, and leaves the other messages in the queue.
func TestAGetOfTheAPIKeepsToItsLimits(t *testing.T) {
	for line, want := range map[string]int{"": 5, "management.polling_consumer.max_messages = 2": 2, "management.polling_consumer.max_payload_bytes = 3KiB": 3} {
		e := enter(t, line)
		e.mustAPI(201, "PUT", "/queues/%2F/q", `{"durable":true}`)
		for range 5 {
			e.mustAPI(200, "POST", "/exchanges/%2F/amq.default/publish",
				fmt.Sprintf(`{"routing_key":"q","properties":{},"payload_encoding":"string","payload":%q}`, strings.Repeat("x", 1024)))
		}
		said := e.mustAPI(200, "POST", "/queues/%2F/q/get", `{"count":10,"ackmode":"ack_requeue_false","encoding":"auto"}`)
		q, err := e.channel("/").QueueDeclarePassive("q", true, false, false, false, nil)
		if got := strings.Count(said, "payload_bytes"); got != want || err != nil || q.Messages != 5-want {
			t.Errorf("%q: %d messages, and %d are left: %v", line, got, q.Messages, err)
		}
	}
}

func TestEventsMayLeaveOutTheValuesOfParameters(t *testing.T) {
	for line, shown := range map[string]bool{"": true, "event_exchange.runtime_parameters.include_value = false": false} {
		e := enter(t, line)
		ch := e.channel("/")
		declared(t, ch, "events", nil)
		if err := ch.QueueBind("events", "parameter.set", "amq.rabbitmq.event", false, nil); err != nil {
			t.Fatal(err)
		}
		e.mustAPI(201, "PUT", "/global-parameters/p", `{"value":"private"}`)
		var d amqp.Delivery
		eventually(t, "the event", func() (there bool) {
			d, there, _ = ch.Get("events", true)
			return there
		})
		if _, has := d.Headers["value"]; has != shown || d.Headers["name"] != "p" {
			t.Errorf("%q: %v", line, d.Headers)
		}
	}
}

func TestOnlyTheSupportedGroupsExchangeKeys(t *testing.T) {
	s := newSigner(t)
	s.server()
	e := enter(t, s.secure()+"ssl_options.supported_groups.1 = x448\nssl_options.supported_groups.2 = secp384r1\nssl_options.supported_groups.3 = x25519mlkem768\n")
	for group, allowed := range map[tls.CurveID]bool{tls.CurveP384: true, tls.X25519MLKEM768: true, tls.X25519: false, tls.CurveP256: false} {
		config := s.trusting()
		config.CurvePreferences = []tls.CurveID{group}
		conn, err := (&tls.Dialer{Config: config}).DialContext(t.Context(), "tcp", e.address("amqp/ssl"))
		if err == nil {
			s.must(conn.Close())
		}
		if (err == nil) != allowed {
			t.Errorf("%v: %v", group, err)
		}
	}
}

func TestTheNameOfAQueueBeginsWithItsPrefix(t *testing.T) {
	e := enter(t, "")
	for prefix, want := range map[any]string{
		"orders": `^orders-[\w-]{22}$`, "a\r\nb": `^ab-`, "": `^amq\.gen-`, int32(1): `^amq\.gen-`, strings.Repeat("x", 64): `^x{64}-`,
		strings.Repeat("x", 65): `\(406\).*exceeds the 64-byte limit`, "amq.rabbitmq.reply-to.x": `\(403\)`,
		"amq.rabbitmq.reply": `\(403\)`, // the random part may begin with "to"
	} {
		q, err := e.channel("/").QueueDeclare("", false, false, true, false, amqp.Table{"x-name-prefix": prefix})
		if err != nil {
			q.Name = err.Error()
		}
		if !regexp.MustCompile(want).MatchString(q.Name) {
			t.Errorf("%q: %s", prefix, q.Name)
		}
	}
	if q, err := e.channel("/").QueueDeclare("named", true, false, false, false, amqp.Table{"x-name-prefix": strings.Repeat("x", 65)}); q.Name != "named" {
		t.Errorf("a queue with a name: %q, %v", q.Name, err)
	}
}

// TestTopicPermissionsHaveNoWayRound by a name that is a wildcard, or by the key of dead letters.
func TestTopicPermissionsHaveNoWayRound(t *testing.T) {
	e := enter(t, "")
	for user, binds := range map[string]bool{"ann": true, "a#": true, "#": false, "a.*": false} {
		name := url.PathEscape(user)
		e.mustAPI(201, "PUT", "/users/"+name, `{"password":"p","tags":""}`)
		e.mustAPI(201, "PUT", "/permissions/%2F/"+name, `{"configure":".*","write":".*","read":".*"}`)
		e.mustAPI(201, "PUT", "/topic-permissions/%2F/"+name, `{"exchange":"amq.topic","write":"^own$","read":"^{username}$"}`)
		conn := e.mustDial(user, "p", "/")
		declare := func(arguments amqp.Table, key string) error {
			ch, err := conn.Channel()
			if err != nil {
				t.Fatal(err)
			}
			q, err := ch.QueueDeclare("", false, false, true, false, arguments)
			if err != nil || key == "" {
				return err
			}
			return ch.QueueBind(q.Name, key, "amq.topic", false, nil)
		}
		if err := declare(nil, user); (err == nil) != binds {
			t.Errorf("%s binds its name: %v", user, err)
		}
		for to, may := range map[[2]string]bool{{"amq.topic", "own"}: true, {"amq.topic", "other"}: false, {"amq.direct", "other"}: true, {"absent", "other"}: true} {
			err := declare(amqp.Table{"x-dead-letter-exchange": to[0], "x-dead-letter-routing-key": to[1]}, "")
			if (err == nil) != may || err != nil && !strings.Contains(err.Error(), "write access to topic 'other'") {
				t.Errorf("%s sends dead letters to %v: %v", user, to, err)
			}
		}
	}
}

// TestAFormOfAnotherSiteChangesNothing, although the browser adds the password that it keeps.
func TestAFormOfAnotherSiteChangesNothing(t *testing.T) {
	const other, named = "http://other.example", "http://tools.example"
	e := enter(t, "management.cors.allow_origins.1 = *\nmanagement.cors.allow_origins.2 = "+named)
	own := "http://" + e.address("http")
	for _, c := range []struct {
		site, origin, kind string
		status             int
	}{
		{"", "", "application/x-www-form-urlencoded", 200}, // curl -d
		{"cross-site", other, "text/plain; charset=UTF-8", 403},
		{"same-site", other, "", 403},
		{"", other, "Text/Plain", 403},
		{"", "null", "text/plain", 403},
		{"", own, "text/plain", 200},
		{"same-origin", other, "text/plain", 200}, // behind a proxy
		{"cross-site", named, "text/plain", 200},
		{"cross-site", other, "application/json", 200}, // the browser has asked first
	} {
		body := `{"routing_key":"q","properties":{},"payload_encoding":"string","payload":""}`
		status, said := e.get(http.DefaultClient, "POST", own+"/api/exchanges/%2F/amq.default/publish", body, func(r *http.Request) {
			r.Header = http.Header{"Sec-Fetch-Site": {c.site}, "Origin": {c.origin}, "Content-Type": {c.kind}}
			r.SetBasicAuth("app", "app")
		})
		if status != c.status {
			t.Errorf("%+v: %d %s", c, status, said)
		}
	}
}
