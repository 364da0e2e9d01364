package ctl

import (
	"fmt"
	"net/http"
	"slices"
)

// Commands of runbooks that add and remove nodes. Replicas move by the node, because queues share groups. A command for one queue succeeds
// where the cluster has done what it asks for.
var replicaCommands = []*command{
	{name: "grow", group: clusterGroup, args: "<node> <all | even> [--errors-only]", least: 2, most: 2, tools: "!" + queues + " " + streams,
		help: "Lets a node take its share of replicas, and waits for those that are on their way", run: grow,
		banner: func(c *call) string { return fmt.Sprintf("Growing %s quorum queues on %s...", c.args[1], c.args[0]) }},
	{name: "shrink", group: clusterGroup, args: "<node> [--errors-only]", least: 1, most: 1, tools: "!" + queues + " " + streams,
		help: "Moves a node's replicas to other nodes, until grow", run: shrink,
		banner: func(c *call) string { return fmt.Sprintf("Shrinking quorum queues on %s...", c.args[0]) }},
	memberCommand("add_member", queues, true), memberCommand("delete_member", queues, false),
	memberCommand("add_replica", streams, true), memberCommand("delete_replica", streams, false),
	{name: "join_cluster", group: clusterGroup, args: "<existing_cluster_member>", least: 1, most: 1, run: joinCluster,
		help: "Succeeds if the node is in that cluster. A new node joins with warren cluster join"},
	{name: "force_boot", group: clusterGroup, help: "Does nothing: nodes start in any order", offline: true,
		run: func(*call) (output, error) {
			return say("There is nothing to do: nodes start in any order. If most are lost for good, see warren cluster recover."), nil
		}},
}

// replicated is a queue with the nodes that hold it; a classic queue shows none.
type replicated struct {
	VHost, Name string
	Members     []string
}

func grow(c *call) (output, error) {
	if c.args[1] != "all" && c.args[1] != "even" {
		return output{}, fail(exitUsage, "the strategy %q is neither all nor even", c.args[1])
	}
	body := object{"strategy": c.args[1], "vhost_pattern": ".*", "queue_pattern": ".*"}
	if err := c.client.do(http.MethodPost, api("queues", "quorum", "replicas", "on", c.args[0], "grow"), body, nil); err != nil {
		return output{}, asData(err)
	}
	return c.afterMoves(func(*replicated) string { return "ok" })
}

func shrink(c *call) (output, error) {
	if err := c.client.remove(api("queues", "quorum", "replicas", "on", c.args[0], "shrink")); err != nil {
		return output{}, asData(err)
	}
	return c.afterMoves(func(q *replicated) string {
		if slices.Contains(q.Members, c.args[0]) {
			return "error: the replica stays until another node can take it"
		}
		return "ok"
	})
}

// afterMoves waits until no replica is on its way, and lists the queues with what became of them.
func (c *call) afterMoves(result func(*replicated) string) (output, error) {
	if c.timeout == 0 {
		c.timeout = awaitTime
	}
	err := c.until(func() bool {
		groups, err := c.groups()
		return err == nil && !slices.ContainsFunc(groups, func(g groupOf) bool { return g.Moving })
	})
	if err != nil {
		return output{}, fail(exitTempfail, "replicas are still on their way: see list_groups, or repeat the command")
	}
	var list []replicated
	err = c.client.get(api("queues")+"?columns=vhost,name,members", &list)
	out := output{columns: []string{"vhost", "name", "size", "result"}, rows: [][]any{}}
	for _, q := range list {
		if said := result(&q); len(q.Members) > 0 && (said != "ok" || !c.has("errors-only")) {
			out.rows = append(out.rows, []any{q.VHost, q.Name, len(q.Members), said})
		}
	}
	return out, err
}

// memberCommand asks for a queue to have a replica on a node, or to have none there.
func memberCommand(name, tool string, wanted bool) *command {
	return &command{
		name: name, group: clusterGroup, args: "[--vhost <vhost>] <queue> <node>", least: 2, most: 2, tools: "!" + tool,
		help: "Succeeds if the cluster has done so. Replicas move by the node: see grow and shrink",
		run: func(c *call) (output, error) {
			var q replicated
			if err := c.client.get(api("queues", c.host(), c.args[0]), &q); err != nil {
				return output{}, asData(err)
			}
			switch {
			case len(q.Members) == 0:
				return output{}, fail(exitData, "%q is neither a quorum queue nor a stream", c.args[0])
			case slices.Contains(q.Members, c.args[1]) != wanted:
				return output{}, fail(exitUnavailable, "queues share groups, whose members move by the node: see rabbitmq-queues grow and shrink")
			}
			return output{}, nil
		},
	}
}

func joinCluster(c *call) (output, error) {
	known, err := only(c, api("nodes"), func(n object) bool { return n["name"] == c.args[0] })
	if err == nil && len(known) == 0 {
		err = fail(exitUnavailable, "a node joins with warren cluster join, before its first start")
	}
	return say("The node is already a member of this cluster"), err
}
