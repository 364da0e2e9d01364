package main

import (
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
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
