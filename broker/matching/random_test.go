package matching

import (
	"strconv"
	"testing"
)

// TestLocalRandomIsFair to the queues of this node, however few of the bound ones they are, and picks no other.
func TestLocalRandomIsFair(t *testing.T) {
	const each = 1000 // a share outside 700 to 1,300 is over nine standard deviations away
	for _, c := range []struct{ bound, local int }{{1, 1}, {4, 4}, {4, 1}, {9, 3}, {500, 3}, {9, 0}} {
		x := empty(t, "x-local-random")
		for i := range c.bound {
			b := prepared(t, "x-local-random", "", strconv.Itoa(i), nil)
			b.Target.Local = i < c.local
			x = x.With(b)
		}
		picked := map[*Target]int{}
		for range each * max(c.local, 1) {
			x.Match(&Message{}, func(to *Target) { picked[to]++ })
		}
		if len(picked) != c.local {
			t.Errorf("%+v: %d queues got messages", c, len(picked))
		}
		for to, n := range picked {
			if !to.Local || n < each*7/10 || n > each*13/10 {
				t.Errorf("%+v: queue %s got %d messages", c, to.Name, n)
			}
		}
	}
}
