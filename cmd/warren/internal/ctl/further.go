package ctl

import (
	"cmp"
	"encoding/json"
	"fmt"
	"math/big"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/warrenmq/warren/broker/pattern"
)

// Commands for upgrades and scripts. If there is nothing to do, they say so and succeed, so that the caller continues.
var furtherCommands = slices.Concat([]*command{
	{name: "await_online_nodes", group: clusterGroup, args: "<count>", least: 1, most: 1, help: "Waits for <count> nodes to join the cluster",
		banner: bannerOf("Will wait for at least {1} nodes to join the cluster of {node}."), run: awaitNodes},
	{name: "post_upgrade", group: operationsGroup, help: "Runs post-upgrade tasks: leaders are spread evenly", tools: "!" + upgrade,
		banner: bannerOf("Executing post upgrade tasks...\nRebalancing queue masters..."),
		run:    request(http.MethodPost, "rebalance/queues", exitSoftware)},
	{name: "list_policies_that_match", group: policiesGroup, args: "[--object-type <type>] <name>", least: 1, most: 1,
		help: "Lists all policies matching a queue/exchange (only the highest priority policy is active)", tools: "!" + diagnostics,
		banner: func(c *call) string {
			return fmt.Sprintf("Listing policies that match %s '%s' in vhost '%s' ...", c.objectType(), c.args[0], c.host())
		}, run: matchingPolicies},
	{name: "check_for_quorum_queues_without_an_elected_leader", group: healthGroup, args: "[--vhost <vhost>] [--across-all-vhosts] <pattern>", least: 1, most: 1,
		help: "Checks that quorum queues have elected and available leader replicas", tools: "!" + diagnostics,
		run: func(c *call) (output, error) {
			path := []string{"health", "checks", "quorum-queues-without-elected-leaders", "vhost", c.host(), "pattern", c.args[0]}
			if c.has("across-all-vhosts") {
				path = []string{"health", "checks", "quorum-queues-without-elected-leaders", "all-vhosts", "pattern", c.args[0]}
			}
			return checkAPI(strings.TrimPrefix(api(path...), "/api/health/checks/"), "Node %s reported all quorum queues as having responsive leader replicas")(c)
		}},
	{name: "tls_versions", group: healthGroup, help: "Lists TLS versions supported (but not necessarily allowed) on the target node", tools: "!" + diagnostics, offline: true,
		banner: bannerOf("Listing all TLS versions supported by the runtime..."),
		run: func(*call) (output, error) {
			return output{text: "tlsv1.3\ntlsv1.2", value: object{"versions": []string{"tlsv1.3", "tlsv1.2"}}}, nil
		}},
	{name: "refresh_trust_store", group: operationsGroup, help: "Reloads the certificates of the trust store",
		banner: bannerOf("Refreshing trust store certificates on node {node}..."),
		run:    func(c *call) (output, error) { return output{}, c.control("trust-store", nil) }},
	{name: "clear_auth_backend_cache", group: accessGroup, help: "Clears the cached answers of login back ends, on all nodes",
		banner: bannerOf("Will clear rabbitmq_auth_backend_cache plugin's cache on the target node..."), needs: answering, run: forgetLogins},
	{name: "list_trust_store_certificates", group: healthGroup, help: "Lists the certificates of the trust store", tools: diagnostics,
		banner: bannerOf("Listing trust store certificates on node {node}..."), needs: answering, run: trustedCertificates},
	{name: "log_tail", group: healthGroup, args: "[--number|-N <number>]", help: "Prints the last N lines of the log on the node", tools: "!" + diagnostics, run: logTail},
	{name: "restart_vhost", group: vhostsGroup, args: "[--vhost <vhost>]", help: "Does nothing: a vhost runs as long as the node does",
		banner: bannerOf("Trying to restart vhost '{vhost}' on node '{node}' ..."),
		run: func(c *call) (output, error) {
			return output{}, ifMissing(c.client.get(c.path("vhosts/{vhost}"), nil), fail(exitSoftware, "Failed to start vhost '%s': there is none", c.host()))
		}},
}, idleCommands())

// idle lists the commands that do nothing in Warren: the name, the tools that have it, and the reason.
var idle = []struct{ name, tools, why string }{
	{"reset_stats_db", "", "numbers are kept with what they are about"},
	{"schema_info", diagnostics, "metadata has no tables"},
	{"coordinator_status", "!" + diagnostics + " " + streams, "streams have no coordinator: list_groups shows who leads them"},
	{"restart_stream", "!" + streams, "a stream runs as long as its group does"},
	{"force_gc", "", "Go collects what is not used by itself"},
	{"reconcile_vhosts", "", "every vhost runs on every node"},
	{"remove_classic_queue_mirroring_from_policies", "", "no policy can have it"},
	{"rename_cluster_node", "", "as in RabbitMQ this command is a no-op"},
	{"update_cluster_nodes", "", "as in RabbitMQ this command is a no-op"},
	{"reclaim_quorum_memory", "!" + diagnostics + " " + queues, "Go collects what is not used by itself"},
	{"force_checkpoint", "!" + queues, "groups make their snapshots by themselves"},
	{"check_if_cluster_has_classic_queue_mirroring_policy", "!" + diagnostics + " " + queues, "no policy can have it"},
	{"check_if_node_is_mirror_sync_critical", "!" + diagnostics + " " + queues, "there are no mirrors"},
	{"list_policies_with_classic_queue_mirroring", "!" + diagnostics + " " + queues, "no policy can have it"},
	{"list_operator_policies_with_classic_queue_mirroring", "!" + diagnostics + " " + queues, "no policy can have it"},
	{"check_if_metadata_store_is_initialized", "!" + diagnostics, "a node that answers has loaded its metadata"},
	{"check_if_metadata_store_is_initialized_with_data", "!" + diagnostics, "a node that answers has loaded its metadata"},
	{"enable_auth_attempt_source_tracking", "!" + diagnostics, "log.audit = FILE records logins"},
	{"disable_auth_attempt_source_tracking", "!" + diagnostics, "log.audit = FILE records logins"},
}

