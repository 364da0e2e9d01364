package clusterapi

import (
	"context"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/warrenmq/warren/broker/english"
	"github.com/warrenmq/warren/broker/group"
	"github.com/warrenmq/warren/broker/limits"
	"github.com/warrenmq/warren/broker/management/api"
	"github.com/warrenmq/warren/broker/management/cluster"
)

// fine reports success. It also serves the checks that pass whenever the node can answer at all.
func (q *request) fine() (*api.Answer, error) { return api.OK(api.Object{"status": "ok"}) }

// failed returns the response for a failed check.
func failed(reason any, more api.Object) *api.Failure {
	o := api.Object{"status": "failed", "reason": reason}
	maps.Copy(o, more)
	return &api.Failure{Status: http.StatusServiceUnavailable, Body: o}
}

// check returns a health check's response. If well is false, reason and more describe the problem.
func (q *request) check(well bool, reason string, more api.Object) (*api.Answer, error) {
	if !well {
		return nil, failed(reason, more)
	}
	return q.fine()
}

func (q *request) checkAlarms() (*api.Answer, error) {
	names, others := q.Names(), []api.Object{}
	q.Alarms.Others(func(node uint64, k limits.Kind) {
		others = append(others, alarmOn(names(node), k))
	})
	return q.alarms("in the cluster", others)
}

func (q *request) checkLocalAlarms() (*api.Answer, error) { return q.alarms("on the node", nil) }

// alarms fails if this node has an alarm, or if others, the alarms of other nodes, is not empty.
func (q *request) alarms(where string, others []api.Object) (*api.Answer, error) {
	raised := api.Each(q.Alarms.Here(), func(k limits.Kind) api.Object { return alarmOn(q.Node, k) })
	raised = append(raised, others...)
	return q.check(len(raised) == 0, "There are alarms in effect "+where, api.Object{"alarms": raised})
}

// alarmOn describes an alarm as RabbitMQ's health checks do.
func alarmOn(node string, k limits.Kind) api.Object {
	resource := k.String()
	if k == limits.Disk {
		resource = "disk space"
	}
	return api.Object{"node": node, "resource": resource}
}

// checkStored fails if stored data is damaged. It reports whether the queues still serve, and the file and position of the damage.
func (q *request) checkStored() (*api.Answer, error) {
	damage, queues := q.Damaged(), q.queuesOfGroups()
	list, reason := []api.Object{}, "Some stored messages are damaged and lost, the queues go on"
	for _, id := range slices.Sorted(maps.Keys(damage)) {
		refuses := !group.Serves(damage[id])
		if refuses {
			reason = "What is stored of some queues is damaged: they refuse"
		}
		list = append(list, api.Object{"node": q.Node, "group": id, "queues": queues[id], "damage": cluster.OneLine(damage[id]), "refuses": refuses})
	}
	return q.check(len(list) == 0, reason, api.Object{"groups": list})
}

// withinMax caps the requested period, so that the date cannot overflow.
const withinMax = 10000

// units maps the time units of the certificate check to years, months and days.
var units = map[string][3]int{"days": {0, 0, 1}, "weeks": {0, 0, 7}, "months": {0, 1, 0}, "years": {1, 0, 0}}

func (q *request) checkCertificates() (*api.Answer, error) {
	unit, known := units[q.Values["unit"]]
	if !known {
		return nil, api.BadRequest("Time unit not recognised. Supported units: days, weeks, months, years.")
	}
	n, err := strconv.Atoi(q.Values["within"])
	if err != nil {
		return nil, api.BadRequest("Invalid expiration value.")
	}
	n = min(max(n, 0), withinMax)
	then := time.Now().AddDate(n*unit[0], n*unit[1], n*unit[2])
	expiring := []api.Object{}
	for _, l := range q.Listeners() {
		if !l.Expiry.IsZero() && l.Expiry.Before(then) {
			host, port := cluster.HostPort(l.Addr)
			expiring = append(expiring, api.Object{
				"node": q.Node, "name": l.Protocol, "interface": host, "port": port, "expires": l.Expiry.UTC().Format(time.RFC3339),
			})
		}
	}
	return q.check(len(expiring) == 0, "Certificates expiring", api.Object{"expired": expiring})
}

func (q *request) checkPort() (*api.Answer, error) {
	port, err := strconv.Atoi(q.Values["port"])
	if err != nil {
		return nil, api.BadRequest("Invalid port")
	}
	open := []int{}
	for _, l := range q.Listeners() {
		_, p := cluster.HostPort(l.Addr)
		open = append(open, p)
	}
	if !slices.Contains(open, port) {
		return nil, failed("No active listener", api.Object{"missing": port, "ports": open})
	}
	return api.OK(api.Object{"status": "ok", "port": port})
}

func (q *request) checkProtocols() (*api.Answer, error) {
	var open, absent []string
	for _, l := range q.Listeners() {
		if !slices.Contains(open, l.Protocol) {
			open = append(open, l.Protocol)
		}
	}
	for name := range strings.SplitSeq(q.Values["protocols"], ",") {
		if name = api.Protocol(name); !slices.Contains(open, name) {
			absent = append(absent, name)
		}
	}
	if len(absent) > 0 {
		return nil, failed("No active listener", api.Object{"missing": absent, "protocols": open})
	}
	return api.OK(api.Object{"status": "ok", "protocols": open})
}

