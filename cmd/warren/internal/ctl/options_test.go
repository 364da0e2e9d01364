package ctl

import (
	"slices"
	"strings"
	"testing"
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
