package topology

import (
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/warrenmq/warren/broker/pattern"
	"github.com/warrenmq/warren/protocol"
	"github.com/warrenmq/warren/store/meta"
)

func (w *world) setPolicy(name, pattern string, priority int, operator bool) error {
	_, err := w.PutPolicy(ctx, "/", name, operator, PolicyWish{
		Pattern: pattern, Priority: json.Number(fmt.Sprint(priority)), Definition: map[string]any{"max-length": json.Number("5")},
	})
	return err
}

// TestPoliciesChangeAsIfAllWereAskedAnew: what a change leaves out changes nothing.
func TestPoliciesChangeAsIfAllWereAskedAnew(t *testing.T) {
	w := newWorld(t)
	r := rand.New(rand.NewPCG(1, 2))
	for i := range 30 {
		w.must(w.declare(fmt.Sprintf("q%d", i)))
	}
	patterns := []string{"", "1", "^q1", "(?!.*2)", `(\d)\1`, "[3-6]$", "none"}
	for range 300 {
		name, operator := fmt.Sprintf("p%d", r.IntN(6)), r.IntN(3) == 0
		if r.IntN(3) == 0 {
			_, err := w.DeletePolicy(ctx, "/", name, operator)
			w.must(err)
		} else {
			w.must(w.setPolicy(name, patterns[r.IntN(len(patterns))], r.IntN(3), operator))
		}
		v := w.vhost()
		v.Queues(func(q *Queue) bool {
			suits := q.fits
			if q.Policy != first(v.policies, suits) || q.Operator != first(v.operators, suits) {
				t.Fatalf("%s has %+v and %+v", q.Name, q.Policy, q.Operator)
			}
			return true
		})
		v.Exchanges(func(x *Exchange) bool {
			if x.Policy != first(v.policies, x.fits) {
				t.Fatalf("%s has %+v", x.Name, x.Policy)
			}
			return true
		})
	}
}

func (w *world) declare(name string) error {
	_, err := w.DeclareQueue(ctx, QueueDeclaration{VHost: "/", Name: name, Durable: true}, &actor{}, nil)
	return err
}

// TestASlowPatternIsRefused, with the reason, and costs nobody else anything.
func TestASlowPatternIsRefused(t *testing.T) {
	const slow = `^(\w+-?)+\1!$`
	w := newWorld(t)
	for i := range 60 {
		w.must(w.declare(fmt.Sprintf("orders-service-eu-central-invoices-%d", 2000+i)))
	}
	began := time.Now()
	w.must(w.setPolicy("p", `^(?!amq\.)([a-z]+-?)+$`, 1, false))
	err := w.setPolicy("slow", slow, 1, false)
	var refusal *protocol.Error
	if !errors.As(err, &refusal) || !strings.Contains(refusal.Text, "too long for the name") || w.vhost().policy(false, "slow") != nil {
		t.Errorf("a policy: %v", err)
	}
	_, err = w.PutUser(ctx, "u", func(*UserRecord) error { return nil })
	w.must(err)
	var pattern *pattern.Error
	if _, err := w.PutPermission(ctx, "/", "u", slow, "", ""); !errors.As(err, &pattern) {
		t.Errorf("a permission: %v", err)
	} else if says, _ := pattern.Describe(); !strings.Contains(says, "too slow") {
		t.Errorf("a permission: %s", says)
	}
	if took := time.Since(began); took > 5*time.Second {
		t.Errorf("it took %v", took)
	}
}

// TestAStoredPatternHoldsUpNoStart: one that is slow, or that nobody can read any more, applies to nothing.
func TestAStoredPatternHoldsUpNoStart(t *testing.T) {
	pairs := []meta.KV{{Key: "vhost/%2F", Value: []byte("{}"), Revision: 1}, {Key: "user/u", Value: []byte("{}"), Revision: 1}}
	for name, pattern := range map[string]string{"slow": `^(\\w+-?)+\\1!$`, "broken": "(?(1)a|b)"} {
		pairs = append(pairs, meta.KV{Key: "policy/%2F/" + name, Value: []byte(`{"apply-to":"all","pattern":"` + pattern + `","definition":{"max-length":1}}`), Revision: 2})
	}
	pairs = append(pairs,
		meta.KV{Key: "permission/%2F/u", Value: []byte(`{"configure":"(?(1)a|b)","write":"","read":".*"}`), Revision: 2},
		meta.KV{Key: "queue/%2F/orders-service-eu-central-invoices-2000", Value: []byte(`{"id":7,"type":"classic","durable":true,"group":1}`), Revision: 3})
	v := open(t, meta.NewMemory(pairs, 3)).Catalog().VHost("/")
	if q := v.Queue("orders-service-eu-central-invoices-2000"); q.Policy != nil || len(v.Policies(false)) != 2 {
		t.Errorf("%+v applies, of %d", q.Policy, len(v.Policies(false)))
	}
	p := v.Permission("u")
	if p.Permits(Configure, "a") || p.Permits(Write, "a") || !p.Permits(Read, "a") || p.Configure.String() != "(?(1)a|b)" || p.Write.String() != "" {
		t.Errorf("%q, %q, %q", p.Configure, p.Write, p.Read)
	}
}

// TestAPolicyThatGoesLeavesNoAnswers in its pattern, which stays in memory: a name that had the policy is searched like any other.
func TestAPolicyThatGoesLeavesNoAnswers(t *testing.T) {
	const text = `^(l)\1?eft-` // a search for it allocates
	w := newWorld(t)
	w.must(w.declare("left-a"))
	w.must(w.setPolicy("p", text, 1, false))
	_, err := w.DeletePolicy(ctx, "/", "p", false)
	w.must(err)
	p := pattern.Stored(text)
	work := func(name string) float64 { return testing.AllocsPerRun(10, func() { p.Match(name) }) }
	if had, other := work("left-a"), work("left-b"); had != other {
		t.Errorf("a name that had the policy takes %v allocations, another %v", had, other)
	}
}
