package ctl

import (
	"cmp"
	"fmt"
	"net/http"
	"slices"

	"github.com/warrenmq/warren/broker/english"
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
	body := object{"strategy": c.args[1], "vhost_pattern": cmp.Or(c.more["vhost-pattern"], ".*"), "queue_pattern": cmp.Or(c.more["queue-pattern"], ".*")}
	if err := c.client.do(http.MethodPost, api("queues", "quorum", "replicas", "on", c.args[0], "grow"), body, nil); err != nil {
		return output{}, asData(err)
	}
	return c.afterMoves(func(*replicated) string { return "ok" })
}

func shrink(c *call) (output, error) {
	if err := c.client.remove(api("queues", "quorum", "replicas", "on", c.args[0], "shrink")); err != nil {
		return output{}, asData(err)
	}
	out, err := c.afterMoves(func(q *replicated) string {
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
			if m.Node == c.args[0] && m.Voter && g.Queues > 0 {
				out.rows = append(out.rows, []any{"", fmt.Sprintf("group %d (%s)", g.Group, english.Count(g.Queues, "queue")), len(g.Members), replicaStays})
			}
		}
	}
	return out, err
}

const replicaStays = "error: the replica stays until another node can take it"

// awaitMoves waits until no replica is being moved.
func (c *call) awaitMoves() error {
	err := c.await(func() bool {
		groups, err := c.groups()
		return err == nil && !slices.ContainsFunc(groups, func(g groupOf) bool { return g.Moving })
	})
	if err != nil {
		return fail(exitTempfail, "replicas are still on their way: see list_groups, or repeat the command")
	}
	return nil
}

// afterMoves waits for the moves, and lists the queues with their results.
func (c *call) afterMoves(result func(*replicated) string) (output, error) {
	if err := c.awaitMoves(); err != nil {
		return output{}, err
	}
	var list []replicated
	err := c.client.get(api("queues")+"?columns=vhost,name,members", &list)
	out := output{columns: []string{"vhost", "name", "size", "result"}}
	for _, q := range list {
		if said := result(&q); len(q.Members) > 0 && (said != "ok" || !c.has("errors-only")) {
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
	method, verb, done := http.MethodDelete, "delete", "not_a_member"
	if wanted {
		method, verb, done = http.MethodPost, "add", "already_a_member"
	}
	err := c.client.do(method, path+"/replicas/"+verb, object{"node": c.args[1]}, nil)
	if err != nil && err.Error() != done {
		return output{}, withExitCode(exitUnavailable, err)
	}
	if late := c.awaitMoves(); late != nil || err != nil || c.quiet {
		return output{}, late
	}
	return message("This holds for all queues that share the group of %s: see list_groups.", c.args[0]), nil
}
