package history

import "testing"

func TestAHugeAgeAsksForAllHistory(t *testing.T) {
	got := AgesOf("lengths_age=9999999999&lengths_incr=9999999999").lengths
	if got.age != spanMax || got.step < spanMax {
		t.Errorf("the age is %v, the step %v", got.age, got.step)
	}
}
