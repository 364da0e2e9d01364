package stats

import "testing"

// TestTheBoardServesWhileItIsGoneThrough, keeps what deleted vhosts have counted, and forgets nothing that was made again meanwhile.
func TestTheBoardServesWhileItIsGoneThrough(t *testing.T) {
	b := NewBoard()
	for _, name := range []string{"stays", "deleted", "again"} {
		b.VHost(name).Add(&Counts{Publish: 1})
		b.Exchange(name, "x").Add(&Counts{PublishIn: 1})
	}
	b.VHosts(func(string, Counts) { b.VHost("stays") })
	b.Exchanges(func(string, string, Counts) { b.Exchange("stays", "x") })
	asked := map[bool]int{}
	b.Prune(func(vhost, _ string, isVHost bool) bool {
		if vhost == "stays" {
			b.VHost(vhost)
		}
		if vhost == "again" {
			asked[isVHost]++
			return asked[isVHost] > 1
		}
		return vhost == "stays"
	})
	for name, want := range map[string]uint64{"stays": 1, "deleted": 0, "again": 1} {
		if v, x := b.VHostCounts(name)[Publish], b.ExchangeCounts(name, "x")[PublishIn]; v != want || x != want {
			t.Errorf("%s: the vhost has %d, its exchange %d, want %d", name, v, x, want)
		}
	}
	if total := b.Total()[Publish]; total != 3 {
		t.Errorf("%d in all", total)
	}
}
