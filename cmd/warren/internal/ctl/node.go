package ctl

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"
)

const nodesGroup, clusterGroup, configGroup = "Nodes", "Cluster", "Configuration and Environment"

var nodeCommands = []*command{
	{name: "status", group: healthGroup, help: "Displays status of a node", tools: diagnostics, run: nodeStatus,
		banner: bannerOf("Status of node {process} ...")},
	{name: "environment", group: configGroup, help: "Displays the settings in force", tools: diagnostics, run: environment,
		banner: bannerOf("Application environment of node {node} ...")},
	{name: "set_cluster_name", group: configGroup, args: "<name>", least: 1, most: 1, help: "Sets the cluster name",
		banner: bannerOf("Setting cluster name to {1} ..."),
		run: func(c *call) (output, error) {
			return output{}, c.client.put(api("cluster-name"), object{"name": c.args[0]})
		}},
	{name: "set_log_level", group: configGroup, args: "<log_level> | <category> <log_level>", least: 1, most: 2, help: "Sets log level in the running node",
		banner: bannerOf("Setting log level to {last:q} ..."),
		run: func(c *call) (output, error) {
			wish := object{"level": c.args[len(c.args)-1], "area": "default"}
			if len(c.args) == 2 {
				wish["area"] = c.args[0]
			}
			err := c.control("log-level", wish)
			if f, is := errors.AsType[*failure](err); is && f.code == exitData {
				if f.code = exitUsage; len(c.args) == 1 { // as in RabbitMQ
					f.code = exitUnavailable
				}
			}
			return output{}, err
		}},
	{name: "set_vm_memory_high_watermark", group: configGroup, args: "<fraction> | absolute <value>", least: 1, most: 2,
		help:   "Sets the memory at which publishers are blocked, until the broker stops",
		banner: bannerOf("Setting memory threshold on {node} to {last} ..."),
		run: func(c *call) (output, error) {
			return limit(c, "absolute", "vm_memory_high_watermark.relative", "vm_memory_high_watermark.absolute")
		}},
	{name: "set_disk_free_limit", group: configGroup, args: "<disk_limit> | mem_relative <fraction>", least: 1, most: 2,
		help:   "Sets the free disk space below which publishers are blocked, until the broker ends",
		banner: bannerOf("Setting disk free limit on {node} to {last} ..."),
		run: func(c *call) (output, error) {
			return limit(c, "mem_relative", diskLimit, "disk_free_limit.relative")
		}},
	{name: "deactivate_free_disk_space_monitoring", group: operationsGroup, help: "Disables the disk alarm until the broker stops", tools: diagnostics,
		banner: bannerOf("Deactivating free disk space monitoring on node {node}..."),
		run:    func(c *call) (output, error) { return output{}, c.control("override", object{diskLimit: "0"}) }},
	{name: "activate_free_disk_space_monitoring", group: operationsGroup, help: "Restores the configured limit of free disk space", tools: diagnostics,
		banner: bannerOf("[Re-]activating free disk space monitoring on node {node}..."),
		run:    func(c *call) (output, error) { return output{}, c.control("override", object{diskLimit: nil}) }},
	{name: "rotate_logs", group: nodesGroup, help: "Reopens the log files and reloads the settings", banner: bannerOf("Rotating logs for node {node} ..."),
		run: func(c *call) (output, error) { return output{}, c.control("reload", nil) }},
	{name: "suspend_listeners", group: operationsGroup, help: "Stops accepting client connections on all listeners, until resume_listeners",
		banner: bannerOf("Will suspend client connection listeners on node {node}. The node will no longer accept client connections!"),
		run:    func(c *call) (output, error) { return output{}, c.control("suspend-listeners", nil) }},
	{name: "resume_listeners", group: operationsGroup, help: "Accepts client connections again",
		banner: bannerOf("Will resume client connection listeners on node {node}. The node will now accept client connections"),
		run:    func(c *call) (output, error) { return output{}, c.control("resume-listeners", nil) }},
	{name: "stop", direct: true, group: nodesGroup, args: "[--idempotent] [<pidfile>]", most: 1, help: "Stops the broker, and waits for its end", run: stop,
		banner: bannerOf("Stopping and halting node {process} ...")},
	{name: "shutdown", direct: true, group: nodesGroup, help: "Stops the broker, and waits for its end", run: stop, banner: bannerOf("Shutting down node {process} ...")},
	{name: "await_startup", group: nodesGroup, help: "Waits for the node to be ready", tools: diagnostics, run: awaitStartup},
	{name: "wait", group: nodesGroup, args: "[<pidfile>] [--pid|-P <pid>]", most: 1, help: "Waits for the node to be ready", tools: diagnostics, run: awaitStartup},
	{name: "version", group: "Help", help: "Displays the version", tools: strings.Join([]string{diagnostics, plugins, queues, upgrade, streams}, " "), offline: true,
		run: func(c *call) (output, error) {
			version := cmp.Or(c.Compatible, c.Version)
			return result(version, object{"value": object{"version": version}}), nil
		}},
	{name: "log_location", group: healthGroup, help: "Shows log file locations", tools: "!" + diagnostics, banner: bannerOf("Log file location(s) on node {node} ..."),
		run: func(c *call) (output, error) {
			_, n, err := c.self()
			return result(strings.Join(n.LogFiles, "\n"), object{"paths": n.LogFiles, "node_name": n.Name}), err
		}},
	{name: "report", group: healthGroup, help: "A server status report, for support", tools: diagnostics, run: report,
		banner: bannerOf("Reporting server status of node {node} ...")},
}

