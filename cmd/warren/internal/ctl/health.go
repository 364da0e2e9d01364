package ctl

import (
	"cmp"
	"encoding/json"
	"fmt"
	"math"
	"net"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	httpapi "github.com/warrenmq/warren/broker/management/api"
)

const healthGroup = "Monitoring, observability and health checks"

var healthCommands = []*command{
	{name: "ping", group: healthGroup, help: "Checks that the broker answers", tools: diagnostics,
		banner: func(c *call) string {
			return c.fill(fmt.Sprintf("Will ping {process}. This only checks that it answers. Timeout: %.0f ms.", c.seconds()*1000))
		},
		run: func(c *call) (output, error) {
			if _, _, err := c.process(); err != nil {
				return output{}, err
			}
			return message("Ping succeeded"), nil
		}},
	{name: "check_running", group: healthGroup, help: "Checks that the broker is running", tools: "!" + diagnostics, run: checkRunning,
		banner: bannerOf("Checking if RabbitMQ is running on node {node} ...")},
	{name: "is_running", group: healthGroup, help: "Tells whether the broker is running", tools: "!" + diagnostics, run: checkRunning,
		banner: bannerOf("Asking node {node} for its status ...")},
	{name: "is_booting", group: healthGroup, help: "Tells whether the broker is starting", tools: "!" + diagnostics, banner: bannerOf("Asking node {node} for its boot status ..."),
		run: func(c *call) (output, error) {
			if _, err := c.node(); asStopped(err) != nil && asStopped(err).Booting {
				return verdict(true, "RabbitMQ on node %s is booting", asStopped(err).Node), nil
			}
			name, _, err := c.process()
			return verdict(false, "RabbitMQ on node %s is fully booted (check with is_running), stopped or has not started booting yet", name), err
		}},
	{name: "node_health_check", group: healthGroup, help: "DEPRECATED. This command is a no-op.", tools: diagnostics,
		needs: answering, run: func(*call) (output, error) { return message("This command is DEPRECATED and is a no-op."), nil }},
	{name: "check_port_connectivity", group: healthGroup, args: "[--address <address>]", help: "Connects to all listeners", tools: "!" + diagnostics, run: checkConnectivity,
		banner: bannerOf("Testing TCP connections to all active listeners on node {node} using hostname resolution ...")},
	{name: "check_port_listener", group: healthGroup, args: "<port>", least: 1, most: 1, help: "Checks that the node listens on a port", tools: "!" + diagnostics, run: checkPort,
		banner: bannerOf("Asking node {node} if there's an active listener on port {1} ...")},
	{name: "check_protocol_listener", group: healthGroup, args: "<protocol>", least: 1, most: 1, help: "Checks that the node listens for a protocol", tools: "!" + diagnostics, run: checkProtocol,
		banner: bannerOf("Asking node {node} if there's an active listener for protocol {1} ...")},
	{name: "listeners", group: healthGroup, help: "Lists listeners", tools: diagnostics, run: listListeners, banner: bannerOf("Asking node {node} to report its protocol listeners ...")},
	{name: "check_virtual_hosts", group: healthGroup, help: "Checks that all vhosts are running", tools: "!" + diagnostics,
		banner: bannerOf("Checking if all vhosts are running on node {node} ..."), run: checkAPI("virtual-hosts", "Node %s reported all vhosts as running")},
	{name: "check_if_node_is_quorum_critical", group: healthGroup, help: "Checks whether queues would lose their quorum without the node",
		tools: "!" + diagnostics + " " + queues, banner: bannerOf("Checking if node {node} is critical for quorum of any queues/streams ..."),
		run: checkAPI("node-is-quorum-critical", "Node %s reported no queues, streams with minimum quorum")},
	{name: "check_if_new_quorum_queue_replicas_have_finished_initial_sync", group: healthGroup, help: "Checks that new members of groups have caught up",
		tools: "!" + diagnostics + " " + queues, banner: bannerOf("Checking if node {node} runs promotable replicas of any queues ..."),
		run: checkAPI("reached-target-cluster-size", "Node %s reported no queues with promotable replicas")},
	{name: "has_reached_target_cluster_size", group: healthGroup, help: "Checks that the cluster has its target size, and that groups are fully replicated",
		tools: diagnostics + " " + upgrade, banner: bannerOf("Checking if target cluster size has been reached on node {node} ..."),
		run: checkAPI("reached-target-cluster-size", "Target cluster size has been reached on node %s")},
	{name: "check_certificate_expiration", group: healthGroup, args: "--within <number> [--unit <unit>]", help: "Checks that no certificate expires soon", tools: "!" + diagnostics,
		run: func(c *call) (output, error) {
			unit, within := cmp.Or(c.more["unit"], "weeks"), cmp.Or(c.more["within"], "4")
			return checkAPI("certificate-expiration/"+segment(within)+"/"+segment(unit), "No certificates are expiring within "+within+" "+unit+".")(c)
		}},
	{name: "memory_breakdown", group: healthGroup, args: "[--unit <unit>]", help: "Shows what memory is used for", tools: "!" + diagnostics,
		banner: bannerOf("Reporting memory breakdown on node {node}..."), run: memoryBreakdown},
	{name: "server_version", group: healthGroup, help: "Displays the version of RabbitMQ whose behaviour the broker shows", tools: "!" + diagnostics,
		banner: bannerOf("Asking node {node} for its RabbitMQ version..."),
		run: func(c *call) (output, error) {
			o, err := c.overview()
			return result(o.Version, object{"value": o.Version}), err
		}},
}

