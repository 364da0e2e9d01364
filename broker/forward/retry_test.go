package forward

import (
	"testing"
	"time"
)

// TestRetriesKeepUpWithTheTarget: a full queue with fast consumers gets letters as fast as these take them, and one with slow consumers is
// not flooded with tries.
func TestRetriesKeepUpWithTheTarget(t *testing.T) {
	const room, rounds = 1000, 1000
	for _, c := range []struct{ takes, leastPlaced, mostRounds float64 }{ // all in a second
		{takes: 0, mostRounds: 1},
		{takes: 50, leastPlaced: 50, mostRounds: 1},
		{takes: 20_000, leastPlaced: 15_000, mostRounds: 50},
	} {
		var p pace
		var passed time.Duration
		placed := 0
		for range rounds {
			pause := p.next()
			p.placed = min(room, int(c.takes*pause.Seconds()))
			passed, placed = passed+pause, placed+p.placed
		}
		if rate, tries := float64(placed)/passed.Seconds(), rounds/passed.Seconds(); rate < c.leastPlaced || tries > c.mostRounds {
			t.Errorf("consumers take %.0f a second: %.0f are placed, in %.1f rounds", c.takes, rate, tries)
		}
	}
}
