package broker_test

import (
	"errors"
	"strings"
	"testing"

	"github.com/warrenmq/warren/broker"
)

// TestTheDoctorSeesThatTheDirectoryGrows: every queue may be whole, and the disk still runs full.
func TestTheDoctorSeesThatTheDirectoryGrows(t *testing.T) {
	b := start(t, func(c *broker.Config) { c.Stuck = func() error { return errors.New("a table is rotten") } })
	if _, said := ask(t, b, "GET", "/warren/doctor", ""); !strings.Contains(said, "a table is rotten; the data directory grows from now on") {
		t.Errorf("the doctor says %s", said)
	}
}
