package brokertest

import (
	"cmp"
	"context"
	"encoding/json"
	"net/http"
	"net/url"
	"time"
)

// Message is a message in a queue.
type Message struct {
	State       string // "ready", "unacked", or "delayed" until a retry
	Exchange    string
	RoutingKey  string
	Headers     map[string]any // as in the HTTP API: numbers and timestamps are float64, and a void value is "undefined"
	Body        []byte
	Redelivered bool // the flag of its next delivery; if it is unacked, that of its last one
}

// Messages returns the messages of a queue in the initial vhost, oldest first, including those that are delivered but not acknowledged. It
// removes none, and consumers are unaffected. An ack, a nack or a publish without a confirm may not have reached the broker yet: first wait
// for the answer to a later request on its channel, such as a passive declaration of the queue.
func (b *Broker) Messages(queue string) (all []Message) {
	b.t.Helper()
	for from := ""; ; {
		var page struct {
			Messages []struct {
				State       string
				Exchange    string
				RoutingKey  string `json:"routing_key"`
				Redelivered bool
				Properties  json.RawMessage // a JSON array if there are no properties
				Payload     []byte
			}
			Next string
		}
		b.call(http.MethodGet, b.queuePath(queue)+"/messages?encoding=base64&count=1000&from="+from, nil, &page)
		for _, m := range page.Messages {
			var properties struct{ Headers map[string]any }
			_ = json.Unmarshal(m.Properties, &properties)
			all = append(all, Message{m.State, m.Exchange, m.RoutingKey, properties.Headers, m.Payload, m.Redelivered})
		}
		if from = page.Next; from == "" {
			return all
		}
	}
}

// RetryDeadLetters moves the dead letters of a queue in the initial vhost back to the queues that dead-lettered them, as an operator would.
// It waits until they have arrived, and returns their number. If a target queue is full, it fails the test with that queue's name.
func (b *Broker) RetryDeadLetters(queue string) int {
	b.t.Helper()
	type job struct {
		ID, State, Problem string
		Moved              int
	}
	var j job
	b.call(http.MethodPost, b.queuePath(queue)+"/moves", []byte(`{"to":"origin"}`), &j)
	for moved, since := 0, time.Now(); j.State == "running"; {
		time.Sleep(time.Millisecond)
		at := "/api/jobs/" + j.ID
		j = job{}
		b.call(http.MethodGet, at, nil, &j)
		patience := slowest
		if j.Problem != "" {
			patience = stuckTime
		}
		if j.Moved > moved {
			moved, since = j.Moved, time.Now()
		} else if time.Since(since) > patience {
			b.t.Fatalf("%d dead letters of the queue %q went home, and then none for %v: %s", moved, queue, patience, cmp.Or(j.Problem, "the broker does not say why"))
		}
	}
	return j.Moved
}

// How long the move may make no progress: if the broker reports a problem, and if it does not.
const (
	stuckTime = 2 * time.Second
	slowest   = time.Minute
)

func (b *Broker) queuePath(queue string) string {
	return "/api/queues/" + url.PathEscape(b.vhost) + "/" + url.PathEscape(queue)
}

// call makes an HTTP API request and decodes the response. It fails the test on any error.
func (b *Broker) call(method, path string, body []byte, into any) {
	b.t.Helper()
	status, said, err := b.broker.CallAPI(context.Background(), method, path, body) // not the test's context, which is cancelled during cleanup
	if err != nil || status/100 != 2 {
		b.t.Fatalf("%s %s: %d %s %v", method, path, status, said, err)
	}
	if err := json.Unmarshal([]byte(said), into); err != nil {
		b.t.Fatalf("%s %s: %v", method, path, err)
	}
}
