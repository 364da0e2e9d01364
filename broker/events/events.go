// Package events publishes the broker's own reports to exchanges: events to amq.rabbitmq.event, log lines to amq.rabbitmq.log, and every
// message of a traced vhost to its amq.rabbitmq.trace.
//
//  1. Other packages call Tell or Done for events, Run for log lines, and Published or Delivered for traces. No message is built while the
//     exchange has no bindings.
//  2. One goroutine publishes the announcements in order, as the broker itself.
//
// Tell, Done and Run never block: on overload announcements are dropped, and their number is logged. The events of one change are queued as
// a unit, however many they are. Tracing blocks, because the firehose must not omit anything.
package events

import (
	"context"
	"slices"
	"sync/atomic"
	"time"

	"github.com/rs/zerolog"
	"golang.org/x/sync/semaphore"

	"github.com/warrenmq/warren/broker/auth"
	"github.com/warrenmq/warren/broker/dispatch"
	"github.com/warrenmq/warren/broker/group"
	"github.com/warrenmq/warren/broker/message"
	"github.com/warrenmq/warren/broker/queue"
	"github.com/warrenmq/warren/broker/sealing"
	"github.com/warrenmq/warren/broker/topology"
	"github.com/warrenmq/warren/protocol"
)

// Names of the exchanges. The event and log exchanges exist in one vhost each, the trace exchange in every vhost.
const (
	eventExchange = "amq.rabbitmq.event"
	logExchange   = "amq.rabbitmq.log"
	traceExchange = "amq.rabbitmq.trace"
)

// VHosts are where the exchanges for events and for the log are.
type VHosts struct{ Events, Log string }

// Exchanges returns the names of these two exchanges by vhost. They must be created there.
func (v VHosts) Exchanges() map[string][]string {
	names := map[string][]string{v.Events: {eventExchange}}
	names[v.Log] = append(names[v.Log], logExchange)
	return names
}

// Env is what an Announcer needs.
type Env struct {
	Node    uint64
	Session uint64 // a session number reserved for the Announcer
	Name    string // of the node, as clients see it
	VHosts  VHosts
	Catalog func() *topology.Catalog
	Groups  dispatch.Groups
	Inboxes *group.Inboxes
	Renew   func(queue.SessionKey) // restarts a session in the groups that have forgotten it
	Clock   func() int64           // milliseconds since the epoch
	Keys    *sealing.Keys          // of encrypted vhosts; nil: there are none
	Old     func() bool            // see dispatch.Publisher.Old
	Logger  zerolog.Logger
	// HideValues leaves the values of runtime parameters out of events.
	HideValues bool
	// Ready is closed when the groups have started; nil: they have. An earlier message would make a group count its downtime against all timers.
	Ready <-chan struct{}
}

// Announcer publishes the broker's events, log lines and traces. A nil Announcer does nothing.
type Announcer struct {
	Env
	door    *dispatch.Door
	pending chan announcement
	room    *semaphore.Weighted // bounds the bytes of pending announcements
	dropped atomic.Int64
	ctx     context.Context
	stop    context.CancelFunc
	done    chan struct{}

	publishers map[string]*dispatch.Publisher // by vhost; owner: run, also of the next field
	seen       *topology.Catalog              // publishers use this Catalog or a newer one
	pairs      *sealing.Pairs
}

// announcement is one message, or a change.
type announcement struct {
	vhost, exchange, key string
	props                protocol.Properties
	body                 []byte
	change               *change
	revision             int64 // of a trace: see Passing
}

// change holds the events of one metadata change. Their messages are built when it is dequeued.
type change struct {
	by     string
	atMs   int64
	events []topology.Event
}

// Limits on the number and bytes of pending announcements.
const (
	waitingMax = 4096
	octetsMax  = 8 << 20
	// A change is charged eventOctets per event, and at most changeOctetsMax, so that the largest leave space for others.
	eventOctets     = 256
	changeOctetsMax = octetsMax / 8
)

// size returns the bytes charged for an announcement. One larger than octetsMax takes the whole budget.
func (a *announcement) size() int64 {
	if a.change != nil {
		return int64(min(len(a.change.events)*eventOctets, changeOctetsMax))
	}
	return int64(min(len(a.key)+len(a.props)+len(a.body), octetsMax))
}

