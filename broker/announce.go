package broker

import (
	"cmp"
	"context"
	"sync/atomic"

	"github.com/rs/zerolog"

	"github.com/warrenmq/warren/broker/events"
	"github.com/warrenmq/warren/broker/group"
	"github.com/warrenmq/warren/broker/limits"
	"github.com/warrenmq/warren/broker/queue"
	"github.com/warrenmq/warren/broker/topology"
	"github.com/warrenmq/warren/protocol"
)

// lateAnnouncer lets loggers, which are created first, reach the Announcer once it exists.
type lateAnnouncer struct {
	announcer atomic.Pointer[events.Announcer]
}

// Run implements zerolog.Hook.
func (v *lateAnnouncer) Run(e *zerolog.Event, level zerolog.Level, text string) {
	v.announcer.Load().Run(e, level, text)
}

// hook also publishes the log to the log exchange.
func (b *Broker) hook() {
	c := &b.config
	b.ownLogger = *c.Logger
	hooked := c.Logger.Hook(&b.announcer)
	c.Logger = &hooked
	if area := c.Area; area != nil {
		c.Area = func(name string) zerolog.Logger { return area(name).Hook(&b.announcer) }
	}
}

// announce starts the Announcer, which publishes broker events to exchanges.
func (b *Broker) announce(inboxes *group.Inboxes, session uint64) *events.Announcer {
	c := &b.config
	a := events.New(events.Env{
		Node: c.Node, Session: session, Name: c.NodeName, VHosts: c.announcedIn(), Catalog: b.editor.Catalog, Groups: &b.groups, Old: c.old,
		Inboxes: inboxes, Clock: c.systemTime, Keys: b.keys, Logger: b.ownLogger, Ready: b.groups.complete, HideValues: c.HideParameterValues,
		Renew: func(key queue.SessionKey) { b.groups.links.Renew(key) }, // the links are created later
	})
	b.announcer.announcer.Store(a)
	b.editor.Changed = a.Done
	return a
}

// announcedIn returns the vhosts of the exchanges for events and for the log.
func (c *Config) announcedIn() events.VHosts {
	return events.VHosts{Events: cmp.Or(c.EventVHost, c.Defaults.VHost), Log: c.Defaults.VHost}
}

// makeEventVHost creates Config.EventVHost if it is missing. The broker can do without it. Definitions come first: they may say how it is made.
func (b *Broker) makeEventVHost(ctx context.Context) {
	name := b.config.EventVHost
	if name == "" || b.editor.Catalog().VHost(name) != nil {
		return
	}
	if _, err := b.editor.PutVHost(ctx, name, func(*topology.VHostRecord) {}); err != nil {
		b.config.Logger.Warn().Err(err).Str("vhost", name).Msg("the vhost for events cannot be made: there are no events until it exists")
	}
}

// tellAlarm announces that an alarm was raised or cleared.
func (b *Broker) tellAlarm(alarm limits.Kind, set bool) {
	if b.peers != nil {
		b.peers.TellAlarms()
	}
	name := "alarm.cleared"
	if set {
		name = "alarm.set"
	}
	b.tell(name, protocol.Table{
		{Key: "source", Value: alarm.String()}, {Key: "node", Value: b.config.NodeName},
		{Key: "alarm", Value: alarm.String()}, // the first release's name for source
	})
}

// announcingDrain returns drain with the events of maintenance mode.
func (b *Broker) announcingDrain(drain func(context.Context, bool) error) func(context.Context, bool) error {
	return func(ctx context.Context, on bool) error {
		if err := drain(ctx, on); err != nil {
			return err
		}
		node := protocol.Field{Key: "node", Value: b.config.NodeName}
		if !on {
			b.tell("maintenance.revived", protocol.Table{node})
			return nil
		}
		for _, name := range []string{"maintenance.connections.closed", "maintenance.draining"} {
			b.tell(name, protocol.Table{node, {Key: "reason", Value: "node is being put into maintenance"}})
		}
		return nil
	}
}

// TellMember announces that another node has joined the cluster, or has been forgotten. As in RabbitMQ, each running node does so.
func (b *Broker) TellMember(node string, joined bool) {
	name := "node.deleted"
	if joined {
		name = "node.added"
	}
	b.tell(name, protocol.Table{{Key: "node", Value: node}})
}

// tell publishes an event about this node, or its cluster.
func (b *Broker) tell(name string, fields protocol.Table) {
	b.announcer.announcer.Load().Tell(name, "", func() protocol.Table { return fields })
}
