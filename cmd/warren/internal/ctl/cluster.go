package ctl

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/warrenmq/warren/broker/english"
)

var clusterCommands = []*command{
	{name: "cluster_status", group: clusterGroup, help: "Displays all the nodes in the cluster, together with the currently running nodes",
		tools: diagnostics, run: clusterStatus, banner: bannerOf("Cluster status of node {node} ...")},
	{name: "forget_cluster_node", group: clusterGroup, args: "<existing_cluster_member_node>", least: 1, most: 1,
		help:   "Takes a node that does not run out of the cluster, for good",
		banner: bannerOf("Removing node {1} from the cluster"),
		run:    request(http.MethodDelete, "warren/nodes/{1}", exitUnavailable)},
	{name: "drain", group: operationsGroup, help: "Puts the node in maintenance mode: it hands over its leaderships and accepts no clients", tools: "!" + upgrade,
		banner: bannerOf("Will put node {node} into maintenance mode. The node will no longer serve any client traffic!"),
		run:    drain},
	{name: "revive", group: operationsGroup, help: "Ends maintenance mode", tools: "!" + upgrade,
		banner: bannerOf("Will put node {node} back into regular operating mode. The node will again serve client traffic."),
		needs:  answering, run: request(http.MethodPost, "warren/nodes/{node}/revive", exitData)},
	{name: "await_online_quorum_plus_one", group: operationsGroup, help: "Waits until every group would keep its quorum without the node", tools: "!" + upgrade,
		banner: bannerOf("Will wait for a quorum + 1 of nodes to be online for all quorum queues on node {node} ..."), needs: answering, run: awaitQuorum},
	{name: "rebalance", group: operationsGroup, args: "< all | classic | quorum | stream > [--vhost-pattern <pattern>] [--queue-pattern <pattern>]", least: 1, most: 1,
		help: "Spreads the leaders of the groups that hold such queues", tools: "!" + queues, run: rebalance,
		banner: func(c *call) string {
			return fmt.Sprintf("Re-balancing leaders of %s...", cmp.Or(queueKinds[c.args[0]], c.args[0]+" queues"))
		}},
	{name: "quorum_status", group: healthGroup, args: "[--vhost <vhost>] <queue>", least: 1, most: 1, help: "Displays the members of a quorum queue",
		tools: "!" + diagnostics + " " + queues, run: members("queues/quorum/{vhost}/{1}/status"),
		banner: bannerOf("Status of queue {1} on node {node} ...")},
	{name: "stream_status", group: healthGroup, args: "[--vhost <vhost>] [--tracking] <stream>", least: 1, most: 1, help: "Displays the members of a stream",
		tools: "!" + diagnostics + " " + queues + " " + streams, run: members("warren/streams/{vhost}/{1}/status"),
		banner: bannerOf("Status of stream {1} on node {node} ...")},
	{name: "peek", group: messagesGroup, args: "[--vhost <vhost>] <queue> <position>", least: 2, most: 2, help: "Shows the message at a position of a queue; the first is 1",
		tools: "!" + queues, run: peek,
		banner: bannerOf("Peeking at queue {1} at position {2} ...")},
	{name: "transfer_leadership", group: clusterGroup, args: "<group> <node>", least: 2, most: 2, help: "Makes a member the leader of a group, for good",
		tools: queues, banner: bannerOf("Group {1} goes to {2} ..."),
		run: request(http.MethodPost, "warren/groups/{1}/leader/{2}", exitData)},
	{name: "list_groups", group: healthGroup, help: "Lists the groups of queues, with their leaders and the progress of their members", tools: diagnostics + " " + queues,
		banner: bannerOf("Listing groups ..."), run: listGroups},
	{name: "doctor", group: healthGroup, help: "Says what is wrong, and what to do; exits with 1 if anything is", tools: diagnostics, run: doctor},
}

// drain returns when the node leads no group and has no clients.
func drain(c *call) (output, error) {
	name, err := c.node()
	if err != nil {
		return output{}, err
	}
	ask := func() error {
		return asData(c.client.do(http.MethodPost, api("warren", "nodes", name, "drain"), nil, nil))
	}
	return output{}, c.progress().during(ask, func() string {
		groups, err := c.groups()
		if err != nil {
			return "it does not say how far it is"
		}
		leads := 0
		for i := range groups {
			if groups[i].Leader == name {
				leads++
			}
		}
		return fmt.Sprintf("groups of queues that it still leads: %d", leads)
	})
}