// diskLimit is the setting for the minimum free disk space.
const diskLimit = "disk_free_limit.absolute"

// overviewOf is the API's overview.
type overviewOf struct {
	Node      string                                       `json:"node"`
	Cluster   string                                       `json:"cluster_name"`
	Tags      map[string]string                            `json:"cluster_tags"`
	Version   string                                       `json:"rabbitmq_version"`
	Product   string                                       `json:"product_version"`
	Totals    struct{ Connections, Exchanges, Queues int } `json:"object_totals"`
	Listeners []listener                                   `json:"listeners"`
}

type listener struct {
	Node     string `json:"node"`
	Protocol string `json:"protocol"`
	IP       string `json:"ip_address"`
	Port     int    `json:"port"`
}

// purposes are RabbitMQ's descriptions of the protocols.
var purposes = map[string]string{
	"amqp": "AMQP 0-9-1", "amqp/ssl": "AMQP 0-9-1 over TLS", "http": "HTTP API", "https": "HTTP API over TLS (HTTPS)",
	"http/prometheus": "Prometheus exporter API over HTTP", "https/prometheus": "Prometheus exporter API over TLS (HTTPS)",
	"clustering": "inter-node and CLI tool communication",
}

// iface is the address as RabbitMQ's tools show it: all interfaces are [::].
func (l listener) iface() string {
	switch l.IP {
	case "", "::", "0.0.0.0":
		return "[::]"
	}
	return l.IP
}

func (l listener) object() object {
	return object{"node": l.Node, "port": l.Port, "protocol": l.Protocol, "interface": l.iface(), "purpose": purposes[l.Protocol]}
}

func (l listener) String() string {
	return fmt.Sprintf("Interface: %s, port: %d, protocol: %s, purpose: %s", l.iface(), l.Port, l.Protocol, purposes[l.Protocol])
}

func (c *call) overview() (o overviewOf, err error) {
	if _, err = c.node(); err == nil {
		err = c.client.get(api("overview"), &o)
	}
	return o, err
}

// own returns the listeners of the node that answered.
func (o overviewOf) own() []listener {
	return slices.DeleteFunc(slices.Clone(o.Listeners), func(l listener) bool { return l.Node != o.Node })
}

// listeners returns the target node's name and its listeners.
func (c *call) listeners() (string, []listener, error) {
	o, err := c.overview()
	return o.Node, o.own(), err
}

// nodeOf is a node as the API shows it.
type nodeOf struct {
	Name         string      `json:"name"`
	Version      string      `json:"rabbitmq_version"`
	Own          string      `json:"warren_version"`
	PID          json.Number `json:"os_pid"`
	Uptime       int64       `json:"uptime"` // milliseconds
	Processors   int         `json:"processors"`
	FilesUsed    int64       `json:"fd_used"`
	FilesMax     uint64      `json:"fd_total"`
	MemUsed      int64       `json:"mem_used"`
	MemLimit     int64       `json:"mem_limit"`
	MemAlarm     bool        `json:"mem_alarm"`
	DiskFree     int64       `json:"disk_free"`
	DiskLimit    int64       `json:"disk_free_limit"`
	DiskAlarm    bool        `json:"disk_free_alarm"`
	Running      bool        `json:"running"`
	Zone         string      `json:"zone"`
	Address      string      `json:"cluster_address"`
	DataDir      string      `json:"db_dir"`
	Plugins      []string    `json:"enabled_plugins"`
	LogFiles     []string    `json:"log_files"`
	ConfigFiles  []string    `json:"config_files"`
	BeingDrained bool        `json:"being_drained"`
	Damage       []string    `json:"damage"`
}

