package metrics

import (
	"encoding/json"
	"runtime"
	"strconv"
	"time"

	"github.com/warrenmq/warren/broker/auth"

	"github.com/warrenmq/warren/broker/limits"
	"github.com/warrenmq/warren/broker/stats"
	"github.com/warrenmq/warren/broker/topology"
)

// number is a node-wide metric and its value.
type number struct {
	name  string
	kind  kind
	help  string
	value float64
}

func (p *page) numbers(prefix string, list []number) {
	for _, n := range list {
		p.one(prefix+n.name, n.kind, n.help, n.value)
	}
}

// churn returns the counts of opened and closed connections and channels, and of declared, created and deleted queues.
func churn(c *stats.Churn) []number {
	return []number{
		{"connections_opened_total", counter, "Connections that were opened", float64(c.ConnectionsCreated.Load())},
		{"connections_closed_total", counter, "Connections that were closed", float64(c.ConnectionsClosed.Load())},
		{"channels_opened_total", counter, "Channels that were opened", float64(c.ChannelsCreated.Load())},
		{"channels_closed_total", counter, "Channels that were closed", float64(c.ChannelsClosed.Load())},
		{"queues_declared_total", counter, "Declarations of queues", float64(c.QueuesDeclared.Load())},
		{"queues_created_total", counter, "Queues that were created", float64(c.QueuesCreated.Load())},
		{"queues_deleted_total", counter, "Queues that were deleted", float64(c.QueuesDeleted.Load())},
	}
}

// coarse returns the process's current resource usage. A value that cannot be measured is 0.
func (s *Server) coarse() []number {
	files, _ := limits.OpenFiles()
	memory, _ := limits.ResidentMemory()
	free, _, _ := limits.DiskSpace(s.DataDir)
	return []number{
		{"process_open_fds", gauge, "Files and sockets that the process has open", float64(files)},
		{"process_resident_memory_bytes", gauge, "Memory the process holds", float64(memory)},
		{"disk_space_available_bytes", gauge, "Free disk space", float64(free)},
	}
}

// bounds returns the process's resource limits and its uptime.
func (s *Server) bounds() []number {
	memory, disk := s.Limits()
	if memory == 0 { // no limit: report the total memory
		memory, _ = limits.TotalMemory()
	}
	return []number{
		{"process_max_fds", gauge, "Limit of open file descriptors", float64(limits.OpenFilesMax())},
		{"resident_memory_limit_bytes", gauge, "Memory at which publishers are blocked", float64(memory)},
		{"disk_space_available_limit_bytes", gauge, "The setting disk_free_limit", float64(disk)},
		{"erlang_uptime_seconds", gauge, "Time since the node started", time.Since(s.Started).Seconds()},
	}
}

// persister returns the disk I/O counters.
func (s *Server) persister() []number {
	if s.Storage == nil {
		return nil
	}
	u := s.Storage()
	return []number{
		{"io_write_bytes_total", counter, "Bytes written to the disk", float64(u.Written)},
		{"io_sync_ops_total", counter, "Syncs of the log", float64(u.Syncs)},
		{"io_sync_time_seconds_total", counter, "Time spent in syncs of the log", u.SyncSeconds},
	}
}

// queueCount returns the number of queues that are led here, so that each counts once in a cluster.
func (s *Server) queueCount(c *topology.Catalog) (count int) {
	led := map[uint64]bool{}
	for _, g := range s.Groups() {
		led[g.ID] = true
	}
	for q := range c.Machines {
		if led[q.Group] && !q.Hidden() {
			count++
		}
	}
	return count
}

// totals writes the numbers of connections, channels, consumers, queues and unreachable nodes.
func (s *Server) totals(p *page, all *nodeView) {
	p.numbers("rabbitmq_", []number{
		{"connections", gauge, "Clients that are connected to the node", float64(len(all.connections))},
		{"channels", gauge, "Channels of the node's clients", float64(len(all.channels))},
		{"consumers", gauge, "Consumers of the node's clients", float64(all.consumers)},
		{"queues", gauge, "Queues that are led here", float64(s.queueCount(all.catalog))},
		{"unreachable_cluster_peers_count", gauge, "Other nodes of the cluster that this one cannot reach", float64(s.Unreachable())},
	})
}

// amqp is the protocol label.
const amqp = `protocol="amqp091"`

