package configure

import (
	"context"
	"crypto/tls"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// TestAConnectionThatHangsIsGivenUp: later requests would otherwise wait for it, though the server works again.
func TestAConnectionThatHangsIsGivenUp(t *testing.T) {
	model := httptest.NewUnstartedServer(nil)
	model.EnableHTTP2 = true
	model.StartTLS()
	model.Close()
	for when, serve := range map[string]func(net.Conn) net.Conn{
		"in the handshake": func(c net.Conn) net.Conn { return c },
		"with HTTP/2":      func(c net.Conn) net.Conn { return tls.Server(c, model.TLS) },
	} {
		synctest.Test(t, func(t *testing.T) {
			var closed atomic.Bool
			transport := overHTTP(model.Client().Transport.(*http.Transport).TLSClientConfig.Clone(), 0)
			near, far := net.Pipe()
			defer far.Close()
			transport.DialContext = func(context.Context, string, string) (net.Conn, error) { return near, nil }
			go func() {
				_, _ = io.Copy(io.Discard, serve(far))
				closed.Store(true)
			}()
			if answer, err := (&http.Client{Transport: transport, Timeout: time.Second}).Get(model.URL); err == nil {
				answer.Body.Close()
			}
			early := closed.Load()
			if time.Sleep(15 * time.Second); early || !closed.Load() {
				t.Errorf("%s: closed at once: %v; later: %v", when, early, closed.Load())
			}
		})
	}
}