func (c *call) self() (o overviewOf, n nodeOf, err error) {
	if o, err = c.overview(); err == nil {
		err = c.client.get(api("nodes", o.Node), &n)
	}
	return o, n, err
}

// sizeUnits are what --unit takes.
var sizeUnits = map[string]float64{"bytes": 1, "kb": 1e3, "mb": 1e6, "gb": 1e9, "tb": 1e12, "kilobytes": 1e3, "megabytes": 1e6, "gigabytes": 1e9, "terabytes": 1e12}

// inUnit formats bytes as RabbitMQ's tools do.
func inUnit(bytes int64, unit string) string {
	return strings.TrimSuffix(strings.TrimRight(strconv.FormatFloat(float64(bytes)/sizeUnits[unit], 'f', 4, 64), "0"), ".") + " " + unit
}

// unit returns the unit in which sizes are shown.
func (c *call) unit() (string, error) {
	unit := strings.ToLower(cmp.Or(c.more["unit"], "gb"))
	if sizeUnits[unit] == 0 {
		return "", fail(exitUsage, "unit '%s' is not supported; there are bytes, kb, mb, gb and tb", unit)
	}
	return unit, nil
}

// section writes a title and its lines.
func section(b *strings.Builder, title string, lines ...string) {
	if len(lines) == 0 {
		lines = []string{"(none)"}
	}
	fmt.Fprintf(b, "%s\n\n%s\n\n", title, strings.Join(lines, "\n"))
}

func bullets(list []string) []string { return each(list, func(e string) string { return " * " + e }) }

func nodeStatus(c *call) (output, error) {
	unit, err := c.unit()
	if err != nil {
		return output{}, err
	}
	o, n, err := c.self()
	if s := asStopped(err); s != nil {
		return stoppedStatus(c, s)
	}
	if err != nil {
		return output{}, err
	}
	var vhosts []object
	if err := c.client.get(api("vhosts")+"?columns=name", &vhosts); err != nil {
		return output{}, err
	}
	var b strings.Builder
	section(&b, "Runtime", "OS PID: "+n.PID.String(), fmt.Sprintf("Uptime (seconds): %d", n.Uptime/1000),
		fmt.Sprintf("Is under maintenance?: %v", n.BeingDrained), "RabbitMQ version: "+o.Version, "Node name: "+o.Node, "Broker: "+c.Version)
	section(&b, "Plugins", "Enabled plugins:", "", strings.Join(bullets(n.Plugins), "\n"))
	section(&b, "Data directory", "Node data directory: "+n.DataDir)
	section(&b, "Config files", bullets(n.ConfigFiles)...)
	section(&b, "Log file(s)", bullets(n.LogFiles)...)
	section(&b, "Alarms", each(n.alarms(), alarm.String)...)
	if len(n.Damage) > 0 {
		section(&b, "Damage", n.Damage...)
	}
	section(&b, "Memory", "Total memory used: "+inUnit(n.MemUsed, unit), "Memory high watermark setting: computed to: "+inUnit(n.MemLimit, unit))
	section(&b, "File Descriptors", fmt.Sprintf("Total: %d, limit: %d", n.FilesUsed, n.FilesMax))
	section(&b, "Free Disk Space", "Low free disk space watermark: "+inUnit(n.DiskLimit, unit), "Free disk space: "+inUnit(n.DiskFree, unit))
	section(&b, "Totals", fmt.Sprintf("Connection count: %d", o.Totals.Connections), fmt.Sprintf("Queue count: %d", o.Totals.Queues),
		fmt.Sprintf("Virtual host count: %d", len(vhosts)))
	section(&b, "Listeners", each(o.own(), listener.String)...)
	listeners := append([]object{}, each(o.own(), listener.object)...)
	return output{text: b.String(), value: object{
		"pid": n.PID, "uptime": n.Uptime / 1000, "rabbitmq_version": o.Version, "product_version": o.Product, "is_under_maintenance": n.BeingDrained,
		"active_plugins": n.Plugins, "data_directory": n.DataDir, "config_files": n.ConfigFiles, "log_files": n.LogFiles, "alarms": n.alarms(), "damage": n.Damage,
		"memory": object{"total": object{"rss": n.MemUsed, "allocated": n.MemUsed}, "strategy": "rss"}, "vm_memory_high_watermark_limit": n.MemLimit,
		"disk_free": n.DiskFree, "disk_free_limit": n.DiskLimit, "listeners": listeners, "tags": []string{},
		"file_descriptors": object{"total_used": n.FilesUsed, "total_limit": n.FilesMax},
		"totals":           object{"connection_count": o.Totals.Connections, "queue_count": o.Totals.Queues, "virtual_host_count": len(vhosts)},
	}}, nil
}

