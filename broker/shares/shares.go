// Package shares owns the division of what nodes have together: each has a share of a whole, and gives away what others need more.
//
// It is pure: a Node takes the reports of others and gives its own. It has no clock and sends nothing.
//
//  1. Lives tells a Node who lives. Each new picture begins a new division: nobody has more than an equal part until all who live have
//     said that they are in the same one. Who is new has nothing until then.
//  2. Report tells what the node needs, and what it has given away since the division began. What it gives leaves its own share before
//     anybody hears of it.
//  3. Hear takes the report of another node: what that one has given to this one is added to the share.
//
// So the shares never sum above the whole, whatever is lost, late or said twice, and a node that is cut off keeps what it has.
package shares

import (
	"cmp"
	"maps"
	"slices"
)

// Report is what a node tells the others. Nodes go by their numbers.
type Report struct {
	Stamps  map[uint64]uint64 `json:"stamps"`            // names the division: who lives, each by the newest stamp that was heard of it
	Settled bool              `json:"settled,omitempty"` // all others are known to be in it
	Wholes  map[string]Part   `json:"wholes,omitempty"`
}

// Part is what a Report says of one whole.
type Part struct {
	Needs float64            `json:"needs,omitempty"` // 1: all of it
	Given map[uint64]float64 `json:"given,omitempty"` // to each node, since the division began
}

// Bounds of what a node keeps and tells.
const (
	wholesMax = 1 << 16       // beyond it others' wholes are passed over: this node keeps its equal part of them
	reportMax = 1000          // wholes in a report: the rest comes with one of the next
	idleMax   = 20            // reports after which a whole that nobody needs is told of no more
	silentMax = 2             // reports after which nothing is given to a node that says nothing
	staleMax  = wholesMax / 4 // idle wholes with gifts at which another division begins: only that ends gifts
	giftLeast = 1e-3
)

// Node is a node's part in the division. owner: who calls it
type Node struct {
	id     uint64
	lives  map[uint64]uint64
	stamps map[uint64]uint64
	silent map[uint64]int // reports since another one was heard in this division; not there: it never was
	held   float64        // of a whole that nobody has touched, when the division began
	asked  bool           // somebody has not heard yet that this node is in the division
	needy  bool           // it has asked for something, and not all have answered since
	turn   uint64         // rises when all shares may have changed
	wholes map[string]*whole
}

// whole is what a node knows of one thing that is divided.
type whole struct {
	held  float64 // when the division began
	idle  int     // reports since anybody has needed it
	needs map[uint64]float64
	given map[uint64]map[uint64]float64 // by giver, and by who was given
}

// New makes a Node that has nothing yet. life is higher than all numbers that an earlier process of the same node was given.
func New(id, life uint64) *Node {
	return &Node{id: id, stamps: map[uint64]uint64{id: life}, silent: map[uint64]int{}, wholes: map[string]*whole{}}
}

// Lives tells which nodes live, this one too, and which life of each it is.
func (n *Node) Lives(lives map[uint64]uint64) {
	if n.lives != nil && maps.Equal(n.lives, lives) {
		return
	}
	n.begin(func() {
		n.lives = maps.Clone(lives)
		own := n.stamps[n.id] + 1
		n.stamps = maps.Clone(lives) // all that it says is above its life
		n.stamps[n.id] = own
	})
}

// begin begins another division.
func (n *Node) begin(change func()) {
	n.turn++
	for _, w := range n.wholes {
		w.held = n.share(w)
	}
	n.held = n.share(&whole{held: n.held})
	change()
	clear(n.silent)
	for _, w := range n.wholes {
		clear(w.needs)
		clear(w.given)
	}
}

// settled reports whether all others are known to be in the same division.
func (n *Node) settled() bool { return n.lives != nil && len(n.silent) == len(n.stamps)-1 }

// unanswered reports whether another node keeps its share and says nothing, though this one needs something.
func (n *Node) unanswered() bool {
	for _, reports := range n.silent {
		if n.needy && reports > silentMax {
			return true
		}
	}
	return false
}

// Equal is an equal part of each whole, for who cannot wait until the division is settled and all others answer; 0 once that is so.
func (n *Node) Equal() float64 {
	if n.settled() && !n.unanswered() {
		return 0
	}
	return 1 / float64(len(n.stamps))
}

// Turn is another number when shares may have changed of which no report says anything.
func (n *Node) Turn() uint64 { return n.turn }

// Share is this node's part of a whole: 1 is all of it.
func (n *Node) Share(name string) float64 {
	if w := n.wholes[name]; w != nil {
		return n.share(w)
	}
	return n.share(&whole{held: n.held})
}

func (n *Node) share(w *whole) float64 {
	if !n.settled() {
		return min(w.held, 1/float64(len(n.stamps)))
	}
	return n.shareOf(w, n.id)
}

// shareOf is what a node has, as far as this one knows.
func (n *Node) shareOf(w *whole, node uint64) float64 {
	share := 1 / float64(len(n.stamps))
	for giver, to := range w.given {
		share += to[node]
		if giver == node {
			for _, gift := range to {
				share -= gift
			}
		}
	}
	return max(share, 0)
}