// New starts an Announcer.
func New(env Env) *Announcer {
	a := &Announcer{
		Env: env, pending: make(chan announcement, waitingMax), room: semaphore.NewWeighted(octetsMax), done: make(chan struct{}), publishers: map[string]*dispatch.Publisher{}, pairs: env.Keys.Pairs(),
	}
	key := queue.SessionKey{Node: env.Node, Session: env.Session}
	a.door = dispatch.NewDoor(key, env.Groups)
	a.ctx, a.stop = context.WithCancel(context.Background())
	env.Inboxes.AddFor(key, a)
	go a.run()
	return a
}

// Close stops the Announcer. Pending announcements are lost.
func (a *Announcer) Close() {
	if a == nil {
		return
	}
	a.stop()
	a.door.Close()
	<-a.done
}

// Post implements group.Inbox.
func (a *Announcer) Post(events []group.Event) {
	for i := range events {
		switch events[i].Kind {
		case queue.Applied:
			a.door.Answered(events[i].Group, events[i].Number)
		case queue.DontWait:
			a.door.LetGo(events[i].Group)
		case queue.Forgotten:
			a.Renew(a.door.Key())
		}
	}
}

// Room implements group.Inbox: nothing is delivered to an Announcer.
func (a *Announcer) Room(queue.SessionKey, group.Waker) bool { return true }

// hasBindings reports whether an exchange exists and has outgoing bindings.
func (a *Announcer) hasBindings(vhost, exchange string) bool {
	x := a.Catalog().VHost(vhost).Exchange(exchange)
	return x != nil && !x.Unbound()
}

// Tell publishes an event if the event exchange has bindings. fields builds its headers.
func (a *Announcer) Tell(name, user string, fields func() protocol.Table) {
	if a == nil || !a.hasBindings(a.VHosts.Events, eventExchange) {
		return
	}
	a.offer(a.event(name, user, a.Clock(), fields()))
}

// event builds the message for an event.
func (a *Announcer) event(name, user string, now int64, headers protocol.Table) announcement {
	if _, named := headers.Get(topology.ActorField); user != "" && !named {
		headers = append(headers, protocol.Field{Key: topology.ActorField, Value: user})
	}
	headers = append(headers, protocol.Field{Key: "timestamp_in_ms", Value: now})
	list := protocol.PropertyList{
		Present: protocol.FlagHeaders | protocol.FlagDeliveryMode | protocol.FlagTimestamp, Headers: fitted(headers), DeliveryMode: 2,
		Timestamp: uint64(now / 1000),
	}
	return announcement{vhost: a.VHosts.Events, exchange: eventExchange, key: name, props: list.Append(nil)}
}

// Done publishes the events of a metadata change.
func (a *Announcer) Done(by string, done func() []topology.Event) {
	if a == nil || !a.hasBindings(a.VHosts.Events, eventExchange) {
		return
	}
	if events := done(); len(events) > 0 {
		a.offer(announcement{change: &change{by, a.Clock(), events}})
	}
}

// Run implements zerolog.Hook: it publishes log lines to the log exchange.
func (a *Announcer) Run(e *zerolog.Event, level zerolog.Level, text string) {
	key, known := levels[level]
	if a == nil || !known || !a.hasBindings(a.VHosts.Log, logExchange) {
		return
	}
	now := time.UnixMilli(a.Clock())
	line := now.Format("2006-01-02 15:04:05.000000-07:00") + " [" + key + "] " + text + fieldsOf(e)
	list := protocol.PropertyList{
		Present:     protocol.FlagContentType | protocol.FlagTimestamp | protocol.FlagHeaders,
		ContentType: "text/plain", Timestamp: uint64(now.Unix()), Headers: protocol.Table{{Key: "node", Value: a.Name}}.Raw(),
	}
	a.offer(announcement{vhost: a.VHosts.Log, exchange: logExchange, key: key, props: list.Append(nil), body: []byte(line)})
}

// levels are RabbitMQ's names.
var levels = map[zerolog.Level]string{
	zerolog.DebugLevel: "debug", zerolog.InfoLevel: "info", zerolog.WarnLevel: "warning", zerolog.ErrorLevel: "error",
	zerolog.FatalLevel: "critical", zerolog.PanicLevel: "critical",
}

