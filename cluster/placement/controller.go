package placement

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/rs/zerolog"

	"github.com/warrenmq/warren/cluster/membership"
	"github.com/warrenmq/warren/cluster/raftlog"
	"github.com/warrenmq/warren/store/format"
	"github.com/warrenmq/warren/store/meta"
)

// Host carries out the Controller's decisions on this node. It is cluster/raftlog.Host.
type Host interface {
	Reach(group uint64, wish []uint64) error
	Transfer(group, to uint64) error
	Status() []raftlog.Status
}

// Controller keeps its node registered in the cluster, and the groups in their places. On the one node that is the cluster's controller it
// decides the placement. On every node it moves the groups led there towards their placement.
type Controller struct {
	Registry *membership.Registry
	Self     membership.Node
	Host     Host
	Wishes   func() Wishes // returns the current placement settings
	// Arrange is called, one call at a time, so that this node opens the groups it is to hold and closes those it has left.
	Arrange func(*membership.View)
	// Forgotten is called when the node has been removed from the cluster.
	Forgotten func(error)
	// Again triggers an immediate step, ahead of the periodic one. It may be nil.
	Again  <-chan struct{}
	Logger zerolog.Logger

	since map[uint64]stable
}

// stable records since when a group has had the same voters.
type stable struct {
	voters []uint64
	at     time.Time
}

// settleTime is how long a group's voters must be unchanged before its leadership is transferred. A member that was just promoted may not
// know it yet, and nothing is proposed while a transfer fails.
const settleTime = 3 * time.Second

// transferLag is how many committed entries the next leader may lack when it is asked to lead: under load it always lacks some.
const transferLag = 16

// stepEvery is the interval between steps when nothing changes.
const stepEvery = time.Second

// stepTimeout bounds the requests of one step to the metadata store.
const stepTimeout = 5 * time.Second

// Run runs the controller until ctx ends.
func (c *Controller) Run(ctx context.Context) {
	c.since = map[uint64]stable{}
	news, tick := make(chan struct{}, 1), time.Tick(stepEvery)
	c.Registry.Listen(func(*membership.View) {
		select {
		case news <- struct{}{}:
		default:
		}
	})
	for {
		c.Step(ctx)
		select {
		case <-ctx.Done():
			return
		case <-news:
		case <-c.Again:
		case <-tick:
		}
	}
}

// Step runs one round of reconciliation.
func (c *Controller) Step(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, stepTimeout)
	defer cancel()
	v := c.Registry.View()
	err := c.decide(ctx, v)
	if errors.Is(err, membership.ErrForgotten) {
		c.Forgotten(err)
		return
	}
	if err != nil && !errors.Is(err, meta.ErrConflict) && ctx.Err() == nil {
		c.Logger.Warn().Err(err).Msg("the cluster's metadata cannot be changed")
	}
	c.Arrange(v)
	list := c.Host.Status()
	c.carryOut(v, list)
	if done := arrivals(v, c.Self.ID, list); len(done) > 0 {
		if err := c.Registry.Place(ctx, v, done); err != nil {
			c.Logger.Debug().Err(err).Msg("the completed moves of groups could not be recorded")
		}
	}
}

// arrivals returns the updated records of groups that have completed their move or a step of it, as their leader on this node knows.
// An only copy that was moving to a node that is not alive stays where it is. A record that lacks the group's era is replaced.
func arrivals(v *membership.View, self uint64, list []raftlog.Status) map[uint64]membership.Group {
	done := map[uint64]membership.Group{}
	for _, s := range list {
		g, ok := v.Groups[s.Group]
		if ok && s.Era > g.Era && len(s.Voters) > 0 { // etcd was restored from before a recovery, and sessions would find no leader
			done[s.Group] = membership.Group{Members: slices.Clone(s.Voters), Size: g.Size, Era: s.Era}
		}
		if !ok || s.Era != g.Era || s.Leader != self {
			continue
		}
		if g.Reserve != 0 && !keepsReserve(v, &g, &s) {
			g.Reserve = 0
			done[s.Group] = g
		}
		if g.From == 0 && len(g.Former)+len(g.Voters) == 0 {
			continue
		}
		switch {
		case len(s.Learners) == 0 && sameNodes(g.Members, s.Voters):
		case g.From == self && sameNodes(s.Voters, []uint64{self}) && len(g.Members) == 1 && !v.Alive[g.Members[0]]:
			g.Members = []uint64{self}
		default:
			if v.Format >= format.V3 && !sameNodes(g.Voters, s.Voters) {
				g.Voters = slices.Clone(s.Voters)
				done[s.Group] = g
			}
			continue
		}
		g.From, g.Former, g.Voters = 0, nil, nil
		done[s.Group] = g
	}
	return done
}

