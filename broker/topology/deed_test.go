package topology

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"
)

// TestEventsHaveNoSecrets: neither passwords in URIs, wherever they stand, nor values that are called one.
func TestEventsHaveNoSecrets(t *testing.T) {
	var told strings.Builder
	w := newWorld(t, func(o *Options) {
		o.Changed = func(_ string, done func() []Event) {
			for _, d := range done() {
				fmt.Fprintln(&told, d.Name, d.Fields)
			}
		}
	})
	const uri = "amqps://user:ca/n@ary@host/%2F?x=1"
	for _, value := range []any{
		uri, []any{"x " + uri}, map[string]any{"src-uri": uri, "dest-uri": []any{uri}, "password": "canary", "Token": "canary", "deep": map[string]any{"secret_key": "canary"}},
	} {
		_, err := w.PutGlobal(ctx, "g", value) // the parameters of vhosts are told in the same way
		w.must(err)
	}
	_, err := w.PutGlobal(ctx, "smtp-password", "canary")
	w.must(err)
	_, err = w.PutPolicy(ctx, "/", "p", false, PolicyWish{Pattern: "", Definition: map[string]any{"federation-upstream": uri, "max-length": json.Number("7")}})
	w.must(err)
	text := told.String()
	if strings.Contains(text, "ary") || !strings.Contains(text, "amqps://user:***@host/%2F?x=1") || !strings.Contains(text, "parameter.set") || !strings.Contains(text, "policy.set") || !strings.Contains(text, "7") {
		t.Error(text)
	}
}
