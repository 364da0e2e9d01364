package raftlog

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/warrenmq/warren/store/oplog"
)

var lossOrders = flag.Uint64("loss-orders", 0, "in how many orders TestOneLossDuringAChange delivers the messages; 0: one, and no groups of five")

// memberChange is a change of a group that node 1 leads.
type memberChange struct {
	name     string
	from, to []uint64
	replaced uint64 // this member closes, is released, and joins anew
}

var memberChanges = []memberChange{
	{name: "1 to 3", from: []uint64{1}, to: []uint64{1, 2, 3}},
	{name: "3 to 1", from: []uint64{1, 2, 3}, to: []uint64{1}},
	{name: "3 to 5", from: []uint64{1, 2, 3}, to: []uint64{1, 2, 3, 4, 5}},
	{name: "5 to 3", from: []uint64{1, 2, 3, 4, 5}, to: []uint64{1, 2, 3}},
	{name: "a follower moves", from: []uint64{1, 2, 3}, to: []uint64{1, 3, 4}},
	{name: "the leader moves", from: []uint64{1, 2, 3}, to: []uint64{2, 3, 4}},
	{name: "one of 3 is replaced", from: []uint64{1, 2, 3}, to: []uint64{1, 2, 3}, replaced: 2},
	{name: "one of 5 is replaced", from: []uint64{1, 2, 3, 4, 5}, to: []uint64{1, 2, 3, 4, 5}, replaced: 2},
}

// TestOneLossDuringAChange ends each node for good after each message that changes a member's state. The group must go on,
// unless it has fewer than three working voters at that point.
func TestOneLossDuringAChange(t *testing.T) {
	if testing.Short() {
		t.Skip("plays each change hundreds of times")
	}
	for _, change := range memberChanges {
		t.Run(change.name, func(t *testing.T) {
			nodes := slices.Max(slices.Concat(change.from, change.to))
			if nodes == 5 && *lossOrders == 0 {
				t.Skip("needs -loss-orders")
			}
			outcomes := map[string]int{}
			for order := range max(*lossOrders, 1) {
				for victim := range nodes {
					for steps, more := 0, true; more; steps++ {
						c := beginChange(t, change, order)
						more = c.advance(steps)
						outcome := c.lose(victim+1, steps%2 == 0)
						if outcomes[outcome]++; outcome == "stops" {
							t.Errorf("order %d: the group stops without node %d after step %d:\n%s", order, victim+1, steps, c.status())
						}
						must(t, c.stage.end())
					}
				}
			}
			t.Log(outcomes)
		})
	}
}

// changing is a memberChange in progress.
type changing struct {
	play
	memberChange
}

func beginChange(t *testing.T, change memberChange, order uint64) *changing {
	seeded(t, order)
	s := newStage(Options{SnapshotBytes: 1 << 30, GarbageBytes: 1 << 30}, newHistory())
	c := &changing{play{t: t, stage: s, random: rand.New(rand.NewPCG(order, 1))}, change}
	for _, id := range change.to {
		s.add(id, nil)
	}
	for _, id := range change.from {
		s.add(id, change.from)
	}
	must(t, c.each(s.ids(), (*actor).start))
	s.actors[1].member.campaign()
	must(t, c.run(2*heartbeatTicks))
	must(t, c.each(s.ids(), func(a *actor) error { return a.host.Reach(theGroup, change.to) }))
	if change.replaced != 0 {
		must(t, s.actors[change.replaced].crash(c.random, 100))
	}
	return c
}

func (c *changing) running() (list []*actor) {
	for _, id := range c.stage.ids() {
		if a := c.stage.actors[id]; a.host != nil {
			list = append(list, a)
		}
	}
	return list
}

// advance goes on until the members' state has changed so many times, and reports whether the change is still incomplete.
func (c *changing) advance(steps int) bool {
	before := c.status()
	for moves := 0; steps > 0; moves++ {
		if moves == 10_000 {
			c.t.Fatalf("the change does not end:\n%s", before)
		}
		c.move()
		c.closeRemoved()
		if now := c.status(); now != before {
			before, steps = now, steps-1
		}
	}
	return c.replaced != 0 || slices.ContainsFunc(c.to, func(id uint64) bool { return !slices.Equal(c.stage.actors[id].member.log.conf.Voters, c.to) })
}

