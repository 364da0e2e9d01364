package limits

import (
	"encoding/json"
	"fmt"
	"maps"
	"sync"
	"time"

	"github.com/warrenmq/warren/broker/shares"
)

// Limits apply to the whole cluster: each bucket leaks at this node's share of the limit, and nodes move their shares to where the clients are.

// ExchangePause is the interval at which nodes exchange their demand for the limits.
const ExchangePause = 200 * time.Millisecond

// demand tracks this node's use of a rate. Guarded by the Rate.
type demand struct {
	listed bool      // it is in the busy list
	asked  time.Time // when demand was last computed
	seen   float64   // the value of taken at that time
	used   float64   // per second, smoothed
}

// busy lists the buckets that were used since demand was last computed. It is safe for concurrent use.
type busy struct {
	mu   sync.Mutex
	list []*Rate
}

func (b *busy) add(r *Rate) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.list = append(b.list, r)
}

// adopt starts tracking the demand for a bucket that clients may already wait for.
func (b *busy) adopt(r *Rate) {
	r.mu.Lock()
	r.busy, r.listed = b, true
	r.mu.Unlock()
	b.add(r)
}

func (b *busy) take() []*Rate {
	b.mu.Lock()
	defer b.mu.Unlock()
	list := b.list
	b.list = nil
	return list
}

// use marks the bucket as used, and reports whether the caller must add it to the busy list. The lock is held.
func (r *Rate) use() (first bool) {
	first = r.busy != nil && !r.listed
	r.listed = r.listed || first
	return first
}

const (
	// smoothing is the weight of the last interval in the smoothed use.
	smoothing = 0.2
	// dropMin is how many units must be expected in an interval for a drop in use to be more than chance.
	dropMin = 5
	// reserve is the headroom factor for a node that is not throttled, since clients do not publish evenly.
	reserve = 1.1
	// needLeast is the smallest demand that is reported.
	needLeast = 0.005
)

// needs returns the fraction of the limit that this node needs: all of it if a client was throttled since the last call. used is false once
// the bucket is idle.
func (r *Rate) needs(now time.Time) (need float64, used bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	passed := now.Sub(r.asked).Seconds()
	switch {
	case r.limit == 0:
		r.listed = false
		return 0, false
	case passed <= 0:
		return 0, true
	}
	r.leak(now)
	if now := (r.taken - r.seen) / passed; now < r.used/2 && r.used*passed > dropMin {
		r.used = now // its clients have gone
	} else {
		r.used += (now - r.used) * smoothing
	}
	held := r.lastThrottled.After(r.asked) || r.delaySeconds(r.taken) > 0
	r.asked, r.seen = now, r.taken
	switch need = r.used * reserve / max(float64(r.limit), 1); {
	case held:
		return 1, true
	case need < needLeast:
		r.listed = false
		return 0, false
	}
	return min(need, 1), true
}

// Divide starts sharing the limits with other nodes. life is higher than any number given to an earlier process of this node.
func (r *Rates) Divide(node, life uint64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.division == nil {
		r.division = shares.New(node, life)
		for k, rate := range r.all {
			if !k.What.Stored() {
				r.busy.adopt(rate)
			}
		}
		r.join()
	}
}

// Alive sets the live nodes and the current life of each.
func (r *Rates) Alive(lives map[uint64]uint64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if !maps.Equal(r.lives, lives) {
		r.keptChanged = r.kept.Own != nil // a node may be new
		maps.DeleteFunc(r.others, func(node uint64, _ stored) bool { _, live := lives[node]; return !live })
	}
	r.lives = lives
	r.updateQuotas()
	r.join()
}

// join passes the live nodes to the division. The lock is held.
func (r *Rates) join() {
	if r.division != nil && r.lives != nil {
		r.division.Lives(r.lives)
		r.spread(&shares.Report{})
	}
}

// spread applies this node's shares to the buckets: to those in the report, or to all if the division has changed. The lock is held.
func (r *Rates) spread(report *shares.Report) {
	if turn := r.division.Turn(); turn != r.divided {
		r.divided = turn
		r.spreadAll()
		return
	}
	for name := range report.Wholes {
		if rate := r.named[name]; rate != nil {
			rate.set(rate.Limit(), r.share(name))
		}
	}
}

func (r *Rates) spreadAll() {
	for _, rate := range r.all {
		rate.set(rate.Limit(), r.share(rate.whole))
	}
}

// share returns this node's share of a limit. The lock is held.
func (r *Rates) share(whole string) float64 {
	switch {
	case r.division == nil:
		return 1
	case r.unsettled > unsettledMost:
		return max(r.division.Share(whole), r.division.Equal())
	}
	return r.division.Share(whole)
}

// unsettledMost is how many Exchanges to wait for a live node that sends nothing. Its broker may be slow to start, or it may have died
// holding its share while its lease is still valid.
const unsettledMost = 10

// settle gives this node an equal share of all limits once it has waited for unsettledMost, until all other nodes answer. The lock is held.
func (r *Rates) settle() {
	waited := r.unsettled > unsettledMost
	if r.unsettled++; r.division.Equal() == 0 {
		r.unsettled = 0
	}
	if waited != (r.unsettled > unsettledMost) {
		r.spreadAll()
	}
}

// Exchange computes this node's demand for the limits, and reports whether there is news for the other nodes.
func (r *Rates) Exchange(now time.Time) (news bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.division == nil {
		return false
	}
	r.settle()
	needs := map[string]float64{}
	for _, rate := range r.busy.take() {
		need, used := rate.needs(now)
		if used {
			r.busy.add(rate)
		}
		if need > 0 {
			needs[rate.whole] = need
		}
	}
	if r.report = r.division.Report(needs); r.report != nil {
		r.spread(r.report)
	}
	return r.report != nil || r.keptChanged
}

// news is the JSON that nodes exchange about limits.
type news struct {
	Shares *shares.Report `json:"shares,omitempty"`
	stored
}

// News returns, once, the update for the other nodes since the last Exchange. If all is set it returns the full state for a node that has
// just connected, without the shares, which that node receives anyway. nil means no news. While limits are not shared it always returns
// nil, since the receiver would not learn of the next change.
func (r *Rates) News(all bool) json.RawMessage {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.division == nil {
		return nil
	}
	n := news{}
	if all || r.keptChanged {
		n.stored = r.kept
	}
	if !all {
		n.Shares, r.report, r.keptChanged = r.report, nil, false
	}
	if n.Shares == nil && n.Own == nil {
		return nil
	}
	data, err := json.Marshal(n)
	if err != nil {
		bug("news cannot be written: %v", err)
	}
	return data
}

// Hear applies the News of another node.
func (r *Rates) Hear(from uint64, data json.RawMessage) error {
	var n news
	if err := json.Unmarshal(data, &n); err != nil {
		return fmt.Errorf("limits of node %d: %w", from, err)
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.division != nil && n.Shares != nil {
		r.division.Hear(from, n.Shares)
		r.spread(n.Shares)
	}
	if n.Own != nil {
		if r.others == nil {
			r.others = map[uint64]stored{}
		}
		r.others[from] = n.stored
		r.updateQuotas()
	}
	return nil
}

func bug(format string, values ...any) { panic("limits: " + fmt.Sprintf(format, values...)) }
