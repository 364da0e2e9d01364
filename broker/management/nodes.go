package management

import (
	"context"
	"maps"
	"os"
	"runtime"
	"strconv"
	"time"

	"github.com/warrenmq/warren/broker/auth"
	"github.com/warrenmq/warren/broker/limits"
	"github.com/warrenmq/warren/broker/management/api"
	"github.com/warrenmq/warren/broker/management/cluster"
	"github.com/warrenmq/warren/broker/management/history"
	"github.com/warrenmq/warren/broker/matching"
)

// nodeAsked asks a node to describe itself.
type nodeAsked struct {
	Memory bool   `json:"memory,omitempty"` // true: only its memory breakdown; false: everything else
	Query  string `json:"query"`
}

func (s *Server) nodeHere(_ context.Context, asked nodeAsked) (api.Object, error) {
	if asked.Memory {
		parts, total := memoryParts()
		return api.Object{"parts": parts, "total": total}, nil
	}
	return s.nodeObject(history.AgesOf(asked.Query)), nil
}

// nodeObjects describes nodes. As in RabbitMQ, a node that is down or does not answer has only a few fields.
func (q *request) nodeObjects(nodes []cluster.Node) []api.Object {
	s, asked := q.Server, nodeAsked{Query: q.HTTP.URL.RawQuery}
	questions := map[uint64]nodeAsked{}
	for _, n := range nodes {
		if n.ID == s.Nodes.Self || n.Alive {
			questions[n.ID] = asked
		}
	}
	said := s.askNode.Each(q.Context(), questions)
	return api.Each(nodes, func(n cluster.Node) api.Object {
		o := said[n.ID]
		if o == nil {
			o = api.Object{"name": n.Name, "type": "disc", "running": false, "partitions": []any{}}
		}
		o["being_drained"] = n.Drained
		if !s.Nodes.Single() {
			o["zone"], o["cluster_address"], o["alive"] = n.Zone, n.Address, n.Alive
		}
		return o
	})
}

func (q *request) listNodes() (*api.Answer, error) {
	return api.OK(api.ListOf(q.nodeObjects(q.Nodes.Nodes())))
}

func (q *request) getNode(n cluster.Node) (*api.Answer, error) {
	o := q.nodeObjects([]cluster.Node{n})[0]
	if q.Asked("memory") {
		if parts, total, err := q.memoryOf(n); err == nil { // a node that is down is described without it
			o["memory"] = memoryObject(parts, total)
		}
	}
	return api.OK(o)
}

// memoryOf returns the memory breakdown of a node, in bytes.
func (q *request) memoryOf(n cluster.Node) (parts api.Object, total uint64, err error) {
	said, err := q.askNode.Of(q.Context(), n.ID, nodeAsked{Memory: true})
	if err != nil {
		return nil, 0, api.ErrSilent
	}
	parts, _ = said["parts"].(api.Object)
	bytes, _ := api.Number(said["total"])
	return parts, uint64(bytes), nil
}

func overviewRoutes() []route {
	tables := api.Of((*request).node, (*request).nodeTables)
	return []route{
		api.Get("/overview", api.AnyUser, (*request).overview, "The node at a glance"),
		api.Get("/nodes", api.Monitor, (*request).listNodes, "The nodes"),
		api.Get("/nodes/{node}", api.Monitor, api.Of((*request).node, (*request).getNode), "A node"),
		api.Get("/nodes/{node}/memory", api.Monitor, api.Of((*request).node, (*request).nodeMemory), "What a node's memory is used for"),
		api.Get("/nodes/{node}/memory/relative", api.Monitor, api.Of((*request).node, (*request).nodeMemoryShares), "A node's memory use in percent"),
		api.Get("/nodes/{node}/memory/ets", api.Monitor, tables, "Erlang's tables: there are none"),
		api.Get("/nodes/{node}/memory/ets/relative", api.Monitor, tables, "Erlang's tables: there are none"),
		api.Get("/nodes/{node}/memory/ets/{filter}", api.Monitor, tables, "Erlang's tables: there are none"),
		api.Get("/nodes/{node}/memory/ets/{filter}/relative", api.Monitor, tables, "Erlang's tables: there are none"),
	}
}

// retention is how many seconds samples are kept, by kind of sample.
var retention = api.Object{"global": []int{600, 3600, 28800, 86400}, "basic": []int{600, 3600}, "detailed": []int{600}}

