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

// accountant keeps this node's part of the bill: it hands what the node alone has counted to a group, and puts the hours that are over of
// the groups that are led here into the metadata.
type accountant struct {
	*Broker
	tally  usage.Tally
	totals usage.Totals
	ledger *usage.Ledger

	mu      sync.Mutex // held while it works; guards what follows
	looked  time.Time
	charges map[uint64]*charge // that may not be applied yet, by group
}

// Bounds of an accountant.
const (
	accountPause = 10 * time.Second // how much a node that is killed may lose of what it alone knows
	filingTime   = 5 * time.Second  // how long the metadata may take, for all groups together
	// spanMax is the most time that is counted at once. A node that was silent for longer stood still: its clients and its groups have
	// gone to other nodes, and were counted there.
	spanMax = accountPause + filingTime
)

// account begins to count what users use, if that is wanted.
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

// usage is the bill as the API sees it.
func (b *Broker) usage() *cluster.Usage {
	if b.accountant == nil {
		return nil
	}
	return &cluster.Usage{
		Tally: &b.accountant.tally, Ledger: b.accountant.ledger, Groups: func() []uint64 { return b.groups.copies.Layout().IDs }, Now: b.config.Clock,
		Keep: b.config.Usage.Keep,
	}
}

// totals is what Prometheus gets of it.
func (b *Broker) totals() func(func(queue.Account, queue.Usage)) {
	if b.accountant == nil {
		return nil
	}
	return b.accountant.totals.Each
}

// run works from time to time, until the broker ends.
func (a *accountant) run() {
	for next := time.Tick(accountPause); a.await(next); {
		a.work(a.running)
	}
}

// work does what there is to do.
func (a *accountant) work(ctx context.Context) {
	a.mu.Lock()
	defer a.mu.Unlock()
	now := time.Now()
	since := min(now.Sub(a.looked), spanMax)
	a.looked = now
	if !a.tally.Counts() {
		a.tally.Take(now) // nobody pays for the time before
		return
	}
	a.totals.Keep(a.groups.links.Leading)
	a.totals.Prune(a.config.Clock(), a.knows)
	filing, cancel := context.WithTimeout(ctx, filingTime)
	defer cancel()
	for _, g := range a.groups.list() {
		hours := a.ask(ctx, g, since)
		if err := a.file(filing, g, hours); err != nil {
			a.config.Logger.Warn().Err(err).Uint64("group", g.ID).Msg("what was used in an hour that is over stays in the log for now")
		}
	}
	a.bill(now)
}

// knows reports whether the metadata have an account's user and vhost. Some requests are of no vhost.
func (a *accountant) knows(account queue.Account) bool {
	c := a.editor.Catalog()
	return c.User(account.User) != nil && (account.VHost == "" || c.VHost(account.VHost) != nil)
}

// ask takes from a group what only this node knows of it, and gives the hours that are to be filed.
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
			g.Tick() // an hour ends with the first entry behind it
		}
		return hours
	})
	if err != nil {
		return nil // the next time will do
	}
	return hours
}

// countStored counts what the queues of a group keep, for who has declared them.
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

// takeOver counts here what a group has counted that does not outlast this node.
func (a *accountant) takeOver(hours []queue.HourUsage) {
	for _, h := range hours {
		for i := range h.Accounts {
			a.tally.Add(h.Accounts[i].Account, &h.Accounts[i].Usage)
		}
	}
}

// file puts hours of a group into the metadata, and lets the group forget them. What is too old goes.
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
	return a.ledger.Drop(ctx, g.ID, (a.config.Clock()-a.config.Usage.Keep.Milliseconds())/queue.HourMs)
}

// bill hands what was counted here to a group, as a session of its own, so that it counts once whoever leads. A group that has not applied
// its last batch is passed over: it may have no quorum for long.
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
	for i := range list { // nobody takes it: it is tried again
		a.tally.Add(list[i].Account, &list[i].Usage)
	}
}

// finish hands over what the last connections have used.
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
