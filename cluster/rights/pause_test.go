package rights

import (
	"testing"
	"time"
)

// sleeper is a voter whose clock a test moves.
type sleeper struct {
	*Rights
	now     time.Duration
	rejoins []func()
}

func newSleeper() *sleeper {
	s := &sleeper{Rights: firstOfThree(), now: time.Hour}
	s.Now, s.Again, s.LongPause = func() time.Duration { return s.now }, func() {}, 5*time.Second
	s.Rejoin = func(done func()) { s.rejoins = append(s.rejoins, done) }
	return s
}

// granted asks after a pause, and reports whether the yes of a second voter gives the right.
func (s *sleeper) granted(pause time.Duration) bool {
	s.now += pause
	s.Ask()
	s.yes(2, s.round.number)
	return s.Holds()
}

func TestAShortPauseNeedsNoRejoin(t *testing.T) {
	s := newSleeper()
	if !s.granted(0) || !s.granted(s.LongPause) || len(s.rejoins) > 0 {
		t.Errorf("holds the right: %v, after %d rejoins", s.Holds(), len(s.rejoins))
	}
}

func TestNoRightUntilEveryLongPauseIsRejoined(t *testing.T) {
	s := newSleeper()
	s.granted(0)
	s.now += time.Minute
	if s.Confirmed(s.now); s.Holds() {
		t.Error("etcd gives the right before the pause is noticed")
	}
	if s.granted(0) || s.granted(time.Minute) || s.granted(askInterval) || len(s.rejoins) != 2 {
		t.Fatalf("holds the right: %v, during %d rejoins", s.Holds(), len(s.rejoins))
	}
	if s.rejoins[0](); s.granted(askInterval) {
		t.Error("what was learnt before the second pause gives the right")
	}
	if s.rejoins[1](); !s.granted(askInterval) {
		t.Error("no right after rejoining")
	}
}

// TestRejoiningCostsNoPatience: publishers wait for it, and are not refused.
func TestRejoiningCostsNoPatience(t *testing.T) {
	s := newSleeper()
	s.granted(0)
	s.granted(time.Minute)
	for range 20 {
		s.granted(askInterval)
	}
	if s.rejoins[0](); s.awake != s.now {
		t.Errorf("%v count as being refused", s.now-s.awake)
	}
}

const askInterval = Lasts / 4
