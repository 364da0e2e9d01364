package events

import (
	"fmt"
	"testing"
	"testing/synctest"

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

// TestAnnouncementsWaitForTheGroups: one that came before a group's first entry would expire its classic queues for the downtime.
func TestAnnouncementsWaitForTheGroups(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := &Announcer{Env: Env{Ready: make(chan struct{})}, ctx: t.Context(), pending: make(chan announcement, 1), done: make(chan struct{})}
		a.pending <- announcement{}
		go a.run()
		synctest.Wait()
		if len(a.pending) == 0 {
			t.Error("it was published")
		}
	})
}
