package broker

import (
	"testing"
	"testing/synctest"
	"time"
)

// TestOnlyALeaderOfItsEraReleasesACopy: another does not know what the group relies on.
func TestOnlyALeaderOfItsEraReleasesACopy(t *testing.T) {
	for _, c := range []struct{ leader, member uint64 }{{0, 0}, {0, 1}, {1, 0}, {1, 2}, {2, 2}} {
		synctest.Test(t, func(t *testing.T) {
			s := newStage(t, 3, time.Sleep)
			leader, member, said := s.brokers[0].config.Cluster, s.brokers[1], make(chan bool, 1)
			leader.Era = func(uint64) uint64 { return c.leader }
			leader.Release = func(_, _, _ uint64, _ bool, done func(bool)) { done(true) }
			member.config.Cluster.Era = func(uint64) uint64 { return c.member }
			member.groups.Release(1, 1, true, func(free bool) { said <- free })
			if free := <-said; free != (c.leader == c.member) {
				t.Errorf("eras %+v: released: %v", c, free)
			}
		})
	}
}
