package ctl

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// TestWhatScriptsCall succeeds where there is nothing to do, and says so; what cannot be is named.
func TestWhatScriptsCall(t *testing.T) {
	log := filepath.Join(t.TempDir(), "w.log")
	if err := os.WriteFile(log, []byte("one\ntwo\nthree\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	f := newFake(t, map[string]string{
		"GET /api/overview": `{"node":"n@h"}`, "GET /api/nodes/n@h": `{"name":"n@h","log_files":["<stdout>","` + log + `"]}`,
		"GET /api/nodes":                    `[{"name":"n@h","running":true},{"name":"m@h","running":false}]`,
		"GET /api/nodes/n@h/memory":         `{"memory":{"atom":500000,"binary":2000000,"total":{"rss":2500000}}}`,
		"PUT /api/feature-flags/all/enable": "204 ", "POST /api/rebalance/queues": "204 ", "POST /control/forget-logins": "204 ",
		"GET /api/queues/%2F/orders": `{"name":"orders","type":"quorum"}`, "GET /api/exchanges/%2F/orders": `{"name":"orders","type":"topic"}`,
		"GET /api/policies/%2F": `[{"name":"low","pattern":"^ord","apply-to":"all","priority":1,"definition":{"a":1}},{"name":"no","pattern":"x","apply-to":"all","priority":9,"definition":{}},
			{"name":"high","pattern":"(?!x)","apply-to":"quorum_queues","priority":5,"definition":{}},{"name":"streams","pattern":"","apply-to":"streams","priority":7,"definition":{}}]`,
		"GET /api/queues/%2F": `[{"name":"here","state":"running","messages":1},{"name":"gone","state":"down","messages":0}]`,
		"GET /api/health/checks/quorum-queues-without-elected-leaders/vhost/%2F/pattern/.%2A": `{"status":"ok"}`,
	})
	for _, c := range []struct {
		tool, args, out string
		code            int
	}{
		{"rabbitmqctl", "enable_feature_flag all", "", 0},
		{"rabbitmqctl", "await_online_nodes 1", "", 0},
		{"rabbitmqctl", "await_online_nodes 2 -t 0.01", "Not enough nodes joined", exitSoftware},
		{"rabbitmqctl", "await_online_nodes some", "no number of nodes", exitData},
		{"rabbitmqctl", "force_gc", "nothing to do", 0},
		{"rabbitmqctl", "-q force_gc", "", 0},
		{"rabbitmqctl", "list_unresponsive_queues", "name\ngone\n", 0},
		{"rabbitmqctl", "-q list_queues name --offline", "name\ngone\n", 0},
		{"rabbitmqctl", "-q list_queues name --online", "name\nhere\n", 0},
		{"rabbitmqctl", "-q list_queues name", "name\nhere\ngone\n", 0},
		{"rabbitmqctl", "-q list_queues -p nope", "", 0},
		{"rabbitmqctl", "list_permissions -p nope", "Virtual host 'nope' does not exist", exitData},
		{"rabbitmqctl", "--version", "4.3.6", 0},
		{"rabbitmqctl", "-q clear_auth_backend_cache", "", 0},
		{upgrade, "post_upgrade", "Executing post upgrade tasks", 0},
		{diagnostics, "-q list_policies_that_match orders", "name\tpattern\tapply-to\tdefinition\tpriority\nhigh\t(?!x)\tquorum_queues\t{}\t5\nlow\t^ord\tall\t{\"a\":1}\t1\n", 0},
		{diagnostics, "-q list_policies_that_match --object-type exchange orders", "name\tpattern\tapply-to\tdefinition\tpriority\nlow\t^ord\tall\t{\"a\":1}\t1\n", 0},
		{diagnostics, "list_policies_that_match none", "was not found", exitData},
		{diagnostics, "check_for_quorum_queues_without_an_elected_leader .*", "responsive leader", 0},
		{diagnostics, "-q tls_versions", "tlsv1.3\ntlsv1.2\n", 0},
		{diagnostics, "log_tail -N 2", "two\nthree\n", 0},
		{diagnostics, "-q memory_breakdown --unit mb", "binary: 2 mb (80%)\natom: 0.5 mb (20%)\n", 0},
		{diagnostics, "-q memory_breakdown --unit megabytes", "binary: 2 megabytes (80%)\natom: 0.5 megabytes (20%)\n", 0},
		{diagnostics, "memory_breakdown --unit pints", "there are bytes, kb, mb", exitUsage},
		{diagnostics, "check_if_metadata_store_is_initialized", "nothing to do", 0},
		{diagnostics, "observer", "there is no Erlang", exitUnavailable},
		{diagnostics, "maybe_stuck", "over the local socket only", exitUnavailable},
		{diagnostics, "profile disk f", "there are cpu and heap", exitUsage},
		{diagnostics, "profile heap f -d 1", "takes no --duration", exitUsage},
		{diagnostics, "profile cpu f -d infinity", "no number of seconds", exitUsage},
	} {
		stdout, stderr, code := f.run(c.tool, strings.Fields(c.args)...)
		if code != c.code || !strings.Contains(stdout+stderr, c.out) || c.out == "" && strings.Contains(c.args, "-q") && stdout+stderr != "" {
			t.Errorf("%s %s: exit code %d, %q, %q", c.tool, c.args, code, stdout, stderr)
		}
	}
}

