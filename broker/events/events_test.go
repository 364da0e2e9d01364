package events

import (
	"fmt"
	"testing"

	"github.com/warrenmq/warren/broker/dispatch"
	"github.com/warrenmq/warren/broker/topology"
)

// TestVHostsThatAreGoneKeepNoCatalog: each would keep all metadata as they were when it was traced last.
func TestVHostsThatAreGoneKeepNoCatalog(t *testing.T) {
	a := &Announcer{publishers: map[string]*dispatch.Publisher{}}
	var now *topology.Catalog
	a.Catalog = func() *topology.Catalog { return now }
	for i := range 10 {
		now = &topology.Catalog{Revision: int64(i)}
		if first := a.publisher(fmt.Sprint(i)); a.publisher(fmt.Sprint(i)) != first {
			t.Error("routes are forgotten though nothing has changed")
		}
	}
	if len(a.publishers) != 1 {
		t.Errorf("%d vhosts have publishers", len(a.publishers))
	}
}
