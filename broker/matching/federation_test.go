package matching

import (
	"testing"

	"github.com/warrenmq/warren/protocol"
)

// TestFederationEndsLoops: a message goes downstream unless it has made its hops, or has been there.
func TestFederationEndsLoops(t *testing.T) {
	kind, _ := Lookup("x-federation-upstream")
	for _, arguments := range []protocol.Table{nil, table("x-max-hops", "2")} {
		if _, refusal := kind.New(arguments.Raw()); refusal == nil {
			t.Errorf("%v is accepted", arguments)
		}
	}
	x, refusal := kind.New(table("x-max-hops", int64(2), "x-downstream-name", "down", "x-downstream-vhost", "v").Raw())
	if refusal != nil {
		t.Fatal(refusal)
	}
	gone := &Binding{Target: &Target{}}
	x = x.With(gone).With(&Binding{Target: &Target{}}).Without(gone)
	hop := func(cluster, vhost string) protocol.Table { return table("cluster-name", cluster, "vhost", vhost) }
	for _, c := range []struct {
		way    any
		copies int
	}{
		{nil, 1}, {"no list", 1}, {protocol.Array{"no table"}, 1}, {protocol.Array{hop("other", "v")}, 1}, {protocol.Array{hop("down", "other")}, 1},
		{protocol.Array{hop("down", "v")}, 0}, {protocol.Array{hop("a", "v"), hop("b", "v")}, 0},
	} {
		copies := 0
		if x.Match(&Message{Headers: table("x-received-from", c.way).Raw()}, func(*Target) { copies++ }); copies != c.copies {
			t.Errorf("%v: %d copies", c.way, copies)
		}
	}
}