// TestRefusalsSayWhatIsWrong in words, before anybody is asked where that can be.
func TestRefusalsSayWhatIsWrong(t *testing.T) {
	f := newFake(t, map[string]string{
		"GET /api/definitions": "{}", "GET /api/users": `401 {"error":"not_authorized","reason":"Not_Authorized"}`,
		"GET /api/users/guest": "{}", "GET /api/vhosts/%2F": "{}", "PUT /api/permissions/%2F/guest": `400 {"error":"bad_request","reason":["invalid_regexp",[40],[[110,111],1]]}`,
	})
	for _, c := range []struct {
		args []string
		says string
		code int
	}{
		{[]string{"add_user", "", "pw"}, "<username> must not be empty", exitUsage},
		{[]string{"delete_user", ""}, "<username> must not be empty", exitUsage},
		{[]string{"add_vhost", ""}, "must not be empty", exitUsage},
		{[]string{"set_permissions", "", "a", "b", "c"}, "<username> must not be empty", exitUsage},
		{[]string{"delete_queue", ""}, "must not be empty", exitUsage},
		{[]string{"export_definitions", ""}, "the name of the file is empty", exitUsage},
		{[]string{"list_users"}, "refuses this user and password", exitData},
		{[]string{"set_permissions", "guest", "(", "", ""}, `invalid regular expression "(": no, after 1 characters`, exitUnavailable},
	} {
		stdout, stderr, code := f.run("rabbitmqctl", c.args...)
		if code != c.code || !strings.Contains(stderr, c.says) {
			t.Errorf("%q: exit code %d, %q, %q", c.args, code, stdout, stderr)
		}
	}
}

// TestTheFileOfPluginsKeepsWhatIsInIt, comments too.
func TestTheFileOfPluginsKeepsWhatIsInIt(t *testing.T) {
	file := filepath.Join(t.TempDir(), "d", "enabled_plugins")
	for _, c := range []struct{ before, names, after string }{
		{"", "rabbitmq_management", "[rabbitmq_management].\n"},
		{"% ours\n[rabbitmq_management,\n rabbitmq_prometheus\n]. % end\n", "rabbitmq_management", "% ours\n[rabbitmq_management,\n rabbitmq_prometheus\n]. % end\n"},
		{"% ours\n[rabbitmq_management\n]. % end\n", "rabbitmq_prometheus rabbitmq_management", "% ours\n[rabbitmq_management,rabbitmq_prometheus]. % end\n"},
		{"[rabbitmq_management].\n% was [a].\n", "rabbitmq_prometheus", "[rabbitmq_management,rabbitmq_prometheus].\n% was [a].\n"},
		{"[rabbitmq_management % ours\n].\n", "rabbitmq_prometheus", "[rabbitmq_management,rabbitmq_prometheus % ours\n].\n"},
		{"[].\n", "rabbitmq_prometheus", "[rabbitmq_prometheus].\n"},
	} {
		if c.before != "" {
			if err := os.WriteFile(file, []byte(c.before), 0o600); err != nil {
				t.Fatal(err)
			}
		}
		written, err := addPlugins(file, strings.Fields(c.names))
		text, unread := os.ReadFile(file)
		if unread != nil || string(text) != c.after || err != nil || written != (c.before != c.after) {
			t.Errorf("%q with %s: %q, %v", c.before, c.names, text, err)
		}
	}
}

