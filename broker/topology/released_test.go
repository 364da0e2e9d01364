package topology

import (
	"context"
	"encoding/json"
	"strings"
	"testing"

	"github.com/warrenmq/warren/broker/pattern"
	"github.com/warrenmq/warren/protocol"
)

// TestNewPatternsWaitForTheUpgrade: by no way is a pattern stored that the first release cannot read, as long as it may have to.
func TestNewPatternsWaitForTheUpgrade(t *testing.T) {
	ctx := context.Background()
	policy := func(text string) PolicyWish {
		return PolicyWish{Pattern: text, Definition: map[string]any{"max-length": json.Number("1")}}
	}
	ways := map[string]func(w *world, text string) (bool, error){
		"policy":          func(w *world, text string) (bool, error) { return w.PutPolicy(ctx, "/", "p", false, policy(text)) },
		"operator policy": func(w *world, text string) (bool, error) { return w.PutPolicy(ctx, "/", "p", true, policy(text)) },
		"permission":      func(w *world, text string) (bool, error) { return w.PutPermission(ctx, "/", "u", "", ".*", text) },
		"topic permission": func(w *world, text string) (bool, error) {
			return w.PutTopicPermission(ctx, "/", "u", "amq.topic", "^{username}", text)
		},
		"user of a new vhost": func(w *world, text string) (bool, error) {
			w.Newcomers = []Newcomer{{Name: "u", VHosts: pattern.Stored(""), Write: text}}
			return w.PutVHost(ctx, "new", func(*VHostRecord) {})
		},
	}
	released := map[string]bool{`^\Qa.b\E`: true, `^(?!amq\.)(a)\1`: true, `^a++b`: false, `^(?!amq\.)\Qa.b\E`: false, `^(a(?1)?b)`: false, `a\hb`: false}
	for name, put := range ways {
		for text, known := range released {
			old := true
			w := newWorld(t, func(o *Options) { o.Old = func() bool { return old } })
			_, err := w.PutUser(ctx, "u", func(*UserRecord) error { return nil })
			w.must(err)
			if _, err = put(w, text); known != (err == nil) || !known && !strings.Contains(err.Error(), "finalise the upgrade") {
				t.Errorf("%s with %s, before the upgrade is finalised: %v", name, text, err)
			}
			old = false
			if _, err = put(w, text); err != nil {
				t.Errorf("%s with %s, afterwards: %v", name, text, err)
			}
		}
	}
}

// TestAMasterLocatorWaitsForTheUpgrade: a leader of the first release would let the rest of such a policy drop the messages of a quorum queue.
func TestAMasterLocatorWaitsForTheUpgrade(t *testing.T) {
	old := true
	w := newWorld(t, func(o *Options) { o.Old, o.Forbidden = func() bool { return old }, nil })
	policy := wish(t, "", `{"queue-master-locator":"random","max-length":1}`)
	for _, old = range []bool{true, false} {
		for _, operator := range []bool{false, true} {
			_, put := w.PutPolicy(ctx, "/", "p", operator, policy)
			_, planned := w.PlanPolicy("/", "p", operator, policy)
			for _, err := range []error{put, planned} {
				if (err != nil) != old || old && !strings.Contains(err.Error(), "finalise the upgrade") {
					t.Errorf("not finalised: %v; operator policy: %v; %v", old, operator, err)
				}
			}
		}
	}
}

// TestAnExchangeOfFederationWaitsForTheUpgrade: the first release could not load its type, alone or within a delaying exchange.
func TestAnExchangeOfFederationWaitsForTheUpgrade(t *testing.T) {
	arguments := protocol.Table{field("x-max-hops", int64(1)), field("x-delayed-type", "x-federation-upstream")}.Raw()
	for _, old := range []bool{true, false} {
		w := newWorld(t, func(o *Options) { o.Old = func() bool { return old } })
		for kind, accepted := range map[string]bool{"x-federation-upstream": !old, "x-delayed-message": false} {
			d := ExchangeDeclaration{VHost: "/", Name: kind, Type: kind, Durable: true, Arguments: arguments}
			if err := w.DeclareExchange(t.Context(), d, Unlimited("u"), func(error) {}); (err == nil) != accepted {
				t.Errorf("%s, before the upgrade is finalised %v: %v", kind, old, err)
			}
		}
	}
}

// TestAnExchangeOfJMSWaitsForTheUpgrade, alone or within a delaying exchange.
func TestAnExchangeOfJMSWaitsForTheUpgrade(t *testing.T) {
	arguments := protocol.Table{field("x-delayed-type", "x-jms-topic")}.Raw()
	for _, old := range []bool{true, false} {
		w := newWorld(t, func(o *Options) { o.Old = func() bool { return old } })
		for _, kind := range []string{"x-jms-topic", "x-delayed-message"} {
			d := ExchangeDeclaration{VHost: "/", Name: kind, Type: kind, Durable: true, Arguments: arguments}
			err := w.DeclareExchange(t.Context(), d, Unlimited("u"), func(error) {})
			if old != (err != nil) || old && !strings.Contains(err.Error(), "'x-jms-topic' until the upgrade is finalised") {
				t.Errorf("%s, before the upgrade is finalised %v: %v", kind, old, err)
			}
		}
	}
}