// global writes the node's message counters, by protocol and queue type.
func global(p *page, all *nodeView) {
	for _, n := range []number{
		{"messages_received_total", counter, "Messages received from publishers", float64(all.total[stats.Publish])},
		{"messages_received_confirm_total", counter, "Messages received from publishers that expect confirms", float64(all.board.Flow.WantConfirm.Load())},
		{"messages_routed_total", counter, "Messages routed to queues or streams", float64(all.board.Flow.Routed.Load())},
		{"messages_unroutable_dropped_total", counter, "Messages dropped because no queue took them", float64(all.total[stats.DropUnroutable])},
		{"messages_unroutable_returned_total", counter, "Mandatory messages returned because no queue took them", float64(all.total[stats.ReturnUnroutable])},
		{"messages_confirmed_total", counter, "Messages confirmed to publishers", float64(all.total[stats.Confirm])},
		{"publishers", gauge, "Channels that have published", float64(all.publishers)},
		{"consumers", gauge, "Consumers", float64(all.consumers)},
	} {
		p.head("rabbitmq_global_"+n.name, n.kind, n.help)
		p.series("rabbitmq_global_"+n.name, amqp, n.value)
	}
	for _, m := range []struct {
		name, help string
		kinds      []stats.Kind
	}{
		{"messages_delivered_total", "Messages delivered to consumers", []stats.Kind{stats.Deliver, stats.DeliverNoAck, stats.Get, stats.GetNoAck}},
		{"messages_delivered_consume_manual_ack_total", "Messages delivered by basic.consume, to be acknowledged", []stats.Kind{stats.Deliver}},
		{"messages_delivered_consume_auto_ack_total", "Messages delivered by basic.consume, acknowledged automatically", []stats.Kind{stats.DeliverNoAck}},
		{"messages_delivered_get_manual_ack_total", "Messages delivered by basic.get, to be acknowledged", []stats.Kind{stats.Get}},
		{"messages_delivered_get_auto_ack_total", "Messages delivered by basic.get, acknowledged automatically", []stats.Kind{stats.GetNoAck}},
		{"messages_get_empty_total", "Calls of basic.get that fetched no message", []stats.Kind{stats.GetEmpty}},
		{"messages_redelivered_total", "Messages redelivered", []stats.Kind{stats.Redeliver}},
		{"messages_acknowledged_total", "Messages acknowledged by consumers", []stats.Kind{stats.Ack}},
	} {
		p.head("rabbitmq_global_"+m.name, counter, m.help)
		for t := range all.types {
			sum := uint64(0)
			for _, k := range m.kinds {
				sum += all.types[t][k]
			}
			p.series("rabbitmq_global_"+m.name, amqp+`,queue_type="`+erlangTypes[t]+`"`, float64(sum))
		}
	}
	deaths(p, &all.board.Flow.Deaths)
	sizes(p, all.board.Flow.Sizes.Load())
	confirms(p, &all.board.Confirms)
}

// logins writes the login attempts, by protocol.
func (s *Server) logins(p *page, prefix string) {
	p.each(prefix, []metric[auth.Attempts]{
		{"auth_attempts_total", counter, "Logins that were tried", func(t *auth.Attempts) float64 { return float64(t.Succeeded + t.Failed) }, nil},
		{"auth_attempts_succeeded_total", counter, "Logins that were accepted", func(t *auth.Attempts) float64 { return float64(t.Succeeded) }, nil},
		{"auth_attempts_failed_total", counter, "Logins that were refused", func(t *auth.Attempts) float64 { return float64(t.Failed) }, nil},
	}, s.Authority.Attempts(), func(t *auth.Attempts) string { return label("protocol", t.Protocol) })
}

// sizeLabels are the bucket bounds for message sizes, spelled as RabbitMQ's dashboard expects.
var sizeLabels = [...]string{"100.0", "1000.0", "10000.0", "100000.0", "1e+06", "1e+07", "5e+07", "1e+08", "+Inf"}

func sizes(p *page, c stats.Sizes) {
	const name = "rabbitmq_message_size_bytes"
	p.head(name, histogram, "Body sizes of published messages")
	sum := uint64(0)
	for i, n := range c.Buckets {
		sum += n
		p.series(name+"_bucket", amqp+`,le="`+sizeLabels[i]+`"`, float64(sum))
	}
	p.series(name+"_count", amqp, float64(sum))
	p.series(name+"_sum", amqp, float64(c.Sum))
}