func (q *request) checkConnections() (*api.Answer, error) {
	return q.check(!q.Registry.Full(), "node connection limit is reached", api.Object{"connections": q.MaxConnections})
}

func (q *request) aliveness() (*api.Answer, error) {
	if !q.Principal.MayEnter(q.Catalog, q.Values["vhost"]) {
		return nil, api.ErrRefused
	}
	return q.check(!q.Keys.IsClosed(q.Catalog.VHost(q.Values["vhost"])), "the virtual host is down: it is encrypted, and its key is not available", nil)
}

// checkVHosts fails if an encrypted vhost is closed on this node. It names only those that the user may see.
func (q *request) checkVHosts() (*api.Answer, error) {
	closed := q.Keys.ClosedVHosts()
	if len(closed) == 0 {
		return q.fine()
	}
	named := []string{}
	for _, v := range q.Visible(api.VHostMonitor) {
		if slices.Contains(closed, v.Name) {
			named = append(named, v.Name)
		}
	}
	return nil, failed("Some virtual hosts are down", api.Object{"virtual-hosts": named})
}

func (q *request) checkThisNode() (*api.Answer, error) {
	return q.checkNode(cluster.Node{ID: q.Nodes.Self})
}

// checkNode fails if a node has an alarm.
func (q *request) checkNode(n cluster.Node) (*api.Answer, error) {
	var raised []limits.Kind
	if n.ID == q.Nodes.Self {
		raised = q.Alarms.Here()
	}
	q.Alarms.Others(func(node uint64, k limits.Kind) {
		if node == n.ID {
			raised = append(raised, k)
		}
	})
	return q.check(len(raised) == 0, "resource alarm(s) in effect:["+strings.Join(api.Each(raised, limits.Kind.String), ",")+"]", nil)
}

// checkInService fails while the node is drained.
func (q *request) checkInService() (*api.Answer, error) {
	drained := slices.ContainsFunc(q.Nodes.Nodes(), func(n cluster.Node) bool { return n.ID == q.Nodes.Self && n.Drained })
	return q.check(!drained, "node is in maintenance mode", nil)
}

// checkReady fails if the node would refuse one more connection, or if its disk hangs.
func (q *request) checkReady() (*api.Answer, error) {
	if _, err := q.checkInService(); err != nil {
		return nil, err
	}
	if stalled := q.Stalled(); stalled >= diskHangs {
		return nil, failed(fmt.Sprintf("the disk has finished no write for %v", stalled.Round(time.Second)), nil)
	}
	return q.checkConnections()
}

// checkTarget fails if the cluster has fewer nodes than its target size, or a group has fewer members than these nodes allow. Only
// voters count, where this node or the leader reports them. A forgotten node remains a voter until it is replaced, but does not count.
func (q *request) checkTarget() (*api.Answer, error) {
	nodes, online, belongs := q.Nodes.Nodes(), 0, map[uint64]bool{}
	for _, n := range nodes {
		belongs[n.ID] = true
		if n.Alive {
			online++
		}
	}
	target := max(q.TargetNodes, 1)
	more := api.Object{"online": online, "target": target}
	if len(nodes) < target {
		return nil, failed(fmt.Sprintf("target cluster size not reached: %d of %d nodes are online", online, target), more)
	}
	if q.Nodes.Single() {
		return q.fine()
	}
	voters := map[uint64][]uint64{}
	for _, g := range q.Nodes.Groups() {
		voters[g.Group] = g.Voters
	}
	elsewhere := sync.OnceValue(q.votersElsewhere)
	small := []api.Object{}
	wanted := q.Nodes.Wanted()
	for _, id := range slices.Sorted(maps.Keys(wanted)) {
		w := wanted[id]
		holders, here := voters[id]
		if !here && !w.Short(len(w.Members)) {
			holders = elsewhere()[id]
		}
		if !here && holders == nil {
			holders = w.Members
		}
		members := len(slices.DeleteFunc(slices.Clone(holders), func(node uint64) bool { return !belongs[node] }))
		if w.Short(members) {
			small = append(small, api.Object{"group": id, "size": w.Size, "members": members})
		}
	}
	more["groups"] = small
	return q.check(len(small) == 0, fmt.Sprintf("target size not reached: %s fewer members than there are nodes for", english.Count(len(small), "group has", "groups have")), more)
}

// votersElsewhere returns the voters of groups, as their leaders on other nodes report them. Concurrent requests share one question,
// because they need no login.
func (q *request) votersElsewhere() map[uint64][]uint64 {
	voters, _, _ := q.askingVoters.Do("", func() (any, error) { return q.askVoters(context.WithoutCancel(q.Context())), nil })
	return voters.(map[uint64][]uint64)
}

func (s *API) askVoters(ctx context.Context) map[uint64][]uint64 {
	voters := map[uint64][]uint64{}
	for node, groups := range s.askGroups.All(ctx, struct{}{}) {
		for _, g := range groups {
			if g.Leader == node {
				voters[g.Group] = g.Voters
			}
		}
	}
	return voters
}
