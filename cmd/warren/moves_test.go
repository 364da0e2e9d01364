package main

import (
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io"
	"net/http"
	"strconv"
	"strings"
	"testing"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"
)

// job is a job as the API shows it.
type job struct {
	ID                           string
	State                        string
	Total, Moving, Moved, Stayed int
	Looked                       int            `json:"looked_at"`
	Because                      map[string]int `json:"stayed_because"`
	Problem                      string
}

// request sends a request to the HTTP API as guest.
func (p *process) request(method, path, body string, into any) (status int, said string) {
	p.t.Helper()
	return p.requestAs("guest", method, path, body, into)
}

// requestAs sends it as somebody whose password is guest.
func (p *process) requestAs(user, method, path, body string, into any) (status int, said string) {
	p.t.Helper()
	r, err := http.NewRequest(method, "http://"+p.api()+"/api"+path, strings.NewReader(body))
	if err != nil {
		p.t.Fatal(err)
	}
	r.SetBasicAuth(user, "guest")
	answer, err := http.DefaultClient.Do(r)
	if err != nil {
		p.t.Fatal(err)
	}
	defer answer.Body.Close()
	data, err := io.ReadAll(answer.Body)
	if err != nil {
		p.t.Fatal(err)
	}
	if into != nil && answer.StatusCode < 300 {
		if err := json.Unmarshal(data, into); err != nil {
			p.t.Fatal(string(data), err)
		}
	}
	return answer.StatusCode, string(data)
}

// ended waits until a job has ended, for as long as it comes further.
func (p *process) ended(id string) (j job) {
	p.t.Helper()
	for done := -1; j.State != "done" && j.State != "cancelled"; done = j.Looked + j.Moved {
		eventually(p.t, "the job goes on", func() bool {
			j = job{}
			if status, said := p.request("GET", "/jobs/"+id, "", &j); status != 200 {
				p.t.Fatal(status, said)
			}
			return j.Looked+j.Moved > done || j.State == "done" || j.State == "cancelled"
		})
	}
	return j
}

// TestDeadLettersGoHome as they were before they died, those that are wanted, and each to the queue that it came from.
func TestDeadLettersGoHome(t *testing.T) {
	p := run(t, t.TempDir())
	ch := p.channel()
	if _, err := ch.QueueDeclare("dead", true, false, false, false, amqp.Table{"x-queue-type": "quorum"}); err != nil {
		t.Fatal(err)
	}
	if err := ch.ExchangeDeclare("shop", "topic", true, false, false, false, nil); err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{"orders", "bills"} {
		_, err := ch.QueueDeclare(name, true, false, false, false, amqp.Table{"x-dead-letter-exchange": "", "x-dead-letter-routing-key": "dead"})
		if err != nil {
			t.Fatal(err)
		}
		if err := ch.QueueBind(name, name+".#", "shop", false, nil); err != nil {
			t.Fatal(err)
		}
		for i := range 30 {
			err := ch.Publish("shop", name+".new", false, false, amqp.Publishing{Body: fmt.Append(nil, i), Headers: amqp.Table{"i": i}, Expiration: "100000"})
			if err != nil {
				t.Fatal(err)
			}
		}
		for range 30 {
			d, ok, err := ch.Get(name, false)
			if err != nil || !ok {
				t.Fatal(ok, err)
			}
			if err := d.Reject(false); err != nil {
				t.Fatal(err)
			}
		}
	}
	dead := func() int {
		q, err := ch.QueueDeclarePassive("dead", true, false, false, false, nil)
		if err != nil {
			t.Fatal(err)
		}
		return q.Messages
	}
	eventually(t, "all are dead", func() bool { return dead() == 60 })
	var toll struct {
		Deaths []struct {
			Died   string `json:"died_in"`
			Reason string
			Count  int
			First  int64
		}
		Matched int
	}
	if status, said := p.request("GET", "/queues/%2F/dead/deaths", "", &toll); status != 200 || toll.Matched != 60 || len(toll.Deaths) != 2 || toll.Deaths[0].Died != "bills" ||
		toll.Deaths[0].Count != 30 || toll.Deaths[1].Reason != "rejected" || toll.Deaths[1].First == 0 {
		t.Fatal(status, said)
	}
	var j job
	if status, said := p.request("POST", "/queues/%2F/dead/moves", `{"match":"headers.i < 10 and reason = rejected","to":"origin"}`, &j); status != 201 {
		t.Fatal(status, said)
	}
	if j = p.ended(j.ID); j.Moved != 20 || j.Looked != 60 || j.Moving != 0 || j.Stayed != 0 || dead() != 40 {
		t.Fatalf("%+v, %d are left", j, dead())
	}
	for _, name := range []string{"orders", "bills"} {
		for i := range 10 {
			d, ok, err := ch.Get(name, true)
			if err != nil || !ok || string(d.Body) != fmt.Sprint(i) || d.Exchange != "shop" || d.RoutingKey != name+".new" || d.Redelivered ||
				len(d.Headers) != 1 || d.Expiration != "" {
				t.Fatalf("%s %d: %v %v %+v", name, i, ok, err, d)
			}
		}
	}
	for to, want := range map[string]int{`{"queue":"bills"}`: 1, `{"exchange":"shop","routing_key":"orders.again"}`: 1, `"nowhere"`: 1} {
		one := p.look("dead", "", 100)[0]
		if status, said := p.request("POST", "/queues/%2F/dead/moves", fmt.Sprintf(`{"messages":[%q],"to":%s}`, one.ID, to), &j); status != 201 {
			t.Fatal(to, status, said)
		}
		if j = p.ended(j.ID); j.Moved != want {
			t.Fatalf("%s: %+v", to, j)
		}
	}
	if d, ok, err := ch.Get("orders", true); err != nil || !ok || d.RoutingKey != "orders.again" || dead() != 37 {
		t.Errorf("%v %v %+v, %d are left", ok, err, d, dead())
	}
	p.stop()
}

