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

// TestNumbersOfAnySizeInPoliciesAndParameters: the API accepts whatever JSON allows.
func TestNumbersOfAnySizeInPoliciesAndParameters(t *testing.T) {
	var told string
	w := newWorld(t, func(o *Options) {
		o.Changed = func(_ string, done func() []Event) {
			for _, d := range done() {
				told += fmt.Sprintf("%#v\n", d.Fields)
			}
		}
	})
	for number, want := range map[json.Number]string{
		"1e999": `"1e999"`, "9007199254740993": "9007199254740993", "1e3": "1000", "1.5": "1.5", "1e30": "1e+30",
	} {
		told = ""
		_, err := w.PutGlobal(ctx, "g", number)
		w.must(err)
		if !strings.Contains(told, "Value:"+want+"}") {
			t.Errorf("%s is told as %s", number, told)
		}
	}
	long := "1" + strings.Repeat("0", 400)
	_, err := w.PutPolicy(ctx, "/", "p", false, PolicyWish{Pattern: "", Definition: map[string]any{"max-length": json.Number(long)}})
	w.must(err)
	if !strings.Contains(told, long) {
		t.Error(told)
	}
}
