package attach

import (
	"testing"

	"github.com/warrenmq/warren/broker/group"
)

// TestADeliveryThatIsPartlyKnown loses its first messages, with their bytes.
func TestADeliveryThatIsPartlyKnown(t *testing.T) {
	var s session
	s.consumer(1).seen = 6
	e := group.Event{Consumer: 1, Number: 5, Count: 3, Offset: 10, Stride: 2, Stream: true, Ready: 100, Data: []byte("aabbcc")}
	if !s.delivered(&e) || e.Number != 7 || e.Count != 1 || e.Offset != 14 || e.Ready != 102 || string(e.Data) != "cc" {
		t.Errorf("%+v", e)
	}
}
