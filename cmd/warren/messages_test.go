package main

import (
	"encoding/json"
	"fmt"
	"net/url"
	"strings"
	"testing"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"
)

// seen is a message as the API shows it to who looks into a queue.
type seen struct {
	ID         string
	Payload    string
	State      string
	RoutingKey string `json:"routing_key"`
	Came       int64
	Due        int64
	Properties struct{ Headers map[string]any }
	Consumer   struct {
		Tag string `json:"consumer_tag"`
	} `json:"consumer_details"`
}

// look gives all messages of a queue that match, page by page.
func (p *process) look(queue, match string, page int) (all []seen) {
	p.t.Helper()
	for from := ""; ; {
		status, body := p.ask(fmt.Sprintf("/queues/%%2F/%s/messages?count=%d&from=%s&match=%s", queue, page, from, url.QueryEscape(match)))
		var answer struct {
			Messages []seen
			Next     string
		}
		if err := json.Unmarshal([]byte(body), &answer); status != 200 || err != nil {
			p.t.Fatal(status, body, err)
		}
		all = append(all, answer.Messages...)
		if from = answer.Next; from == "" {
			return all
		}
	}
}

// TestLookingIntoWhatLiesOnTheDisk: after a restart nothing is in memory. Whoever consumes does not notice that somebody looks.
func TestLookingIntoWhatLiesOnTheDisk(t *testing.T) {
	for _, kind := range []string{"classic", "quorum"} {
		t.Run(kind, func(t *testing.T) {
			const n = 1100 // more stretches than are looked at in one go
			dir := t.TempDir()
			p := run(t, dir)
			ch := p.channel()
			if _, err := ch.QueueDeclare("q", true, false, false, false, amqp.Table{"x-queue-type": kind}); err != nil {
				t.Fatal(err)
			}
			bodies := make([]string, n)
			for i := range bodies {
				bodies[i] = fmt.Sprint(i)
			}
			publish(t, ch, "q", bodies...)
			p.kill()
			p = run(t, dir)
			ch = p.channel()
			if err := ch.Qos(3, 0, false); err != nil {
				t.Fatal(err)
			}
			deliveries, err := ch.Consume("q", "holder", false, false, false, false, nil)
			if err != nil {
				t.Fatal(err)
			}
			first := <-deliveries
			<-deliveries
			<-deliveries
			all := p.look("q", "", 700)
			if len(all) != n {
				t.Fatalf("%d messages of %d", len(all), n)
			}
			for i, m := range all {
				if m.Payload != bodies[i] || m.Came == 0 || (m.State == "unacked") != (i < 3) || (m.Consumer.Tag == "holder") != (i < 3) {
					t.Fatalf("message %d: %+v", i, m)
				}
			}
			if found := p.look("q", "body ~ 77 and state = ready", 5); len(found) != 20 {
				t.Errorf("%d messages have 77 in them", len(found))
			}
			if err := first.Ack(true); err != nil {
				t.Fatal(err)
			}
			if d := <-deliveries; string(d.Body) != "3" || d.Redelivered {
				t.Errorf("the next is %q, redelivered %v", d.Body, d.Redelivered)
			}
			p.stop()
		})
	}
}

// TestTimestampsOfWhatLiesOnTheDisk: after a restart the API knows when the first messages of queues were made, each time it is asked.
func TestTimestampsOfWhatLiesOnTheDisk(t *testing.T) {
	const queues = 250
	dir := t.TempDir()
	p := run(t, dir)
	ch := p.channel()
	if err := ch.Confirm(false); err != nil {
		t.Fatal(err)
	}
	for i := range queues {
		name := fmt.Sprintf("q%03d", i)
		if _, err := ch.QueueDeclare(name, true, false, false, false, nil); err != nil {
			t.Fatal(err)
		}
		confirmed, err := ch.PublishWithDeferredConfirm("", name, false, false, amqp.Publishing{DeliveryMode: 2, Timestamp: time.Unix(1_700_000_000+int64(i), 0)})
		if err != nil || !confirmed.Wait() {
			t.Fatal("not confirmed", err)
		}
	}
	p.stop() // after a kill the log would be read again, into memory
	p = run(t, dir)
	known := func() (n int) {
		status, body := p.ask("/queues/%2F")
		var list []struct {
			Name string
			Head int64 `json:"head_message_timestamp"`
		}
		if err := json.Unmarshal([]byte(body), &list); status != 200 || err != nil || len(list) != queues {
			t.Fatal(status, body, err)
		}
		for i, q := range list {
			switch q.Head {
			case 1_700_000_000 + int64(i):
				n++
			case 0:
			default:
				t.Fatalf("%s: %d", q.Name, q.Head)
			}
		}
		return n
	}
	if first, then := known(), known(); first == 0 || then != queues {
		t.Errorf("of %d queues %d are known at first, and then %d", queues, first, then)
	}
	if _, body := p.ask("/queues/%2F/q007"); !strings.Contains(body, `"head_message_timestamp":1700000007`) {
		t.Error(body)
	}
}
