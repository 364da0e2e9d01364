package ctl

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"slices"
	"strings"
	"testing"
	"time"
)

// changes are the requests that were no questions.
func (f *fakeAPI) changes() []string {
	return slices.DeleteFunc(slices.Clone(f.asked), func(asked string) bool { return strings.HasPrefix(asked, "GET ") })
}

func TestADryRunChangesNothing(t *testing.T) {
	f := newFake(t, map[string]string{"GET /api/overview": `{"node":"n"}`})
	for _, cmd := range commands {
		args := slices.Concat([]string{"--dry-run", cmd.name}, slices.Repeat([]string{"x"}, cmd.least))
		if _, stderr, code := f.run(ownTool, args...); code != exitOK || len(f.changes()) > 0 {
			t.Fatalf("%s: exit code %d, %s, asked %q", cmd.name, code, stderr, f.changes())
		}
	}
	if stdout, _, _ := f.run("rabbitmqctl", "delete_vhost", "v", "--dry-run"); stdout != "Deleting vhost \"v\" ...\n" {
		t.Errorf("it says %q", stdout)
	}
}

func TestNoCommandDoesMoreThanItWasTold(t *testing.T) {
	f := newFake(t, nil)
	for _, args := range [][]string{
		{"purge_queue", "q", "--match", "age > 1h"},
		{"purge_queue", "q", "--if-unused"},
		{"purge_queue", "q", "-p", ""},
		{"delete_queue", "q", "--vhost="},
		{"delete_vhost", "v", "--if-empty"},
		{"move_messages", "q", "r", "--count", "10"},
		{"retry_dead_letters", "q", "--since", "1h"},
		{"close_all_connections", "why", "--user", "u"},
		{"close_all_connections", "why", "--limit", "few"},
		{"update_vhost_metadata", "v", "--encrypted"},
		{"clear_topic_permissions", "u", ""},
	} {
		if _, stderr, code := f.run(ownTool, args...); code != exitUsage || len(f.asked) > 0 {
			t.Errorf("%q: exit code %d, %s, asked %q", args, code, stderr, f.asked)
		}
		f.asked = nil
	}
}

func TestWhichConnectionsAreClosed(t *testing.T) {
	f := newFake(t, map[string]string{
		"GET /api/overview": `{"node":"a"}`,
		"GET /api/connections": `[{"name":"1","vhost":"/","node":"a","user":"u"},{"name":"2","vhost":"/","node":"b","user":"u"},
			{"name":"3","vhost":"v","node":"a","user":"w"}]`,
	})
	for args, want := range map[string]string{
		"close_all_connections why":                                    "1 2",
		"close_all_connections why --limit 1":                          "1",
		"close_all_connections why --limit 5 --per-connection-delay 1": "1 2",
		"close_all_connections why --global":                           "1 3",
		"close_all_user_connections w why":                             "3",
	} {
		f.asked = nil
		_, stderr, code := f.run("rabbitmqctl", strings.Fields(args)...)
		if got := strings.ReplaceAll(strings.Join(f.changes(), " "), "DELETE /api/connections/", ""); code != exitOK || got != want {
			t.Errorf("%s: exit code %d, %s, closed %q", args, code, stderr, got)
		}
	}
}

func TestNamesAreUsedAsTheyAre(t *testing.T) {
	f := newFake(t, map[string]string{"GET /api/vhosts": `[{"name":"a\\b"}]`, "PUT /api/permissions/a%5Cb/u": "201 "})
	if _, stderr, code := f.run("rabbitmqctl", "set_permissions_globally", "u", ".*", ".*", ".*"); code != exitOK {
		t.Errorf("exit code %d, %s, asked %q", code, stderr, f.asked)
	}
}

func TestARequestIsNotRedirectedToSomethingElse(t *testing.T) {
	f := newFake(t, map[string]string{"DELETE /api/queues/v/contents": "204 ", "DELETE /api/queues/v/%2E/contents": "204 ", "GET /api/queues/v/q/contents": "{}"})
	behind, mux := f.server.Config.Handler, http.NewServeMux() // which cleans paths, as that of the control socket does
	mux.Handle("/", behind)
	mux.Handle("DELETE /api/queues/v/q/contents", http.RedirectHandler("/api/queues/v/q/contents", http.StatusMovedPermanently))
	front := httptest.NewServer(mux)
	defer front.Close()
	for _, name := range []string{".", "", "q"} {
		_, _, code := f.run("rabbitmqadmin", "-U", front.URL, "-V", "v", "purge", "queue", "name="+name)
		if (code == 0) != (name == ".") {
			t.Errorf("%q: exit code %d", name, code)
		}
	}
	if !slices.Equal(f.asked, []string{"DELETE /api/queues/v/%2E/contents"}) {
		t.Errorf("asked %q", f.asked)
	}
}