func idleCommands() (list []*command) {
	for _, one := range idle {
		list = append(list, &command{
			name: one.name, group: operationsGroup, tools: one.tools, most: -1, idle: true, help: "Does nothing: " + one.why,
			run: func(c *call) (output, error) {
				_, err := c.node() // a broker must be running
				if c.quiet {
					return output{}, err
				}
				return message("There is nothing to do: %s.", one.why), err
			},
		})
	}
	return list
}

// awaitNodes waits until the given number of nodes are running.
func awaitNodes(c *call) (output, error) {
	count, err := strconv.Atoi(c.args[0])
	if err != nil || count < 1 {
		return output{}, fail(exitData, "%q is no number of nodes", c.args[0])
	}
	err = c.await(func() bool {
		running, _ := fetchMatching(c, api("nodes"), func(n object) bool { return n["running"] == true }) // retried on error
		return len(running) >= count
	})
	if err != nil {
		return output{}, fail(exitSoftware, "timed out while waiting. Not enough nodes joined the cluster.")
	}
	return output{}, nil
}

// objectType returns the kind of object whose matching policies are listed.
func (c *call) objectType() string { return cmp.Or(c.more["object-type"], "queue") }

// matchingPolicies lists the policies that match an existing queue or exchange, the effective one first.
func matchingPolicies(c *call) (output, error) {
	kind := c.objectType()
	if kind != "queue" && kind != "exchange" {
		return output{}, fail(exitUsage, "the object type %q is neither queue nor exchange", kind)
	}
	var of struct{ Type string }
	if err := c.client.get(api(kind+"s", c.host(), c.args[0]), &of); err != nil {
		return output{}, ifMissing(err, errNoObject)
	}
	rows, err := fetchMatching(c, api("policies", c.host()), func(p object) bool {
		text, _ := p["pattern"].(string)
		to, _ := p["apply-to"].(string)
		fits := to == "all" || to == kind+"s" || kind == "queue" && (to == of.Type+"s" || to == of.Type+"_queues")
		return fits && pattern.Stored(text).Match(c.args[0])
	})
	slices.SortStableFunc(rows, func(a, b object) int { return priorityOf(b).Cmp(priorityOf(a)) })
	return show(rows, columnsOf("name pattern apply-to definition=$ priority")), err
}

func priorityOf(policy object) *big.Rat {
	n, _ := policy["priority"].(json.Number)
	priority := new(big.Rat)
	priority.SetString(n.String())
	return priority
}

// tailBytes is how much of the end of a log is read first.
const tailBytes = 1 << 20

// logTail shows the end of the first log file.
func logTail(c *call) (output, error) {
	lines, err := strconv.Atoi(cmp.Or(c.more["number"], "50"))
	if err != nil || lines < 1 {
		return output{}, fail(exitUsage, "%q is no number of lines", c.more["number"])
	}
	_, n, err := c.self()
	if err = cmp.Or(err, c.needThisMachine()); err != nil {
		return output{}, err
	}
	at := slices.IndexFunc(n.LogFiles, filepath.IsAbs)
	if at < 0 {
		return output{}, fail(exitUnavailable, "the log goes to %s, and to no file; log.file names one", strings.Join(n.LogFiles, ", "))
	}
	file, err := os.Open(n.LogFiles[at])
	if err != nil {
		return output{}, fail(exitUnavailable, "%v: log_tail reads files of this machine", err)
	}
	defer func() { _ = file.Close() }()
	info, err := file.Stat()
	if err != nil {
		return output{}, err
	}
	for size := int64(tailBytes); ; size *= 2 {
		end := make([]byte, min(info.Size(), size))
		if _, err := file.ReadAt(end, info.Size()-int64(len(end))); err != nil {
			return output{}, err
		}
		if all := strings.Split(strings.TrimRight(string(end), "\n"), "\n"); len(all) > lines || size >= info.Size() { // the first may be cut
			return message("%s", strings.Join(all[max(0, len(all)-lines):], "\n")), nil
		}
	}
}

// forgetLogins makes every running node clear its cache of authentication and authorisation results.
func forgetLogins(c *call) (output, error) {
	c.client.relayTo, c.client.nodeName, c.options.node = "", "", ""
	own, err := c.node()
	if err != nil {
		return output{}, err
	}
	var nodes []nodeOf
	if err := c.client.get(api("nodes"), &nodes); err != nil {
		return output{}, err
	}
	for _, n := range nodes {
		if !n.Running {
			continue
		}
		if c.client.relayTo = n.Name; n.Name == own {
			c.client.relayTo = ""
		}
		if err := c.control("forget-logins", nil); err != nil {
			return output{}, err
		}
	}
	return output{}, nil
}

// trustedCertificates lists the trust store: certificates that are trusted regardless of their issuer.
func trustedCertificates(c *call) (output, error) {
	var list []object
	err := c.client.get("/control/trust-store", &list)
	return tabulate(list, "name", "serial", "subject", "issuer", "validity"), asData(err)
}
