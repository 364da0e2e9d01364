package group

import (
	"context"
	"time"

	"github.com/warrenmq/warren/broker/queue"
	"github.com/warrenmq/warren/store/oplog"
)

// carryPause is the interval at which Carry polls.
const carryPause = 2 * time.Millisecond

// Carry proposes the broker's own commands, and waits until done shows that they have taken effect. After ErrNoAnswer their outcome is unknown.
func (g *Group) Carry(ctx context.Context, b *queue.Batch, done func(*queue.Set) bool) error {
	return g.carry(ctx, b, g.Ask, done)
}

// CarryCopy is Carry, but goes on calling done after this member has stopped leading.
func (g *Group) CarryCopy(ctx context.Context, b *queue.Batch, done func(*queue.Set) bool) error {
	return g.carry(ctx, b, g.Do, done)
}

func (g *Group) carry(ctx context.Context, b *queue.Batch, ask func(func(*queue.Set)) error, done func(*queue.Set) bool) error {
	if err := g.Propose(oplog.Batch{Data: b.Bytes()}); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, askTime)
	defer cancel()
	for {
		if is, err := asked(ctx, ask, done); is || err != nil {
			return err
		}
		select {
		case <-time.After(carryPause):
		case <-ctx.Done():
			return ErrNoAnswer
		}
	}
}
