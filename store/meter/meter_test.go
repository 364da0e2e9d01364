package meter

import "testing"

func TestASignalFollowsEachStep(t *testing.T) {
	m, sum := New(), 0
	for _, bytes := range []int{0, 1, Step - 2, 1, 0, 1, Step, 3 * Step, Step / 2, Step/2 - 2, 5} {
		m.Add(bytes)
		signalled := len(m.Stepped()) > 0
		if signalled {
			<-m.Stepped()
		}
		if want := (sum+bytes)/Step > sum/Step; signalled != want || m.Bytes() != int64(sum+bytes) {
			t.Errorf("%d and %d bytes are counted as %d, and signalled: %v", sum, bytes, m.Bytes(), signalled)
		}
		sum += bytes
	}
}
