package management

import (
	"context"
	"fmt"
	"net/http/httptest"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/warrenmq/warren/broker/browse"
	"github.com/warrenmq/warren/broker/client"
	"github.com/warrenmq/warren/broker/queue"
	"github.com/warrenmq/warren/protocol"
)

// send publishes messages to a queue, whose bodies are numbers from 0 on.
func (w *world) send(c *client.Conn, queue string, n int, headers protocol.Table) {
	w.t.Helper()
	l := protocol.PropertyList{Present: protocol.FlagHeaders, Headers: headers.Raw()}
	for i := range n {
		if routed, err := c.Publish("", queue, l.Append(nil), []byte(fmt.Sprint(i))); err != nil || !routed {
			w.t.Fatal(routed, err)
		}
	}
}

// bodies gives the payloads that a path shows.
func bodies(page any) (all []string) {
	list, _ := at(page, "messages").([]any)
	for _, m := range list {
		all = append(all, at(m, "payload").(string))
	}
	return all
}

// TestLookingTakesNothing: pages of a queue in order, whoever holds what, and its consumers notice nothing.
func TestLookingTakesNothing(t *testing.T) {
	w := newWorld(t)
	w.do(201, "PUT", "/queues/%2F/q", "")
	c := w.client("guest", "/")
	w.send(c, "q", 5, protocol.Table{{Key: "customer", Value: int32(42)}})
	holder := w.client("guest", "/")
	w.do(200, "POST", "/queues/%2F/q/get", `{"count":2,"ackmode":"ack_requeue_false","encoding":"auto"}`) // the first two are gone
	if _, err := holder.Call(1, &protocol.BasicGet{Queue: "q"}); err != nil {                             // the third is in its hands
		t.Fatal(err)
	}
	first := w.get("/queues/%2F/q/messages?count=2")
	if got := fmt.Sprint(bodies(first)); got != "[2 3]" {
		t.Fatalf("%v", first)
	}
	if m := at(first, "messages", 0); at(m, "state") != "unacked" || at(m, "consumer_details", "channel_details", "user") != "guest" ||
		at(m, "properties", "headers", "customer") != 42.0 || at(m, "routing_key") != "q" || at(m, "payload_bytes") != 1.0 {
		t.Errorf("%v", m)
	}
	rest := w.get("/queues/%2F/q/messages?from=" + at(first, "next").(string))
	if got := fmt.Sprint(bodies(rest)); got != "[4]" || at(rest, "next") != nil {
		t.Errorf("%v", rest)
	}
	if got := fmt.Sprint(bodies(w.get("/queues/%2F/q/messages?offset=1"))); got != "[3 4]" {
		t.Errorf("behind the first: %s", got)
	}
	m, err := w.client("guest", "/").Call(1, &protocol.BasicGet{Queue: "q"})
	if ok, is := m.(*protocol.BasicGetOk); err != nil || !is || ok.Redelivered {
		t.Errorf("a consumer sees that somebody has looked: %+v, %v", m, err)
	}
}

// TestSearching: conditions pick messages, and who may not read a queue sees nothing of it.
func TestSearching(t *testing.T) {
	w := newWorld(t)
	w.do(201, "PUT", "/queues/%2F/q", "")
	c := w.client("guest", "/")
	w.send(c, "q", 20, nil)
	w.send(c, "q", 5, protocol.Table{{Key: "customer", Value: "a b"}})
	w.do(200, "POST", "/queues/%2F/q/get", `{"count":2,"ackmode":"ack_requeue_true","encoding":"auto"}`) // they come back
	w.eventually("two are back", func() bool {
		return len(bodies(w.get("/queues/%2F/q/messages?match="+url.QueryEscape("redelivered = true and state = ready")))) == 2
	})
	for match, want := range map[string]string{
		`redelivered = false`:               "23",
		``:                                  "25",
		`body = 3`:                          "2",
		`headers.customer="a b" and body<3`: "3",
		`headers.customer != "a b"`:         "20",
		`body ~ 1 and routing_key = q`:      "12",
		`state = unacked`:                   "0",
	} {
		page := w.get("/queues/%2F/q/messages?count=100&match=" + url.QueryEscape(match))
		if got := fmt.Sprint(len(bodies(page))); got != want || at(page, "looked_at") != 25.0 {
			t.Errorf("%s: %s of %v, want %s", match, got, at(page, "looked_at"), want)
		}
	}
	if got := bodies(w.get("/queues/%2F/q/messages?offset=2&match=" + url.QueryEscape(`headers.customer = "a b"`))); len(got) != 3 || got[0] != "2" {
		t.Errorf("behind the second that matches: %v", got)
	}
	for path, want := range map[string]string{
		"match=bdy%3D3": `match, character 1: there is no field \"bdy\"`, "count=-1": "has to be a number", "from=x": "is no place", "encoding=hex": "auto or base64",
	} {
		if r := w.do(400, "GET", "/queues/%2F/q/messages?"+path, ""); !strings.Contains(r.body, want) {
			t.Errorf("%s: %s", path, r.body)
		}
	}
	w.user("blind", "management")
	_, err := w.Editor.PutPermission(t.Context(), "/", "blind", ".*", ".*", "^$")
	w.must(err)
	if r := w.as("blind", "GET", "/queues/%2F/q/messages", ""); r.status != 401 {
		t.Errorf("%d %s", r.status, r.body)
	}
	w.do(404, "GET", "/queues/%2F/none/messages", "")
}