// move delivers one packet or stream, or lets a tick pass. A batch follows each change closely, so that the logs differ in length.
func (c *changing) move() {
	var ways [][2]uint64
	for _, from := range c.stage.ids() {
		for _, to := range c.stage.ids() {
			if len(c.stage.link(from, to).messages) > 0 || c.stage.isStreaming(from, to) {
				ways = append(ways, [2]uint64{from, to})
			}
		}
	}
	leader := c.leader()
	switch {
	case leader != nil && leader.member.log.last == leader.member.log.lastChange:
		c.publish(leader)
	case len(ways) == 0 || c.random.IntN(20) == 0:
		must(c.t, c.each(c.stage.ids(), (*actor).tick))
		c.replace()
	default:
		way := ways[c.random.IntN(len(ways))]
		c.deliver(way[0], way[1])
	}
}

func (c *changing) deliver(from, to uint64) {
	if c.stage.isStreaming(from, to) {
		must(c.t, c.stage.carryStream(from, to, 1<<30))
		return
	}
	l := c.stage.link(from, to)
	l.jam = new(c.random.IntN(2) == 0) // either lane may overtake the other
	must(c.t, c.stage.carry(from, to, 1))
	l.jam = nil
}

// replace asks for the release of the replaced member, and has it join anew once it is released.
func (c *changing) replace() {
	if c.replaced == 0 {
		return
	}
	leader, a := c.stage.actors[1].member, c.stage.actors[c.replaced]
	if leader.release(a.id, true) {
		must(c.t, a.empty(c.random))
		c.replaced = 0
	}
}

// closeRemoved ends the members that may drop their copies. What they have sent still arrives, since their nodes run.
func (c *changing) closeRemoved() {
	for _, a := range c.running() {
		if slices.Contains(c.to, a.id) || !a.host.Left(theGroup) {
			continue
		}
		sent := map[uint64][][]byte{}
		for _, to := range c.stage.ids() {
			sent[to] = c.stage.link(a.id, to).messages
		}
		must(c.t, a.crash(c.random, 100))
		for to, messages := range sent {
			c.stage.link(a.id, to).messages = messages
		}
	}
}

func (c *changing) leader() *actor {
	for _, a := range c.running() {
		if a.machine.leading {
			return a
		}
	}
	return nil
}

func (c *changing) publish(leader *actor) oplog.Origin {
	c.seq++
	from := oplog.Origin{Node: 9, Session: c.seq, Seq: 1}
	must(c.t, leader.propose(oplog.Batch{From: from, Data: fmt.Appendf(nil, "%d x", c.seq)}))
	return from
}

// lose ends a node, and tells what becomes of the group. noticed: the others lose their connections to it.
func (c *changing) lose(victim uint64, noticed bool) string {
	needed := c.needs(victim)
	must(c.t, c.stage.actors[victim].crash(c.random, 0))
	if needed {
		return "needs the node"
	}
	if noticed {
		must(c.t, c.stage.lost(victim))
	}
	if c.goesOn() {
		return "goes on"
	}
	return "stops"
}

// goesOn reports whether the group confirms a batch within five seconds.
func (c *changing) goesOn() bool {
	var last oplog.Origin
	for range 10 * electionTicks {
		if leader := c.leader(); leader != nil {
			last = c.publish(leader)
		}
		must(c.t, c.run(1))
		c.closeRemoved()
		if c.stage.told.isConfirmed(last) {
			return true
		}
	}
	return false
}

// needs reports whether a node is needed for a majority of the newest configuration that another node has applied, or of a later one in
// a log. No node is in a change that keeps three working voters throughout.
func (c *changing) needs(node uint64) bool {
	others := slices.DeleteFunc(c.running(), func(a *actor) bool { return a.id == node || a.member.log.blank() })
	short := func(voters []uint64) bool {
		votes := slices.DeleteFunc(slices.Clone(others), func(a *actor) bool { return !slices.Contains(voters, a.id) })
		return len(votes) <= len(voters)/2
	}
	if min(len(c.from), len(c.to)) >= 3 && !slices.Equal(c.from, c.to) || len(c.to) == 5 {
		return false
	}
	if len(others) == 0 {
		return true
	}
	newest := slices.MaxFunc(others, func(a, b *actor) int { return int(a.member.log.confIndex) - int(b.member.log.confIndex) }).member.log
	return short(newest.conf.Voters) || slices.ContainsFunc(others, func(a *actor) bool {
		conf, err := a.member.log.newestConf()
		must(c.t, err)
		return a.member.log.last > newest.confIndex && short(conf.Voters)
	})
}
