package management

import (
	"bufio"
	"compress/gzip"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/warrenmq/warren/broker/management/api"
)

// served is the API on an address of its own.
func served(t *testing.T, w *world) string {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	w.must(err)
	ended := make(chan error, 1)
	go func() { ended <- w.Serve(l) }()
	t.Cleanup(func() {
		w.must(w.Close())
		w.must(<-ended)
	})
	return l.Addr().String()
}

// TestSlowClientsAreCut: one that takes for ever over its head does not keep its connection.
func TestSlowClientsAreCut(t *testing.T) {
	w := newWorld(t)
	w.web.ReadHeaderTimeout = 20 * time.Millisecond
	conn, err := net.Dial("tcp", served(t, w))
	w.must(err)
	defer conn.Close()
	_, err = conn.Write([]byte("GET /api/overview HTTP/1.1\r\nHost: x\r\nX-Slow: "))
	w.must(err)
	w.must(conn.SetReadDeadline(time.Now().Add(20 * time.Second)))
	if _, err := io.ReadAll(conn); err != nil {
		t.Errorf("not cut: %v", err)
	}
}

// TestLargeHeadsAreRefused: it is of the class "HTTP header DoS".
func TestLargeHeadsAreRefused(t *testing.T) {
	w := newWorld(t)
	conn, err := net.Dial("tcp", served(t, w))
	w.must(err)
	defer conn.Close()
	go func() {
		_, _ = io.WriteString(conn, "GET /api/overview HTTP/1.1\r\nHost: x\r\nX-Large: "+strings.Repeat("x", 2*headerMax))
	}() // it is cut in the middle
	w.must(conn.SetReadDeadline(time.Now().Add(20 * time.Second)))
	answer := make([]byte, 12)
	if _, err := io.ReadFull(conn, answer); err != nil || string(answer) != "HTTP/1.1 431" {
		t.Errorf("answered with %q, %v", answer, err)
	}
}

// TestARefusalIsWholeBeforeTheBodyIs: whoever still sends a large body need not wait until it was dropped.
func TestARefusalIsWholeBeforeTheBodyIs(t *testing.T) {
	w := newWorld(t)
	conn, err := net.Dial("tcp", served(t, w))
	w.must(err)
	defer conn.Close()
	_, err = io.WriteString(conn, "POST /api/definitions HTTP/1.1\r\nHost: x\r\nContent-Length: 9000000\r\n\r\n{")
	w.must(err)
	w.must(conn.SetReadDeadline(time.Now().Add(20 * time.Second)))
	answer, err := http.ReadResponse(bufio.NewReader(conn), nil)
	w.must(err)
	defer answer.Body.Close()
	if body, err := io.ReadAll(answer.Body); answer.StatusCode != 401 || answer.ContentLength != int64(len(body)) || err != nil {
		t.Errorf("%d with %d octets of %d, %v", answer.StatusCode, len(body), answer.ContentLength, err)
	}
}

// TestWhatIsPacked: large answers for those who understand it, and they are the same.
func TestWhatIsPacked(t *testing.T) {
	w := newWorld(t)
	for _, path := range []string{"/whoami", "/overview", "/exchanges", "/exchanges?page=1", "/queues"} {
		plain := w.do(200, "GET", path, "").body
		r := httptest.NewRequest("GET", "/api"+path, nil)
		r.SetBasicAuth("guest", "guest")
		r.Header.Set("Accept-Encoding", "gzip")
		out := httptest.NewRecorder()
		w.ServeHTTP(out, r)
		packed := out.Header().Get("Content-Encoding") == "gzip"
		if packed != (len(plain) >= api.GzipMin) {
			t.Errorf("%s: %d octets, packed %v", path, len(plain), packed)
		}
		body := io.Reader(out.Body)
		if packed {
			z, err := gzip.NewReader(body)
			w.must(err)
			body = z
		}
		unpacked, err := io.ReadAll(body)
		w.must(err)
		if path != "/overview" && string(unpacked) != plain {
			t.Errorf("%s: %s, want %s", path, unpacked, plain)
		}
	}
}

