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

// TestAnImportEndsBetweenTwoLines, wherever it is interrupted.
func TestAnImportEndsBetweenTwoLines(t *testing.T) {
	const text = "one\ntwo\nthree"
	for before, want := range map[int]string{0: "", 1: "one\n", 4: "one\n", 7: "one\ntwo\n", 9: text} {
		l, head := &wholeLines{from: strings.NewReader(text)}, make([]byte, before)
		if _, err := io.ReadFull(l, head); err != nil {
			t.Fatal(err)
		}
		l.ending.Store(true)
		rest, err := io.ReadAll(l)
		if got := string(head) + string(rest); err != nil || got != want || l.cut.Load() != (want != text) || int(l.passed.Load()) != strings.Count(want, "\n") {
			t.Errorf("after %d bytes: %q in %d lines, cut %v, %v", before, got, l.passed.Load(), l.cut.Load(), err)
		}
	}
}

// TestAnInterruptedExportLeavesNothing: a part of it may be large, and has the messages.
func TestAnInterruptedExportLeavesNothing(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		_, _ = w.Write(make([]byte, 64<<20)) // more than sockets hold: the export has begun
		_ = syscall.Kill(os.Getpid(), syscall.SIGTERM)
		<-r.Context().Done()
	}))
	defer server.Close()
	dir := t.TempDir()
	_, stderr, code := (&fakeAPI{t: t, server: server}).run(ownTool, "-q", "export_messages", "q", filepath.Join(dir, "q.jsonl"))
	if left, err := os.ReadDir(dir); err != nil || len(left) > 0 || code == 0 || !strings.Contains(stderr, "Interrupted") {
		t.Errorf("exit code %d, %s; %v is left: %v", code, stderr, left, err)
	}
}

// TestAnExportHasNothingButMessages, also an empty one with --formatter json: an import would refuse any other line.
func TestAnExportHasNothingButMessages(t *testing.T) {
	f := newFake(t, map[string]string{"GET /api/queues/%2F/q/messages/export?match=": ""})
	if stdout, stderr, code := f.run(ownTool, "export_messages", "q", "-", "--formatter", "json"); code != 0 || stdout != "" {
		t.Errorf("exit code %d, %q, %s", code, stdout, stderr)
	}
}
