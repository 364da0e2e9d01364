package queue

import (
	"cmp"
	"slices"

	"github.com/warrenmq/warren/broker/message"
	"github.com/warrenmq/warren/broker/queue/runs"
)

// The machine counts, per hour, what users publish to vhosts and what is delivered to them. Counting here means that anything resent counts
// only once, even after a leader change. From format.V3 on, and only while enabled by Meter.

// Account is what usage is attributed to: a user in a vhost.
type Account struct {
	VHost string `json:"vhost"`
	User  string `json:"user"`
}

// Usage is what an account has used. The bytes of a message are those of its record without the fixed header: body, properties and names.
type Usage struct {
	Published         int64 `json:"published,omitempty"` // messages
	PublishedBytes    int64 `json:"published_bytes,omitempty"`
	Delivered         int64 `json:"delivered,omitempty"`
	DeliveredBytes    int64 `json:"delivered_bytes,omitempty"`
	StoredByteSeconds int64 `json:"stored_byte_seconds,omitempty"`
	ConnectionMs      int64 `json:"connection_ms,omitempty"`
	Requests          int64 `json:"requests,omitempty"`
}

// numbers returns the fields in encoding order. New ones go last.
func (u *Usage) numbers() [7]*int64 {
	return [...]*int64{&u.Published, &u.PublishedBytes, &u.Delivered, &u.DeliveredBytes, &u.StoredByteSeconds, &u.ConnectionMs, &u.Requests}
}

// Add adds more to u.
func (u *Usage) Add(more *Usage) {
	sum := u.numbers()
	for i, n := range more.numbers() {
		*sum[i] += *n
	}
}

// Since returns the increase of each counter over before, 0 for those that have not risen.
func (u *Usage) Since(before *Usage) (more Usage) {
	to, was := more.numbers(), before.numbers()
	for i, n := range u.numbers() {
		*to[i] = max(*n-*was[i], 0)
	}
	return more
}

// AccountUsage is what one account has used.
type AccountUsage struct {
	Account
	Usage
}

// ByAccount orders by vhost and user.
func ByAccount(a, b AccountUsage) int {
	return cmp.Or(cmp.Compare(a.VHost, b.VHost), cmp.Compare(a.User, b.User))
}

// HourUsage is what was used in an hour of the log's time, by vhost and user. Hours are counted since the epoch.
type HourUsage struct {
	Hour     int64          `json:"hour"`
	Accounts []AccountUsage `json:"accounts"`
}

// HourMs is an hour of the log's time.
const HourMs = 3600 * 1000

// meter counts usage. Its zero value is switched off.
type meter struct {
	on     bool
	ends   int64 // log time at which the open hour ends
	open   map[Account]*Usage
	closed []HourUsage // not filed yet; their contents are immutable
	filed  uint64      // the metadata revision that contains all hours filed from here
}

// payer is the account of a session, with a cached pointer to its usage in the open hour.
type payer struct {
	account Account
	ends    int64  // end of the hour that usage belongs to
	usage   *Usage // nil: not looked up yet
}

// turn closes the hour once the log's time is beyond it.
func (m *meter) turn(now int64) {
	if now < m.ends {
		return
	}
	if len(m.open) > 0 {
		m.closed = append(m.closed, m.now())
	}
	m.ends, m.open = (now/HourMs+1)*HourMs, map[Account]*Usage{}
}

// now returns a copy of the open hour.
func (m *meter) now() HourUsage {
	h := HourUsage{Hour: m.ends/HourMs - 1, Accounts: make([]AccountUsage, 0, len(m.open))}
	for account, usage := range m.open {
		h.Accounts = append(h.Accounts, AccountUsage{account, *usage})
	}
	slices.SortFunc(h.Accounts, ByAccount)
	return h
}

// of returns an account's usage in the open hour, and creates it if necessary.
func (m *meter) of(account Account) *Usage {
	usage := m.open[account]
	if usage == nil {
		usage = &Usage{}
		m.open[account] = usage
	}
	return usage
}

// usageOf returns the counters for a session's usage; nil: it is not counted.
func (s *Set) usageOf(ses *session) *Usage {
	if ses == nil || ses.payer == nil {
		return nil
	}
	p := ses.payer
	if p.usage == nil || p.ends != s.meter.ends {
		p.usage, p.ends = s.meter.of(p.account), s.meter.ends
	}
	return p.usage
}

// countPublished counts messages that are about to be put into their queues, unless another group does, or all queues have them already.
func (s *Set) countPublished(p *publish, h *message.Head, r *runs.Run) {
	if !s.meter.on || p.elsewhere || p.waited != nil || s.knownAlready(p, h) {
		return
	}
	if usage := s.usageOf(s.known(s.from)); usage != nil {
		usage.Published += int64(r.Count)
		usage.PublishedBytes += octets(r)
	}
}

// knownAlready reports whether a numbered message is a duplicate in all its queues.
func (s *Set) knownAlready(p *publish, h *message.Head) bool {
	if h.Flags&message.FlagProducer == 0 {
		return false
	}
	for i := range len(p.targets) / 8 {
		if q := s.queues[p.target(i)]; q == nil || !q.deleted && !q.isRepeat(h) {
			return false
		}
	}
	return true
}

// countDelivered counts messages delivered to a consumer. times is 1, or -1 to undo the count for those that never left the session.
func (s *Set) countDelivered(c *consumer, r *runs.Run, times int64) {
	if !s.meter.on {
		return
	}
	if usage := s.usageOf(c.session); usage != nil {
		usage.Delivered += times * int64(r.Count)
		usage.DeliveredBytes += times * octets(r)
	}
}

// octets is what the messages of a run count for in Usage.
func octets(r *runs.Run) int64 {
	return int64(r.Count) * (int64(r.Stride) - runs.RecordGap - message.FixedSize)
}

// Usage returns the hours that are not filed yet, the open one last, and the metadata revision that contains the earlier ones.
func (s *Set) Usage() (hours []HourUsage, filed uint64) {
	hours = slices.Clone(s.meter.closed)
	if len(s.meter.open) > 0 {
		hours = append(hours, s.meter.now())
	}
	return hours, s.meter.filed
}

// ClosedUsage returns the hours that are ready to be filed. due reports whether the open hour would close too if the log reached the time now.
func (s *Set) ClosedUsage(now int64) (hours []HourUsage, due bool) {
	return slices.Clone(s.meter.closed), s.meter.on && len(s.meter.open) > 0 && now >= s.meter.ends
}

// TakeUsage returns all usage and resets the counters. It is for a group whose log is never replayed.
func (s *Set) TakeUsage() (hours []HourUsage) {
	hours, _ = s.Usage()
	s.meter.closed, s.meter.open = nil, map[Account]*Usage{}
	for _, ses := range s.sessions {
		if ses.payer != nil {
			ses.payer.usage = nil
		}
	}
	return hours
}

// Entry is the index of the last applied entry. If two members both believe that they lead, the one with the higher index is more up to date.
func (s *Set) Entry() uint64 { return s.index }

// Meters reports whether usage is being counted.
func (s *Set) Meters() bool { return s.meter.on }
