package session

import (
	"cmp"
	"crypto/tls"
	"maps"
	"net"
	"slices"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/warrenmq/warren/broker/routing"
	"github.com/warrenmq/warren/broker/stats"
	"github.com/warrenmq/warren/protocol"
)

// traffic is a connection that counts its bytes.
type traffic struct {
	net.Conn
	in, out       atomic.Uint64 // bytes
	reads, writes atomic.Uint64
	writing       atomic.Bool
}

// Read implements net.Conn.
func (t *traffic) Read(b []byte) (int, error) {
	n, err := t.Conn.Read(b)
	t.in.Add(uint64(n))
	t.reads.Add(1)
	return n, err
}

// Write implements net.Conn.
func (t *traffic) Write(b []byte) (int, error) {
	t.writing.Store(true)
	n, err := t.Conn.Write(b)
	t.wrote(int64(n))
	return n, err
}

func (t *traffic) wrote(bytes int64) {
	t.out.Add(uint64(bytes))
	t.writes.Add(1)
	t.writing.Store(false)
}

// gathers reports whether the connection supports vectored writes.
func (t *traffic) gathers() bool {
	_, plain := t.Conn.(syscall.Conn) // the socket itself, not TLS or a proxy's header above it
	return plain
}

// partsMax is the number of parts in one write: about eight frames. A slow client's progress on a long body is only visible between writes.
const partsMax = 17

// writeAll writes several parts.
func (t *traffic) writeAll(parts net.Buffers) error {
	for some := range slices.Chunk(parts, partsMax) {
		t.writing.Store(true)
		n, err := some.WriteTo(t.Conn)
		if t.wrote(n); err != nil {
			return err
		}
	}
	return nil
}

// tally holds the channel statistics that other goroutines may read. Each half adds its counts at the end of a round.
type tally struct {
	stats.Shared
	id                     uint64 // see ChannelInfo.ID
	confirm, transactional atomic.Bool
	prefetch, global       atomic.Uint32
	numbered, answered     atomic.Uint64 // messages that need a confirm, and those answered
	unacked, consumers     atomic.Int64
	uncommitted            atomic.Int64 // acknowledgements
	pending                atomic.Int64 // messages that wait for a commit
}

// openTally registers the tally of a new channel.
func (s *Session) openTally(number uint16) *tally {
	t := &tally{id: s.env.Registry.Board.Churn.ChannelsCreated.Add(1)}
	s.mu.Lock()
	s.tallies[number] = t
	s.mu.Unlock()
	return t
}

func (s *Session) closeTally(number uint16, t *tally) {
	s.mu.Lock()
	if s.tallies[number] == t {
		delete(s.tallies, number)
	}
	s.mu.Unlock()
	s.env.Registry.Board.Churn.ChannelsClosed.Add(1)
}

// closeTallies drops the channel tallies of an ended connection, and adds its bytes to the vhost's totals.
func (s *Session) closeTallies() {
	s.mu.Lock()
	open := slices.Collect(maps.Keys(s.tallies))
	clear(s.tallies)
	s.mu.Unlock()
	for _, number := range open {
		s.tellChannel("channel.closed", number)
	}
	s.env.Registry.Board.Churn.ChannelsClosed.Add(uint64(len(open)))
	if s.totals != nil && !s.local {
		s.totals.Add(&stats.Counts{stats.OctetsIn: s.conn.in.Load(), stats.OctetsOut: s.conn.out.Load()})
	}
}

// count counts a message that a channel has published. For a direct reply, route is replied.
func (r *reader) count(c *channel, route *routing.Route) {
	r.mark(c)
	r.sizes.Note(len(c.content.body))
	if c.tx != nil {
		c.tx.count(c, route)
		return
	}
	c.counts[stats.Publish]++
	if route.Unroutable {
		kind := c.unroutableKind()
		c.counts[kind]++
		r.countLost(c.content.Exchange, kind)
	}
	r.publisher.Count(route)
}

// mark records that a channel's tally needs updating.
func (r *reader) mark(c *channel) {
	if !c.counted {
		c.counted = true
		r.counted = append(r.counted, c)
	}
}

// unroutableKind returns the counter for the channel's current message if it has no route.
func (c *channel) unroutableKind() stats.Kind {
	if c.content.Mandatory {
		return stats.ReturnUnroutable
	}
	return stats.DropUnroutable
}

