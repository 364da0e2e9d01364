package topology

import (
	"encoding/json"
	"slices"
	"testing"

	"github.com/warrenmq/warren/broker/topology/check"
)

// TestPoliciesSayWhatMayBeDeclared: names and arguments, in the words of the policy. What is there stays as it is, and can be declared
// again.
func TestPoliciesSayWhatMayBeDeclared(t *testing.T) {
	w := newWorld(t)
	w.queue("Old", with("x-max-length", int64(5)))
	put := func(name string, operator bool, p PolicyWish) {
		t.Helper()
		_, err := w.PutPolicy(ctx, "/", name, operator, p)
		w.must(err)
	}
	put("names", true, wish(t, "", `{"name-pattern":"^[a-z]+$","argument-pattern":"^x-(expires|message-ttl)$"}`))
	put("short", false, wish(t, "^b", `{"name-pattern":"^.{1,3}$"}`))
	for _, c := range []struct {
		name, says string
		arguments  []any
	}{
		{"Old", "", []any{"x-max-length", int64(5)}},
		{"good", "", []any{"x-expires", int64(1000), "x-queue-type", "classic"}},
		{"", "", nil}, // the broker gives the name
		{"New", "406 PRECONDITION_FAILED - name-pattern of policy 'names' is '^[a-z]+$', which the name of queue 'New' in vhost '/' does not match", nil},
		{"long", "406 PRECONDITION_FAILED - argument-pattern of policy 'names' is '^x-(expires|message-ttl)$', which argument 'x-max-length' of queue 'long' in vhost '/' does not match", []any{"x-max-length", int64(5)}},
		{"both", "406 PRECONDITION_FAILED - name-pattern of policy 'short' is '^.{1,3}$', which the name of queue 'both' in vhost '/' does not match", nil},
	} {
		_, err := w.declareQueue(c.name, with(c.arguments...))
		want(t, c.name, err, c.says)
	}
	want(t, "an exchange", w.declareExchange("New", "direct"), "406 PRECONDITION_FAILED - name-pattern of policy 'names' is '^[a-z]+$', which the name of exchange 'New' in vhost '/' does not match")
	for definition, says := range map[string]string{
		`{"name-pattern":"("}`:                   `<<"(">> is not a valid name-pattern: a regular expression`,
		`{"argument-pattern":"(?!x-max)"}`:       `<<"(?!x-max)">> is not a valid argument-pattern: a regular expression without look-around and back references`,
		`{"max-headers":-1}`:                     `-1 is not a valid max-headers: 0 or more`,
		`{"publish-limit-action":"drop"}`:        `<<"drop">> is not a valid publish-limit-action: one of delay, block, reject`,
		`{"max-headers":0,"max-message-size":1}`: ``,
	} {
		if says != "" {
			says = "Validation failed\n\n" + says + "\n"
		}
		if _, err := w.PutPolicy(ctx, "/", "p", false, wish(t, "^none$", definition)); text(err) != says {
			t.Errorf("%s: %q", definition, text(err))
		}
	}
}

// TestPoliciesMaySetWhatQueuesRead: package check knows Warren's own settings by the names that they are read by here.
func TestPoliciesMaySetWhatQueuesRead(t *testing.T) {
	definition := map[string]any{namePattern: "a", argumentPattern: "a"}
	for _, name := range slices.Concat(sizeNames[:], rateNames[:DeclareRate]) {
		definition[name] = json.Number("1")
	}
	for _, action := range limitActions {
		definition[limitAction] = action
		if fault := check.WrongDefinition(definition, true, nil); fault != "" {
			t.Error(fault)
		}
	}
}