// TestWhatIsMovedThroughAnExchangeIsDelayedAsItSays, like a message that is published there.
func TestWhatIsMovedThroughAnExchangeIsDelayedAsItSays(t *testing.T) {
	p := run(t, t.TempDir())
	ch := p.channel()
	_, err := ch.QueueDeclare("from", true, false, false, false, nil)
	_, err2 := ch.QueueDeclare("to", true, false, false, false, nil)
	if err := errors.Join(err, err2,
		ch.ExchangeDeclare("later", "x-delayed-message", true, false, false, false, amqp.Table{"x-delayed-type": "fanout"}),
		ch.QueueBind("to", "", "later", false, nil),
		ch.Publish("", "from", false, false, amqp.Publishing{Body: []byte("in an hour"), Headers: amqp.Table{"x-delay": 3_600_000}}),
		ch.Publish("", "from", false, false, amqp.Publishing{Body: []byte("soon"), Headers: amqp.Table{"x-delay": 1}}),
	); err != nil {
		t.Fatal(err)
	}
	eventually(t, "both are there", func() bool { return len(p.look("from", "", 100)) == 2 })
	var j job
	if status, said := p.request("POST", "/queues/%2F/from/moves", `{"to":{"exchange":"later"}}`, &j); status != 201 {
		t.Fatal(status, said)
	}
	if j = p.ended(j.ID); j.Moved != 2 {
		t.Fatalf("%+v", j)
	}
	deliveries, err := ch.Consume("to", "", true, false, false, false, nil)
	if err != nil {
		t.Fatal(err)
	}
	if d := <-deliveries; string(d.Body) != "soon" {
		t.Errorf("%q came first", d.Body)
	}
	p.stop()
}

// moved is how many messages TestMovesSurviveKills moves; `make moves` asks for 1,000,000.
var moved = flag.Int("moved", 20_000, "how many messages TestMovesSurviveKills moves")

// TestMovesSurviveKills moves messages while the broker is killed five times: in the end each of them is in its new queue once.
func TestMovesSurviveKills(t *testing.T) {
	dir := t.TempDir()
	p := run(t, dir)
	ch := p.channel()
	for _, name := range []string{"from", "to"} {
		if _, err := ch.QueueDeclare(name, true, false, false, false, nil); err != nil {
			t.Fatal(err)
		}
	}
	fill(t, ch, "from", *moved)
	began := time.Now()
	var j job
	if status, said := p.request("POST", "/queues/%2F/from/moves", `{"match":"size > 0","to":{"queue":"to"}}`, &j); status != 201 {
		t.Fatal(status, said)
	}
	const kills = 5
	bound := patience + time.Duration(*moved)*time.Millisecond
	for kill := range kills {
		goal := (kill + 1) * *moved / (kills + 2)
		within(t, bound, "the job goes on", func() bool {
			p.request("GET", "/jobs/"+j.ID, "", &j)
			return j.Moved >= goal
		})
		t.Logf("killed after %v, with %+v", time.Since(began), j)
		p.kill()
		p = run(t, dir)
	}
	within(t, bound, "the job ends", func() bool {
		p.request("GET", "/jobs/"+j.ID, "", &j)
		return j.State == "done"
	})
	t.Logf("%d messages are moved in %v", *moved, time.Since(began))
	if j.Moved != *moved || j.Stayed != 0 || j.Total != *moved {
		t.Errorf("%+v", j)
	}
	ch = p.channel()
	deliveries, err := ch.Consume("to", "", true, false, false, false, nil)
	if err != nil {
		t.Fatal(err)
	}
	times := make([]int, *moved)
	for range times {
		d := <-deliveries
		n, err := strconv.Atoi(string(d.Body))
		if err != nil {
			t.Fatal(err)
		}
		times[n]++
	}
	for n, count := range times {
		if count != 1 {
			t.Fatalf("message %d came %d times", n, count)
		}
	}
	for _, name := range []string{"from", "to"} {
		if q, err := ch.QueueDeclarePassive(name, true, false, false, false, nil); err != nil || q.Messages != 0 {
			t.Errorf("%s has %d messages more, %v", name, q.Messages, err)
		}
	}
	p.stop()
}

// fill publishes numbers from 0 on, and waits until all are confirmed.
func fill(t *testing.T, ch *amqp.Channel, queue string, n int) {
	t.Helper()
	if err := ch.Confirm(false); err != nil {
		t.Fatal(err)
	}
	confirms := ch.NotifyPublish(make(chan amqp.Confirmation, n))
	for i := range n {
		message := amqp.Publishing{Body: strconv.AppendInt(nil, int64(i), 10), DeliveryMode: amqp.Persistent}
		if err := ch.Publish("", queue, false, false, message); err != nil {
			t.Fatal(err)
		}
	}
	for range n {
		if c := <-confirms; !c.Ack {
			t.Fatal("a message was refused")
		}
	}
}
