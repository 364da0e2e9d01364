// Package history keeps past statistics: samples taken every few seconds, the rates derived from them, and confirm latencies. It also adds
// up the statistics of all nodes. It counts nothing itself: sessions and groups do.
//
//  1. Sampler.Run samples all statistics periodically.
//  2. Sampler.AddQueue and related methods add rates and samples to an object, as far back as the request specifies (Ages).
//  3. Sampler.Overview, AddVHosts and AddExchanges ask all nodes, and add up their answers.
package history

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/warrenmq/warren/broker/limits"
	"github.com/warrenmq/warren/broker/management/api"
	"github.com/warrenmq/warren/broker/management/cluster"
	"github.com/warrenmq/warren/broker/queue"
	"github.com/warrenmq/warren/broker/session"
	"github.com/warrenmq/warren/broker/stats"
	"github.com/warrenmq/warren/broker/topology"
)

// Sampler records statistics every few seconds. It costs nothing between rounds, and skips queues that have never been used.
type Sampler struct {
	self   *cluster.Self
	before func(context.Context)
	open   openFiles
	held   [lengths]int64    // of all queues, in the last round that all groups answered. owner: Sample
	led    map[uint64]bool   // the groups that were led here in that round. owner: Sample
	known  int64             // the revision of the metadata in that round, or at the start. owner: Sample
	seen   []session.Traffic // scratch, so that idle connections make no garbage. owner: Sample

	total       *stats.Table[string] // of the node: counts, lengths, churn
	vhostCounts *stats.Table[string]
	exchanges   *stats.Table[[2]string]
	queues      *stats.Table[uint64] // lengths, then counts
	connections *stats.Table[uint64]
	channels    *stats.Table[uint64]
	node        *stats.Table[string]

	vhostLengths *stats.Table[string]
	confirms     *stats.Table[string] // histogram of confirm latency
	pruned       atomic.Int64         // revision of the metadata at the last prune
	declared     declarations

	askShare     *cluster.Question[shareAsked, Share]
	askVHosts    *cluster.Question[namesAsked, []api.Object]
	askExchanges *cluster.Question[namesAsked, []api.Object]
}

// Indexes of the queue lengths in a sample.
const (
	lengthReady = iota
	lengthUnacked
	lengthAll
	lengths // the number of lengths
)

// queueWidth is the size of a queue's sample: its lengths, then the counter kinds up to the last one that queues use.
const queueWidth = lengths + int(stats.Ack) + 1

const (
	octetsIn = iota
	octetsOut
)

// nodeNumbers are the node's sampled statistics, in sample order.
var nodeNumbers = []string{"mem_used", "disk_free", "fd_used", "sockets_used"}

// thisNode is the key for node-wide samples.
const thisNode = ""

// New creates a sampler, which calls before at the start of each round.
func New(self *cluster.Self, before func(context.Context)) *Sampler {
	s := &Sampler{
		self: self, before: before, total: stats.NewTable[string](true), vhostCounts: stats.NewCounterTable[string](true),
		vhostLengths: stats.NewTable[string](true), exchanges: stats.NewCounterTable[[2]string](false),
		queues: stats.NewTable[uint64](false), connections: stats.NewTable[uint64](false),
		channels: stats.NewTable[uint64](false), node: stats.NewTable[string](true),
		confirms: stats.NewTable[string](true), known: self.Editor.Catalog().Revision,
	}
	s.askShare = cluster.NewQuestion(self, "overview", 0, s.shareHere)
	s.askVHosts = cluster.NewQuestion(self, "vhosts", 0, s.vhostsHere)
	s.askExchanges = cluster.NewQuestion(self, "exchanges", 0, s.exchangesHere)
	return s
}

// Run samples every few seconds, until the context ends. If nobody can ask for the samples, wanted is false and it only tidies up.
func (s *Sampler) Run(ctx context.Context, wanted bool) {
	round := s.tidy
	if wanted {
		round = s.Sample
	}
	for next := time.Tick(stats.Interval); ; {
		round(ctx)
		select {
		case <-next:
		case <-ctx.Done():
			return
		}
	}
}

// tidy drops the counters and cached lists that are out of date.
func (s *Sampler) tidy(ctx context.Context) {
	s.prune()
	s.self.ForgetLists()
	s.before(ctx)
}

