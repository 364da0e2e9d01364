package management

import (
	"bytes"
	"context"
	"fmt"
	"net"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/warrenmq/warren/protocol"
)

// watched is a connection that calls a function before each write.
type watched struct {
	net.Conn
	before func([]byte)
}

func (c watched) Write(b []byte) (int, error) {
	c.before(b)
	return c.Conn.Write(b)
}

// getWith gets the three messages of a queue, and calls do before the API sends a method to the broker. It also returns what is left.
func getWith(t *testing.T, mode string, method protocol.Method, do func(toBroker net.Conn, disconnect func())) (r reply, left string) {
	w := newWorld(t)
	w.do(201, "PUT", "/queues/%2F/q", "")
	w.send(w.client("guest", "/"), "q", 3, nil)
	ctx, disconnect := context.WithCancel(t.Context())
	defer disconnect()
	dial := w.Dial
	w.Dial = func(peer net.Addr) net.Conn {
		conn := dial(peer)
		return watched{conn, func(b []byte) {
			if bytes.Equal(b, protocol.AppendMethodFrame(nil, 1, method)) {
				do(conn, disconnect)
			}
		}}
	}
	get := httptest.NewRequestWithContext(ctx, "POST", "/api/queues/%2F/q/get", strings.NewReader(`{"count":3,"encoding":"auto","ackmode":"`+mode+`"}`))
	get.SetBasicAuth("guest", "guest")
	out := httptest.NewRecorder()
	w.ServeHTTP(out, get)
	w.eventually("no message is held", func() bool { return len(bodies(w.get("/queues/%2F/q/messages?match=state%3Dunacked"))) == 0 })
	return reply{status: out.Code, body: out.Body.String()}, fmt.Sprint(bodies(w.get("/queues/%2F/q/messages")))
}

func TestAClientThatLeavesDuringAGetTakesNoMessages(t *testing.T) {
	for _, mode := range []string{"ack_requeue_false", "reject_requeue_false"} {
		if _, left := getWith(t, mode, &protocol.BasicGet{Queue: "q"}, func(_ net.Conn, disconnect func()) { disconnect() }); left != "[0 1 2]" {
			t.Errorf("%s leaves %s", mode, left)
		}
	}
}

// TestAGetShowsWhatItHasRemoved though the broker closes its connection meanwhile, as when the user is deleted.
func TestAGetShowsWhatItHasRemoved(t *testing.T) {
	for tag, want := range map[uint64]string{1: "0 shown, [0 1 2] left", 3: "2 shown, [2] left"} {
		r, left := getWith(t, "reject_requeue_false", &protocol.BasicReject{DeliveryTag: tag}, func(c net.Conn, _ func()) { _ = c.Close() })
		if got := fmt.Sprintf("%d shown, %s left", strings.Count(r.body, `"payload"`), left); got != want || (r.status == 200) != (tag > 1) {
			t.Errorf("closed before message %d: status %d, %s", tag, r.status, got)
		}
	}
}