// labels returns tags as an object, also if there are none.
func labels(tags map[string]string) api.Object {
	o := api.Object{}
	for name, value := range tags {
		o[name] = value
	}
	return o
}

func (q *request) overview() (*api.Answer, error) {
	s := q.Server
	o := s.platform()
	maps.Copy(o, api.Object{
		"management_version": s.Version, "rates_mode": "basic", "sample_retention_policies": retention,
		"exchange_types": exchangeTypes(), "product_version": s.Version, "product_name": s.Product,
		"cluster_name": q.Catalog.ClusterName(s.Cluster), "cluster_tags": labels(s.ClusterTags), "node_tags": labels(s.NodeTags), "node": s.Node,
		"disable_stats": q.Asked("disable_stats"), "default_queue_type": s.DefaultQueueType,
		"is_op_policy_updating_enabled": !s.FixedOperatorPolicies, "enable_queue_totals": false, "require_definition_json_extension": false,
	})
	here, bare := q.history.Overview(q.Request), q.Asked("disable_stats")
	o["object_totals"] = api.Whole(here.Totals)
	if bare {
		return api.OK(o)
	}
	o["statistics_db_event_queue"] = 0
	if q.Monitors() {
		o["listeners"], o["contexts"] = here.Listeners, here.Contexts
		o["churn_rates"] = api.Whole(here.Churn)
		o["confirm_latency"] = here.Confirms.Object()
	}
	if len(here.Messages) > 0 {
		addZeros(here.Messages, "disk_reads", "disk_writes")
	}
	o["queue_totals"], o["message_stats"] = api.Whole(here.Queues), api.Whole(here.Messages)
	return api.OK(o)
}

// platform returns RabbitMQ's fields about Erlang, filled with Go's equivalents.
func (s *Server) platform() api.Object {
	return api.Object{
		"rabbitmq_version": s.Version, "erlang_version": runtime.Version(),
		"erlang_full_version": "Warren on " + runtime.Version() + " " + runtime.GOOS + "/" + runtime.GOARCH,
		"crypto_lib_version":  "Go crypto " + runtime.Version(),
	}
}

func exchangeTypes() []api.Object {
	return api.Each(matching.Kinds(), func(k matching.Kind) api.Object {
		return api.Object{"name": k.Name, "description": k.Description, "enabled": true}
	})
}

// notNil replaces a nil slice with an empty one.
func notNil[T any](list []T) []T {
	if list == nil {
		return []T{}
	}
	return list
}

func (s *Server) nodeObject(a history.Ages) api.Object {
	o := s.platform()
	memoryLimit, diskLimit := s.Limits()
	maps.Copy(o, api.Object{
		"name": s.Node, "type": "disc", "running": true, "being_drained": false, "os_pid": strconv.Itoa(os.Getpid()),
		"warren_version": s.Own, "uptime": time.Since(s.Started).Milliseconds(), "run_queue": 0, "processors": runtime.GOMAXPROCS(0),
		"rates_mode": "basic", "net_ticktime": 60, "mem_calculation_strategy": "rss",
		"mem_limit": limitOrTotal(memoryLimit), "mem_alarm": s.Alarms.Raised(limits.Memory),
		"disk_free_limit": diskLimit, "disk_free_alarm": s.Alarms.Raised(limits.Disk),
		"fd_total": limits.OpenFilesMax(), "sockets_total": limits.OpenFilesMax(), "proc_used": runtime.NumGoroutine(), "proc_total": goroutinesMax,
		"proc_used_details": api.Object{"rate": api.Float(0)}, "damage": s.Damages(), "partitions": []any{}, "cluster_links": []any{},
		"enabled_plugins": api.BuiltInPlugins(), "auth_mechanisms": s.mechanisms(), "exchange_types": exchangeTypes(),
		"applications": []api.Object{{"name": "rabbit", "description": s.Product, "version": s.Version}, {"name": "rabbitmq_management", "description": "RabbitMQ Management Console", "version": s.Version}},
		"contexts":     history.Contexts(s.Self), "log_files": notNil(s.LogFiles), "db_dir": s.DataDir, "config_files": notNil(s.ConfigFiles),
		"ra_open_file_metrics": api.Object{"ra_log_wal": 0, "ra_log_segment_writer": 0}, "metrics_gc_queue_length": api.Object{},
	})
	s.history.AddNode(o, a)
	addZeros(o, alwaysZero...)
	return o
}

