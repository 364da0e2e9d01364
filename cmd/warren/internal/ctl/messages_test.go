package ctl

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// TestSearchingGoesOn until there is nothing more, and shows bodies as text that no terminal obeys.
func TestSearchingGoesOn(t *testing.T) {
	const first = "GET /api/queues/%2F/q/messages?count=1000&match=size+%3E+1&offset=&truncate=320"
	f := newFake(t, map[string]string{
		first: `{"messages":[{"id":"1-2","state":"ready","exchange":"x","routing_key":"k","payload":"a\u001b[2J\n","payload_bytes":6}],"looked_at":5,"next":"4-4"}`,
		"GET /api/queues/%2F/q/messages?count=999&from=4-4&match=size+%3E+1&offset=&truncate=320": `{"messages":[{"id":"5-2","state":"unacked","payload":"b","payload_bytes":1}],"looked_at":5}`,
	})
	out, stderr, code := f.run(ownTool, "-q", "search_queue", "q", "size > 1")
	want := "id\tstate\texchange\trouting_key\tbytes\tpayload\n1-2\tready\tx\tk\t6\ta·[2J·\n5-2\tunacked\t\t\t1\tb\n"
	if out != want || code != 0 {
		t.Errorf("%d %s\n%s", code, stderr, out)
	}
	f.answers["GET /api/queues/%2F/dead/deaths?match="] = `{"deaths":[{"died_in":"a","reason":"expired","count":2,"first":2000,"last":3000}],"next":"4-4"}`
	f.answers["GET /api/queues/%2F/dead/deaths?from=4-4&match="] = `{"deaths":[{"died_in":"b","reason":"maxlen","count":4,"first":1,"last":1},{"died_in":"a","reason":"expired","count":3,"first":1000,"last":1000}]}`
	out, _, _ = f.run(ownTool, "-q", "list_deaths", "dead")
	if want := "died_in\treason\tmessages\tfirst\tlast\na\texpired\t5\t1970-01-01T00:00:01Z\t1970-01-01T00:00:03Z\nb\tmaxlen\t4"; !strings.HasPrefix(out, want) {
		t.Errorf("%s", out)
	}
	if _, stderr, code := f.run(ownTool, "browse_queue", "none"); code != exitData || !strings.Contains(stderr, "there is no such queue") {
		t.Errorf("%d %s", code, stderr)
	}
}

func TestAnExportThatPowerShellSavedIsImported(t *testing.T) {
	file := filepath.Join(t.TempDir(), "export")
	if err := os.WriteFile(file, []byte("\xff\xfe{\x00}\x00\r\x00\n\x00"), 0o600); err != nil {
		t.Fatal(err)
	}
	f := newFake(t, map[string]string{"POST /api/messages/import": `{"messages":1}`})
	if _, stderr, code := f.run(ownTool, "import_messages", file); code != exitOK || f.bodies[0] != "{}\r\n" {
		t.Errorf("exit code %d, %s, sent %q", code, stderr, f.bodies)
	}
}

func TestPeekingAtAMessageWithoutProperties(t *testing.T) {
	f := newFake(t, map[string]string{"GET /api/queues/%2F/q/messages?count=1&truncate=64&from=": `{"messages":[{"payload":"hi","properties":[],"delivery_count":3}]}`})
	if stdout, stderr, code := f.run(queues, "peek", "q", "1"); code != exitOK || !strings.Contains(stdout, "\thi\n") || !strings.Contains(stdout, "x-delivery-count\t3\n") {
		t.Errorf("exit code %d, %s%s", code, stdout, stderr)
	}
}

func TestAnInterruptedImportListsTheRefusedLines(t *testing.T) {
	f := newFake(t, map[string]string{
		"POST /api/messages/import": `503 {"error":"interrupted","reason":"no leader","next":9,"refused":[{"line":2,"reason":"too long"}]}`,
	})
	_, stderr, code := f.run(ownTool, "import_messages", os.DevNull)
	if code == exitOK || !strings.Contains(stderr, "line 2: too long") || !strings.Contains(stderr, "no leader") {
		t.Errorf("exit code %d, %s", code, stderr)
	}
}