// awaitEvery is the poll interval of awaitQuorum.
const awaitEvery = 500 * time.Millisecond

// awaitQuorum waits until the node is not critical for any group.
func awaitQuorum(c *call) (output, error) {
	again, over := time.Tick(awaitEvery), time.After(duration(c.seconds()))
	for {
		err := c.client.get(api("health", "checks", "node-is-quorum-critical"), nil)
		if status(err) != http.StatusServiceUnavailable {
			return output{}, err
		}
		select {
		case <-again:
		case <-over:
			return output{}, failPlain(exitTempfail, "Error: %s", err)
		}
	}
}

// members returns a command that lists a queue's members, from the given API path.
func members(path string) func(*call) (output, error) {
	return func(c *call) (output, error) {
		var rows []object
		err := c.client.get(c.path(path), &rows)
		return tabulate(rows, "Node Name", "Raft State", "Membership", "Last Log Index", "Last Written", "Last Applied", "Commit Index", "Snapshot Index", "Term",
			"Machine Version", "Group Size"), asData(ifMissing(err, errNoObject))
	}
}

// groupOf is a group as the API shows it.
type groupOf struct {
	Group   uint64 `json:"group"`
	Leader  string `json:"leader"`
	Size    int    `json:"size"`
	Term    uint64 `json:"term"`
	Queues  int    `json:"queues"`
	Status  string `json:"status"`
	Moving  bool   `json:"moving"`
	Lost    bool   `json:"quorum_lost"`
	Members []struct {
		Node  string `json:"node"`
		State string `json:"state"`
		Voter bool   `json:"voter"`
		Lag   uint64 `json:"lag"`
	} `json:"members"`
	RefusedOn []string `json:"refused_on"`
}

// statusText returns a group's status, and the nodes that reject new work for it.
func (g *groupOf) statusText() string {
	if len(g.RefusedOn) == 0 {
		return g.Status
	}
	return g.Status + ", refused on " + strings.Join(g.RefusedOn, ", ")
}

func (c *call) groups() (groups []groupOf, err error) {
	err = c.client.get(api("warren", "groups"), &groups)
	return groups, err
}

// shown describes a group's members, with the state or the lag of those that are not healthy.
func (g *groupOf) shown() (members []string) {
	for _, m := range g.Members {
		switch {
		case m.State != "leader" && m.State != "follower":
			members = append(members, m.Node+" ("+m.State+")")
		case m.Lag > 0:
			members = append(members, fmt.Sprintf("%s (lag %d)", m.Node, m.Lag))
		default:
			members = append(members, m.Node)
		}
	}
	return members
}

func listGroups(c *call) (output, error) {
	groups, err := c.groups()
	out := output{columns: []string{"group", "leader", "size", "members", "term", "queues", "status"}}
	for i := range groups {
		g := &groups[i]
		out.rows = append(out.rows, []any{g.Group, g.Leader, g.Size, g.shown(), g.Term, g.Queues, g.statusText()})
	}
	return out, err
}

// doctor prints the cluster's problems. The exit code is 1 if there are any.
func doctor(c *call) (output, error) {
	var found struct {
		Status   string `json:"status"`
		Nodes    int    `json:"nodes"`
		Groups   int    `json:"groups"`
		Findings []struct {
			Severity string `json:"severity"`
			Node     string `json:"node,omitempty"`
			What     string `json:"what"`
			Do       string `json:"do"`
		} `json:"findings"`
	}
	if err := c.client.get(api("warren", "doctor"), &found); err != nil {
		return output{}, err
	}
	var b strings.Builder
	for _, f := range found.Findings {
		fmt.Fprintf(&b, "%s: %s\n    %s\n", f.Severity, f.What, f.Do)
	}
	if len(found.Findings) > 0 {
		return output{}, errors.Join(output{text: b.String(), value: found}.write(c), &failure{code: 1})
	}
	b.WriteString("nothing is wrong")
	if found.Groups > 0 { // there is a cluster
		fmt.Fprintf(&b, " with %s and %s", english.Count(found.Nodes, "node"), english.Count(found.Groups, "group"))
	}
	return output{text: b.String(), value: found}, nil
}

