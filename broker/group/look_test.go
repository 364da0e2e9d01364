package group

import (
	"errors"
	"testing"

	"github.com/warrenmq/warren/broker/queue"
)

// TestAReadDoesNotWaitForALeaderThatHasResigned: it may never lead again.
func TestAReadDoesNotWaitForALeaderThatHasResigned(t *testing.T) {
	w := newWorld(t)
	w.declare("q")
	w.lead(false)
	if _, err := Asked(t.Context(), w.group, (*queue.Set).Entry); !errors.Is(err, ErrResigned) {
		t.Errorf("the read ends with: %v", err)
	}
	w.lead(true)
	_, err := Asked(t.Context(), w.group, (*queue.Set).Entry)
	w.must(err)
}
