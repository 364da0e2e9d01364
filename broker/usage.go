package broker

import (
	"context"
	"maps"
	"sync"
	"time"

	"github.com/warrenmq/warren/broker/group"
	"github.com/warrenmq/warren/broker/management/cluster"
	"github.com/warrenmq/warren/broker/queue"
	"github.com/warrenmq/warren/broker/usage"
	"github.com/warrenmq/warren/store/format"
	"github.com/warrenmq/warren/store/oplog"
)

// accountant does this node's part of usage metering. It submits the node's own counts to a group, and moves the completed hours of the
// groups that this node leads into the metadata.
type accountant struct {
	*Broker
	tally  usage.Tally
	totals usage.Totals
	ledger *usage.Ledger

	mu      sync.Mutex // held during work; guards what follows
	looked  time.Time
	charges map[uint64]*charge // possibly not yet applied, by group
}

// Bounds of an accountant.
const (
	accountPause = 10 * time.Second // how much of its own counts a killed node may lose
	filingTime   = 5 * time.Second  // timeout for the metadata writes of all groups together
	// spanMax is the most time that is billed in one step. A node that was inactive for longer was frozen: its clients and groups have
	// moved to other nodes, and were counted there.
	spanMax = accountPause + filingTime
)

// account starts usage metering, if it is enabled.
func (b *Broker) account(ctx context.Context) (err error) {
	if !b.config.Usage.On {
		return nil
	}
	a := &accountant{Broker: b, looked: time.Now(), charges: map[uint64]*charge{}}
	a.tally.SpanMax = spanMax
	a.tally.Ready = func() bool { return b.config.Upgrade.Format() >= format.V3 }
	if a.ledger, err = usage.OpenLedger(ctx, b.config.Meta); err != nil {
		return err
	}
	a.ledger.CaughtUp = func(done func()) { done() }
	if c := b.config.Cluster; c != nil && c.CaughtUp != nil {
		a.ledger.CaughtUp = c.CaughtUp
	}
	b.accountant = a
	return nil
}

// usage returns the HTTP API's view of the usage.
func (b *Broker) usage() *cluster.Usage {
	if b.accountant == nil {
		return nil
	}
	return &cluster.Usage{
		Tally: &b.accountant.tally, Ledger: b.accountant.ledger, Groups: func() []uint64 { return b.groups.copies.Layout().IDs }, Now: b.config.Clock,
		Keep: b.config.Usage.Keep,
	}
}

// totals returns the usage totals for Prometheus.
func (b *Broker) totals() func(func(queue.Account, queue.Usage)) {
	if b.accountant == nil {
		return nil
	}
	return b.accountant.totals.Each
}

// run calls work periodically, until the broker stops.
func (a *accountant) run() {
	for next := time.Tick(accountPause); a.await(next); {
		a.work(a.running)
	}
}

// work does one round of metering.
func (a *accountant) work(ctx context.Context) {
	a.mu.Lock()
	defer a.mu.Unlock()
	now := time.Now()
	since := min(now.Sub(a.looked), spanMax)
	a.looked = now
	if !a.tally.Counts() {
		a.tally.Take(now) // discard: the time before metering starts is not billed
		return
	}
	a.totals.Keep(a.groups.links.Leading)
	a.totals.Prune(a.config.Clock(), a.knows)
	filing, cancel := context.WithTimeout(ctx, filingTime)
	defer cancel()
	for _, g := range a.groups.listLed() {
		hours := a.ask(ctx, g, since)
		if err := a.file(filing, g, hours); err != nil {
			a.config.Logger.Warn().Err(err).Uint64("group", g.ID).Msg("the usage of a past hour could not be filed, and stays in the log for now")
		}
	}
	a.bill(now)
}

// knows reports whether an account's user and vhost exist in the metadata. Some requests have no vhost.
func (a *accountant) knows(account queue.Account) bool {
	c := a.editor.Catalog()
	return c.User(account.User) != nil && (account.VHost == "" || c.VHost(account.VHost) != nil)
}

// ask collects the usage of a group that only this node knows, and returns the hours that are to be filed.
func (a *accountant) ask(ctx context.Context, g *group.Group, since time.Duration) []queue.HourUsage {
	hours, err := group.Asked(ctx, g, func(s *queue.Set) []queue.HourUsage {
		a.countStored(s, since)
		if g.ID >= transientBase {
			a.takeOver(s.TakeUsage())
			return nil
		}
		all, _ := s.Usage()
		a.totals.Look(g.ID, all)
		hours, due := s.ClosedUsage(a.config.Clock())
		if due {
			g.Tick() // an hour is closed by the first entry after it
		}
		return hours
	})
	if err != nil {
		return nil // the next round will retry
	}
	return hours
}

// countStored bills the bytes that a group's queues store to the users who declared them.
func (a *accountant) countStored(s *queue.Set, since time.Duration) {
	c, kept := a.editor.Catalog(), map[queue.Account]int64{}
	s.EachStored(func(id queue.ID, vhost string, _, bytes int64) {
		if q := c.QueueByID(uint64(id)); q != nil && bytes > 0 {
			kept[queue.Account{VHost: vhost, User: q.User}] += bytes
		}
	})
	for account, bytes := range kept {
		a.tally.Add(account, &queue.Usage{StoredByteSeconds: int64(float64(bytes) * since.Seconds())})
	}
}

// takeOver adds a transient group's usage to this node's counts.
func (a *accountant) takeOver(hours []queue.HourUsage) {
	for _, h := range hours {
		for i := range h.Accounts {
			a.tally.Add(h.Accounts[i].Account, &h.Accounts[i].Usage)
		}
	}
}

// file writes completed hours of a group to the metadata, and lets the group forget them. Expired hours are deleted.
func (a *accountant) file(ctx context.Context, g *group.Group, hours []queue.HourUsage) error {
	if len(hours) == 0 {
		return nil
	}
	filed := queue.Filed{}
	for i := range hours {
		revision, err := a.ledger.File(ctx, g.ID, &hours[i])
		if err != nil {
			return err
		}
		filed = queue.Filed{Hour: hours[i].Hour, Revision: max(filed.Revision, uint64(revision))}
	}
	if err := g.Propose(oplog.Batch{Data: queue.Encode(&filed)}); err != nil {
		return err
	}
	now := min(a.config.Clock(), (filed.Hour+1)*queue.HourMs) // this node's clock may be far ahead of the log
	return a.ledger.Drop(ctx, g.ID, (now-a.config.Usage.Keep.Milliseconds())/queue.HourMs)
}

// bill submits this node's counts to a group, as a session of its own, so that they are counted once even if the leader changes. A group
// that has not applied its last batch is skipped: it may lack a quorum for a long time.
func (a *accountant) bill(now time.Time) {
	maps.DeleteFunc(a.charges, func(_ uint64, c *charge) bool { return c.over() })
	list := a.tally.Take(now)
	if len(list) == 0 {
		return
	}
	ids := a.groups.copies.Layout().IDs
	for i := range ids {
		id := ids[(a.config.Node+uint64(i))%uint64(len(ids))]
		if a.charges[id] != nil {
			continue
		}
		if c := a.newCharge(id, list); c != nil {
			a.charges[id] = c
			return
		}
	}
	for i := range list { // no group accepted it: keep it for the next round
		a.tally.Add(list[i].Account, &list[i].Usage)
	}
}

// finish submits the usage of the last connections.
func (a *accountant) finish() {
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	a.work(ctx)
	a.mu.Lock()
	defer a.mu.Unlock()
	for _, c := range a.charges {
		select {
		case <-c.applied:
			c.over()
		case <-ctx.Done():
		}
	}
}