// environment shows the settings as the broker reports them, with secrets masked.
func environment(c *call) (output, error) {
	settings, err := c.settingsInForce()
	if err != nil {
		return output{}, asData(err)
	}
	var b strings.Builder
	for _, key := range sorted(settings) {
		fmt.Fprintf(&b, "%s = %s\n", key, text(settings[key]))
	}
	return output{text: b.String(), value: settings}, nil
}

// settingsInForce asks the control socket, or else the HTTP API.
func (c *call) settingsInForce() (settings object, err error) {
	if err = c.client.get("/control/settings", &settings); err != nil {
		err = c.client.get(api("config", "effective"), &settings)
	}
	return settings, err
}

// control sends a command that only the local operator may use.
func (c *call) control(what string, wish any) error {
	if _, err := c.node(); err != nil {
		return err
	}
	return asData(localOnly(c.client.do(http.MethodPost, "/control/"+what, wish, nil)))
}

// localOnly explains that a control command is available only over the socket, and not over the HTTP API.
func localOnly(err error) error {
	if code := status(err); code == http.StatusNotFound || code == http.StatusMethodNotAllowed {
		return fail(exitUnavailable, "that can be done over the local socket only")
	}
	return err
}

// pollEvery is the poll interval of waiting commands.
const pollEvery = 50 * time.Millisecond

// until polls until holds returns true, or the command's timeout expires.
func (c *call) until(holds func() bool) error {
	again, over := time.Tick(pollEvery), time.After(duration(c.seconds()))
	for !holds() {
		select {
		case <-again:
		case <-over:
			return fail(exitTempfail, "timed out")
		}
	}
	return nil
}

// awaitTime is the default timeout for slow operations, in seconds.
const awaitTime = 300

// await is like until, with awaitTime as the default timeout.
func (c *call) await(holds func() bool) error {
	c.timeout = cmp.Or(c.timeout, awaitTime)
	return c.until(holds)
}

// report collects everything that support would ask for. A part that fails does not keep the others out.
func report(c *call) (output, error) {
	if _, _, err := c.process(); err != nil {
		return output{}, err
	}
	var b strings.Builder
	add := func(vhost string, names ...string) {
		for _, name := range names {
			inner := *c
			inner.cmd, inner.args, inner.Stdout, inner.formatter, inner.vhost = find("rabbitmqctl", name), nil, &b, "", vhost
			fmt.Fprintln(&b, inner.cmd.banner(&inner))
			if err := inner.cmd.perform(&inner); err != nil {
				fmt.Fprintln(&b, err)
			}
			b.WriteString("\n")
		}
	}
	add("", "status", "cluster_status", "environment", "list_vhosts", "list_connections")
	var vhosts []object
	_ = c.client.get(api("vhosts")+"?columns=name", &vhosts) // list_vhosts has shown a failure
	for _, v := range vhosts {
		add(nameOf(v), "list_queues", "list_exchanges", "list_bindings", "list_policies")
	}
	return output{text: b.String()}, nil
}

// reach checks that a listener accepts connections from this machine.
func reach(l listener, timeout time.Duration) error {
	host := l.IP
	if l.iface() == "[::]" {
		host = "127.0.0.1"
	}
	conn, err := net.DialTimeout("tcp", net.JoinHostPort(host, strconv.Itoa(l.Port)), timeout)
	if err == nil {
		err = conn.Close()
	}
	return err
}

// limit overrides one of two settings: second if word precedes the value, otherwise first.
func limit(c *call, word, first, second string) (output, error) {
	key, value := first, c.args[0]
	if len(c.args) == 2 {
		if c.args[0] != word {
			return output{}, fail(exitUsage, "unexpected argument %q, expected %q", c.args[0], word)
		}
		key, value = second, c.args[1]
	}
	return output{}, c.control("override", object{key: value})
}
