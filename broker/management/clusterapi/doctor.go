package clusterapi

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/warrenmq/warren/broker/english"
	"github.com/warrenmq/warren/broker/management/api"
	"github.com/warrenmq/warren/broker/management/cluster"
	"github.com/warrenmq/warren/broker/topology"
	"github.com/warrenmq/warren/store/format"
	"github.com/warrenmq/warren/store/oplog"
)

// complaint is one finding of the doctor: a problem and its remedy.
type complaint struct {
	Severity string `json:"severity"` // error: something is broken or soon will be; warning: worth a look
	Node     string `json:"node,omitempty"`
	What     string `json:"what"`
	Do       string `json:"do"`
}

const (
	isError   = "error"
	isWarning = "warning"
)

// Thresholds for the doctor's findings.
const (
	reachTime    = 2 * time.Second      // timeout for etcd's answer
	clockSkewMax = time.Second          // tolerated clock skew
	expiresSoon  = 14 * 24 * time.Hour  // warn this long before a certificate expires
	caEndsSoon   = 180 * 24 * time.Hour // the same for the CA: replacing it requires stopping all nodes
	diskStalls   = 2 * time.Second      // a write that takes this long is reported
	diskHangs    = 10 * time.Second     // after this long, clients should use another node
)

// remedyOf returns the advice for a limit that is throttling clients.
func remedyOf(held string) string {
	switch {
	case strings.Contains(held, topology.RequestRate.String()): // these two limits never throttle an open connection
		return "requests of the HTTP API wait, and some are refused with 429; if more may come, raise the limit"
	case strings.Contains(held, topology.ConnectionRate.String()):
		return "new connections wait, and some are refused with 530; if more may come, raise the limit"
	}
	return "rabbitmqctl list_connections name user held_back_by held_back_ms shows whom; if they may do more, raise the limit"
}

// examine lists the cluster's problems, the most severe first.
func (q *request) examine() (*api.Answer, error) {
	s := q.API
	all := s.conditions(q.Context())
	list := []complaint{}
	versions, masters := nodesByValue{}, nodesByValue{}
	nodes := s.Nodes.Nodes()
	for _, n := range nodes {
		c := all[n.ID]
		if of := protocolMismatch(n, nodes, s.Nodes.Self); len(of) > 0 {
			list = append(list, of...)
			continue
		}
		if n.Alive && n.FirstRelease && s.Upgrade.Format() >= format.V3 {
			list = append(list, complaint{isError, n.Name, "node " + n.Name + " runs the first release, and the upgrade is finalised: the others refuse it", "upgrade it"})
			continue
		}
		list = append(list, complaintsOf(n, c)...)
		if c != nil && c.answers {
			versions[c.Version] = append(versions[c.Version], n.Name)
		}
		if c != nil && c.Master != "" {
			masters[c.Master] = append(masters[c.Master], n.Name)
		}
	}
	list = append(list, versions.disagreement("the nodes have different versions", "bring all of them to the newest, one after another")...)
	list = append(list, masters.disagreement("the nodes have different first master keys, and each wraps the keys of vhosts with its own",
		"delete no master key yet: put the same one first on every node, and run rabbitmqctl rotate_logs on each")...)
	names, queues := s.Names(), s.queuesOfGroups()
	groups := s.groupViews(q.Context())
	for _, g := range groups {
		g.recordDisks(all)
		list = append(list, g.complaints(names, queues[g.id])...)
	}
	for _, n := range s.Nodes.Nodes() {
		list = append(list, stranded(n, groups)...)
	}
	list = append(list, slices.Concat(mostDown(nodes), spread(nodes, groups), s.unreadable())...)
	list = append(append(list, s.fullQuotas()...), s.unfinished()...) // never nil: scripts iterate over it
	slices.SortStableFunc(list, func(a, b complaint) int { return strings.Compare(a.Severity, b.Severity) })
	status := "ok"
	if len(list) > 0 {
		status = list[0].Severity
	}
	return api.OK(api.Object{"status": status, "nodes": len(s.Nodes.Nodes()), "groups": len(groups), "findings": list})
}

