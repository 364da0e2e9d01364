package metrics

import (
	"net"
	"net/http"
	"net/http/httptest"
	"testing"
	"testing/synctest"
	"time"
)

// piped is a response that goes into a connection.
type piped struct{ net.Conn }

func (piped) Header() http.Header { return http.Header{} }
func (piped) WriteHeader(int)     {}

func TestAScraperThatStopsReadingLosesItsTurn(t *testing.T) {
	for _, encoding := range []string{"", "gzip"} {
		synctest.Test(t, func(t *testing.T) {
			near, _ := net.Pipe()
			began := time.Now()
			_ = near.SetWriteDeadline(began.Add(writeTime))
			r := httptest.NewRequest(http.MethodGet, "/metrics", nil)
			r.Header.Set("Accept-Encoding", encoding)
			new(Server).send(piped{near}, r, func(p *page) { p.text = []byte("up 1") })
			if took := time.Since(began); took != 10*time.Second {
				t.Errorf("%q: it took %v", encoding, took)
			}
		})
	}
}
