package limits

import "testing"

// TestAnAlarmHoldsWhileItsNodeLives: a node that was frozen tells of its alarms before it has a lease again, if it ever gets one.
func TestAnAlarmHoldsWhileItsNodeLives(t *testing.T) {
	var a Alarms
	living, gone := func(uint64) bool { return true }, func(uint64) bool { return false }
	want := func(when string, raised bool) {
		t.Helper()
		listed := false
		a.Others(func(uint64, Kind) { listed = true })
		if a.Active() != raised || listed != raised {
			t.Errorf("%s: active %v, listed %v", when, a.Active(), listed)
		}
	}
	a.Keep(living)
	a.Other(2, 1<<Memory)
	want("it is raised", true)
	a.Keep(gone)
	want("its node has lost its lease", false)
	a.Other(2, 1<<Memory)
	want("the node has no lease, and may end without one", false)
	a.Keep(gone) // something else has changed
	a.Keep(living)
	want("the node has a lease again", true)
	a.Keep(gone)
	a.Keep(living)
	want("the node has restarted, and said nothing yet", false)
}