// mostDown reports that changes of the metadata cannot be answered, even with etcd and recovered groups: the nodes that are down could
// grant each other the right to route by an older view.
func mostDown(nodes []cluster.Node) []complaint {
	var down []string
	holders := 0
	for _, n := range nodes {
		if n.Holds {
			holders++
		}
		if n.Holds && !n.Alive {
			down = append(down, n.Name)
		}
	}
	if 2*len(down) <= holders {
		return nil
	}
	return []complaint{{isError, "", "most nodes that hold queues are down (" + strings.Join(down, ", ") + "): declarations fail",
		"start them; if they are lost for good, recover their groups, then run forget_cluster_node for each"}}
}

// nodesByValue holds the names of nodes, by their value of something that should be the same on all.
type nodesByValue map[string][]string

// disagreement reports which node has which value, if there are several.
func (v nodesByValue) disagreement(what, do string) []complaint {
	if len(v) < 2 {
		return nil
	}
	words := api.Each(slices.Sorted(maps.Keys(v)), func(value string) string { return value + " on " + strings.Join(v[value], ", ") })
	return []complaint{{isWarning, "", what + ": " + strings.Join(words, "; "), do}}
}

// fullQuotas reports the quotas that are exhausted, or nearly so. Quotas are cluster-wide, so every node has the same figures.
func (s *API) fullQuotas() (list []complaint) {
	for _, quota := range s.Registry.Rates.Quotas() {
		if quota.Near {
			list = append(list, complaint{isWarning, "", fmt.Sprintf("%s: %s stored", quota.With(quota.Limit), english.Count(quota.Kept, "is", "are")),
				"let consumers take messages, purge queues nobody reads, or raise the limit: publishers are held back when it is reached"})
		}
	}
	return list
}

// unreadable reports the metadata records that cannot be read. All nodes watch the same records.
func (s *API) unreadable() []complaint {
	if s.Nodes.Single() {
		return nil
	}
	return api.Each(append(s.Editor.Unreadable(), s.Nodes.Unreadable()...), func(record string) complaint {
		return complaint{isError, "", "a record in etcd cannot be read, and no node will start: " + record,
			"stop no node. Write back what the key held before (etcdctl get --rev), or delete it if it is new"}
	})
}

// protocolMismatch reports a node that cannot communicate with this one, because their inter-node protocols differ.
func protocolMismatch(n cluster.Node, nodes []cluster.Node, self uint64) (list []complaint) {
	for _, own := range nodes {
		if own.ID == self && n.Alive && n.Protocol != own.Protocol {
			list = append(list, complaint{isError, n.Name, fmt.Sprintf("node %s speaks protocol %d between nodes, and node %s protocol %d: they do not hear each other",
				n.Name, n.Protocol, own.Name, own.Protocol), "bring both to versions that go together"})
		}
	}
	return list
}

