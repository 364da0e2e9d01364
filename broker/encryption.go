package broker

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/warrenmq/warren/broker/queue"
	"github.com/warrenmq/warren/broker/sealing"
	"github.com/warrenmq/warren/broker/topology"
	"github.com/warrenmq/warren/protocol"
)

var errNotFinalised = errors.New("older versions of Warren, which the way back is still open to, cannot read such messages: " +
	"finalise the upgrade first (rabbitmqctl enable_feature_flag all)")

// newVHostKey creates a key for a vhost that is or will be encrypted.
func (b *Broker) newVHostKey(ctx context.Context, vhost string, has []topology.VHostKey) (topology.VHostKey, error) {
	if b.config.old() {
		return topology.VHostKey{}, errNotFinalised
	}
	if len(has) == 0 {
		if err := b.checkMaster(ctx); err != nil {
			return topology.VHostKey{}, err
		}
	}
	return sealing.NewKey(ctx, b.config.Encryption.Service, vhost, has)
}

// checkMaster fails if a master key that all vhosts share fits none of them. It is the wrong one then, and a new vhost would be lost
// when the operator replaces it.
func (b *Broker) checkMaster(ctx context.Context) (err error) {
	master, shared := b.config.Encryption.Service.(*sealing.Master)
	if !shared {
		return nil
	}
	for v := range b.editor.Catalog().VHosts {
		if !v.Encrypted() {
			continue
		}
		newest := v.Keys[len(v.Keys)-1]
		if _, err = master.Unwrap(ctx, v.Name, newest.Wrapped, newest.By); !errors.Is(err, sealing.ErrLost) {
			return nil
		}
		err = fmt.Errorf("the master key fits none of the encrypted vhosts, such as '%s': put the right key in place, or delete them", v.Name)
	}
	return err
}

// newsTime is the longest that a metadata change takes to reach another node.
const newsTime = 5 * time.Second

// openKeys creates the key store that unwraps the vhost keys.
func (b *Broker) openKeys() {
	b.keys = sealing.New(sealing.Env{
		Service: b.config.Encryption.Service, Catalog: b.editor.Catalog, Patience: newsTime, Logger: b.config.area("default"),
		Closed: func(vhost string) {
			b.registry.CloseVHost(vhost, protocol.Errorf(protocol.CodeConnectionForced, "vhost '%s' is down", vhost))
		},
		Waits: func(v *topology.VHost, again time.Duration) { // no client can use its queues, so keep them from expiring. Any node with encryption knows Extend
			for q := range v.Queues {
				if q.Config.ExpiresMs != queue.None {
					b.groups.markUsed(q, &queue.Extend{Queue: queue.ID(q.ID), Ms: uint32(again.Milliseconds())})
				}
			}
		},
	})
	b.editor.Listen(b.keys.Follow)
}

// rewrapPause is the interval between checks for a newer master key. rewrapTime is how long the key service may take for one vhost.
const (
	rewrapPause = 5 * time.Minute
	rewrapTime  = 30 * time.Second
)

// keepWrapped periodically rewraps the keys that are not wrapped with the newest master key.
func (b *Broker) keepWrapped() {
	if b.config.Encryption.Service == nil {
		return
	}
	for b.running.Err() == nil {
		_ = b.Rewrap() // Rewrap logs the error
		b.keys.Look()
		select {
		case <-b.masterChanged:
		case <-time.After(rewrapPause):
		case <-b.running.Done():
		}
	}
}