// Forget forgets a whole that never comes back.
func (n *Node) Forget(name string) { delete(n.wholes, name) }

// Hear takes the report of another node.
func (n *Node) Hear(from uint64, r *Report) {
	stamp, lives := n.stamps[from]
	said := r.Stamps[from]
	if !lives || from == n.id || said < stamp {
		return
	}
	n.asked = n.asked || !r.Settled
	settled := n.settled()
	if said > stamp {
		n.begin(func() { n.stamps[from] = said })
	}
	if !maps.Equal(r.Stamps, n.stamps) {
		return
	}
	if n.silent[from] = 0; !settled && n.settled() {
		n.turn++
	}
	for name, part := range r.Wholes {
		w := n.wholes[name]
		if w == nil && len(n.wholes) >= wholesMax {
			continue
		}
		w = n.whole(name)
		w.needs[from] = part.Needs
		if part.Needs > 0 {
			w.idle = 0
		}
		for to, gift := range part.Given {
			w.give(from, to, gift)
		}
	}
}

func (n *Node) whole(name string) *whole {
	w := n.wholes[name]
	if w == nil {
		w = &whole{held: n.held, idle: idleMax, needs: map[uint64]float64{}, given: map[uint64]map[uint64]float64{}}
		n.wholes[name] = w
	}
	return w
}

// give notes how much a node has given to another in all: that only rises.
func (w *whole) give(from, to uint64, gift float64) {
	if w.given[from] == nil {
		w.given[from] = map[uint64]float64{}
	}
	w.given[from][to] = max(w.given[from][to], gift)
}

// Report gives away what others need more, and tells the others of it, and what this node needs: a part of each whole, 0 to 1. It gives
// nil if there is nothing to tell.
func (n *Node) Report(needs map[string]float64) *Report {
	if n.lives == nil || len(n.stamps) == 1 {
		return nil
	}
	n.tidy()
	for node := range n.silent {
		n.silent[node]++
	}
	r := &Report{Stamps: maps.Clone(n.stamps), Settled: n.settled(), Wholes: map[string]Part{}}
	n.needy = n.unanswered()
	for name, need := range needs {
		if need > 0 {
			n.whole(name).idle, n.needy = 0, true
		}
	}
	for name, w := range n.wholes {
		if w.idle >= idleMax || len(r.Wholes) == reportMax {
			continue
		}
		w.idle++
		w.needs[n.id] = needs[name]
		if r.Settled {
			n.spare(w)
		}
		r.Wholes[name] = Part{Needs: needs[name], Given: maps.Clone(w.given[n.id])}
	}
	if r.Settled && !n.asked && len(r.Wholes) == 0 {
		return nil
	}
	n.asked = false
	return r
}

// tidy forgets the wholes that nobody needs, such as those of what is deleted. One with gifts has to stay while the division lasts: its name
// may be needed again, and others remember what they were given.
func (n *Node) tidy() {
	if !n.settled() {
		return
	}
	stale := 0
	for name, w := range n.wholes {
		switch {
		case w.idle < idleMax:
		case len(w.given) == 0:
			delete(n.wholes, name)
		default:
			stale++
		}
	}
	if stale >= staleMax {
		n.begin(func() { n.stamps[n.id]++ })
	}
}

// spare gives what is above this node's fair part to those who are below theirs.
func (n *Node) spare(w *whole) {
	nodes := slices.Sorted(maps.Keys(n.stamps))
	needs, has := make([]float64, len(nodes)), make([]float64, len(nodes))
	for i, node := range nodes {
		has[i], needs[i] = n.shareOf(w, node), w.needs[node]
		if n.silent[node] > silentMax {
			needs[i] = has[i] // it keeps that, and is given no more
		}
	}
	fair := divide(needs)
	excess, lacking := 0.0, 0.0
	for i, node := range nodes {
		if node == n.id {
			excess = has[i] - fair[i]
		} else if n.silent[node] <= silentMax {
			lacking += max(fair[i]-has[i], 0)
		}
	}
	if excess < giftLeast || lacking < giftLeast {
		return
	}
	for i, node := range nodes {
		if lacks := fair[i] - has[i]; node != n.id && lacks > 0 && n.silent[node] <= silentMax {
			w.give(n.id, node, w.given[n.id][node]+min(excess, lacking)*lacks/lacking)
		}
	}
}

// divide returns everybody what it needs of 1. If that is too much, those who need least have it first, and the others alike; what is
// left is for all alike.
func divide(needs []float64) []float64 {
	order := make([]int, len(needs))
	for i := range order {
		order[i] = i
	}
	slices.SortStableFunc(order, func(a, b int) int { return cmp.Compare(needs[a], needs[b]) })
	parts, left := make([]float64, len(needs)), 1.0
	for done, i := range order {
		parts[i] = min(needs[i], left/float64(len(order)-done))
		left -= parts[i]
	}
	for i := range parts {
		parts[i] += left / float64(len(parts))
	}
	return parts
}
