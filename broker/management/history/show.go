package history

import (
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/warrenmq/warren/broker/management/api"
	"github.com/warrenmq/warren/broker/queue"
	"github.com/warrenmq/warren/broker/session"
	"github.com/warrenmq/warren/broker/stats"
	"github.com/warrenmq/warren/broker/topology"
)

// JSON field names.
const (
	messageStatsField = "message_stats"
	deliverGetField   = "deliver_get"
	detailsSuffix     = "_details"
)

// AddConnection adds the byte counts of a connection.
func (s *Sampler) AddConnection(o api.Object, i *session.Info, a Ages) {
	v := s.connections.View(i.ID)
	add(o, "recv_oct", i.OctetsIn, v, a.data, octetsIn)
	add(o, "send_oct", i.OctetsOut, v, a.data, octetsOut)
}

// AddChannel adds the message statistics of a channel.
func (s *Sampler) AddChannel(o api.Object, ch *session.ChannelInfo, a Ages) {
	v := s.channels.View(ch.ID)
	s.addIdleSince(o, v.IdleSince())
	if ch.Counts != (stats.Counts{}) {
		o[messageStatsField] = messageStats(ch.Counts, v, a)
	}
}

// AddQueue adds the rates of a queue's lengths, and its message statistics.
func (s *Sampler) AddQueue(o api.Object, q *topology.Queue, st *queue.Stats, a Ages) {
	v := s.queues.View(q.ID)
	for at, name := range lengthNames {
		o[name+detailsSuffix] = details(v, a.lengths, at)
	}
	since := v.IdleSince()
	if v.Empty() && *st == (queue.Stats{}) && q.Type == "classic" { // never used; RabbitMQ shows this for no other type
		since = s.declared.firstSeen(q)
	}
	s.addIdleSince(o, since)
	if c := QueueCounts(st); c != (stats.Counts{}) {
		o[messageStatsField] = messageStatsAt(c, v, lengths, a, []stats.Kind{stats.Publish}, delivered)
	}
}

// addIdleSince adds the time of the last activity, if that is at least one sampling interval ago.
func (s *Sampler) addIdleSince(o api.Object, since int64) {
	if since > 0 && s.self.Clock()-since >= stats.Interval.Milliseconds() {
		o["idle_since"] = time.UnixMilli(since).UTC().Format("2006-01-02T15:04:05.000+00:00")
	}
}

// AddNode adds the node's resource usage, and the churn of connections, channels and queues.
func (s *Sampler) AddNode(o api.Object, a Ages) {
	maps.Copy(o, s.churnRates(a))
	addSampled(o, nodeNumbers, s.node.View(thisNode), a.node, 0)
}

func (s *Sampler) churnRates(a Ages) api.Object {
	o := api.Object{}
	v := s.total.View(thisNode)
	for i, n := range churn(&s.self.Registry.Board.Churn) {
		add(o, churnNames[i], n, v, a.messages, int(stats.Kinds)+lengths+i)
	}
	return o
}

// RateFields returns the sample indexes whose rates add up to a field, or nil if the field is not a rate.
func RateFields(field []string) (numbers []int) {
	last := len(field) - 1
	if last < 1 || field[last] != "rate" {
		return nil
	}
	name, isDetails := strings.CutSuffix(field[last-1], detailsSuffix)
	switch {
	case !isDetails:
	case last == 1:
		if at := slices.Index(lengthNames, name); at >= 0 {
			numbers = append(numbers, at)
		}
	case last == 2 && field[0] == messageStatsField:
		for _, k := range KindsOf(name) {
			numbers = append(numbers, lengths+int(k))
		}
	}
	return numbers
}

// KindsOf returns the counters that add up to a field of a queue's message_stats.
func KindsOf(name string) []stats.Kind {
	if name == deliverGetField {
		return handed
	}
	for _, k := range append([]stats.Kind{stats.Publish}, delivered...) {
		if k.String() == name {
			return []stats.Kind{k}
		}
	}
	return nil
}

// QueueRates returns for each queue the sum of the rates at the given sample indexes.
func (s *Sampler) QueueRates(queues []*topology.Queue, rates []int) []float64 {
	numbers := make([]float64, len(queues))
	s.queues.Read(func(view func(uint64) stats.View) {
		for i, q := range queues {
			v := view(q.ID)
			for _, at := range rates {
				numbers[i] += v.Rate(at)
			}
		}
	})
	return numbers
}