// confirms writes the histogram of confirm latency.
func confirms(p *page, l *stats.Latencies) {
	const name = "warren_confirm_seconds"
	p.head(name, histogram, "Time from reading a message to sending its confirm, for a sample of messages")
	buckets, sum := l.Load()
	all := int64(0)
	for i, n := range buckets {
		all += n
		limit := "+Inf"
		if i < len(stats.LatencyLimits) {
			limit = strconv.FormatFloat(stats.LatencyLimits[i].Seconds(), 'g', -1, 64)
		}
		p.series(name+"_bucket", label("le", limit), float64(all))
	}
	p.series(name+"_count", "", float64(all))
	p.series(name+"_sum", "", sum.Seconds())
}

func (s *Server) alarms(p *page) {
	is := map[bool]float64{true: 1}
	p.numbers("rabbitmq_alarms_", []number{
		{"free_disk_space_watermark", untyped, "1 while the disk alarm blocks publishers", is[s.Alarms.Raised(limits.Disk)]},
		{"memory_used_watermark", untyped, "1 while the memory alarm blocks publishers", is[s.Alarms.Raised(limits.Memory)]},
	})
}

// identity writes the metrics that identify the node and the page.
func (s *Server) identity(p *page, c *topology.Catalog, endpoint string) {
	p.head("rabbitmq_build_info", untyped, "RabbitMQ and runtime version info")
	p.series("rabbitmq_build_info", label("rabbitmq_version", s.Version, "prometheus_plugin_version", s.Version,
		"prometheus_client_version", s.Version, "erlang_version", runtime.Version(), "product_version", s.Own, "product_name", "Warren"), 1)
	permanent := ""
	if g := c.Global(topology.ClusterID); g != nil {
		_ = json.Unmarshal(g.Value, &permanent) // a value that is not a string is ignored
	}
	p.head("rabbitmq_identity_info", untyped, "Always 1; the labels name the node, its cluster and this page")
	p.series("rabbitmq_identity_info", label("rabbitmq_node", s.Node, "rabbitmq_cluster", c.ClusterName(s.Cluster),
		"rabbitmq_cluster_permanent_id", permanent, "rabbitmq_endpoint", endpoint), 1)
}

// own writes the Warren-specific metrics.
func (s *Server) own(p *page) {
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	p.one("process_start_time_seconds", gauge, "When the node started, in Unix time", float64(s.Started.UnixMilli())/1000)
	p.numbers("warren_", []number{
		{"goroutines", gauge, "Goroutines", float64(runtime.NumGoroutine())},
		{"heap_bytes", gauge, "Memory that is in use on the heap", float64(m.HeapInuse)},
		{"gc_runs_total", counter, "Garbage collections", float64(m.NumGC)},
		{"gc_pause_seconds_total", counter, "Time that garbage collections have paused the process", float64(m.PauseTotalNs) / 1e9},
	})
	s.routeMetrics(p)
	s.held(p)
	s.used(p)
	s.sealed(p)
	if s.Storage == nil {
		return
	}
	if s.DiskAlarmLimit != nil {
		p.numbers("warren_", []number{{"disk_alarm_limit_bytes", gauge, "Free disk space below which publishers are blocked", float64(s.DiskAlarmLimit())}})
	}
	u := s.Storage()
	p.numbers("warren_store_", []number{
		{"syncs_total", counter, "Syncs of the log", float64(u.Syncs)},
		{"sync_seconds_total", counter, "Time spent in syncs of the log", u.SyncSeconds},
		{"log_bytes_total", counter, "Bytes written to the log", float64(u.LogBytes)},
		{"written_bytes_total", counter, "Bytes written to the log, tables and blob files", float64(u.Written)},
		{"disk_bytes", gauge, "Bytes that the data directory takes", float64(u.DiskBytes)},
		{"entry_bytes", gauge, "Bytes of the log's entries that are kept", float64(u.HeldBytes)},
	})
	p.each("warren_group_", []metric[GroupProgress]{
		{"entries_total", counter, "Entries of a group's log that were applied", func(g *GroupProgress) float64 { return float64(g.Entries) }, nil},
		{"entry_bytes_total", counter, "Bytes of the entries that were applied", func(g *GroupProgress) float64 { return float64(g.Bytes) }, nil},
		{"applied_index", gauge, "Newest entry that was applied", func(g *GroupProgress) float64 { return float64(g.Applied) }, nil},
		{"lag_entries", gauge, "Entries that are committed and not applied yet", func(g *GroupProgress) float64 { return float64(g.Committed - min(g.Applied, g.Committed)) }, nil},
		{"cold_reads_total", counter, "Entries, or parts of them, that were read from the disk", func(g *GroupProgress) float64 { return float64(g.ColdReads) }, nil},
	}, u.Groups, groupLabels)
	members(p, u.Groups)
}
