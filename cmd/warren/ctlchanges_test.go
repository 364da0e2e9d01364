package main

import (
	"os"
	"path/filepath"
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