// clusterStatus shows the nodes, as RabbitMQ's tools do, and the groups.
func clusterStatus(c *call) (output, error) {
	o, err := c.overview()
	if err != nil {
		return output{}, err
	}
	var nodes []nodeOf
	if err := c.client.get(api("nodes"), &nodes); err != nil {
		return output{}, err
	}
	groups, err := c.groups()
	if err != nil && status(err) != http.StatusNotFound {
		return output{}, err
	}
	var features []object
	if err := c.client.get(api("feature-flags"), &features); err != nil && status(err) != http.StatusNotFound {
		return output{}, err
	}
	s := statusOf{versions: object{}, cores: object{}, maintenance: object{}, listeners: object{}, alarms: []alarm{}}
	for _, n := range nodes {
		s.add(&n, c.Version)
	}
	var b strings.Builder
	section(&b, "Basics", "Cluster name: "+o.Cluster, fmt.Sprintf("Total CPU cores available cluster-wide: %d", s.allCores))
	tags := each(slices.Sorted(maps.Keys(o.Tags)), func(name string) []string { return []string{name, o.Tags[name]} })
	if len(tags) > 0 {
		section(&b, "Cluster Tags", each(tags, func(tag []string) string { return strings.Join(tag, ": ") })...)
	}
	section(&b, "Disk Nodes", s.disk...)
	section(&b, "Running Nodes", s.running...)
	section(&b, "Versions", s.versionLines...)
	section(&b, "CPU Cores", s.coreLines...)
	section(&b, "Maintenance status", s.maintenanceLines...)
	section(&b, "Alarms", each(s.alarms, alarm.String)...)
	section(&b, "Network Partitions")
	if lines := formats(features); len(lines) > 0 {
		section(&b, "Upgrade", lines...)
	}
	var lines []string
	for _, l := range o.Listeners {
		lines = append(lines, fmt.Sprintf("Node: %s, interface: %s, port: %d, protocol: %s, purpose: %s", l.Node, l.iface(), l.Port, l.Protocol, purposes[l.Protocol]))
		list, _ := s.listeners[l.Node].([]object)
		s.listeners[l.Node] = append(list, l.object())
	}
	section(&b, "Listeners", lines...)
	lines = nil
	for i := range groups {
		g := &groups[i]
		lines = append(lines, fmt.Sprintf("Group: %d, leader: %s, size: %d, members: %s, queues: %d, status: %s", g.Group, cmp.Or(g.Leader, "none"), g.Size, strings.Join(g.shown(), " "), g.Queues, g.Status))
	}
	if len(lines) > 0 {
		section(&b, "Groups", lines...)
	}
	return output{text: b.String(), erlang: s.asErlang(o.Cluster), value: object{
		"cluster_name": o.Cluster, "disk_nodes": s.disk, "running_nodes": s.running, "alarms": s.alarms, "partitions": object{}, "cluster_tags": append([][]string{}, tags...),
		"listeners": s.listeners, "cpu_cores": s.cores, "maintenance_status": s.maintenance, "versions": s.versions, "groups": groups,
		"feature_flags": features,
	}}, nil
}

// statusOf is what clusterStatus collects about the nodes.
type statusOf struct {
	disk, running                             []string
	versionLines, coreLines, maintenanceLines []string
	versions, cores, maintenance, listeners   object
	alarms                                    []alarm
	allCores                                  int
}

func (s *statusOf) add(n *nodeOf, own string) {
	s.disk = append(s.disk, n.Name)
	inMaintenance := "not under maintenance"
	if n.BeingDrained {
		inMaintenance = "marked for maintenance"
	}
	s.maintenance[n.Name] = inMaintenance
	s.maintenanceLines = append(s.maintenanceLines, fmt.Sprintf("Node: %s, status: %s", n.Name, inMaintenance))
	if !n.Running {
		return
	}
	s.running = append(s.running, n.Name)
	s.versionLines = append(s.versionLines, fmt.Sprintf("%s: RabbitMQ %s (%s)", n.Name, n.Version, cmp.Or(n.Own, own)))
	s.versions[n.Name] = object{"rabbitmq_name": "RabbitMQ", "rabbitmq_version": n.Version}
	s.coreLines = append(s.coreLines, fmt.Sprintf("Node: %s, available CPU cores: %d", n.Name, n.Processors))
	s.cores[n.Name] = n.Processors
	s.allCores += n.Processors
	s.alarms = append(s.alarms, n.alarms()...)
}