// TestPluginsConverge: a tool that compares list -E with what it wants finds nothing to change in its second run.
func TestPluginsConverge(t *testing.T) {
	f, file := newFake(t, nil), filepath.Join(t.TempDir(), "enabled_plugins")
	for _, c := range []struct{ before, args, after, listed string }{
		{"% ours\n[rabbitmq_management,\n rabbitmq_management_agent].\n", "disable rabbitmq_management", "% ours\n[\n rabbitmq_management_agent].\n", "rabbitmq_management_agent\n"},
		{"[rabbitmq_management, 'rabbitmq_event_exchange'].", "disable rabbitmq_event_exchange", "[rabbitmq_management].", "rabbitmq_management\n"},
		{"[rabbitmq_shovel,rabbitmq_management].", "set rabbitmq_prometheus", "[rabbitmq_prometheus].", "rabbitmq_prometheus\n"},
		{"[autocluster].", "enable rabbitmq_management", "[autocluster,rabbitmq_management].", "rabbitmq_management\n"},
		{"[rabbitmq_prometheus,rabbitmq_management].", "disable --all", "[].", ""},
		{"", "disable " + strings.Join(builtIn[1:], " "), "[" + builtIn[0] + "].\n", builtIn[0] + "\n"},
	} {
		err := os.WriteFile(file, []byte(c.before), 0o600)
		if c.before == "" {
			err = os.Remove(file)
		}
		f.run(plugins, append(strings.Fields(c.args), "--enabled-plugins-file", file)...)
		after, err2 := os.ReadFile(file)
		listed, _, _ := f.run(plugins, "list", "-E", "-m", "--enabled-plugins-file", file)
		if err != nil || err2 != nil || string(after) != c.after || listed != c.listed {
			t.Errorf("%s: the file has %q, listed are %q; %v, %v", c.args, after, listed, err, err2)
		}
	}
}

func TestUserIsShortForUsernameInTheFirstGrammar(t *testing.T) {
	for line, want := range map[string]string{
		"declare queue --vhost=/ --user=u -c f name=q":        "declare queue --vhost=/ --username=u -c f name=q",
		"--user u list queues":                                "--username u list queues",
		"--user=u declare permissions --user v --read a=b":    "--username=u declare permissions --user v --read a=b",
		"delete permissions --user a=b":                       "delete permissions --user a=b",
		"declare permission --user u user=v vhost=/ read=a.*": "declare permission --username u user=v vhost=/ read=a.*",
		"--user": "--username",
	} {
		if got := strings.Join(withUsername(strings.Fields(line)), " "); got != want {
			t.Errorf("%s is read as %s", line, got)
		}
	}
}

func TestAFileThatCannotBeWrittenIsNamedAsItWasGiven(t *testing.T) {
	name := filepath.Join(t.TempDir(), "absent", "file")
	if err := writeFile(name, 0o600, content(nil)); !errors.Is(err, os.ErrNotExist) || strings.Contains(err.Error(), ".part") || !strings.HasPrefix(err.Error(), name+" ") {
		t.Error(err)
	}
}

// TestNamesCannotControlTheTerminal, wherever the broker's answers put them. A tenant names the queue that the doctor speaks of.
func TestNamesCannotControlTheTerminal(t *testing.T) {
	const name, shown = `q\u001b[2J\r`, `q\033[2J\r`
	f := newFake(t, map[string]string{
		"GET /api/overview": `{"node":"n","cluster_name":"` + name + `"}`, "GET /api/nodes": "[]",
		"GET /api/warren/doctor": `{"findings":[{"severity":"warning","what":"` + name + `","do":"look"}]}`,
		"GET /api/users":         `400 {"reason":"` + name + `"}`,
	})
	for _, line := range [][]string{
		{ownTool, "doctor"}, {ownTool, "cluster_status"}, {ownTool, "list_users"}, {ownTool, "set_cluster_name", "q\x1b[2J\r"}, {"rabbitmqadmin", "list", "users"},
	} {
		stdout, stderr, _ := f.run(line[0], line[1:]...)
		if all := stdout + stderr; strings.ContainsAny(all, "\x1b\r") || !strings.Contains(all, shown) {
			t.Errorf("%q: %q", line, all)
		}
	}
}

// TestAnOptionIsOneSegmentOfAPath: otherwise a check would pass because some other route answers.
func TestAnOptionIsOneSegmentOfAPath(t *testing.T) {
	f := newFake(t, map[string]string{"GET /api/overview": `{"node":"n"}`, "GET /api/health/checks/certificate-expiration/1/days?/weeks": "{}"})
	if stdout, _, code := f.run(diagnostics, "check_certificate_expiration", "--within", "1/days?"); code == 0 {
		t.Errorf("%s after %q", stdout, f.asked)
	}
}
