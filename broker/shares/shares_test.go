package shares

import (
	"encoding/json"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"
)

// cluster is nodes whose reports may be lost, late, said twice, and out of order. owner: the test
type cluster struct {
	t      *testing.T
	chance *rand.Rand
	lives  map[uint64]uint64
	nodes  map[uint64]*Node
	mail   []letter
	life   uint64
	cut    uint64 // a node that hears nobody, and is not heard
}

// letter is a report on its way.
type letter struct {
	from, to uint64
	said     []byte
}

func newCluster(t *testing.T, seed uint64, nodes int) *cluster {
	c := &cluster{t: t, chance: rand.New(rand.NewPCG(seed, 1)), lives: map[uint64]uint64{}, nodes: map[uint64]*Node{}}
	for id := range uint64(nodes) {
		c.start(id + 1)
	}
	return c
}

// start starts a node, in place of what was there; the others hear of it later.
func (c *cluster) start(id uint64) {
	c.life++
	c.lives[id] = c.life << 20
	c.nodes[id] = New(id, c.lives[id])
	c.nodes[id].Lives(c.lives)
}

// report has a node send its report to all others.
func (c *cluster) report(id uint64, needs map[string]float64) {
	r := c.nodes[id].Report(needs)
	if r == nil {
		return
	}
	said, err := json.Marshal(r)
	if err != nil {
		c.t.Fatal(err)
	}
	for _, to := range slices.Sorted(maps.Keys(c.nodes)) {
		if to != id {
			c.mail = append(c.mail, letter{id, to, said})
		}
	}
}

// deliver lets one report arrive.
func (c *cluster) deliver(at int) {
	l := c.mail[at]
	var r Report
	if err := json.Unmarshal(l.said, &r); err != nil {
		c.t.Fatal(err)
	}
	if to := c.nodes[l.to]; to != nil && c.cut != l.to && c.cut != l.from {
		to.Hear(l.from, &r)
	}
}

// sum is what all nodes have of a whole.
func (c *cluster) sum(name string) (sum float64) {
	for _, n := range c.nodes {
		sum += n.Share(name)
	}
	return sum
}

// calm lets everybody hear everything, some times.
func (c *cluster) calm(rounds int, needs map[uint64]float64) {
	for range rounds {
		for _, id := range slices.Sorted(maps.Keys(c.nodes)) {
			c.report(id, map[string]float64{"w": needs[id]})
		}
		for at := range c.mail {
			c.deliver(at)
		}
		c.mail = c.mail[:0]
	}
}

// TestSharesNeverSumAboveTheWhole, whatever happens to reports and nodes; and once that is over nothing is missing.
func TestSharesNeverSumAboveTheWhole(t *testing.T) {
	wholes := []string{"w", "x", "y"}
	for seed := range uint64(50) {
		c := newCluster(t, seed, 2+int(seed%4))
		all := uint64(len(c.nodes))
		for step := range 2000 {
			id := 1 + c.chance.Uint64N(all)
			switch what := c.chance.IntN(100); {
			case what < 40:
				if c.nodes[id] != nil {
					c.report(id, map[string]float64{wholes[c.chance.IntN(3)]: c.chance.Float64(), "w": float64(c.chance.IntN(2))})
				}
			case what < 92:
				if len(c.mail) == 0 {
					continue
				}
				at := c.chance.IntN(len(c.mail))
				if c.deliver(at); c.chance.IntN(10) > 0 { // else it comes again
					c.mail = slices.Delete(c.mail, at, at+1)
				}
			case what < 96:
				if c.nodes[id] != nil {
					c.nodes[id].Lives(c.lives)
				}
			case what < 97:
				delete(c.nodes, id)
				delete(c.lives, id)
			case what < 98:
				c.start(id)
			default:
				c.mail = c.mail[:c.chance.IntN(len(c.mail)+1)]
			}
			for _, name := range wholes {
				if sum := c.sum(name); sum > 1+1e-9 {
					t.Fatalf("seed %d, step %d: the shares of %s sum to %v", seed, step, name, sum)
				}
			}
		}
		if len(c.nodes) == 0 {
			continue
		}
		for _, n := range c.nodes {
			n.Lives(c.lives)
		}
		c.calm(10, nil)
		if sum := c.sum("w"); sum < 0.99 {
			t.Errorf("seed %d: when all is calm the shares sum to %v", seed, sum)
		}
	}
}