// count counts the channel's current message for the commit.
func (t *transaction) count(c *channel, route *routing.Route) {
	counts := t.counts[string(c.content.Exchange)]
	if counts == nil {
		counts = &stats.Counts{}
		t.counts[string(c.content.Exchange)] = counts
	}
	counts[stats.PublishIn]++
	counts[stats.PublishOut] += route.Copies()
	if route.Unroutable {
		counts[c.unroutableKind()]++
	}
}

// countCommitted counts the messages of a transaction, for their channel and their exchanges.
func (r *reader) countCommitted(c *channel, t *transaction) {
	r.mark(c)
	board := r.env.Registry.Board
	for exchange, counts := range t.counts {
		board.Exchange(r.vhost, exchange).Add(counts)
		board.Flow.Routed.Add(counts[stats.PublishOut])
		c.counts[stats.Publish] += counts[stats.PublishIn]
		c.counts[stats.ReturnUnroutable] += counts[stats.ReturnUnroutable]
		c.counts[stats.DropUnroutable] += counts[stats.DropUnroutable]
	}
}

// replied is the route by which a direct reply is counted: as routed, though to no queue.
var replied = &routing.Route{}

// unroutableCounts counts consecutive unroutable messages of one exchange within a burst.
type unroutableCounts struct {
	exchange          string
	returned, dropped uint64
}

// countLost counts a message that an exchange could not route.
func (r *reader) countLost(exchange []byte, kind stats.Kind) {
	if r.lost.exchange != string(exchange) {
		r.flushLost()
		r.lost.exchange = string(exchange)
	}
	if kind == stats.ReturnUnroutable {
		r.lost.returned++
	} else {
		r.lost.dropped++
	}
}

func (r *reader) flushLost() {
	if l := &r.lost; l.returned+l.dropped > 0 {
		r.env.Registry.Board.Exchange(r.vhost, l.exchange).Add(&stats.Counts{stats.ReturnUnroutable: l.returned, stats.DropUnroutable: l.dropped})
		l.returned, l.dropped = 0, 0
	}
}

// flushCounts adds this burst's counts to the shared statistics.
func (r *reader) flushCounts() {
	for _, c := range r.counted {
		c.counted = false
		c.tally.Add(&c.counts)
		r.totals.Add(&c.counts)
		if c.confirm {
			r.quickAcks.answered = true
			r.env.Registry.Board.Flow.WantConfirm.Add(c.counts[stats.Publish])
			c.tally.numbered.Store(c.next - c.base - 1)
		}
		if c.tx != nil {
			c.tally.pending.Store(c.tx.messages)
		}
		c.counts = stats.Counts{}
	}
	if len(r.counted) > 0 {
		r.publisher.FlushCounts()
		r.flushLost()
		r.env.Registry.Board.Flow.Sizes.Take(&r.sizes)
	}
	clear(r.counted)
	r.counted = r.counted[:0]
}

// count counts n messages of a channel.
func (w *writer) count(o *writerChannel, kind stats.Kind, n int) {
	w.mark(o)
	o.counts[kind] += uint64(n)
}

// countOf counts n messages of a consumer, for its channel and its queue type.
func (w *writer) countOf(c *consumer, kind stats.Kind, n int) {
	w.count(c.onChannel, kind, n)
	w.byType[c.queueType][kind] += uint64(n)
	w.typed |= 1 << c.queueType
}

// mark records that a channel's tally needs updating.
func (w *writer) mark(o *writerChannel) {
	if !o.counted {
		o.counted = true
		w.counted = append(w.counted, o)
	}
}

// flushCounts adds this round's counts to the shared statistics.
func (w *writer) flushCounts() {
	for _, o := range w.counted {
		o.counted = false
		t := o.channel.tally
		t.Add(&o.counts)
		w.totals.Add(&o.counts)
		t.answered.Add(o.counts[stats.Confirm] + o.nacked)
		o.counts, o.nacked = stats.Counts{}, 0
		unacked := o.unacked.Len()
		if o.tx != nil {
			unacked = max(unacked-o.tx.shown.settled, 0)
			t.uncommitted.Store(int64(o.tx.shown.acked))
		}
		t.unacked.Store(int64(unacked))
		t.consumers.Store(int64(len(o.consumers)))
	}
	clear(w.counted)
	w.counted = w.counted[:0]
	for t := range stats.QueueTypes {
		if w.typed&(1<<t) != 0 {
			w.env.Registry.Board.Flow.ByType[t].Add(&w.byType[t])
			w.byType[t] = stats.Counts{}
		}
	}
	w.typed = 0
}

// handedOver returns the counter for deliveries to this consumer.
func (c *consumer) handedOver() stats.Kind {
	switch {
	case c.getter && c.noAck:
		return stats.GetNoAck
	case c.getter:
		return stats.Get
	case c.noAck:
		return stats.DeliverNoAck
	}
	return stats.Deliver
}

