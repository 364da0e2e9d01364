package session

import "testing"

// TestAConfirmIsMeasured however many channels the connection has had before.
func TestAConfirmIsMeasured(t *testing.T) {
	for _, lives := range []uint64{0, 255, 256, 1<<24 - 1} {
		var s stopwatch
		number := lives<<livesShift + 5
		s.start(1, number)
		_, before := s.stop(1, number-4, number-1)
		_, behind := s.stop(1, number+1, number+9)
		_, elsewhere := s.stop(2, number, number)
		if _, ok := s.stop(1, number-1, number+1); !ok || before || behind || elsewhere {
			t.Errorf("after %d channels: its own confirm stops it: %v; others: %v, %v, %v", lives, ok, before, behind, elsewhere)
		}
	}
}