// TestSharesGoWhereTheyAreNeeded within a few reports, and a node that is cut off keeps its own.
func TestSharesGoWhereTheyAreNeeded(t *testing.T) {
	c := newCluster(t, 1, 3)
	want := func(when string, shares ...float64) {
		t.Helper()
		for i, share := range shares {
			if is := c.nodes[uint64(i+1)].Share("w"); is < share-0.02 || is > share+0.02 {
				t.Errorf("%s: node %d has %.3f, not %.3f", when, i+1, is, share)
			}
		}
	}
	for _, n := range c.nodes {
		n.Lives(c.lives)
	}
	c.calm(3, nil)
	want("nobody needs anything", 0.333, 0.333, 0.333)
	c.calm(3, map[uint64]float64{1: 1, 2: 0.2})
	want("one needs all, one a little", 0.8, 0.2, 0)
	c.calm(3, map[uint64]float64{1: 1, 2: 1})
	want("two need all", 0.5, 0.5, 0)
	c.cut = 2
	c.calm(5, map[uint64]float64{1: 1, 2: 1})
	c.calm(5, map[uint64]float64{2: 1, 3: 1})
	want("one of them is cut off", 0, 0.5, 0.5)
	c.cut = 0
	c.calm(3, map[uint64]float64{3: 1})
	want("it is back", 0, 0, 1)
}

// TestDivide: what is needed comes first.
func TestDivide(t *testing.T) {
	for _, c := range []struct{ needs, parts []float64 }{
		{[]float64{0, 0}, []float64{0.5, 0.5}},
		{[]float64{1, 1, 1, 1}, []float64{0.25, 0.25, 0.25, 0.25}},
		{[]float64{1, 0.1}, []float64{0.9, 0.1}},
		{[]float64{0.5, 0.1}, []float64{0.7, 0.3}},
	} {
		if got := fmt.Sprintf("%.3f", divide(c.needs)); got != fmt.Sprintf("%.3f", c.parts) {
			t.Errorf("%v: %s", c.needs, got)
		}
	}
}

// TestWholesThatNobodyNeedsMakeRoom for new ones, however many have come and gone; and no share is counted twice on the way.
func TestWholesThatNobodyNeedsMakeRoom(t *testing.T) {
	if testing.Short() {
		t.Skip("long")
	}
	const atOnce = 900 // they fit into a report
	a, b := New(1, 1<<20), New(2, 2<<20)
	lives := map[uint64]uint64{1: 1 << 20, 2: 2 << 20}
	a.Lives(lives)
	b.Lives(lives)
	round := func(needs map[string]float64) {
		if r := a.Report(needs); r != nil {
			b.Hear(1, r)
		}
		if r := b.Report(nil); r != nil {
			a.Hear(2, r)
		}
		if sum := a.Share("0") + b.Share("0"); sum > 1+1e-9 {
			t.Fatalf("they have %v of the first whole", sum)
		}
	}
	for first := 0; first < wholesMax+atOnce; first += atOnce {
		needs := map[string]float64{}
		for i := range atOnce {
			needs[fmt.Sprint(first+i)] = 1
		}
		for range 4 {
			round(needs)
		}
		if share := a.Share(fmt.Sprint(first)); share < 0.99 {
			t.Fatalf("after %d wholes, who alone needs a new one has %v of it", first, share)
		}
		for _, n := range []*Node{a, b} { // as after idleMax reports
			for _, w := range n.wholes {
				w.idle = idleMax
			}
		}
	}
}
