package datatools

import (
	"net"
	"net/http"
	"path/filepath"
	"sync/atomic"
	"testing"

	"github.com/warrenmq/warren/broker/settings"
)

// TestAReadWhoseAnswerIsLostFails: the node has moved on, so asking again would leave those blocks out of the backup.
func TestAReadWhoseAnswerIsLostFails(t *testing.T) {
	socket := filepath.Join(t.TempDir(), "s")
	l, err := net.Listen("unix", socket)
	if err != nil {
		t.Fatal(err)
	}
	var reads atomic.Int32
	node := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		if reads.Add(1) != 2 {
			_, _ = w.Write([]byte("blocks"))
		} else if conn, _, err := http.NewResponseController(w).Hijack(); err == nil {
			_ = conn.Close()
		}
	})}
	go func() { _ = node.Serve(l) }() // until it is closed
	defer node.Close()
	values, err := settings.Load(settings.Sources{Flags: map[string]string{"control_socket": socket}})
	if err != nil {
		t.Fatal(err)
	}
	client, _ := operatorClient(values)
	from := nodeClient{ctx: t.Context(), client: client}
	if _, err := from.Read(1); err != nil {
		t.Fatal(err)
	}
	if _, err := from.Read(1); err == nil {
		t.Errorf("the backup goes on with the answer to request %d", reads.Load())
	}
}