// addZeros adds counters that Warren does not keep, and their rates.
func addZeros(o api.Object, names ...string) {
	for _, name := range names {
		o[name], o[name+"_details"] = 0, api.Object{"rate": api.Float(0)}
	}
}

// goroutinesMax is a nominal limit for tools that compare usage against it. In Go the only limit is memory.
const goroutinesMax = 1 << 20

// alwaysZero are the statistics of Erlang's runtime and of RabbitMQ's stores, which are reported as 0.
var alwaysZero = []string{
	"gc_num", "gc_bytes_reclaimed", "context_switches", "io_read_count", "io_read_bytes", "io_read_avg_time",
	"io_write_count", "io_write_bytes", "io_write_avg_time", "io_sync_count", "io_sync_avg_time", "io_seek_count",
	"io_seek_avg_time", "io_reopen_count", "mnesia_ram_tx_count", "mnesia_disk_tx_count", "msg_store_read_count",
	"msg_store_write_count", "queue_index_write_count", "queue_index_read_count",
}

// limitOrTotal returns the memory limit, or the total memory if there is no limit.
func limitOrTotal(limit uint64) uint64 {
	if limit > 0 {
		return limit
	}
	total, _ := limits.TotalMemory() // 0 if it cannot be measured
	return total
}

// mechanismTexts are RabbitMQ's descriptions of the mechanisms.
var mechanismTexts = map[string]string{
	"PLAIN": "SASL PLAIN authentication mechanism", "AMQPLAIN": "QPid AMQPLAIN mechanism",
	"ANONYMOUS": "SASL ANONYMOUS authentication mechanism",
	"EXTERNAL":  "TLS peer verification-based authentication plugin. Used in combination with the EXTERNAL SASL mechanism.",
}

func (s *Server) mechanisms() (list []api.Object) {
	for _, name := range auth.Mechanisms {
		if name == auth.External && !s.Authority.Offers(name) {
			continue
		}
		list = append(list, api.Object{"name": name, "description": mechanismTexts[name], "enabled": s.Authority.Offers(name)})
	}
	return list
}

// erlangParts are categories of RabbitMQ's memory breakdown that clients expect. They are always 0.
var erlangParts = []string{
	"atom", "metadata_store", "metadata_store_ets", "mnesia", "msg_index", "other_ets", "quorum_ets", "quorum_queue_dlx_procs",
	"stream_queue_coordinator_procs", "stream_queue_replica_reader_procs",
}

// memoryParts returns the memory breakdown of the process according to the Go runtime, in bytes.
func memoryParts() (parts api.Object, total uint64) {
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	resident, err := limits.ResidentMemory()
	if err != nil {
		resident = m.Sys
	}
	parts = api.Object{
		"binary": m.HeapInuse, "code": 0, "connection_readers": 0, "connection_writers": 0, "connection_channels": 0,
		"connection_other": m.StackInuse, "queue_procs": 0, "quorum_queue_procs": 0, "stream_queue_procs": 0, "plugins": 0,
		"metrics": m.BuckHashSys, "mgmt_db": 0, "other_proc": m.MSpanInuse + m.MCacheInuse, "other_system": m.OtherSys + m.GCSys,
		"allocated_unused": m.HeapIdle - m.HeapReleased, "reserved_unallocated": m.HeapReleased,
	}
	for _, name := range erlangParts {
		parts[name] = 0
	}
	return parts, resident
}

func (q *request) nodeMemory(n cluster.Node) (*api.Answer, error) {
	parts, total, err := q.memoryOf(n)
	if err != nil {
		return nil, err
	}
	return api.OK(api.Object{"memory": memoryObject(parts, total)})
}

func memoryObject(parts api.Object, total uint64) api.Object {
	o := api.Object{"strategy": "rss", "total": api.Object{"rss": total, "allocated": total, "erlang": total}}
	maps.Copy(o, parts)
	return o
}

func (q *request) nodeMemoryShares(n cluster.Node) (*api.Answer, error) {
	parts, total, err := q.memoryOf(n)
	if err != nil {
		return nil, err
	}
	o := api.Object{"total": 100}
	for name, value := range parts {
		bytes, _ := api.Number(value)
		o[name] = (uint64(bytes)*100 + total/2) / max(total, 1)
	}
	return api.OK(api.Object{"memory": o})
}

func (q *request) nodeTables(cluster.Node) (*api.Answer, error) {
	return api.OK(api.Object{"ets_tables_memory": "no_tables"})
}
