package ctl

import (
	"cmp"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/warrenmq/warren/broker/pattern"
)

// queueKinds are the names that rebalance prints for the queue types.
var queueKinds = map[string]string{"classic": "classic queues", "quorum": "quorum queues", "stream": "streams"}

// rebalance moves leaders, and shows how many of the selected queues each node leads.
func rebalance(c *call) (output, error) {
	kind, kinds, query := c.args[0], []string{"quorum", "stream"}, url.Values{}
	if kind != "all" {
		if queueKinds[kind] == "" {
			return output{}, fail(exitUnavailable, "type %s is not supported. Try one of all, classic, quorum, stream.", kind)
		}
		kinds = []string{kind}
		query.Set("type", kind)
	}
	var patterns [2]*pattern.Pattern
	for i, of := range []string{"vhost", "queue"} {
		text := cmp.Or(c.more[of+"-pattern"], ".*")
		var err error
		if patterns[i], err = pattern.Compile(text); err != nil {
			return output{}, fail(exitData, "--%s-pattern: %v", of, err)
		}
		if text != ".*" {
			query.Set(of+"_pattern", text)
		}
	}
	if err := c.client.do(http.MethodPost, strings.TrimSuffix(api("rebalance", "queues")+"?"+query.Encode(), "?"), nil, nil); err != nil {
		return output{}, err
	}
	var list []led
	if err := c.client.get(api("queues")+"?columns=vhost,name,type,leader,node", &list); err != nil {
		return output{}, err
	}
	return c.summary(countLeaders(slices.DeleteFunc(list, func(q led) bool {
		return !slices.Contains(kinds, q.Type) || !patterns[0].Match(q.VHost) || !patterns[1].Match(q.Name)
	})))
}

// led is a queue and its leader. For a classic queue, the leader is in Node.
type led struct{ VHost, Name, Type, Leader, Node string }

// countLeaders returns a table with a row for each node that leads any of the queues, and a column for each of their types.
func countLeaders(list []led) output {
	counts, kinds := map[string]map[string]int{}, map[string]bool{}
	for _, q := range list {
		node := cmp.Or(q.Leader, q.Node)
		if counts[node] == nil {
			counts[node] = map[string]int{}
		}
		counts[node][q.Type]++
		kinds[q.Type] = true
	}
	delete(counts, "") // queues that currently have no leader
	out := output{columns: []string{"Node name"}}
	for _, kind := range sorted(kinds) {
		out.columns = append(out.columns, "Number of "+queueKinds[kind])
	}
	for _, node := range sorted(counts) {
		row := []any{node}
		for _, kind := range sorted(kinds) {
			row = append(row, counts[node][kind])
		}
		out.rows = append(out.rows, row)
	}
	return out
}

// summary shows a table in a box by default. With the JSON formatter, it wraps the rows in a result object.
func (c *call) summary(table output) (output, error) {
	if c.formatter != "json" {
		c.formatter = cmp.Or(c.formatter, "pretty_table")
		return table, nil
	}
	rows := []object{}
	for _, row := range table.rows {
		one := object{}
		for i, column := range table.columns {
			one[column] = row[i]
		}
		rows = append(rows, one)
	}
	node, err := c.node()
	return output{value: object{"node": node, "value": rows, "result": "ok"}}, err
}