// Rewrap wraps the keys of all vhosts with the newest master key. It stops early if the key service does not answer. If it returns nil, no
// older master key is needed any more; errors are also logged. It may be called from any goroutine.
func (b *Broker) Rewrap() (failed error) {
	if err := b.editor.CatchUp(b.running); err != nil {
		failed = fmt.Errorf("other nodes may have wrapped keys with the old master key: %w", err)
		if b.running.Err() == nil {
			b.config.Logger.Warn().Err(err).Msg("the keys of some vhosts may stay as they are wrapped")
		}
	}
	for v := range b.editor.Catalog().VHosts {
		if !v.Encrypted() {
			continue
		}
		err := b.rewrap(v.Name)
		if err == nil {
			b.keys.NoteFit(v, nil)
			continue
		}
		failed = fmt.Errorf("vhost %q still needs its old master key: %w", v.Name, err)
		if !errors.Is(err, sealing.ErrLost) && !errors.Is(err, sealing.ErrChanged) {
			if b.running.Err() == nil {
				b.config.Logger.Warn().Err(err).Str("vhost", v.Name).Msg("the keys of vhosts stay as they are wrapped")
			}
			return failed
		}
		b.config.Logger.Error().Err(err).Str("vhost", v.Name).Msg("the master key does not fit: the vhost cannot be opened after a restart")
		b.keys.NoteFit(v, err)
	}
	return failed
}

// rewrap rewraps the keys of one vhost, and retries if they are changed concurrently. It returns once they are durable, even if another
// caller rewrapped them.
func (b *Broker) rewrap(name string) error {
	ctx, cancel := context.WithTimeout(b.running, rewrapTime)
	defer cancel()
	for ctx.Err() == nil {
		v := b.editor.Catalog().VHost(name)
		if v == nil || !v.Encrypted() {
			return nil
		}
		renewed, err := sealing.Rewrap(ctx, b.config.Encryption.Service, name, v.Keys)
		if err != nil || renewed == nil {
			return cmp.Or(err, b.editor.Settled(ctx))
		}
		same := false
		err = b.editor.ReplaceVHostKeys(ctx, name, func(now []topology.VHostKey) []topology.VHostKey {
			if same = slices.Equal(now, v.Keys); same {
				return renewed
			}
			return now
		})
		if err = cmp.Or(err, b.editor.Settled(ctx)); err != nil {
			return err
		}
		if same { // an operator who sees this log line may delete the old master key
			b.config.Logger.Info().Str("vhost", name).Str("by", renewed[0].By).Msg("the keys of the vhost are wrapped with the newest master key")
			return nil
		}
	}
	return ctx.Err()
}

// forgetVHostKeys asks the key service to delete the master key that wrapped only the keys of a deleted vhost. It does not wait.
func (b *Broker) forgetVHostKeys(v *topology.VHost) {
	service, vhost, by := b.config.Encryption.Service, v.Name, v.Keys[len(v.Keys)-1].By
	if service == nil {
		return
	}
	if v.Restored {
		b.config.Logger.Info().Str("vhost", vhost).Str("key", by).Msg("the master key of the deleted vhost stays: it came with a backup, whose broker may still need it")
		return
	}
	b.sessions.Go(func() { b.deleteMasterKey(service, vhost, by) })
}

// lastDeleteTime is how long a stop waits for the key service to delete a key.
const lastDeleteTime = 3 * time.Second

// deleteMasterKey asks until the key is deleted, and a last time when the broker stops: no later start knows of the key.
func (b *Broker) deleteMasterKey(service sealing.Service, vhost, by string) {
	ctx, cancel := context.WithCancel(context.WithoutCancel(b.running))
	defer cancel()
	defer context.AfterFunc(b.running, func() { time.AfterFunc(lastDeleteTime, cancel) })()
	log := b.config.Logger.With().Str("vhost", vhost).Str("key", by).Logger()
	for said := false; ; said = true {
		switch err := service.Delete(ctx, by); {
		case err == nil:
			return
		case b.running.Err() != nil:
			log.Error().Err(err).Msg("the broker stops, and the master key of a deleted vhost may still be there: delete it in the key service")
			return
		case !said:
			log.Error().Err(err).Msg("the master key of a deleted vhost is still there; that is tried again")
		}
		b.await(time.After(rewrapPause))
	}
}
