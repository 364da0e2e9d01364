// Package shares divides cluster-wide resources among nodes. Each node has a share of a resource (a "whole"), and gives away what other nodes need more.
//
// It is pure: a Node consumes the reports of others and produces its own. It has no clock and sends nothing.
//  1. Lives sets the live nodes. Each membership change starts a new division: no node has more than an equal share until all live nodes
//     have confirmed that they are in the same division. A new node has nothing until then.
//  2. Report states what the node needs, and what it has given away since the division began. A gift is deducted from the giver's share
//     before any other node learns of it.
//  3. Hear applies another node's report: its gifts to this node are added to this node's share.
//
// So the shares never sum to more than the whole, even if reports are lost, late or duplicated, and a partitioned node keeps its share.
package shares

import (
	"cmp"
	"maps"
	"slices"
)

// Report is what a node sends to the others. Nodes are identified by their numbers.
type Report struct {
	Stamps  map[uint64]uint64 `json:"stamps"`            // identifies the division: the live nodes, each with its newest known stamp
	Settled bool              `json:"settled,omitempty"` // all other nodes are known to be in this division
	Wholes  map[string]Part   `json:"wholes,omitempty"`
}

// Part is the entry for one whole in a Report.
type Part struct {
	Needs float64            `json:"needs,omitempty"` // 1: all of it
	Given map[uint64]float64 `json:"given,omitempty"` // to each node, since the division began
}

// Bounds on what a node stores and reports.
const (
	wholesMax = 1 << 16       // further wholes in others' reports are ignored: this node keeps an equal share
	reportMax = 1000          // wholes in a report: the rest follow in later ones
	idleMax   = 20            // reports after which a whole that no node needs is omitted
	silentMax = 2             // reports after which a silent node gets no more gifts
	staleMax  = wholesMax / 4 // idle wholes with gifts that trigger a new division, which alone clears gifts
	giftLeast = 1e-3
)

// Node is one node's state of the division. owner: the caller
type Node struct {
	id     uint64
	lives  map[uint64]uint64
	stamps map[uint64]uint64
	silent map[uint64]int // reports since each node was last heard in this division; absent: never
	held   float64        // share of an untouched whole when the division began
	asked  bool           // some node does not know yet that this node is in the division
	needy  bool           // it has reported a need, and not all nodes have answered since
	turn   uint64         // rises when all shares may have changed
	wholes map[string]*whole
}

// whole is a node's knowledge of one shared resource.
type whole struct {
	held  float64 // this node's share when the division began
	idle  int     // reports since any node last needed it
	needs map[uint64]float64
	given map[uint64]map[uint64]float64 // by giver, then by receiver
}

// New returns a Node without any share. life is higher than any number given to an earlier process of the same node.
func New(id, life uint64) *Node {
	return &Node{id: id, stamps: map[uint64]uint64{id: life}, silent: map[uint64]int{}, wholes: map[string]*whole{}}
}

// Lives sets the live nodes, including this one, and the current life of each.
func (n *Node) Lives(lives map[uint64]uint64) {
	if n.lives != nil && maps.Equal(n.lives, lives) {
		return
	}
	n.begin(func() {
		n.lives = maps.Clone(lives)
		own := n.stamps[n.id] + 1
		n.stamps = maps.Clone(lives) // every stamp that a node reports is above its life
		n.stamps[n.id] = own
	})
}

// begin starts a new division.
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

// unanswered reports whether another node keeps its share and is silent, although this node needs more.
func (n *Node) unanswered() bool {
	for _, reports := range n.silent {
		if n.needy && reports > silentMax {
			return true
		}
	}
	return false
}

// Equal returns an equal share of a whole, for callers that cannot wait until the division is settled and all other nodes answer. It
// returns 0 once that is the case.
func (n *Node) Equal() float64 {
	if n.settled() && !n.unanswered() {
		return 0
	}
	return 1 / float64(len(n.stamps))
}

// Turn returns a counter that changes whenever shares that no report mentions may have changed.
func (n *Node) Turn() uint64 { return n.turn }

// Share returns this node's fraction of a whole, from 0 to 1.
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

// shareOf returns a node's share, as far as this node knows.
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

// Forget drops a whole that will never be used again.
func (n *Node) Forget(name string) { delete(n.wholes, name) }

// Hear applies the report of another node.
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

// give records the total that one node has given to another, which only increases.
func (w *whole) give(from, to uint64, gift float64) {
	if w.given[from] == nil {
		w.given[from] = map[uint64]float64{}
	}
	w.given[from][to] = max(w.given[from][to], gift)
}

// Report gives away what other nodes need more, and returns a report of these gifts and of this node's needs, each a fraction of a whole
// from 0 to 1. It returns nil if there is nothing to report.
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
			n.donate(w)
		}
		r.Wholes[name] = Part{Needs: needs[name], Given: maps.Clone(w.given[n.id])}
	}
	if r.Settled && !n.asked && len(r.Wholes) == 0 {
		return nil
	}
	n.asked = false
	return r
}

// tidy drops the wholes that no node needs, such as those of deleted resources. One with gifts must stay for the rest of the division: its
// name may be needed again, and other nodes remember what they were given.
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

// donate gives this node's excess over its fair share to the nodes that are below theirs.
func (n *Node) donate(w *whole) {
	nodes := slices.Sorted(maps.Keys(n.stamps))
	needs, has := make([]float64, len(nodes)), make([]float64, len(nodes))
	for i, node := range nodes {
		has[i], needs[i] = n.shareOf(w, node), w.needs[node]
		if n.silent[node] > silentMax {
			needs[i] = has[i] // a silent node keeps its share, and gets no more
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

// divide splits 1 by max-min fairness: the smallest needs are met first, and the larger ones get equal parts. Any remainder is split equally among all.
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
