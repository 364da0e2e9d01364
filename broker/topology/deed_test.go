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

// TestNoEventHidesAnother: an import changes a user's password, tags and limits at once, and removing a vhost's limits does not set them.
func TestNoEventHidesAnother(t *testing.T) {
	var told []string
	w := newWorld(t, func(o *Options) {
		o.Changed = func(_ string, done func() []Event) {
			told = nil
			for _, d := range done() {
				told = append(told, d.Name)
			}
		}
	})
	tells := func(err error, want string) {
		t.Helper()
		if w.must(err); strings.Join(told, " ") != want {
			t.Errorf("%q, want %s", told, want)
		}
	}
	put := func(hash, tag string, limits map[string]int64) error {
		_, err := w.PutUser(ctx, "imported", func(r *UserRecord) error {
			r.PasswordHash, r.Tags, r.Limits = hash, []string{tag}, limits
			return nil
		})
		return err
	}
	tells(put("a", "management", nil), "user.created user.tags.set")
	tells(put("b", "management", map[string]int64{"max-channels": 1}), "user.password.changed user.tags.set user.limits.set")
	tells(put("b", "administrator", nil), "user.tags.set user.limits.cleared")
	tells(put("", "administrator", nil), "user.password.cleared user.tags.set")
	tells(w.SetUserLimit(ctx, "imported", "max-channels", json.Number("2")), "user.limits.set")

	tells(w.SetVHostLimit(ctx, "/", "max-queues", json.Number("1")), "parameter.set vhost.limits.set")
	tells(w.DeleteVHostLimits(ctx, "/"), "parameter.cleared vhost.limits.cleared")
	tells(w.ReplaceVHostLimits(ctx, "/", map[string]any{}), "parameter.set vhost.limits.set")
	tells(w.SetVHostLimit(ctx, "/", "max-queues", json.Number("1")), "parameter.set vhost.limits.set")
	tells(w.ClearVHostLimit(ctx, "/", "max-queues"), "parameter.set vhost.limits.set") // the parameter stays, empty
	tells(w.DeleteVHostLimits(ctx, "/"), "parameter.cleared vhost.limits.cleared")
	tells(w.SetVHostLimit(ctx, "/", "max-queues", json.Number("1")), "parameter.set vhost.limits.set")
	tells(w.ReplaceVHostLimits(ctx, "/", map[string]any{}), "parameter.set vhost.limits.set")
}
