package clusterapi

import (
	"strings"
	"testing"
	"time"

	"github.com/warrenmq/warren/broker/management/cluster"
)

// TestTheEndOfTheCAIsToldEarly, and nobody is advised to renew a certificate that ends with it.
func TestTheEndOfTheCAIsToldEarly(t *testing.T) {
	now := time.Now()
	in := func(days int) time.Time { return now.AddDate(0, 0, days) }
	for name, c := range map[string]struct {
		own, authority time.Time
		advice         string
	}{
		"both last":             {in(60), in(200), ""},
		"the CA ends in months": {in(60), in(170), "A new CA"},
		"both end together":     {in(10), in(10), "A new CA"},
		"both have ended":       {in(-1), in(-1), "A new CA"},
		"the node's ends":       {in(10), in(200), "a node that can sign"},
		"the CA is not known":   {in(10), time.Time{}, "a node that can sign"},
		"there is none":         {},
	} {
		said := &condition{Expiry: map[string]int64{}}
		said.noteExpiry(c.own, c.authority)
		list := expiring(cluster.Node{Name: "n1"}, said)
		if len(list) != min(len(c.advice), 1) || len(list) == 1 && !strings.Contains(list[0].Do, c.advice) {
			t.Errorf("%s: %+v", name, list)
		}
	}
}