// Sample records the current value of all statistics.
func (s *Sampler) Sample(ctx context.Context) {
	revision, now := s.self.Editor.Catalog().Revision, s.self.Clock()
	s.tidy(ctx)
	if s.declared.note(revision, now) {
		s.declared.prune(s.self.AllQueues())
	}
	led := map[uint64]bool{}
	for _, g := range s.self.Groups() {
		led[g.ID] = true
	}
	if all, whole := s.queueNumbers(ctx); whole {
		s.held = [lengths]int64{}
		byVHost := s.sampleQueues(now, all)
		s.noteTakenOver(all)
		s.led, s.known = led, revision
		s.vhostLengths.Sample(now, func(record func(string, []int64)) {
			for name, l := range byVHost {
				record(name, l[:])
				for i, n := range l {
					s.held[i] += n
				}
			}
		})
	}
	board := s.self.Registry.Board
	s.seen = s.appendTraffic(s.seen[:0], nil)
	defer clear(s.seen)
	octets := octetsByVHost(s.seen)
	s.vhostCounts.Sample(now, func(record func(string, []int64)) {
		board.VHosts(func(name string, c stats.Counts) {
			c.Add(octets[name])
			record(name, counted(nil, &c))
		})
	})
	s.exchanges.Sample(now, func(record func([2]string, []int64)) {
		board.Exchanges(func(vhost, name string, c stats.Counts) {
			record([2]string{vhost, name}, []int64{int64(c[stats.PublishIn]), int64(c[stats.PublishOut])})
		})
	})
	s.total.Sample(now, func(record func(string, []int64)) {
		c := board.Total()
		record(thisNode, append(append(counted(nil, &c), s.held[:]...), churn(&board.Churn)...))
	})
	s.confirms.Sample(now, func(record func(string, []int64)) {
		buckets, _ := board.Confirms.Load()
		record(thisNode, buckets[:])
	})
	s.sampleConnections(now, s.seen)
	s.sampleNode(now)
}

// appendTraffic appends the counters of the open connections to some vhosts, or to all if vhosts is nil.
func (s *Sampler) appendTraffic(all []session.Traffic, vhosts map[string]bool) []session.Traffic {
	s.self.Registry.Each(func(open *session.Session) {
		if vhosts == nil || vhosts[open.VHost()] {
			all = append(all, open.Traffic())
		}
	})
	return all
}

// octetsByVHost adds up the bytes of connections.
func octetsByVHost(traffic []session.Traffic) map[string]stats.Counts {
	sums := map[string]stats.Counts{}
	for _, t := range traffic {
		c := sums[t.VHost]
		c[stats.OctetsIn] += t.OctetsIn
		c[stats.OctetsOut] += t.OctetsOut
		sums[t.VHost] = c
	}
	return sums
}

// prune drops the counters of deleted vhosts and exchanges.
func (s *Sampler) prune() {
	if revision := s.self.Editor.Catalog().Revision; s.pruned.Swap(revision) == revision {
		return
	}
	s.self.Registry.Board.Prune(func(vhost, exchange string, isVHost bool) bool {
		v := s.self.Editor.Catalog().VHost(vhost)
		return v != nil && (isVHost || v.Exchange(exchange) != nil)
	})
}

func counted(dst []int64, c *stats.Counts) []int64 {
	for _, n := range c {
		dst = append(dst, int64(n))
	}
	return dst
}

func churn(c *stats.Churn) []int64 {
	return []int64{
		int64(c.ConnectionsCreated.Load()), int64(c.ConnectionsClosed.Load()), int64(c.ChannelsCreated.Load()),
		int64(c.ChannelsClosed.Load()), int64(c.QueuesDeclared.Load()), int64(c.QueuesCreated.Load()), int64(c.QueuesDeleted.Load()),
	}
}

// churnNames are the names of the values that churn returns.
var churnNames = []string{
	"connection_created", "connection_closed", "channel_created", "channel_closed", "queue_declared", "queue_created", "queue_deleted",
}

// queueNumber is the sample of one queue.
type queueNumber struct {
	of     *topology.Queue
	values [queueWidth]int64
}

// queueNumbers asks the groups for the statistics of all queues. Queues that have never been used are omitted.
func (s *Sampler) queueNumbers(ctx context.Context) (parts [][]queueNumber, whole bool) {
	whole = cluster.AskParts(ctx, s.self, s.self.AllQueues(), numbersIn, func(part []queueNumber) { parts = append(parts, part) })
	return parts, whole
}