// verdict is the output for a yes-or-no question. Neither answer is a failure.
func verdict(yes bool, format, node string) output {
	text := fmt.Sprintf(format, node)
	return result(text, object{"result": yes, "message": text}).on(node)
}

func checkRunning(c *call) (output, error) {
	name, runs, err := c.process()
	format := "RabbitMQ on node %s is fully booted and running"
	if !runs {
		format = "RabbitMQ on node %s is not running or has not fully booted yet (check with is_booting)"
	}
	switch {
	case err != nil:
		return output{}, err
	case c.cmd.name == "is_running":
		return verdict(runs, format, name), nil
	case !runs:
		return output{}, fail(exitUnavailable, format, name)
	}
	return message(format, name).on(name), nil
}

// checkAPI returns a command that runs one of the API's health checks.
func checkAPI(path, fine string) func(c *call) (output, error) {
	return func(c *call) (output, error) {
		name, err := c.node()
		if err != nil {
			return output{}, err
		}
		err = c.client.get("/api/health/checks/"+path, nil)
		if status(err) == http.StatusServiceUnavailable {
			return output{}, failedCheck(err.Error(), nil)
		}
		return message("%s", strings.ReplaceAll(fine, "%s", name)), asData(err)
	}
}

// connectTime is how long a listener may take to accept.
const connectTime = 5 * time.Second

func checkConnectivity(c *call) (output, error) {
	name, list, err := c.listeners()
	if err != nil {
		return output{}, err
	}
	var b strings.Builder
	var good, bad []string
	for _, l := range list {
		if l.Protocol == "clustering" { // only other nodes need to reach it, often on a network of their own
			continue
		}
		if address := c.more["address"]; address != "" {
			l.IP = address
		} else if remote := c.remoteHost(); remote != "" && (l.iface() == "[::]" || net.ParseIP(l.IP).IsLoopback()) {
			l.IP = remote
		}
		host := l.IP
		if l.iface() == "[::]" {
			host = "localhost"
		}
		fmt.Fprintf(&b, "Will connect to %s:%d\n", host, l.Port)
		if reach(l, connectTime) == nil {
			good = append(good, strconv.Itoa(l.Port))
		} else {
			bad = append(bad, fmt.Sprintf("Interface: %s, port: %d, protocol: %s", l.iface(), l.Port, l.Protocol))
		}
	}
	slices.Sort(good)
	if len(bad) > 0 || len(good) == 0 {
		return output{}, failedCheck(fmt.Sprintf("%sConnection attempt failed to the following listeners on node %s:\n%s", b.String(), name, strings.Join(bad, "\n")), nil)
	}
	fmt.Fprintf(&b, "Successfully connected to ports %s on node %s (using node hostname resolution)", strings.Join(good, ", "), name)
	return result(b.String(), nil).on(name), nil
}