// complaintsOf returns the problems of a node.
func complaintsOf(n cluster.Node, c *condition) (list []complaint) {
	say := func(severity, what, do string) { list = append(list, complaint{severity, n.Name, what, do}) }
	switch {
	case !n.Alive:
		say(isError, "node "+n.Name+" is down", "start it; if it does not come back: forget_cluster_node "+n.Name)
		return list
	case c == nil || !c.answers:
		say(isError, "node "+n.Name+" does not answer, and is not known to be dead", "wait some seconds: a node that has just died is shown as down once its lease ends, if etcd can be reached. Then look at its log and its load, and at the network between the nodes")
		return list
	}
	if n.Drained && len(c.Damage) > 0 {
		say(isWarning, "node "+n.Name+" is drained", "see to its damage first: a node that has to begin anew drains itself, also after a revive")
	} else if n.Drained {
		say(isWarning, "node "+n.Name+" is drained: it leads nothing and takes no clients", "rabbitmq-upgrade revive on it, when the work on it is done")
	}
	if stalled := time.Duration(c.StallMs) * time.Millisecond; stalled >= diskStalls {
		say(isError, fmt.Sprintf("the disk of node %s has finished no write for %v", n.Name, stalled.Round(time.Second)),
			"look at the disk, and at what else uses it; in a cluster, stop the node so that its clients go to others")
	}
	if c.Metadata != "" {
		say(isError, "node "+n.Name+" does not reach etcd: "+c.Metadata, "messages go on, declarations do not: see that most members of etcd run and can be reached. "+
			"If they are lost, see \"Nodes that are lost for good\" in docs/cluster.md")
	}
	if c.Crowded != "" {
		say(isError, "node "+n.Name+" says of etcd: "+c.Crowded, "an embedded etcd makes room by itself; if this stays, delete queues and bindings, or lower usage.keep. "+
			"Compact and defragment an external one, and have it compacted from now on: see docs/cluster.md")
	}
	for _, alarm := range c.Alarms {
		say(isError, "node "+n.Name+" has an alarm: "+alarm+" runs low, and publishers are blocked on all nodes", remedies[alarm])
	}
	for _, low := range c.Low {
		if !slices.Contains(c.Alarms, low) {
			say(isWarning, "node "+n.Name+" is near an alarm: "+low, remedies[low])
		}
	}
	for _, damage := range c.Damage {
		if strings.HasSuffix(damage, oplog.ErrOutdated.Error()) {
			say(isError, "node "+n.Name+" gives up its copy of a group: "+oplog.ErrOutdated.Error(), remedies["disk"])
			continue
		}
		say(isError, "node "+n.Name+" holds damaged data: "+damage, "queues that refuse are listed by rabbitmq-diagnostics status; see warren store export, and the disk")
	}
	for _, closed := range c.Closed {
		say(isError, "on node "+n.Name+" an encrypted vhost is closed: "+closed, "give the node the master key: see docs/encryption.md")
	}
	for _, unfit := range c.Unfit {
		say(isError, "on node "+n.Name+" an encrypted vhost cannot be opened after a restart: "+unfit, "put the right master key back and send SIGHUP, or move the messages out")
	}
	for _, closing := range c.Closing {
		say(isWarning, "on node "+n.Name+" an encrypted vhost will be closed: "+closing, "see that the key service is unsealed and the token valid; a restart closes the vhost at once")
	}
	if c.Forged > 0 {
		say(isError, fmt.Sprintf("node %s has refused %s not what was sealed", n.Name, english.Count(c.Forged, "message that was", "messages that were")), "its log names them: somebody, or a disk, has changed them")
	}
	if c.Logins != "" {
		say(isWarning, "node "+n.Name+" could not check a login or permission "+c.Logins, "look at that service: while it does not answer, its users cannot log in")
	}
	if c.Full {
		say(isWarning, "node "+n.Name+" has as many connections as it may have", "close some, or raise connection_max")
	}
	for _, held := range c.Held {
		say(isWarning, "node "+n.Name+": "+held, remedyOf(held))
	}
	if c.apartMs > clockSkewMax.Milliseconds() {
		say(isWarning, fmt.Sprintf("the clock of node %s is %d ms apart from the clock of the node that was asked", n.Name, c.apartMs),
			"let both follow the same time server; messages do not suffer, timestamps and certificates do")
	}
	return slices.Concat(list, detours(n, c), expiring(n, c))
}

// detours reports the faults that a node is working around. Clients do not notice them until another fault occurs.
func detours(n cluster.Node, c *condition) []complaint {
	list := api.Each(c.Bypassed, func(way string) complaint {
		return complaint{isWarning, n.Name, "node " + n.Name + " reaches " + way, "look at the network and the firewalls between the two, before you stop any node"}
	})
	for _, endpoint := range c.Silent {
		list = append(list, complaint{isWarning, n.Name, "the member of etcd at " + endpoint + " does not answer node " + n.Name,
			"restart that member or look at the network to it, before you stop another. If it is gone, take it out of etcd_endpoints"})
	}
	if c.Standby != "" {
		list = append(list, complaint{isWarning, n.Name, "the member of etcd on node " + n.Name + " does not answer: the node uses " + c.Standby,
			"look at its disk, and at the network to the other members, before you stop any node"})
	}
	return list
}