// TestSomebodyIsHere, for those who only look whether the port answers.
func TestSomebodyIsHere(t *testing.T) {
	w := newWorld(t)
	out := httptest.NewRecorder()
	w.ServeHTTP(out, httptest.NewRequest("GET", "/", nil))
	if out.Code != 200 || !strings.Contains(out.Body.String(), "/api/openapi.json") {
		t.Errorf("%d %s", out.Code, out.Body)
	}
	out = httptest.NewRecorder()
	w.ServeHTTP(out, httptest.NewRequest("GET", "/nothing", nil))
	if out.Code != 404 {
		t.Errorf("/nothing: %d", out.Code)
	}
}

// TestWhoIsRefusedHearsSoAtOnce, however large a body is, and though it never comes; and who sends all of it is not cut off.
func TestWhoIsRefusedHearsSoAtOnce(t *testing.T) {
	w := newWorld(t)
	address := served(t, w)
	for _, c := range []struct {
		path, length string
		sent         int
		status       string
	}{
		{"/api/policies/%2F/p", "Content-Length: 1000", 0, "401"}, {"/api/policies/%2F/p", "Transfer-Encoding: chunked", 0, "401"},
		{"/api/policies/%2F/p", "Content-Length: 9000000", 9_000_000, "401"}, {"/api/nothing", "Content-Length: 1000", 0, "404"},
		{"/api/overview", "Content-Length: 1000", 0, "405"},
	} {
		conn, err := net.Dial("tcp", address)
		w.must(err)
		w.must(conn.SetDeadline(time.Now().Add(20 * time.Second)))
		_, err = io.WriteString(conn, "PUT "+c.path+" HTTP/1.1\r\nHost: x\r\nContent-Type: application/json\r\n"+c.length+"\r\n\r\n"+strings.Repeat("x", c.sent))
		answer := make([]byte, 12)
		if _, unread := io.ReadFull(conn, answer); err != nil || unread != nil || string(answer) != "HTTP/1.1 "+c.status {
			t.Errorf("%s, %s: %q, %v, %v", c.path, c.length, answer, err, unread)
		}
		w.must(conn.Close())
	}
}

// TestWhatAClientHasAbandonedIsNotDone: it has given up on a frozen node, and has made the vhost anew through another.
func TestWhatAClientHasAbandonedIsNotDone(t *testing.T) {
	w := newWorld(t)
	w.do(http.StatusCreated, http.MethodPut, "/vhosts/v", "{}")
	w.abandoned = func(net.Conn) bool { return true }
	r, err := http.NewRequestWithContext(t.Context(), http.MethodDelete, "http://"+served(t, w)+"/api/vhosts/v", http.NoBody)
	w.must(err)
	r.SetBasicAuth("guest", "guest")
	answer, err := http.DefaultClient.Do(r)
	w.must(err)
	defer answer.Body.Close()
	if answer.StatusCode != http.StatusServiceUnavailable || w.Editor.Catalog().VHost("v") == nil {
		t.Errorf("the deletion is answered with %d", answer.StatusCode)
	}
}

// TestAStopDoesNotWaitForAPlace: idle clients may hold all of them for minutes.
func TestAStopDoesNotWaitForAPlace(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, l := newWorld(t), make(pipes)
		go func() { _ = w.Serve(l) }()
		for range connsMax {
			client, server := net.Pipe()
			l <- server
			go func() {
				_, _ = io.WriteString(client, "GET /api/version HTTP/1.1\r\nHost: x\r\n\r\n")
				_, _ = io.Copy(io.Discard, client)
			}()
		}
		synctest.Wait()
		began := time.Now()
		if w.must(w.Close()); time.Since(began) > time.Second {
			t.Errorf("the stop takes %v", time.Since(began))
		}
	})
}

// TestTheDescriptionHasThePathPrefix, or generated clients would ask for paths that do not exist.
func TestTheDescriptionHasThePathPrefix(t *testing.T) {
	w := newWorld(t)
	for prefix, want := range map[string]string{"": "/", "/mq": "/mq"} {
		w.prefix = prefix
		if got := at(w.get("/openapi.json"), "servers", 0, "url"); got != want {
			t.Errorf("the server is %v, want %s", got, want)
		}
	}
}
