package broker_test

import (
	"errors"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/warrenmq/warren/broker"
)

// TestTheDoctorSeesThatTheDirectoryGrows: every queue may be whole, and the disk still runs full.
func TestTheDoctorSeesThatTheDirectoryGrows(t *testing.T) {
	b := start(t, func(c *broker.Config) { c.Stuck = func() error { return errors.New("a table is rotten") } })
	if _, said := ask(t, b, "GET", "/warren/doctor", ""); !strings.Contains(said, "a table is rotten; the data directory grows from now on") {
		t.Errorf("the doctor says %s", said)
	}
}

// TestADiskThatHangsIsSeen by the doctor, and a little later by whoever sends clients to the node.
func TestADiskThatHangsIsSeen(t *testing.T) {
	for stalled, want := range map[time.Duration]struct {
		doctor bool
		ready  int
	}{time.Second: {false, http.StatusOK}, 3 * time.Second: {true, http.StatusOK}, time.Minute: {true, http.StatusServiceUnavailable}} {
		b := start(t, func(c *broker.Config) { c.Stalled = func() time.Duration { return stalled } })
		if _, said := ask(t, b, "GET", "/warren/doctor", ""); strings.Contains(said, "has finished no write for "+stalled.String()) != want.doctor {
			t.Errorf("after %v the doctor says %s", stalled, said)
		}
		if status, said := ask(t, b, "GET", "/health/checks/ready-to-serve-clients", ""); status != want.ready {
			t.Errorf("after %v the check says %d %s", stalled, status, said)
		}
	}
}
