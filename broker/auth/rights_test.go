package auth

import (
	"context"
	"net"
	"strconv"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/warrenmq/warren/broker/topology"
)

// granting is a logged-in user whose back end takes a while to answer, and can revoke everything.
type granting struct {
	*world
	user    Principal
	takes   atomic.Int64 // a time.Duration
	revoked atomic.Bool
}

func newGranting(t *testing.T, takes time.Duration) *granting {
	t.Helper()
	g := &granting{world: newWorld(t)}
	g.takes.Store(int64(takes))
	g.Chain = []Step{{Who: elsewhere(func(ctx context.Context, _ Question) error {
		select {
		case <-time.After(time.Duration(g.takes.Load())):
		case <-ctx.Done():
			return ctx.Err()
		}
		if g.revoked.Load() {
			return ErrRefused
		}
		return nil
	})}}
	var err error
	g.user, err = g.Password("u", "p", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
	g.must(err)
	t.Cleanup(g.Close)
	return g
}

// use reports whether the user may read a queue, and how long the check took.
func (g *granting) use(queue string) (may bool, waited time.Duration) {
	began := time.Now()
	may = g.user.Authorize(g.Catalog(), "/", topology.Read, "queue", queue) == nil
	return may, time.Since(began)
}

// TestARevokedPermissionDoesNotWorkOnceMore for a client that has not used it for a while, or after the caches were cleared.
func TestARevokedPermissionDoesNotWorkOnceMore(t *testing.T) {
	for _, idle := range []time.Duration{0, defaultRemember * 6 / 5, 10 * defaultRemember} {
		synctest.Test(t, func(t *testing.T) {
			g := newGranting(t, 50*time.Millisecond)
			if may, _ := g.use("q"); !may {
				t.Fatal("refused before the revocation")
			}
			g.revoked.Store(true)
			if time.Sleep(idle); idle == 0 {
				g.Forget()
			}
			if may, _ := g.use("q"); may {
				t.Errorf("allowed after %v", idle)
			}
		})
	}
}

// TestARevokedPermissionIsRefusedWhileManyAreRechecked in the background, as many as may be.
func TestARevokedPermissionIsRefusedWhileManyAreRechecked(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newGranting(t, 50*time.Millisecond)
		g.use("q")
		g.revoked.Store(true)
		time.Sleep(2 * defaultRemember)
		for range backgroundMax {
			g.inBackground(func(ctx context.Context) { <-ctx.Done() })
		}
		if may, _ := g.use("q"); may {
			t.Error("allowed")
		}
	})
}

// TestABusyPublisherLosesItsPermissionInTime, and never waits for a recheck. Like a session, it checks only when the turn changes.
func TestABusyPublisherLosesItsPermissionInTime(t *testing.T) {
	const takes, step = 50 * time.Millisecond, 100 * time.Millisecond
	for revokeAt := time.Second; revokeAt < 4*defaultRemember; revokeAt += 4 * time.Second {
		synctest.Test(t, func(t *testing.T) {
			g := newGranting(t, takes)
			began := time.Now()
			time.AfterFunc(revokeAt, func() { g.revoked.Store(true) })
			time.Sleep(step)
			turn := g.user.Turn()
			for may, _ := g.use("q"); may; time.Sleep(step) {
				if late := time.Since(began) - revokeAt; late > defaultRemember+time.Second {
					t.Fatalf("allowed %v after a revocation at %v", late, revokeAt)
				}
				if now := g.user.Turn(); now != turn {
					var waited time.Duration
					turn = now
					if may, waited = g.use("q"); may && waited > 0 {
						t.Fatalf("waited %v", waited)
					}
				}
			}
			if !g.revoked.Load() {
				t.Error("refused before the revocation")
			}
		})
	}
}

// TestASilentBackEndIsWaitedForOnce, however many permissions are overdue. They all stay.
func TestASilentBackEndIsWaitedForOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newGranting(t, 0)
		queues := []string{"a", "b", "c"}
		for _, q := range queues {
			g.use(q)
		}
		g.takes.Store(int64(time.Hour))
		var total time.Duration
		for range 3 {
			time.Sleep(3 * defaultRemember)
			for _, q := range queues {
				may, waited := g.use(q)
				if total += waited; !may || total > overduePatience {
					t.Fatalf("allowed: %t, after waiting %v in all", may, total)
				}
			}
		}
	})
}

// TestAnOutageIsReportedForAMinute; a denial is none.
func TestAnOutageIsReportedForAMinute(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newGranting(t, 0)
		g.revoked.Store(true)
		g.use("q")
		denied := g.Outage()
		g.takes.Store(int64(time.Hour))
		g.use("q")
		time.Sleep(59 * time.Second)
		silent := g.Outage()
		time.Sleep(2 * time.Second)
		if denied != nil || silent == nil || g.Outage() != nil {
			t.Errorf("after a denial: %v; after silence: %v; a minute later: %v", denied, silent, g.Outage())
		}
	})
}

// TestAPublisherIsCheckedAgainOnceTheCachesAreCleared. Like a session, it checks only when the turn changes.
func TestAPublisherIsCheckedAgainOnceTheCachesAreCleared(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newGranting(t, 50*time.Millisecond)
		g.use("q")
		for round := range 2 {
			turn := g.user.Turn()
			if g.Forget(); g.user.Turn() == turn {
				t.Errorf("round %d: the publisher goes on unchecked", round)
			}
		}
	})
}

// TestGrantsForRoutingKeysEndWhenTheyAreNotUsed, if there are many, and the back end can be asked again.
func TestGrantsForRoutingKeysEndWhenTheyAreNotUsed(t *testing.T) {
	for _, c := range []struct {
		keys, kept int
		takes      time.Duration
	}{{keysLasting, keysLasting, 0}, {1000, 1, 0}, {1000, 1000, time.Hour}} {
		synctest.Test(t, func(t *testing.T) {
			g := newGranting(t, 0)
			publish := func(key int) bool {
				return g.user.AuthorizeTopic(g.Catalog(), "/", topology.Write, "amq.topic", strconv.Itoa(key)) == nil
			}
			g.use("q")
			for key := range c.keys {
				publish(key)
			}
			time.Sleep(2 * defaultRemember)
			publish(0)
			g.takes.Store(int64(c.takes))
			reviewed := make(chan struct{})
			g.user.Review([]Question{{VHost: "/"}}, func([]Question) { close(reviewed) })
			<-reviewed

			g.takes.Store(int64(time.Hour)) // from now on only what is kept is allowed
			kept := 0
			for key := range c.keys {
				if publish(key) {
					kept++
				}
			}
			if mayRead, _ := g.use("q"); kept != c.kept || !mayRead {
				t.Errorf("%+v: %d keys are kept; the queue: %v", c, kept, mayRead)
			}
		})
	}
}
