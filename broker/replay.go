package broker

import (
	"context"
	"crypto/sha256"
	"encoding/binary"
	"time"
	"weak"

	"github.com/warrenmq/warren/broker/dispatch"
	"github.com/warrenmq/warren/broker/forward"
	"github.com/warrenmq/warren/broker/group"
	"github.com/warrenmq/warren/broker/message"
	"github.com/warrenmq/warren/broker/peers"
	"github.com/warrenmq/warren/broker/queue"
	"github.com/warrenmq/warren/broker/topology"
)

// When a binding is added to a recent-history exchange, the leader of the exchange's memory replays the history to it on seeing the
// binding. During a leader change no node may do that. So the node that created the binding then asks the leader, which replays unless it
// already has. It cannot know whether an earlier leader has, so it marks the messages as redelivered, and all leaders number them alike: the
// queues drop repeats. The binding is answered when its queues have the history, so that later messages do not overtake it.

// replayKey identifies the replay for a binding: the memory of its exchange, and the binding's revision.
type replayKey struct {
	memory   uint64
	revision int64
}

// bytes returns the key as two 8-byte numbers.
func (k replayKey) bytes() []byte {
	return binary.LittleEndian.AppendUint64(binary.LittleEndian.AppendUint64(nil, k.memory), uint64(k.revision))
}

// producer returns the identity under which the replay's messages are numbered.
func (k replayKey) producer() uint64 {
	sum := sha256.Sum256(k.bytes())
	return binary.LittleEndian.Uint64(sum[:])
}

const (
	// replayedTime is how long a replay is remembered: longer than any node asks for it.
	replayedTime = time.Minute
	// replayPatience is how long a binding waits for queues that do not take the history.
	replayPatience = 5 * time.Second
)

// replay sends the history of recent-history exchanges to their new bindings.
func (b *Broker) replay(change topology.Change) {
	g := &b.groups
	for _, e := range change.Bound {
		x := change.Catalog.VHost(e.VHost).Exchange(e.Source)
		if x == nil || x.Memory == nil {
			continue
		}
		opened := g.at(x.Memory.Group)
		if opened == nil || !g.links.Leading(x.Memory.Group) {
			continue
		}
		if err := opened.Do(func(s *queue.Set) { b.replayOnce(opened, s, x, e, 0) }); err != nil {
			g.env.Logger.Debug().Err(err).Str("exchange", x.Name).Msg("nothing is replayed")
		}
	}
}

// replayOnce runs on the goroutine of a group. It does nothing unless this node is responsible for the group's replays.
func (b *Broker) replayOnce(of *group.Group, s *queue.Set, x *topology.Exchange, e *topology.Edge, flags uint16) {
	g, key := &b.groups, replayKey{x.Memory.ID, e.Revision}
	if _, done := g.replayed.Load(key); done || !b.replays(of) {
		return
	}
	ctx, end := context.WithCancelCause(b.running)
	g.replayed.Store(key, ctx)
	g.forgetReplayLater(key)
	marks := forward.Marks{Flags: flags}
	if !g.links.Stays(x.Memory.Group) {
		marks.Producer = key.producer()
	}
	d, leave := b.newDepositor(0, end)
	forward.Replay(g.env, of, s, x, e, marks, d.door)
	context.AfterFunc(ctx, leave)
	behindAll(d.door, d.door.Visited(), func() { end(nil) })
}

// forgetReplayLater forgets a replay after replayedTime. Its timer does not keep a closed broker in memory.
func (g *groups) forgetReplayLater(key replayKey) {
	replayed := weak.Make(&g.replayed)
	time.AfterFunc(replayedTime, func() {
		if all := replayed.Value(); all != nil {
			all.Delete(key)
		}
	})
}

// afterReplay calls do when the queues have a replay that this node has begun, and at once if it has not begun it.
func (b *Broker) afterReplay(key replayKey, do func()) {
	if replay, begun := b.groups.replayed.Load(key); begun {
		context.AfterFunc(replay.(context.Context), do)
		return
	}
	do()
}

// replays reports whether this node leads a group and is ready for sessions. It runs on the group's goroutine.
func (b *Broker) replays(of *group.Group) bool { return of.Leading() && b.env.Load() != nil }

// behindAll is dispatch.Door.Behind for several groups.
func behindAll(door *dispatch.Door, groups []uint64, do func()) {
	if len(groups) == 0 {
		do()
		return
	}
	door.Behind(groups[0], func() { behindAll(door, groups[1:], do) })
}

// awaitReplay is topology.Options.AwaitReplay.
func (b *Broker) awaitReplay(ctx context.Context, memory *topology.Queue, revision int64) {
	key, answer := replayKey{memory.ID, revision}, make(chan error, 1)
	switch opened := b.groups.at(memory.Group); {
	case b.groups.links.Stays(memory.Group): // no other node would replay, so it has begun by then
		wait := func(*queue.Set) { b.afterReplay(key, func() { answer <- nil }) }
		if opened == nil || opened.Do(wait) != nil {
			return
		}
	case b.config.old(): // the first release does not know this request
		return
	default:
		asked := peers.Request{Kind: peers.Replay, Group: memory.Group, Body: key.bytes()}
		b.groups.links.AskLeader(asked, func(_ []byte, err error) { answer <- err })
	}
	select {
	case err := <-answer:
		if err != nil {
			b.config.Logger.Warn().Err(err).Str("vhost", memory.VHost).Str("exchange", memory.Name).Msg("a new binding may not get the recent history")
		}
	case <-time.After(replayPatience):
	case <-ctx.Done():
	}
}

// answerReplay answers awaitReplay, which sends replayKey.bytes. A leader that has not seen the binding yet is asked again.
// A damaged one may have skipped messages, so it leaves the answer to the next leader.
func (b *Broker) answerReplay(of *group.Group, asked []byte, done func([]byte, bool)) {
	if len(asked) != 16 {
		done(nil, true)
		return
	}
	key := replayKey{binary.LittleEndian.Uint64(asked), int64(binary.LittleEndian.Uint64(asked[8:]))}
	if of.Ask(func(s *queue.Set) {
		c := b.editor.Catalog()
		if x, e := key.find(c); e != nil {
			b.replayOnce(of, s, x, e, message.FlagRedelivered)
		}
		replayed := b.replays(of) && group.Serves(of.Damage()) && c.Revision >= key.revision
		b.afterReplay(key, func() { done(nil, replayed) })
	}) != nil {
		done(nil, false)
	}
}

// find returns the exchange and the binding, or nil if the binding does not exist.
func (k replayKey) find(c *topology.Catalog) (*topology.Exchange, *topology.Edge) {
	memory := c.QueueByID(k.memory)
	if memory == nil || !memory.Hidden() {
		return nil, nil
	}
	x := c.VHost(memory.VHost).Exchange(memory.Name)
	for e := range x.Outgoing {
		if e.Revision == k.revision {
			return x, e
		}
	}
	return nil, nil
}
