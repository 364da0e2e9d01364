package ctl

import (
	"cmp"
	"fmt"
	"net/http"
	"slices"

	"github.com/warrenmq/warren/broker/english"
	"github.com/warrenmq/warren/broker/pattern"
)

// Commands that runbooks use to move replicas. Queues share groups, so a change to one queue applies to its whole group.
var replicaCommands = []*command{
	{name: "grow", group: clusterGroup, args: "<node> <all | even> [--vhost-pattern <pattern>] [--queue-pattern <pattern>] [--errors-only]", least: 2, most: 2, tools: "!" + queues + " " + streams,
		help: "Gives quorum queues a replica on a node, with all queues of their groups", run: grow,
		banner: bannerOf("Growing {2} quorum queues on {1}...")},
	{name: "shrink", group: clusterGroup, args: "<node> [--errors-only]", least: 1, most: 1, tools: "!" + queues + " " + streams,
		help: "Moves a node's replicas to other nodes, until grow", run: shrink,
		banner: bannerOf("Shrinking quorum queues on {1}...")},
	memberCommand("add_member", queues, true), memberCommand("delete_member", queues, false),
	memberCommand("add_replica", streams, true), memberCommand("delete_replica", streams, false),
	{name: "force_boot", group: clusterGroup, help: "Does nothing: nodes start in any order", offline: true,
		run: func(*call) (output, error) {
			return message("There is nothing to do: nodes start in any order. If most are lost for good, see warren cluster recover."), nil
		}},
}

// replicated is a queue and its members. The API shows none for a classic queue.
type replicated struct {
	VHost, Name string
	Members     []string
}

func grow(c *call) (output, error) {
	if c.args[1] != "all" && c.args[1] != "even" {
		return output{}, fail(exitUsage, "the strategy %q is neither all nor even", c.args[1])
	}
	inVHosts, named := cmp.Or(c.more["vhost-pattern"], ".*"), cmp.Or(c.more["queue-pattern"], ".*")
	vhosts, badVHosts := pattern.Compile(inVHosts)
	names, badNames := pattern.Compile(named)
	if err := cmp.Or(badVHosts, badNames); err != nil {
		return output{}, fail(exitData, "%v", err)
	}
	if err := c.client.get(api("nodes", c.args[0]), nil); err != nil { // a single broker would accept any name
		return output{}, ifMissing(err, fail(exitData, "there is no node %s in the cluster", c.args[0]))
	}
	body := object{"strategy": c.args[1], "vhost_pattern": inVHosts, "queue_pattern": named}
	if err := c.client.do(http.MethodPost, api("queues", "quorum", "replicas", "on", c.args[0], "grow"), body, nil); err != nil {
		return output{}, asData(err)
	}
	if err := c.awaitMoves(c.args[0]); err != nil {
		return output{}, err
	}
	return c.results(func(q *replicated) string {
		if vhosts.Match(q.VHost) && names.Match(q.Name) {
			return "ok"
		}
		return ""
	})
}

func shrink(c *call) (output, error) {
	for range 2 { // a group that was on its way to the node can leave only after it has arrived
		if err := c.client.remove(api("queues", "quorum", "replicas", "on", c.args[0], "shrink")); err != nil {
			return output{}, asData(err)
		}
		if err := c.awaitMoves(""); err != nil {
			return output{}, err
		}
	}
	out, err := c.results(func(q *replicated) string {
		if slices.Contains(q.Members, c.args[0]) {
			return replicaStays
		}
		return "ok"
	})
	if err != nil {
		return out, err
	}
	groups, err := c.groups() // for classic queues, which show no members
	for i := range groups {
		g := &groups[i]
		for _, m := range g.Members {
			if m.Node == c.args[0] && (m.Voter || g.Lost) && g.Queues > 0 {
				out.rows = append(out.rows, []any{"", fmt.Sprintf("group %d (%s)", g.Group, english.Count(g.Queues, "queue")), len(g.Members), replicaStays})
			}
		}
	}
	return out, err
}

const replicaStays = "error: the replica stays until another node can take it"

// awaitMoves waits until no replica is being moved. A group that has lost its quorum cannot move: that is an error only if the node named
// by joining is to get a replica of it.
func (c *call) awaitMoves(joining string) error {
	var groups []groupOf
	err := c.await(func() bool {
		var err error
		groups, err = c.groups()
		return err == nil && !slices.ContainsFunc(groups, func(g groupOf) bool { return g.Moving && !g.Lost })
	})
	if err != nil {
		return fail(exitTempfail, "replicas are still on their way: see list_groups, or repeat the command")
	}
	for i := range groups {
		g := &groups[i]
		for _, m := range g.Members {
			if g.Lost && g.Queues > 0 && m.Node == joining && !m.Voter {
				return fail(exitTempfail, "node %s gets no replica of group %d while that has no quorum: see warren doctor", joining, g.Group)
			}
		}
	}
	return nil
}

// results lists the replicated queues with their results, except those whose result is empty.
func (c *call) results(result func(*replicated) string) (output, error) {
	var list []replicated
	err := c.client.get(api("queues")+"?columns=vhost,name,members", &list)
	out := output{columns: []string{"vhost", "name", "size", "result"}}
	for _, q := range list {
		if said := result(&q); len(q.Members) > 0 && said != "" && (said != "ok" || !c.has("errors-only")) {
			out.rows = append(out.rows, []any{q.VHost, q.Name, len(q.Members), said})
		}
	}
	return out, err
}

// memberCommand returns a command that adds or removes a queue's replica on a node.
func memberCommand(name, tool string, wanted bool) *command {
	return &command{
		name: name, group: clusterGroup, args: "[--vhost <vhost>] <queue> <node>", least: 2, most: 2, tools: "!" + tool,
		help: map[bool]string{true: "Adds a replica on a node", false: "Removes the replica on a node"}[wanted] + ", for all queues of the queue's group",
		run:  func(c *call) (output, error) { return setMember(c, wanted) },
	}
}

// setMember also succeeds if there is nothing to do, because a script that loops over all queues visits each group many times.
func setMember(c *call, wanted bool) (output, error) {
	var q struct{ Type string }
	if err := c.client.get(api("queues", c.host(), c.args[0]), &q); err != nil {
		return output{}, asData(err)
	}
	path, known := map[string]string{"quorum": api("queues", "quorum", c.host(), c.args[0]), "stream": api("warren", "streams", c.host(), c.args[0])}[q.Type]
	if !known {
		return output{}, fail(exitData, "%q is neither a quorum queue nor a stream", c.args[0])
	}
	method, verb, done, joining := http.MethodDelete, "delete", "not_a_member", ""
	if wanted {
		method, verb, done, joining = http.MethodPost, "add", "already_a_member", c.args[1]
	}
	err := c.client.do(method, path+"/replicas/"+verb, object{"node": c.args[1]}, nil)
	if err != nil && err.Error() != done {
		return output{}, withExitCode(exitUnavailable, err)
	}
	if late := c.awaitMoves(joining); late != nil || err != nil || c.quiet {
		return output{}, late
	}
	return message("This holds for all queues that share the group of %s: see list_groups.", c.args[0]), nil
}
