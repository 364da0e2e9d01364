package management

import (
	"bufio"
	"encoding/json"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// pipes is a listener for connections in memory.
type pipes chan net.Conn

// Accept implements net.Listener.
func (l pipes) Accept() (net.Conn, error) {
	if conn, open := <-l; open {
		return conn, nil
	}
	return nil, net.ErrClosed
}

// Close implements net.Listener.
func (l pipes) Close() error {
	close(l)
	return nil
}

// Addr implements net.Listener.
func (pipes) Addr() net.Addr { return &net.TCPAddr{} }

const takeForGood = `{"count":1,"ackmode":"ack_requeue_false","encoding":"auto"}`

// TestAStopWaitsForAnAnswerWithTheOnlyCopyOfMessages, but not for ever.
func TestAStopWaitsForAnAnswerWithTheOnlyCopyOfMessages(t *testing.T) {
	for pause, whole := range map[time.Duration]bool{4 * time.Second: true, 10 * time.Second: false} {
		synctest.Test(t, func(t *testing.T) {
			w := newWorld(t)
			w.do(201, "PUT", "/queues/%2F/q", "")
			w.do(200, "POST", publishPath, publishing("{}", strings.Repeat("a", 100_000), "string"))
			l := make(pipes)
			go func() { _ = w.Serve(l) }()
			client, server := net.Pipe()
			defer client.Close()
			l <- server
			r := httptest.NewRequest(http.MethodPost, "/api/queues/%2F/q/get", strings.NewReader(takeForGood))
			r.SetBasicAuth("guest", "guest")
			w.must(r.Write(client))
			answer, err := http.ReadResponse(bufio.NewReader(client), r)
			w.must(err)
			defer answer.Body.Close()
			closed := make(chan error, 1)
			go func() { closed <- w.Close() }()
			time.Sleep(pause)
			if data, err := io.ReadAll(answer.Body); answer.StatusCode != http.StatusOK || (err == nil && json.Valid(data)) != whole {
				t.Errorf("after %v: status %d, %d bytes, %v", pause, answer.StatusCode, len(data), err)
			}
			w.must(<-closed)
		})
	}
}

// TestAGetDuringAStopLeavesItsMessages, since its answer may be cut off.
func TestAGetDuringAStopLeavesItsMessages(t *testing.T) {
	w := newWorld(t)
	w.do(201, "PUT", "/queues/%2F/q", "")
	w.do(200, "POST", publishPath, publishing("{}", "kept", "string"))
	w.must(w.Close())
	w.do(503, "POST", "/queues/%2F/q/get", takeForGood)
	if left := w.peek(); len(left) != 1 {
		t.Errorf("%d messages are left", len(left))
	}
}
