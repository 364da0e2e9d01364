package check

import "testing"

// TestLongAgesAreExact in every unit.
func TestLongAgesAreExact(t *testing.T) {
	for _, text := range []string{"30Y", "10950D", "946080000s"} {
		if ms, ok := ParseAge(text); !ok || ms != 946_080_000_000 {
			t.Errorf("%s is %d ms", text, ms)
		}
	}
}
