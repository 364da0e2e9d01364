package limits

import (
	"encoding/json"
	"fmt"
	"maps"
	"sync"
	"time"

	"github.com/warrenmq/warren/broker/shares"
)

// How the limits are one for all nodes: each bucket leaks at this node's share, and the nodes move their shares to where clients are.

// ExchangePause is how often nodes tell each other what they need of the limits.
const ExchangePause = 200 * time.Millisecond

// demand is how much of a rate is wanted here. Guarded by the Rate.
type demand struct {
	listed bool      // among the busy ones
	asked  time.Time // how much is wanted, the last time
	seen   float64   // of what was taken, by then
	used   float64   // a second, smoothed
}

// busy are the buckets that were used since they were asked for last. It is safe for concurrent use.
type busy struct {
	mu   sync.Mutex
	list []*Rate
}

func (b *busy) add(r *Rate) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.list = append(b.list, r)
}

func (b *busy) take() []*Rate {
	b.mu.Lock()
	defer b.mu.Unlock()
	list := b.list
	b.list = nil
	return list
}

// use notes that the bucket is used, and tells whether it has to be listed. The lock is held.
func (r *Rate) use() (first bool) {
	first = r.busy != nil && !r.listed
	r.listed = r.listed || first
	return first
}

const (
	// smoothing is how much of the use that is shown is that of the last pause.
	smoothing = 0.2
	// certain is how much has to be missing so that it is no chance.
	certain = 5
	// reserve is how much more than its use a node that is not held back needs: clients do not publish evenly.
	reserve = 1.1
	// needLeast is what is not worth telling.
	needLeast = 0.005
)

// needs is the part of the limit that this node needs: all of it, if somebody has been held back since the last time. It gives false
// once nobody uses it.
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
	if now := (r.taken - r.seen) / passed; now < r.used/2 && r.used*passed > certain {
		r.used = now // its clients have gone
	} else {
		r.used += (now - r.used) * smoothing
	}
	held := r.rested.After(r.asked) || r.rest(r.taken) > 0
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

// Divide has the limits shared with other nodes from now on; life is above all that an earlier process of this node was given.
func (r *Rates) Divide(node, life uint64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.among == nil {
		r.among = shares.New(node, life)
		r.join()
	}
}

// Alive tells which nodes live, and which life of each it is.
func (r *Rates) Alive(lives map[uint64]uint64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if !maps.Equal(r.lives, lives) {
		r.untold = r.kept.Own != nil // somebody may be new
		maps.DeleteFunc(r.others, func(node uint64, _ stored) bool { _, live := lives[node]; return !live })
	}
	r.lives = lives
	r.fill()
	r.join()
}

// join takes who lives. The lock is held.
func (r *Rates) join() {
	if r.among != nil && r.lives != nil {
		r.among.Lives(r.lives)
		r.spread(&shares.Report{})
	}
}

// spread gives the buckets this node's shares: those that a report is about, or all if more than that has changed. The lock is held.
func (r *Rates) spread(report *shares.Report) {
	if turn := r.among.Turn(); turn != r.divided {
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

// share is this node's share of a limit. The lock is held.
func (r *Rates) share(whole string) float64 {
	switch {
	case r.among == nil:
		return 1
	case r.unsettled > unsettledMost:
		return max(r.among.Share(whole), r.among.Equal())
	}
	return r.among.Share(whole)
}

// unsettledMost is after how many Exchanges nobody waits any more for a node that lives and says nothing: its broker may take long to start,
// or it has died with its share, and its lease is not over.
const unsettledMost = 10

// settle gives this node an equal part of all limits if it has waited for long enough, until all others answer. The lock is held.
func (r *Rates) settle() {
	waited := r.unsettled > unsettledMost
	if r.unsettled++; r.among.Equal() == 0 {
		r.unsettled = 0
	}
	if waited != (r.unsettled > unsettledMost) {
		r.spreadAll()
	}
}

// Exchange looks how much of the limits is wanted here, and tells whether there is something to tell the other nodes.
func (r *Rates) Exchange(now time.Time) (news bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.among == nil {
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
	if r.report = r.among.Report(needs); r.report != nil {
		r.spread(r.report)
	}
	return r.report != nil || r.untold
}

// news is what nodes tell each other of limits, as JSON.
type news struct {
	Shares *shares.Report `json:"shares,omitempty"`
	stored
}

// News returns what there is for the other nodes since the last Exchange, once; or all that a node has to know which was just found: shares
// it is told anyway. nil: nothing. As long as limits are not shared nobody is told anything, since he would not be told of the next change.
func (r *Rates) News(all bool) json.RawMessage {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.among == nil {
		return nil
	}
	n := news{}
	if all || r.untold {
		n.stored = r.kept
	}
	if !all {
		n.Shares, r.report, r.untold = r.report, nil, false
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

// Hear takes the News of another node.
func (r *Rates) Hear(from uint64, data json.RawMessage) error {
	var n news
	if err := json.Unmarshal(data, &n); err != nil {
		return fmt.Errorf("limits of node %d: %w", from, err)
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.among != nil && n.Shares != nil {
		r.among.Hear(from, n.Shares)
		r.spread(n.Shares)
	}
	if n.Own != nil {
		if r.others == nil {
			r.others = map[uint64]stored{}
		}
		r.others[from] = n.stored
		r.fill()
	}
	return nil
}

func bug(format string, values ...any) { panic("limits: " + fmt.Sprintf(format, values...)) }
