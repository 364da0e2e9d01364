package metrics

import (
	"context"
	"math"

	"github.com/warrenmq/warren/broker/group"
	"github.com/warrenmq/warren/broker/queue"
	"github.com/warrenmq/warren/broker/session"
	"github.com/warrenmq/warren/broker/stats"
	"github.com/warrenmq/warren/broker/topology"
)

// nodeView is the state of the node at one moment, except for its queues.
type nodeView struct {
	catalog     *topology.Catalog
	board       *stats.Board
	total       stats.Counts // of all messages
	types       [stats.QueueTypes]stats.Counts
	volume      session.Volume
	connections []session.Info
	channels    []channelRow
	consumers   int64
	publishers  int
}

// channelRow is an open channel.
type channelRow struct {
	session.ChannelInfo
	name string // the connection's name and the channel number
}

// queueRow is a queue and its statistics.
type queueRow struct {
	*topology.Queue
	info queue.Info
	head float64 // timestamp of the first message, in seconds since the epoch; NaN: none, or not requested
}

// exchangeRow is an exchange.
type exchangeRow struct {
	vhost, name string
	counts      stats.Counts
}

// collect reads the node's current state.
func (s *Server) collect() *nodeView {
	all := &nodeView{catalog: s.Catalog(), board: s.Registry.Board, volume: s.Registry.Volume()}
	all.total = all.board.Total()
	for t := range all.types {
		all.types[t] = all.board.Flow.ByType[t].Load()
	}
	s.Registry.Each(func(c *session.Session) {
		info := c.Info()
		all.connections = append(all.connections, info)
		for _, ch := range c.Channels() {
			all.channels = append(all.channels, channelRow{ch, session.ChannelName(info.Name, ch.Number)})
			all.consumers += ch.Consumers
			if ch.Counts[stats.Publish] > 0 {
				all.publishers++
			}
		}
	})
	return all
}

// eachQueue visits the queues of a group that are not hidden. It runs on the group's goroutine.
func eachQueue(c *topology.Catalog, set *queue.Set, visit func(*queueRow)) {
	set.EachStats(func(id queue.ID, _ string, _ queue.Counts, _ *queue.Stats) {
		q := c.QueueByID(uint64(id))
		if q == nil || q.Hidden() {
			return
		}
		if info, ok := set.Info(id); ok {
			visit(&queueRow{q, info, math.NaN()})
		}
	})
}

// sums adds up the metrics of all queues, by family, without keeping per-queue data.
func (s *Server) sums(ctx context.Context, c *topology.Catalog, families []family[queueRow]) [][]float64 {
	all := zeros(families)
	for _, g := range s.Groups() {
		part, err := group.Asked(ctx, g, func(set *queue.Set) [][]float64 {
			part := zeros(families)
			eachQueue(c, set, func(row *queueRow) {
				for i := range families {
					families[i].add(part[i], row)
				}
			})
			return part
		})
		if err != nil {
			continue
		}
		for i := range all {
			for j := range all[i] {
				all[i][j] += part[i][j]
			}
		}
	}
	return all
}

func zeros[T any](families []family[T]) [][]float64 {
	list := make([][]float64, len(families))
	for i := range families {
		list[i] = make([]float64, len(families[i].metrics))
	}
	return list
}

// queues returns the queues that pass the filter, with the timestamps of their first messages if heads is set.
func (s *Server) queues(ctx context.Context, c *topology.Catalog, f *filter, heads bool) (rows []queueRow) {
	for _, g := range s.Groups() {
		part, _ := group.Asked(ctx, g, func(set *queue.Set) (part []queueRow) {
			eachQueue(c, set, func(row *queueRow) {
				if f.wantsQueue(row.VHost, row.Name) {
					part = append(part, *row)
				}
			})
			return part
		})
		if heads {
			s.addHeads(ctx, g, part)
		}
		rows = append(rows, part...)
	}
	return rows
}

// addHeads adds the timestamps of first messages to queues of a group. As in RabbitMQ, only classic queues have them.
func (s *Server) addHeads(ctx context.Context, g *group.Group, rows []queueRow) {
	var ids []queue.ID
	for i := range rows {
		if q := &rows[i]; q.Type == "classic" && q.messages() > 0 {
			ids = append(ids, queue.ID(q.ID))
		}
	}
	timestamps := s.heads.Timestamps(ctx, g, ids)
	for i := range rows {
		if t, there := timestamps[queue.ID(rows[i].ID)]; there {
			rows[i].head = float64(t)
		}
	}
}

// exchanges returns the exchanges that have been published to and pass the filter.
func (all *nodeView) exchanges(f *filter) (rows []exchangeRow) {
	all.board.Exchanges(func(vhost, name string, c stats.Counts) {
		if f.wants(vhost) && all.catalog.VHost(vhost) != nil {
			rows = append(rows, exchangeRow{vhost, name, c})
		}
	})
	return rows
}
