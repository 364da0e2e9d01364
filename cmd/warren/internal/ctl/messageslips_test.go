package ctl

import (
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
)

// TestAnExportKeepsAnEarlierOne: its messages may have been deleted from the queue since.
func TestAnExportKeepsAnEarlierOne(t *testing.T) {
	f := newFake(t, map[string]string{"GET /api/queues/%2F/q/messages/export?match=": "later\n"})
	file := filepath.Join(t.TempDir(), "q.jsonl")
	for _, c := range []struct {
		before, option, after string
		code                  int
	}{
		{"earlier\n", "-q", "earlier\n", exitData},
		{"earlier\n", "--force", "later\n", exitOK},
		{"", "-q", "later\n", exitOK}, // as mktemp leaves it
	} {
		if err := os.WriteFile(file, []byte(c.before), 0o600); err != nil {
			t.Fatal(err)
		}
		_, stderr, code := f.run(ownTool, "export_messages", "q", file, c.option)
		if got, err := os.ReadFile(file); code != c.code || string(got) != c.after {
			t.Errorf("%s over %q: exit code %d, %s; the file has %q: %v", c.option, c.before, code, stderr, got, err)
		}
	}
}

// TestAnInterruptedCommandSaysThatItsJobGoesOn: whoever presses Ctrl-C believes that the deletion has stopped.
func TestAnInterruptedCommandSaysThatItsJobGoesOn(t *testing.T) {
	signal := make(chan syscall.Signal, 1)
	signal <- syscall.SIGTERM
	close(signal)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodGet {
			for s := range signal {
				_ = syscall.Kill(os.Getpid(), s)
			}
		}
		_, _ = io.WriteString(w, `{"id":"7-1","state":"running"}`)
	}))
	defer server.Close()
	_, stderr, code := (&fakeAPI{t: t, server: server}).run(ownTool, "delete_messages", "q", "age > 1d")
	if code == exitOK || !strings.Contains(stderr, "cancel_job 7-1") {
		t.Errorf("exit code %d, %s", code, stderr)
	}
}

// TestUsageDoesNotIgnoreAVHost: the total of all would be billed to one.
func TestUsageDoesNotIgnoreAVHost(t *testing.T) {
	f := newFake(t, map[string]string{"GET /api/usage?group_by=": "[]"})
	if _, stderr, code := f.run(ownTool, "usage", "--vhost", "shop", "--group-by", ""); code != exitUsage {
		t.Errorf("exit code %d, %s", code, stderr)
	}
}
