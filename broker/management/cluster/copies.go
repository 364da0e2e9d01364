package cluster

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/warrenmq/warren/broker/group"
	"github.com/warrenmq/warren/broker/management/api"
	"github.com/warrenmq/warren/broker/queue"
)

// ErrNotLed is an api.ErrSilent for a question that has reached no leader, and so has had no effect.
var ErrNotLed = fmt.Errorf("%w", api.ErrSilent)

// These are how long a request waits for a change of leader, and its first pause.
const (
	handoverTime  = time.Second
	handoverPause = 10 * time.Millisecond
)

// AcrossHandover repeats try while it asks for that, for as long as a change of leader may take.
func AcrossHandover(ctx context.Context, try func() (again bool)) {
	until := time.Now().Add(handoverTime)
	for pause := handoverPause; try() && time.Now().Before(until); pause *= 2 {
		select {
		case <-time.After(min(pause, time.Until(until))):
		case <-ctx.Done():
			return
		}
	}
}

// AtLeader has the leader of a group answer a question, on this node or another. The question must be safe to repeat.
func AtLeader[A, R any](ctx context.Context, ask *Question[A, R], id uint64, args A) (said R, err error) {
	AcrossHandover(ctx, func() bool {
		said, err = AtLeaderOnce(ctx, ask, id, args)
		return errors.Is(err, api.ErrSilent) || errors.Is(err, group.ErrResigned)
	})
	return said, err
}

// AtLeaderOnce is AtLeader with a single attempt.
func AtLeaderOnce[A, R any](ctx context.Context, ask *Question[A, R], id uint64, args A) (said R, err error) {
	s := ask.self
	if s.Group(id) != nil {
		return ask.answer(ctx, args)
	}
	leader := s.leaderOf(ctx, id)
	if !slices.Contains(s.Others(), leader) {
		return said, ErrNotLed
	}
	if said, err = ask.Of(ctx, leader, args); err != nil {
		return said, s.unanswered(leader)
	}
	return said, nil
}

// leaderOf returns the node that leads a group, 0 if none does. A node that is no member and has missed the leader's announcement asks the members.
func (s *Self) leaderOf(ctx context.Context, id uint64) uint64 {
	leader, members := s.Nodes.Leader(id), s.Nodes.Members(id)
	if leader != 0 || slices.Contains(members, s.Nodes.Self) {
		return leader
	}
	alive := slices.DeleteFunc(s.Others(), func(node uint64) bool { return !slices.Contains(members, node) })
	var newest uint64
	for node, entry := range s.askEntry.ask(ctx, alive, id) { // only a leader answers, but a deposed one may not know yet
		if entry >= newest {
			leader, newest = node, entry
		}
	}
	return leader
}

// unanswered returns the error for a leader that did not answer. The first release supports none of the questions about messages.
func (s *Self) unanswered(leader uint64) error {
	for _, n := range s.Nodes.Nodes() {
		if n.ID == leader && n.FirstRelease {
			return &api.Failure{Status: api.ErrSilent.Status, Kind: api.ErrSilent.Kind, Reason: "the queue is led by a version that cannot do this: upgrade node " + n.Name}
		}
	}
	return api.ErrSilent
}

// Group returns a group that is led here, nil if it is not.
func (s *Self) Group(id uint64) *group.Group {
	for _, g := range s.Groups() {
		if g.ID == id {
			return g
		}
	}
	return nil
}

// Search is a question that reads many messages.
type Search[A any] interface {
	// Knowing returns the same question for a follower, which must have applied the entry before it answers.
	Knowing(entry uint64) A
}

// entryHere returns the newest entry of a group that is led here.
func (s *Self) entryHere(ctx context.Context, id uint64) (uint64, error) {
	g := s.Group(id)
	if g == nil {
		return 0, api.ErrSilent
	}
	return group.Asked(ctx, g, (*queue.Set).Entry)
}

// AtFollower offloads a search from a group's leader to a follower that has applied everything the leader had when it was asked. If the
// follower cannot answer, the leader searches.
func AtFollower[A Search[A], R any](ctx context.Context, ask *Question[A, R], id uint64, args A) (said R, err error) {
	s := ask.self
	if node := s.followerOf(id); node != 0 {
		entry, err := AtLeaderOnce(ctx, s.askEntry, id, id)
		if err == nil {
			brief := *ask
			brief.time = followerTime
			said, err = brief.Of(ctx, node, args.Knowing(entry))
		}
		if err == nil {
			return said, nil
		}
		s.Logger.Debug().Err(err).Uint64("node", node).Uint64("group", id).Msg("the leader searches, because a follower does not")
	}
	return AtLeader(ctx, ask, id, args)
}

// followerOf returns a live node that is a follower of a group, preferably this one, or 0 if there is none.
func (s *Self) followerOf(id uint64) (node uint64) {
	alive := s.Others()
	for _, member := range s.Nodes.Members(id) {
		switch {
		case member == s.Nodes.Leader(id):
		case member == s.Nodes.Self:
			return member
		case slices.Contains(alive, member):
			node = member
		}
	}
	return node
}

// A follower learns of commits from its leader's next message. These are the timeout and the poll interval of that wait.
const (
	followerPatience = 500 * time.Millisecond
	followerPause    = 5 * time.Millisecond
)

// SearchTime is how long a node may search messages for one answer.
const SearchTime = 2 * time.Second

// followerTime is how long a follower has for a search, before the leader is asked.
const followerTime = SearchTime + followerPatience + time.Second

// Follower returns this node's copy of a group, once it has applied the given entry.
func (s *Self) Follower(ctx context.Context, id, entry uint64) (*group.Group, error) {
	g := s.Copy(id)
	if g == nil || g.Damage() != nil {
		return nil, api.ErrSilent
	}
	for until := time.Now().Add(followerPatience); time.Now().Before(until); {
		if known, err := group.AskedCopy(ctx, g, (*queue.Set).Entry); err != nil || known >= entry {
			return g, err
		}
		select {
		case <-time.After(followerPause):
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
	return nil, api.ErrSilent
}