// Info describes a connection.
type Info struct {
	ID                    uint64 // by which consumers and exclusive queues refer to it
	Name                  string // its remote and local address
	User, VHost           string
	Mechanism             string // SASL mechanism of the login
	Client                protocol.RawTable
	Local, Peer           net.Addr
	TLS                   *tls.ConnectionState // nil without TLS
	FrameMax              uint32
	ChannelMax            uint16
	Heartbeat             time.Duration
	ConnectedAt           time.Time
	Blocked, Closing      bool
	Channels              int
	OctetsIn, OctetsOut   uint64
	PacketsIn, PacketsOut uint64
}

// Info describes an open connection, one that Registry.Each visits.
func (s *Session) Info() Info {
	local, peer := s.conn.LocalAddr(), s.conn.RemoteAddr()
	i := Info{
		ID: s.id, Name: s.Name(), User: s.principal.Name(), VHost: s.entered,
		Mechanism: s.mechanism, Client: s.client.table, Local: local, Peer: peer,
		FrameMax: s.frameMax, ChannelMax: s.channelMax, Heartbeat: s.heartbeat, ConnectedAt: s.began,
		Blocked: s.blocked.Load() || s.limited.Load(), Closing: s.closing.Load(),
		OctetsIn: s.conn.in.Load(), OctetsOut: s.conn.out.Load(),
		PacketsIn: s.conn.reads.Load(), PacketsOut: s.conn.writes.Load(),
	}
	i.TLS = s.secured()
	s.mu.Lock()
	i.Channels = len(s.tallies)
	s.mu.Unlock()
	return i
}

// Traffic holds the counters that are sampled for every connection every few seconds.
type Traffic struct {
	ID                  uint64
	VHost               string
	OctetsIn, OctetsOut uint64
	Channels            []ChannelCounts // only those with non-zero counts, in no order
}

// ChannelCounts is what a channel has counted.
type ChannelCounts struct {
	ID     uint64
	Counts stats.Counts
}

// Traffic returns the counters of an open connection. It costs a fraction of Info and Channels.
func (s *Session) Traffic() Traffic {
	all := Traffic{ID: s.id, VHost: s.entered, OctetsIn: s.conn.in.Load(), OctetsOut: s.conn.out.Load()}
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, t := range s.tallies {
		if counts := t.Load(); counts != (stats.Counts{}) {
			all.Channels = append(all.Channels, ChannelCounts{t.id, counts})
		}
	}
	return all
}

// Name returns the connection's name: its remote and local address.
func (s *Session) Name() string { return s.name }

// VHost returns the vhost of an open connection.
func (s *Session) VHost() string { return s.entered }

// ChannelInfo describes a channel.
type ChannelInfo struct {
	ID                     uint64 // unique on this node, whereas clients reuse numbers
	Number                 uint16
	Confirm, Transactional bool
	Prefetch, Global       uint32
	Unconfirmed, Unacked   int64
	Consumers              int64
	UncommittedAcks        int64
	Uncommitted            int64 // messages
	Counts                 stats.Counts
}

// Channels describes the open channels, by number.
func (s *Session) Channels() []ChannelInfo {
	s.mu.Lock()
	tallies := maps.Clone(s.tallies)
	s.mu.Unlock()
	list := make([]ChannelInfo, 0, len(tallies))
	for number, t := range tallies {
		list = append(list, t.describe(number))
	}
	slices.SortFunc(list, func(a, b ChannelInfo) int { return cmp.Compare(a.Number, b.Number) })
	return list
}

// Channel describes a channel, if it is open.
func (s *Session) Channel(number uint16) (info ChannelInfo, open bool) {
	s.mu.Lock()
	t := s.tallies[number]
	s.mu.Unlock()
	if t == nil {
		return info, false
	}
	return t.describe(number), true
}

func (t *tally) describe(number uint16) ChannelInfo {
	answered := t.answered.Load() // first, so that it does not exceed numbered
	return ChannelInfo{
		ID: t.id, Number: number, Confirm: t.confirm.Load(), Transactional: t.transactional.Load(), Prefetch: t.prefetch.Load(),
		Global: t.global.Load(), Unconfirmed: max(int64(t.numbered.Load()-answered), 0), Unacked: t.unacked.Load(),
		Consumers: t.consumers.Load(), UncommittedAcks: t.uncommitted.Load(), Uncommitted: t.pending.Load(), Counts: t.Load(),
	}
}
