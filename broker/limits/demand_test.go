package limits

import (
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/warrenmq/warren/broker/topology"
)

// several are nodes that share their limits, and tell each other of it.
type several []*Rates

// talk lets the nodes tell each other what they need until the test ends. They hear it a moment later; one in ten reports is lost.
func (s several) talk(stop <-chan struct{}) {
	lives := map[uint64]uint64{}
	for i := range s {
		lives[uint64(i+1)] = 1 << 20
	}
	for i, r := range s {
		r.Divide(uint64(i+1), 1<<20)
		r.Alive(lives)
	}
	chance := rand.New(rand.NewPCG(1, 1))
	for {
		select {
		case <-stop:
			return
		case <-time.After(ExchangePause / time.Duration(len(s))):
		}
		from := chance.IntN(len(s))
		if !s[from].Exchange(time.Now()) {
			continue
		}
		news := s[from].News(false)
		for to, r := range s {
			if to != from && chance.IntN(10) > 0 {
				time.AfterFunc(time.Millisecond, func() { _ = r.Hear(uint64(from+1), news) })
			}
		}
	}
}

// publisher takes as much as it may, or a number a second.
type publisher struct {
	speed       int           // a second; 0: as many as there may be
	from, until time.Duration // since the test began
}

// TestOneLimitForSeveralNodes within a tenth over ten seconds, wherever the clients are and however they move.
func TestOneLimitForSeveralNodes(t *testing.T) {
	const limit = 100
	all := 60 * time.Second
	for name, publishers := range map[string][]publisher{
		"on one node":      {{until: all}},
		"on all nodes":     {{until: all}, {until: all}, {until: all}},
		"a few elsewhere":  {{until: all}, {speed: 30, until: all}, {speed: 5, until: all}},
		"from one to next": {{until: 20 * time.Second}, {from: 20 * time.Second, until: 40 * time.Second}, {from: 40 * time.Second, until: all}},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				nodes, stop := several{{}, {}, {}}, make(chan struct{})
				var running sync.WaitGroup
				running.Go(func() { nodes.talk(stop) })
				time.Sleep(2 * time.Second)
				began := time.Now()
				var taken atomic.Int64
				publish := func(p publisher, rates *Rates) {
					rates.mu.Lock()
					rate := rates.add(Key{What: topology.PublishRate}, "w", limit)
					rates.mu.Unlock()
					for time.Sleep(p.from); time.Since(began) < p.until; taken.Add(1) {
						if p.speed > 0 {
							time.Sleep(time.Second / time.Duration(p.speed))
						}
						d := rate.Take(time.Now(), 1)
						for rest := d.Rest(time.Now()); rest > 0; rest = d.Rest(time.Now()) {
							rates.Hold(d, time.Now(), "", "")
							time.Sleep(rest)
						}
					}
				}
				for i, p := range publishers {
					running.Go(func() { publish(p, nodes[i]) })
				}
				before := int64(0)
				for range 6 {
					time.Sleep(10 * time.Second)
					now := taken.Load()
					if got := now - before; got < 9*limit || got > 11*limit {
						t.Errorf("%d in the ten seconds until %v", got, time.Since(began))
					}
					before = now
				}
				close(stop)
				running.Wait()
			})
		})
	}
}

// TestANodeThatSaysNothingStopsNobody for long: it may live before its broker runs.
func TestANodeThatSaysNothingStopsNobody(t *testing.T) {
	r := &Rates{}
	r.Divide(1, 1<<20)
	r.Alive(map[uint64]uint64{1: 1 << 20, 2: 1 << 20})
	rate := r.add(Key{What: topology.PublishRate}, "w", 100)
	for i := range unsettledMost + 1 {
		if rate.leaks > 1 {
			t.Errorf("after %d exchanges it has %v a second", i, rate.leaks)
		}
		r.Exchange(time.Now())
	}
	if rate.leaks != 50 {
		t.Errorf("it has %v a second, not an equal part", rate.leaks)
	}
}

// TestTheShareOfADeadNodeStopsNobody for long: its clients come to the others well before its lease expires.
func TestTheShareOfADeadNodeStopsNobody(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		nodes := several{{}, {}}
		var rates []*Rate
		for i, r := range nodes {
			r.Divide(uint64(i+1), 1<<20)
			r.Alive(map[uint64]uint64{1: 1 << 20, 2: 1 << 20})
			rates = append(rates, r.add(Key{What: topology.PublishRate}, "w", 100))
		}
		// pass lets time pass in which the first so many nodes run, and a client of one of them, if any, wants more than the limit.
		pass := func(exchanges, running int, wanted *Rate) {
			for range exchanges {
				time.Sleep(ExchangePause)
				if wanted != nil {
					wanted.Take(time.Now(), 100)
				}
				for from, r := range nodes[:running] {
					if r.Exchange(time.Now()) && running == 2 {
						_ = nodes[1-from].Hear(uint64(from+1), r.News(false))
					}
				}
			}
		}
		want := func(when string, leaks float64) {
			t.Helper()
			if got := rates[0].leaks; got < leaks-1 || got > leaks+1 {
				t.Errorf("%s it has %v a second, not %v", when, got, leaks)
			}
		}
		pass(50, 2, rates[1])
		want("while the clients are on the other node", 0)
		pass(50, 1, nil)
		want("as long as it needs nothing", 0)
		pass(unsettledMost-1, 1, rates[0])
		want("while the other may be late", 0)
		pass(3, 1, rates[0])
		want("after two seconds without an answer", 50)
		rates[0].taken, rates[0].used, rates[0].seen = rates[0].leaked, 0, rates[0].leaked
		pass(5, 1, nil)
		want("when its clients pause", 50)
		pass(100, 2, rates[1])
		want("when the other is back", 0)
	})
}

// TestDemandIsTrackedOnlyWhileLimitsAreShared: on a broker alone nobody empties the list, which would keep the buckets of deleted queues.
func TestDemandIsTrackedOnlyWhileLimitsAreShared(t *testing.T) {
	var r Rates
	rate := r.add(Key{}, "whole", 10)
	rate.Take(time.Now(), 100)
	if n := len(r.busy.list); n != 0 {
		t.Errorf("%d buckets are listed on a broker alone", n)
	}
	r.Divide(1, 1)
	if n := len(r.busy.list); n != 1 {
		t.Errorf("%d buckets are listed, and a client waits for one", n)
	}
}
