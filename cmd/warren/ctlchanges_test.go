package main

import (
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
)

// TestAVHostKeepsWhatIsNotChanged: above all its type of queues, on which it depends whether they are replicated.
func TestAVHostKeepsWhatIsNotChanged(t *testing.T) {
	i := newImage(t, "WARREN_LISTEN=127.0.0.1:0")
	i.start()
	for _, step := range []struct{ line, want string }{
		{"add_vhost v --description D --tags a,b --default-queue-type quorum", "v\tD\t[a, b]\tquorum\tfalse\tfalse"},
		{"add_vhost v", "v\tD\t[a, b]\tquorum\tfalse\tfalse"},
		{"trace_on -p v", "v\tD\t[a, b]\tquorum\ttrue\tfalse"},
		{"set_vhost_tags v c", "v\tD\t[c]\tquorum\ttrue\tfalse"},
		{"update_vhost_metadata v --description E", "v\tE\t[c]\tquorum\ttrue\tfalse"},
		{"update_vhost_metadata v --protected-from-deletion true", "v\tE\t[c]\tquorum\ttrue\ttrue"},
		{"trace_off -p v", "v\tE\t[c]\tquorum\tfalse\ttrue"},
		{"update_vhost_metadata v --protected-from-deletion=false -d F", "v\tF\t[c]\tquorum\tfalse\tfalse"},
		{"update_vhost_metadata --protected-from-deletion v -d E", "v\tE\t[c]\tquorum\tfalse\ttrue"},
		{"update_vhost_metadata v --default-queue-type classic --protected-from-deletion false", "v\tE\t[c]\tclassic\tfalse\tfalse"},
	} {
		i.must("rabbitmqctl " + step.line)
		got := i.must("rabbitmqctl -s list_vhosts name description tags default_queue_type tracing protected_from_deletion")
		if !strings.HasSuffix(got, step.want+"\n") {
			t.Errorf("after %s: %q", step.line, got)
		}
	}
}

func TestEventsAreFollowedWhereNoTransientQueueIsPermitted(t *testing.T) {
	i := newImage(t, "WARREN_LISTEN=127.0.0.1:0")
	if err := os.WriteFile(filepath.Join(i.dir, "rabbitmq.conf"), []byte("deprecated_features.permit.transient_nonexcl_queues = false\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	i.start()
	i.must("rabbitmq-diagnostics consume_event_stream --duration 0.01")
}

// TestWhatScriptsReadAndWrite: the answers are those of RabbitMQ 4.3.6.
func TestWhatScriptsReadAndWrite(t *testing.T) {
	i := newImage(t, "WARREN_LISTEN=127.0.0.1:0")
	i.start()
	for _, step := range []struct {
		line string
		code int
		want string
	}{
		{`set_policy p ^app\. {"dead-letter-exchange":"a\\b"}`, 0, ""},
		{"-qs list_policies", 0, "/\tp\t^app\\.\tall\t" + `{"dead-letter-exchange":"a\\b"}`},
		{"--silent=true list_policies --formatter CSV", 0, `"vhost","name",`},
		{"-q --no-quiet list_policies", 0, "Listing policies"},
		{"list_vhosts metadata cluster_state --formatter json", 0, `"tags":[]},"cluster_state":{"`},
		{`set_vhost_limits {"max-connections":5,"max-queues":3}`, 0, ""},
		{`set_vhost_limits {"max-connections":7}`, 0, ""},
		{`set_vhost_limits {"max-connections":0,"max-queues":"x"}`, 69, ""},
		{"-q list_vhost_limits", 0, `{"max-connections":7}`},
		{"set_vhost_limits {}", 0, ""},
		{"-q list_vhost_limits", 0, "\n"},
		{"eval node().", 0, "rabbit@"},
		{"eval ssl:clear_pem_cache().", 0, "ok"},
		{"status", 0, "File Descriptors\n\nTotal: "},
		{"status --formatter json", 0, `"file_descriptors":{"total_limit":`},
		{`add_user dan a"b`, 0, ""},
		{`eval rabbit_access_control:check_user_pass_login(list_to_binary("dan"),list_to_binary("a\"b")).`, 0, "{ok,"},
		{`eval rabbit_access_control:check_user_pass_login(list_to_binary("dan"),list_to_binary("ab")).`, 0, "{refused,"},
		{"list_deprecated_features --used --formatter json", 0, "[\n]"},
		{"enable_feature_flag --opt-in all", 0, ""},
		{"hash_password x --hashing-algorithm sha3", 65, "unsupported"},
	} {
		if out, code := i.exec("rabbitmqctl " + step.line); code != step.code || !strings.Contains(out, step.want) {
			t.Errorf("%s: exit code %d, %q", step.line, code, out)
		}
	}
	if got := i.must("rabbitmqctl -q list_vhost_limits"); strings.Contains(got, "max-") {
		t.Errorf("the limits are still %s", got)
	}
	for algorithm, want := range map[string]int{"md5": 28, "sha256": 48, "SHA-512": 92} {
		if hash := strings.TrimSpace(i.must("rabbitmqctl -q hash_password x --hashing-algorithm " + algorithm)); len(hash) != want {
			t.Errorf("the hash by %s is %s", algorithm, hash)
		}
	}
}

func TestScriptsThatWatchTheProcess(t *testing.T) {
	i := newImage(t, "WARREN_LISTEN=127.0.0.1:0")
	p := i.start()
	pid := strconv.Itoa(p.cmd.Process.Pid)
	i.must("rabbitmqctl wait --pid", pid)
	i.must("rabbitmq-plugins is_enabled rabbitmq_management")
	i.must("rabbitmqctl stop", write(t, i.dir, "written-by-a-script.pid", pid+"\n"))
	for line, want := range map[string]int{
		"rabbitmqctl wait -P " + pid: 69, "rabbitmqctl stop": 69, "rabbitmqctl stop --idempotent": 0, "rabbitmqctl -n rabbit stop --idempotent": 0,
		"rabbitmq-plugins is_enabled rabbitmq_management": 69, "rabbitmq-plugins is_enabled rabbitmq_management --offline": 0,
	} {
		if out, code := i.exec(line); code != want {
			t.Errorf("%s: exit code %d, %s", line, code, out)
		}
	}
}