func checkPort(c *call) (output, error) {
	port, err := strconv.Atoi(c.args[0])
	if err != nil {
		return output{}, fail(exitData, "%q is no port", c.args[0])
	}
	name, list, err := c.listeners()
	if err != nil {
		return output{}, err
	}
	if slices.ContainsFunc(list, func(l listener) bool { return l.Port == port }) {
		return result(fmt.Sprintf("A listener for port %d is running on node %s.", port, name), object{"port": port}).on(name), nil
	}
	ports := each(list, func(l listener) string { return strconv.Itoa(l.Port) })
	slices.Sort(ports)
	text := fmt.Sprintf("No listener for port %d is active on node %s. Found listeners that use the following ports: %s", port, name, strings.Join(ports, ", "))
	return output{}, failedCheck(text, object{"missing": port, "listeners": each(list, listener.object)})
}

func checkProtocol(c *call) (output, error) {
	wanted := httpapi.Protocol(c.args[0])
	name, list, err := c.listeners()
	if err != nil {
		return output{}, err
	}
	found := each(list, func(l listener) string { return l.Protocol })
	if slices.Contains(found, wanted) {
		return result(fmt.Sprintf("A listener for protocol %s is running on node %s.", c.args[0], name), object{"protocol": c.args[0]}).on(name), nil
	}
	slices.Sort(found)
	text := fmt.Sprintf("No listener for protocol %s is active on node %s. Found listeners for the following protocols: %s", c.args[0], name, strings.Join(slices.Compact(found), ", "))
	return output{}, failedCheck(text, object{"missing": c.args[0], "listeners": each(list, listener.object)})
}

func memoryBreakdown(c *call) (output, error) {
	unit, err := c.unit()
	if err != nil {
		return output{}, err
	}
	name, err := c.node()
	if err != nil {
		return output{}, err
	}
	var answer struct {
		Memory object `json:"memory"`
	}
	if err := c.client.get(api("nodes", name, "memory"), &answer); err != nil {
		return output{}, asData(err)
	}
	return breakdown(answer.Memory, unit), nil
}

// breakdown shows the memory breakdown, the largest part first.
func breakdown(memory object, unit string) output {
	parts, all := map[string]int64{}, int64(0)
	for key, value := range memory {
		if n, ok := value.(json.Number); ok {
			parts[key], _ = n.Int64() // a non-integer is not a byte count, and counts as 0
			all += parts[key]
		}
	}
	keys := sorted(parts)
	slices.SortStableFunc(keys, func(a, b string) int { return cmp.Compare(parts[b], parts[a]) })
	var b strings.Builder
	for _, key := range keys {
		percentage := math.Round(1e4*float64(parts[key])/float64(max(all, 1))) / 100
		fmt.Fprintf(&b, "%s: %s (%v%%)\n", key, inUnit(parts[key], unit), percentage)
		memory[key] = object{"bytes": parts[key], "percentage": percentage}
	}
	return output{text: b.String(), value: memory}
}

func listListeners(c *call) (output, error) {
	name, list, err := c.listeners()
	value := object{"result": "ok", "node": name, "listeners": append([]object{}, each(list, listener.object)...)}
	return output{text: strings.Join(each(list, listener.String), "\n"), value: value}, err
}