// offer enqueues an announcement, or drops it if the queue is full.
func (a *Announcer) offer(one announcement) {
	if !a.room.TryAcquire(one.size()) {
		a.dropped.Add(1)
		return
	}
	select {
	case a.pending <- one:
	default:
		a.room.Release(one.size())
		a.dropped.Add(1)
	}
}

func (a *Announcer) run() {
	defer close(a.done)
	if a.Ready != nil {
		select {
		case <-a.Ready:
		case <-a.ctx.Done():
			return
		}
	}
	for {
		select {
		case one := <-a.pending:
			taken := one.size()
			a.publish(&one)
			for n := len(a.pending); n > 0; n-- {
				one = <-a.pending
				taken += one.size()
				a.publish(&one)
			}
			a.flush()
			if n := a.dropped.Swap(0); n > 0 {
				a.Logger.Warn().Int64("announcements", n).Msg("too many events: some were dropped")
			}
			a.room.Release(taken)
		case <-a.ctx.Done():
			return
		}
	}
}

// flush submits the published messages and waits for the groups.
func (a *Announcer) flush() {
	if err := a.door.Flush(); err != nil {
		a.Logger.Error().Err(err).Msg("an announcement was not taken")
	}
	a.door.Wait()
}

// publishChange publishes the events of a change, waitingMax of them at a time.
func (a *Announcer) publishChange(c *change) {
	for i, e := range c.events {
		if a.ctx.Err() != nil {
			return
		}
		if _, classic := e.Fields.Get("owner_pid"); classic && e.Name == "queue.created" {
			e.Fields = append(e.Fields, protocol.Field{Key: "leader", Value: a.Name}, protocol.Field{Key: "members", Value: protocol.Array{a.Name}})
		}
		if a.HideValues && e.Name == "parameter.set" {
			e.Fields = slices.DeleteFunc(e.Fields, func(f protocol.Field) bool { return f.Key == "value" })
		}
		if e.Name == "vhost.down" {
			e.Fields = append(e.Fields, protocol.Field{Key: "node", Value: a.Name})
		}
		one := a.event(e.Name, c.by, c.atMs, e.Fields)
		a.publish(&one)
		if (i+1)%waitingMax == 0 {
			a.flush()
		}
	}
}

// publisher returns the Publisher for a vhost. Each retains the Catalog that it last routed by, so all are dropped when the Catalog
// changes: their vhosts may be gone or not traced any more.
func (a *Announcer) publisher(vhost string) *dispatch.Publisher {
	if c := a.Catalog(); c != a.seen {
		a.seen = c
		clear(a.publishers)
	}
	p := a.publishers[vhost]
	if p == nil {
		p = dispatch.NewPublisher(a.door, auth.System, vhost, a.Catalog)
		p.Own, p.Old = true, a.Old
		a.publishers[vhost] = p
	}
	return p
}

func (a *Announcer) publish(one *announcement) {
	if one.change != nil {
		a.publishChange(one.change)
		return
	}
	p := a.publisher(one.vhost)
	if _, refusal := p.Exchange([]byte(one.exchange)); refusal != nil || p.VHost().NewerThan(one.revision) {
		return // the vhost is gone
	}
	m := message.Message{
		Priority: message.NoPriority,
		Exchange: []byte(one.exchange), RoutingKey: []byte(one.key), Props: one.props, Body: one.body,
	}
	if mode, _ := one.props.DeliveryMode(); mode == 2 {
		m.Flags |= message.FlagPersistent
	}
	route, refusal := p.Route(m.RoutingKey, nil, one.props, 0)
	if refusal != nil || route.Empty() {
		return
	}
	keys, err := a.pairs.Of(p.VHost())
	if err != nil {
		a.Logger.Error().Err(err).Str("exchange", one.exchange).Msg("an announcement cannot be sealed")
		return
	}
	m.Sealer = keys.Sealer
	if err := p.Publish(0, 0, route, &m); err != nil {
		a.Logger.Error().Err(err).Str("exchange", one.exchange).Msg("an announcement was not taken")
	}
}