func TestATerminalObeysNoName(t *testing.T) {
	f := newFake(t, map[string]string{"GET /api/queues/%2F": `[{"name":"\u001b[2Jé\u0000\u007f\n\\","arguments":{"k\u001b":["\u001b\n"]}}]`})
	if stdout, _, _ := f.run("rabbitmqctl", "-s", "list_queues", "arguments"); stdout != `[{"k\x1b",["\033\n"]}]`+"\n" {
		t.Errorf("it shows the arguments as %q", stdout)
	}
	if stdout, _, _ := f.run("rabbitmqctl", "-s", "list_queues", "name"); stdout != `\033[2Jé\000\177\n\`+"\n" {
		t.Errorf("it shows %q", stdout)
	}
}

func TestAnInfiniteTimeoutIsNotTheDefault(t *testing.T) {
	o, _, err := parse([]string{"--timeout", "infinity"})
	if got := duration((&call{options: o}).seconds()); err != nil || got < 365*24*time.Hour {
		t.Errorf("a command may take %v: %v", got, err)
	}
}

// TestFilesOfThisMachineAreNotShownAsAnotherNodes covers the commands that open what the node names.
func TestFilesOfThisMachineAreNotShownAsAnotherNodes(t *testing.T) {
	f := newFake(t, map[string]string{
		"GET /api/overview": `{"node":"n"}`, "GET /api/nodes/n": fmt.Sprintf(`{"name":"n","os_pid":%d,"log_files":["/dev/null"]}`, os.Getpid()),
		"GET /control/settings": "{}",
	})
	far := dialingClient(func(context.Context) (net.Conn, error) { return net.Dial("tcp", f.server.Listener.Addr().String()) }, time.Minute)
	far.base = "http://far.example:25672"
	for _, name := range []string{"log_tail", "certificates", "os_env"} {
		c := &call{client: far, cmd: find(diagnostics, name)}
		if _, err := c.cmd.run(c); err == nil || !strings.Contains(err.Error(), "run it on far.example") {
			t.Errorf("%s: %v", name, err)
		}
	}
}

// TestAProcessIDIsOneWord, and close_connection takes it.
func TestAProcessIDIsOneWord(t *testing.T) {
	f := newFake(t, map[string]string{
		"GET /api/connections": `[{"name":"a:1 -> b:2"}]`, "DELETE /api/connections/a:1%20-%3E%20b:2": "204 ",
		"GET /api/channels": `[{"name":"a:1 -> b:2 (1)","connection_details":{"name":"a:1 -> b:2"}}]`,
	})
	pid := strings.TrimSpace(mustRun(t, f, "-s list_connections pid"))
	mustRun(t, f, "close_connection "+pid+" why")
	if got := mustRun(t, f, "-s list_channels connection pid name"); got != pid+"\t"+pid+"(1)\ta:1 -> b:2 (1)\n" {
		t.Errorf("the connection is %q, its channel %q", pid, got)
	}
}

func TestEventsAreChosenByARegularExpression(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if strings.HasSuffix(r.URL.Path, "/get") {
			fmt.Fprint(w, `[{"routing_key":"queue.created"},{"routing_key":"user.created"}]`)
		}
	}))
	defer server.Close()
	out, _, _ := newFake(t, nil).run(diagnostics, "consume_event_stream", "--url", server.URL, "--pattern", "^user", "-d", "0.1")
	if !strings.Contains(out, "user.created") || strings.Contains(out, "queue") {
		t.Error(out)
	}
}

func TestADeletionKeepsItsConditions(t *testing.T) {
	for option, query := range map[string]string{"--if-empty": "if-empty=true", "-e": "if-empty=true", "--if-unused": "if-unused=true", "-u": "if-unused=true"} {
		f := newFake(t, map[string]string{"GET /api/queues/v/q": "{}"})
		if f.run("rabbitmqctl", "delete_queue", "-p", "v", "q", option); !slices.Equal(f.changes(), []string{"DELETE /api/queues/v/q?" + query}) {
			t.Errorf("%s: %q", option, f.changes())
		}
	}
	f := newFake(t, nil)
	if _, _, code := f.run(ownTool, "delete_messages", "q", " "); code != exitUsage || len(f.asked) > 0 {
		t.Errorf("messages without conditions: exit code %d, asked %q", code, f.asked)
	}
}