// TestLookingIntoAStream begins at an offset.
func TestLookingIntoAStream(t *testing.T) {
	w := newWorld(t)
	w.do(201, "PUT", "/queues/%2F/s", `{"durable":true,"arguments":{"x-queue-type":"stream"}}`)
	c := w.client("guest", "/")
	w.send(c, "s", 5, nil)
	later := w.now.Add(3_600_000)
	w.send(c, "s", 5, nil)
	page := w.get("/queues/%2F/s/messages?offset=7&count=2")
	if got := fmt.Sprint(bodies(page)); got != "[2 3]" || at(page, "messages", 0, "offset") != 7.0 {
		t.Errorf("%v", page)
	}
	if got := bodies(w.get("/queues/%2F/s/messages?offset=10")); len(got) != 0 {
		t.Errorf("behind the end: %v", got)
	}
	page = w.get(fmt.Sprintf("/queues/%%2F/s/messages?count=1&since=%d", later-1000))
	if at(page, "messages", 0, "offset") != 5.0 {
		t.Errorf("from a time on: %v", page)
	}
	if next := w.get(fmt.Sprintf("/queues/%%2F/s/messages?since=%d&from=%s", later-1000, at(page, "next"))); len(bodies(next)) != 4 {
		t.Errorf("further on: %v", next)
	}
	w.do(201, "PUT", "/queues/%2F/q", "")
	w.do(400, "GET", "/queues/%2F/q/messages?since=1", "")
}

// TestASearchEndsWithItsAsker after the message that it is at.
func TestASearchEndsWithItsAsker(t *testing.T) {
	w := newWorld(t)
	w.do(201, "PUT", "/queues/%2F/q", "")
	w.send(w.client("guest", "/"), "q", 20, nil)
	one := w.Editor.Catalog().VHost("/").Queue("q")
	ctx, leave := context.WithCancel(t.Context())
	search := browse.Search{Group: w.groups.one, Queue: queue.ID(one.ID)}
	err := search.Next(ctx, started, time.Now().Add(time.Hour), func(*browse.Message) bool { leave(); return true })
	if err != nil || search.Looked != 1 || search.Done {
		t.Errorf("%d messages were looked at: %v", search.Looked, err)
	}
}

func TestWhoHasGoneTakesNoMessages(t *testing.T) {
	w := newWorld(t)
	w.do(201, "PUT", "/queues/%2F/q", "")
	w.send(w.client("guest", "/"), "q", 3, nil)
	gone, leave := context.WithCancel(t.Context())
	leave()
	for _, mode := range []string{"ack_requeue_false", "reject_requeue_false"} {
		r := httptest.NewRequestWithContext(gone, "POST", "/api/queues/%2F/q/get", strings.NewReader(`{"count":2,"encoding":"auto","ackmode":"`+mode+`"}`))
		r.SetBasicAuth("guest", "guest")
		w.ServeHTTP(httptest.NewRecorder(), r)
		if got := fmt.Sprint(bodies(w.get("/queues/%2F/q/messages"))); got != "[0 1 2]" {
			t.Errorf("%s leaves %s", mode, got)
		}
	}
}