// remedies has the advice for each resource that can run low.
var remedies = map[string]string{
	"memory": "let consumers take messages, end idle connections, or give it more memory (vm_memory_high_watermark)",
	"disk":   "let consumers take messages, purge queues or delete streams that nobody reads, or make room on the disk (disk_free_limit)",
}

// expiring reports a node's certificates that have expired or expire soon.
func expiring(n cluster.Node, c *condition) (list []complaint) {
	say := func(what string, endMs int64, soon time.Duration, do string) {
		ends := time.UnixMilli(endMs).UTC()
		switch left := time.Until(ends); {
		case left <= 0:
			list = append(list, complaint{isError, n.Name, what + " ended at " + ends.Format(time.RFC3339), do})
		case left <= soon:
			list = append(list, complaint{isWarning, n.Name, what + " ends at " + ends.Format(time.RFC3339), do})
		}
	}
	if c.CAEndMs != 0 {
		say("the cluster's CA on node "+n.Name, c.CAEndMs, caEndsSoon,
			"nodes cannot connect to each other after that, and it is not renewed: plan a stop of all nodes, and see \"A new CA\" in docs/cluster.md")
	}
	for _, what := range slices.Sorted(maps.Keys(c.Expiry)) {
		do := "it may be an intermediate, or a CA in cacertfile: put a new one in place of it, and rabbitmqctl rotate_logs, or SIGHUP"
		if what == "other nodes" {
			do = "see that a node that can sign is running (warren cluster init); or warren cluster join with a new token; with cluster_tls, replace its files"
		}
		say("the certificate of node "+n.Name+" for "+what, c.Expiry[what], expiresSoon, do)
	}
	return list
}

// lacksOnlyRemoved reports whether members are down, and all of those have left the cluster.
func (g *groupView) lacksOnlyRemoved() (some bool) {
	for _, m := range g.members {
		if m.state == "down" && !m.removed {
			return false
		}
		some = some || m.removed
	}
	return some
}

// recordDisks records the members that report a damaged copy, or little disk space.
func (g *groupView) recordDisks(all map[uint64]*condition) {
	for node, m := range g.members {
		c := cmp.Or(all[node], &condition{})
		if slices.Contains(c.Refusing, g.id) {
			g.damaged = append(g.damaged, node)
		}
		m.shortOfSpace = slices.Contains(slices.Concat(c.Low, c.Alarms), "disk")
	}
}

// onlyDamaged reports whether copies are damaged, and no member may have an intact one.
func (g *groupView) onlyDamaged() bool {
	for node, m := range g.members {
		if (m.holds() || m.state == "down" && !m.removed) && !slices.Contains(g.damaged, node) {
			return false
		}
	}
	return len(g.damaged) > 0 && len(g.mute) == 0
}