// reservePatience is how long a new member may be silent, or fail to take its copy, before the reserve stops waiting for it.
const reservePatience = time.Minute

// keepsReserve reports whether a recovered group that has a leader is to keep its reserve. It does until it has a second voter, unless it
// is not going to have one, or only the reserve's node can become one.
func keepsReserve(v *membership.View, g *membership.Group, s *raftlog.Status) bool {
	if len(s.Voters) > 1 || len(g.Members) == 1 && newAssignment(v, Wishes{}).reachable(g.Size) <= 1 {
		return false
	}
	others := except(except(g.Members, s.Leader), g.Reserve)
	for _, p := range s.Peers {
		if max(p.Silent, p.Failing) >= reservePatience {
			others = except(others, p.Node)
		}
	}
	return v.Living(others) > 0 || !v.Alive[g.Reserve] || !slices.Contains(g.Members, g.Reserve)
}

// sameNodes reports whether two lists have the same nodes.
func sameNodes(a, b []uint64) bool {
	return slices.Equal(slices.Sorted(slices.Values(a)), slices.Sorted(slices.Values(b)))
}

// decide keeps the node registered as alive, claims the controller role if it is vacant, and places groups if this node has it.
func (c *Controller) decide(ctx context.Context, v *membership.View) error {
	if v.Lives[c.Self.ID] != c.Self.Life { // the lease was lost, or belongs to an earlier life
		return c.Registry.Live(ctx, c.Self)
	}
	if v.Controller == 0 {
		return c.Registry.Control(ctx, c.Self.ID)
	}
	if v.Controller != c.Self.ID {
		return nil
	}
	wishes := c.Wishes()
	wishes.Even = c.settled(v)
	changed := Assign(v, wishes)
	if len(changed) == 0 {
		return nil
	}
	c.Logger.Info().Int("groups", len(changed)).Msg("placing groups")
	return c.Registry.Place(ctx, v, changed)
}

// settled reports whether the groups of this node are where they should be, so that one move completes before the next begins.
func (c *Controller) settled(v *membership.View) bool {
	for _, s := range c.Host.Status() {
		if g, ok := v.Groups[s.Group]; ok && (len(s.Learners) > 0 || !sameNodes(g.Members, s.Voters)) {
			return false
		}
	}
	return true
}

// carryOut moves the groups of this node towards their placement: their members, then their leaders, one at a time.
func (c *Controller) carryOut(v *membership.View, list []raftlog.Status) {
	moved, leaders := false, Leaders(v)
	for _, s := range list {
		g, ok := v.Groups[s.Group]
		if !ok {
			continue
		}
		if err := c.Host.Reach(s.Group, g.Members); err != nil {
			c.Logger.Debug().Err(err).Uint64("group", s.Group).Msg("not told where to go")
		}
		if s.Leader == c.Self.ID && !moved {
			moved = c.handOver(v, leaders[s.Group], &s)
		}
	}
}

// restartTime is how long a member may be away and still be expected back.
const restartTime = 10 * time.Minute

// NeedsItsLeader reports whether a member is being sent the group's snapshot, or lacks entries that only the leader has: another leader
// would have to send it everything again. A member that is away delays only transfers for balance, not those that an operator has asked
// for.
func NeedsItsLeader(v *membership.View, s *raftlog.Status) bool {
	prefer := v.Groups[s.Group].Prefer
	asked := v.Spared(s.Leader) || prefer != 0 && prefer != s.Leader
	return slices.ContainsFunc(s.Peers, func(p raftlog.Peer) bool {
		return p.Silent < settleTime && (p.State == "StateSnapshot" || p.Behind) || p.Behind && p.Silent < restartTime && !asked
	})
}

// handOver transfers a group's leadership to the node that should lead it, if that node has caught up and is keeping its copy.
func (c *Controller) handOver(v *membership.View, to uint64, s *raftlog.Status) bool {
	if before := c.since[s.Group]; !slices.Equal(before.voters, s.Voters) {
		c.since[s.Group] = stable{slices.Clone(s.Voters), time.Now()}
		return false
	} else if time.Since(before.at) < settleTime {
		return false
	}
	if to == c.Self.ID || !v.Alive[to] || !slices.Contains(s.Voters, to) || NeedsItsLeader(v, s) {
		return false
	}
	for _, p := range s.Peers {
		if p.Node == to && !p.Leaves && !p.Starting && !p.Slow && p.State == "StateReplicate" && p.Match+transferLag >= s.Committed {
			c.Logger.Info().Uint64("group", s.Group).Uint64("to", to).Msg("handing over the leadership")
			return c.Host.Transfer(s.Group, to) == nil
		}
	}
	return false
}
