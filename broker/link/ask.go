package link

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/warrenmq/warren/broker/peers"
	"github.com/warrenmq/warren/store/oplog"
)

// ErrNoLeader is returned, wrapped, when a group has no leader for too long.
var ErrNoLeader = errors.New("nobody leads the group")

// The node that is asked may have lost the leadership or be down, so other members are tried until one answers.
const (
	askTime    = 5 * time.Second
	answerTime = time.Second
	askPause   = 20 * time.Millisecond
)

// AskLeader asks the leader of a group. done is called once, from another goroutine; the error is ErrNoLeader, or oplog.ErrClosed.
func (l *Links) AskLeader(r peers.Request, done func(said []byte, err error)) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.running.Err() != nil {
		go done(nil, oplog.ErrClosed)
		return
	}
	l.searches.Go(func() { done(l.askLeader(r)) })
}

func (l *Links) askLeader(r peers.Request) (said []byte, err error) {
	ctx, cancel := context.WithTimeout(l.running, askTime)
	defer cancel()
	for turn := 0; ; turn++ {
		if to := l.leaderOf(r.Group, turn); to != 0 {
			if said, err := l.askOnce(ctx, to, r); err == nil {
				return said, nil
			}
		}
		if w := l.known(r.Group); w != nil && w.status().Refuses {
			return nil, fmt.Errorf("%w %d", ErrNoLeader, r.Group)
		}
		select {
		case <-time.After(askPause):
		case <-l.running.Done():
			return nil, oplog.ErrClosed
		case <-ctx.Done():
			return nil, fmt.Errorf("%w %d", ErrNoLeader, r.Group)
		}
	}
}

func (l *Links) askOnce(ctx context.Context, node uint64, r peers.Request) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, answerTime)
	defer cancel()
	return l.Brokers.Ask(ctx, node, r)
}

// leaderOf returns the node to ask on a given attempt: alternately the likely leader and one of the members.
func (l *Links) leaderOf(id uint64, turn int) uint64 {
	if turn%2 == 0 {
		if leader := l.LeaderOf(id); leader != 0 {
			return leader
		}
	}
	members := l.Members(id)
	if len(members) == 0 {
		return 0
	}
	return members[turn%len(members)]
}

// LeaderOf returns the node that most likely leads a group, 0 if unknown.
func (l *Links) LeaderOf(id uint64) uint64 {
	w := l.known(id)
	if w != nil && w.leading() {
		return l.Node
	}
	if w != nil {
		if s := w.status(); s.Ready {
			return s.Leader
		}
	}
	if node := l.claims.newest(id); node != 0 && (l.Local(id) == nil || !slices.Contains(l.Members(id), l.Node)) {
		return node
	}
	return l.Leader(id)
}