// numbersIn returns the statistics of some queues of a machine.
func numbersIn(set *queue.Set, queues []*topology.Queue) (list []queueNumber) {
	for i, q := range queues {
		c, st, ok := set.Stats(queue.ID(q.ID))
		if !ok || c == (queue.Counts{Consumers: c.Consumers}) && st == (queue.Stats{}) {
			continue
		}
		n := queueNumber{of: q}
		n.values[lengthReady], n.values[lengthUnacked] = int64(c.Ready), int64(c.Unacked)
		n.values[lengthAll] = int64(c.Messages())
		counts := QueueCounts(&st)
		for kind, count := range counts[:queueWidth-lengths] {
			n.values[lengths+kind] = int64(count)
		}
		if list == nil {
			list = make([]queueNumber, 0, len(queues)-i)
		}
		list = append(list, n)
	}
	return list
}

// QueueCounts converts a queue's statistics to the common counter kinds.
func QueueCounts(st *queue.Stats) stats.Counts {
	return stats.Counts{
		stats.Publish: st.Published, stats.Get: st.Got, stats.GetNoAck: st.GotNoAck, stats.GetEmpty: st.GotEmpty,
		stats.Deliver: st.Delivered, stats.DeliverNoAck: st.DeliveredNoAck, stats.Redeliver: st.Redelivered, stats.Ack: st.Acked,
	}
}

// sampleQueues records the samples of the used queues, and adds up their lengths by vhost.
func (s *Sampler) sampleQueues(now int64, parts [][]queueNumber) map[string]*[lengths]int64 {
	byVHost := map[string]*[lengths]int64{}
	s.queues.Sample(now, func(record func(uint64, []int64)) {
		for _, part := range parts {
			for i := range part {
				record(part[i].of.ID, part[i].values[:])
				part[i].addLengths(byVHost)
			}
		}
	})
	return byVHost
}

// noteTakenOver marks the queues that have counted before a restart or under another leader. Their first sample is no rise from 0.
func (s *Sampler) noteTakenOver(parts [][]queueNumber) {
	for _, part := range parts {
		for i := range part {
			if q := part[i].of; !s.led[q.Group] && q.Revision <= s.known {
				s.queues.Cut(q.ID)
			}
		}
	}
}

func (n *queueNumber) addLengths(byVHost map[string]*[lengths]int64) {
	sum := byVHost[n.of.VHost]
	if sum == nil {
		sum = &[lengths]int64{}
		byVHost[n.of.VHost] = sum
	}
	for i := range sum {
		sum[i] += n.values[i]
	}
}

func (s *Sampler) sampleConnections(now int64, traffic []session.Traffic) {
	values := make([]int64, 0, stats.Kinds)
	s.connections.Sample(now, func(record func(uint64, []int64)) {
		for _, t := range traffic {
			record(t.ID, append(values, int64(t.OctetsIn), int64(t.OctetsOut)))
		}
	})
	s.channels.Sample(now, func(record func(uint64, []int64)) {
		for _, t := range traffic {
			for i := range t.Channels {
				record(t.Channels[i].ID, counted(values, &t.Channels[i].Counts))
			}
		}
	})
}

func (s *Sampler) sampleNode(now int64) {
	memory, _ := limits.ResidentMemory() // 0 if it cannot be measured
	free, _, _ := limits.DiskSpace(s.self.DataDir)
	if s.open.due(now) {
		s.open.files, s.open.sockets = limits.OpenFiles()
		s.open.atMs = now
	}
	s.node.Sample(now, func(record func(string, []int64)) {
		record(thisNode, []int64{int64(memory), int64(free), int64(s.open.files), int64(s.open.sockets)})
	})
}

// openFiles is the last count of the process's files. owner: Sampler.Sample
type openFiles struct {
	files, sockets int
	atMs           int64
}

// Counting open files takes a few microseconds per file, so more than filesMany are counted only every filesEveryMs.
const (
	filesMany    = 1000
	filesEveryMs = 30_000
)

func (o *openFiles) due(nowMs int64) bool {
	return o.files <= filesMany || nowMs-o.atMs >= filesEveryMs
}
