package topology

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/warrenmq/warren/broker/matching"
	"github.com/warrenmq/warren/store/meta"
)

// spread tells where a hundred keys go from the exchange x.
func spread(c *Catalog) (targets []string) {
	for key := range 100 {
		c.VHost("/").Exchange("x").Index.Match(&matching.Message{Key: fmt.Sprint(key)}, func(t *matching.Target) {
			targets = append(targets, fmt.Sprint(t.Name, t.Exchange))
		})
	}
	return targets
}

// hashing makes an exchange x whose bindings were not made in the order of their names.
func hashing(t *testing.T, kind string, change ...func(*Options)) *world {
	w := newWorld(t, change...)
	w.exchange("x", kind, func(d *ExchangeDeclaration) { d.Durable = true })
	w.exchange("c", "fanout", func(d *ExchangeDeclaration) { d.Durable = true })
	w.bind(toX("x", "c", "2"))
	for name := range strings.FieldsSeq("d a c b") {
		w.queue(name)
		w.bind(to("x", name, "3"))
	}
	w.bind(to("x", "d", "1"))
	w.unbind(to("x", "a", "3"))
	w.bind(to("x", "a", "3"))
	return w
}

// TestAKeyKeepsItsQueue after a restart, on a node that starts later, and where the metadata were copied to, as by a restore or a first join.
func TestAKeyKeepsItsQueue(t *testing.T) {
	for _, kind := range []string{"x-consistent-hash", "x-modulus-hash"} {
		old, w := hashing(t, kind, unfinalised), hashing(t, kind)
		before := spread(w.Catalog())
		pairs := slices.Collect(maps.Values(w.disk))
		for i := range pairs {
			pairs[i].Revision = 1
		}
		for how, c := range map[string]*Catalog{
			"restarted": w.restarted(), "copied": open(t, meta.NewMemory(pairs, 1)).Catalog(),
			"not finalised": old.Catalog(), "not finalised, and restarted": old.restarted(),
		} {
			if now := spread(c); !slices.Equal(now, before) {
				t.Errorf("%s, %s: keys go to %v, and went to %v", kind, how, now[:10], before[:10])
			}
		}
	}
}

// TestOnlyANewQueueGetsOtherKeys, whatever its name.
func TestOnlyANewQueueGetsOtherKeys(t *testing.T) {
	w := hashing(t, "x-consistent-hash")
	before := spread(w.Catalog())
	w.queue("0")
	w.bind(to("x", "0", "3"))
	for key, now := range spread(w.restarted()) {
		if now != before[key] && now != "0false" {
			t.Errorf("key %d has moved from %s to %s", key, before[key], now)
		}
	}
}

// TestABindingThatIsWrittenAgainHasOnePlace for those who follow and those who load: two nodes may bind at once.
func TestABindingThatIsWrittenAgainHasOnePlace(t *testing.T) {
	w := hashing(t, "x-consistent-hash", unfinalised)
	again := to("x", "d", "3")
	w.write(again.edge().key, "{}")
	if followed, loaded := spread(w.Catalog()), spread(w.restarted()); !slices.Equal(followed, loaded) {
		t.Errorf("keys go to %v, and after a restart to %v", followed[:10], loaded[:10])
	}
}
