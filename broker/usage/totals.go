package usage

import (
	"maps"
	"sync"

	"github.com/warrenmq/warren/broker/queue"
)

// Totals sums, for metrics, what groups have counted while this node led them. The counters are monotonic for as long as their account
// exists. It is safe for concurrent use.
type Totals struct {
	mu   sync.Mutex // guards what follows
	sums map[queue.Account]total
	last map[uint64]map[slot]queue.Usage // what groups had counted at the last Look
}

// total is the sum of an account, and the last hour in which it has used anything.
type total struct {
	queue.Usage
	hour int64
}

// Look records a group's current counts. The counts at the first call are only a baseline: they belong to another node or another life.
func (t *Totals) Look(group uint64, hours []queue.HourUsage) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.last == nil {
		t.sums, t.last = map[queue.Account]total{}, map[uint64]map[slot]queue.Usage{}
	}
	before, now := t.last[group], map[slot]queue.Usage{}
	for _, h := range hours {
		for i := range h.Accounts {
			a := &h.Accounts[i]
			s := slot{a.Account, h.Hour}
			now[s] = a.Usage
			if before != nil {
				was, sum := before[s], t.sums[a.Account]
				more := a.Since(&was)
				sum.Add(&more)
				sum.hour = max(sum.hour, h.Hour)
				t.sums[a.Account] = sum
			}
		}
	}
	t.last[group] = now
}

// Keep forgets the groups that this node does not lead.
func (t *Totals) Keep(led func(group uint64) bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	maps.DeleteFunc(t.last, func(group uint64, _ map[slot]queue.Usage) bool { return !led(group) })
}

// idleHours is how long the sum of an unknown account is kept after its last use. It may belong to a user that only an external back end knows.
const idleHours = 24

// Prune forgets unknown accounts that have been idle for a day.
func (t *Totals) Prune(nowMs int64, known func(queue.Account) bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	maps.DeleteFunc(t.sums, func(a queue.Account, sum total) bool { return nowMs/queue.HourMs-sum.hour > idleHours && !known(a) })
}

// Each visits the sums, in no order.
func (t *Totals) Each(visit func(queue.Account, queue.Usage)) {
	t.mu.Lock()
	sums := maps.Clone(t.sums)
	t.mu.Unlock()
	for account, sum := range sums {
		visit(account, sum.Usage)
	}
}