// complaints returns the problems of a group.
func (g *groupView) complaints(names func(uint64) string, queues int) (list []complaint) {
	of := fmt.Sprintf("group %d (%s)", g.id, english.Count(queues, "queue"))
	refused := strings.Join(named(names, g.refused), ", ")
	hopeless, lost := g.lossComplaint(of, refused, names)
	switch {
	case lost:
		list = append(list, hopeless)
	case g.onlyDamaged():
		return []complaint{{isError, "", of + " has no intact copy: it is damaged on " + strings.Join(named(names, g.damaged), ", "),
			"if this lasts, run warren backup, remove no data, and see \"When all copies are damaged\" in docs/cluster.md"}}
	case (g.leader == 0 || slices.Contains(g.damaged, g.leader)) && refused != "":
		list = append(list, complaint{isError, "", of + " has no leader: what is new for its queues is refused on " + refused, g.leaderAdvice(names)})
	case g.leader == 0:
		list = append(list, complaint{isError, "", of + " has no leader: its queues wait", g.leaderAdvice(names)})
	case refused != "":
		list = append(list, complaint{isError, "", of + " is led by " + names(g.leader) + ", which does not answer " + refused + ": what is new for its queues is refused there", "look at the network between these nodes"})
	}
	var missing, behind []string
	for _, node := range g.sorted(names) {
		m := g.members[node]
		switch {
		case node == g.runningReserve() && !m.voter && !slices.Contains(g.mute, node):
			list = append(list, complaint{isWarning, "", of + ": " + names(node) + " keeps a copy from before the last recovery in reserve",
				"leave its data in place until another node has received the group from " + names(g.wanted.Kept)})
		case m.state == "learner":
			behind = append(behind, names(node)+" is being filled")
		case m.state == "down" || m.state == "absent" || m.state == "silent":
			missing = append(missing, names(node)+" is "+m.state)
		case m.unaware && m.lag <= lagMax:
			behind = append(behind, names(node)+" has not applied a change of members")
		case m.lags():
			behind = append(behind, fmt.Sprintf("%s lacks %d entries", names(node), m.lag))
		}
	}
	if lost { // without a leader, no member is replaced or filled
		return list
	}
	if len(missing) > 0 {
		list = append(list, complaint{isWarning, "", of + " is under-replicated: " + strings.Join(missing, ", "), g.missingAdvice()})
	}
	if had := len(g.wanted.Members); g.wanted.Short(had) {
		list = append(list, complaint{isWarning, "", fmt.Sprintf("%s is to have %d members, and only %s can have it", of, g.wanted.Reachable, english.Count(had, "node")),
			"start or revive the nodes that hold groups; after delete_member, run add_member or grow"})
	}
	if len(behind) > 0 {
		list = append(list, complaint{isWarning, "", of + ": " + strings.Join(behind, ", "), g.behindAdvice(names)})
	}
	return list
}

// behindAdvice returns the advice for a group with members that lack some of it.
func (g *groupView) behindAdvice(names func(uint64) string) string {
	for _, node := range g.sorted(names) {
		if m := g.members[node]; m.shortOfSpace && (m.state == "learner" || m.lags()) {
			return names(node) + " may have too little disk space for it, and then waiting does not help: " + remedies["disk"]
		}
	}
	return "wait; if it does not pass, look at that node's disk and network"
}

// missingAdvice returns the advice for a group that is under-replicated.
func (g *groupView) missingAdvice() string {
	down := func(m *memberView) bool { return m != nil && m.state == "down" }
	switch {
	case !slices.ContainsFunc(slices.Collect(maps.Values(g.members)), down):
		return "these nodes are not known to be dead: wait some seconds, then look at their logs and at the network"
	case g.lacksOnlyRemoved() && slices.ContainsFunc(g.wanted.Members, func(node uint64) bool { return g.members[node].removed }):
		return "they have left the cluster, and nobody can take their place: join a node, or run add_member or grow"
	case g.lacksOnlyRemoved():
		return "they have left the cluster: wait until others have taken their place"
	case down(g.members[g.wanted.Alone]):
		return "start them: nobody else has all of it"
	}
	return "start these nodes, or forget them, so that others take their place"
}

// leaderAdvice returns the advice for a group that has no leader but can still elect one.
func (g *groupView) leaderAdvice(names func(uint64) string) string {
	holders := slices.Clone(g.wanted.Members)
	for node, m := range g.members {
		if !m.removed && !slices.Contains(holders, node) && (node == g.wanted.Alone || slices.Contains(g.wanted.Former, node)) {
			holders = append(holders, node)
		}
	}
	away := slices.DeleteFunc(holders, func(node uint64) bool { m := g.members[node]; return m != nil && m.answers })
	if len(away) == 0 {
		return "all its members run: wait for the election, then look at the network between " + strings.Join(named(names, g.wanted.Members), ", ")
	}
	return "start the nodes that hold it: " + strings.Join(named(names, away), ", ")
}

// named returns the sorted names of nodes.
func named(names func(uint64) string, nodes []uint64) []string {
	list := api.Each(nodes, names)
	slices.Sort(list)
	return list
}
