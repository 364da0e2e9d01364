package ctl

import (
	"cmp"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"time"
)

const queuesGroup, operationsGroup = "Queues", "Operations"

var queueCommands = []*command{
	{name: "purge_queue", group: queuesGroup, args: "<queue> [--vhost <vhost>]", least: 1, most: 1, help: "Purges a queue (removes all messages in it)",
		banner: bannerOf("Purging queue '{1}' in vhost '{vhost}' ..."),
		run: func(c *call) (output, error) {
			return output{}, withExitCode(exitUnavailable, ifMissing(c.client.remove(api("queues", c.host(), c.args[0], "contents")), errNoObject))
		}},
	{name: "delete_queue", group: queuesGroup, args: "[--vhost <vhost>] <queue_name> [--if-empty|-e] [--if-unused|-u]", least: 1, most: 1, help: "Deletes a queue",
		banner: func(c *call) string {
			var only []string
			for _, condition := range []string{"empty", "unused"} {
				if c.has("if-" + condition) {
					only = append(only, "if queue is "+condition+" ")
				}
			}
			return fmt.Sprintf("Deleting queue '%s' on vhost '%s' %s...", c.args[0], c.host(), strings.Join(only, "and "))
		}, run: deleteQueue},
	{name: "close_connection", group: operationsGroup, args: "<connection name or pid> <explanation>", least: 2, most: 2, help: "Closes a connection",
		banner: bannerOf("Closing connection {1}, reason: {2}..."),
		run: func(c *call) (output, error) {
			name := c.args[0]
			if !strings.Contains(name, " ") { // as the column pid shows it
				name = strings.Replace(name, "->", " -> ", 1)
			}
			err := c.client.remove(api("connections", name), "X-Reason", c.args[1])
			return output{}, ifMissing(err, fail(exitUnavailable, "there is no connection %q", c.args[0]))
		}},
	{name: "close_all_connections", group: operationsGroup, args: "[--vhost <vhost> --limit <limit>] [-n <node> --global] [--per-connection-delay <delay>] <explanation>",
		least: 1, most: 1, help: "Closes all connections of a vhost, or with --global of the node",
		banner: func(c *call) string {
			if c.has("global") {
				return fmt.Sprintf("Closing all connections to node (global), reason: %s...", c.args[0])
			}
			return fmt.Sprintf("Closing all connections in vhost %s, reason: %s...", c.host(), c.args[0])
		}, run: closeAll},
	{name: "close_all_user_connections", group: operationsGroup, args: "<username> <explanation>", least: 2, most: 2, help: "Closes all connections of a user",
		banner: bannerOf("Closing connections of user {1}, reason: {2}..."),
		run: func(c *call) (output, error) {
			_, err := c.closeConnections(c.args[1], "user", c.args[0])
			return output{}, err
		}},
}

var errNoObject = failPlain(exitData, "Object (queue, stream, exchange, etc) was not found")

func deleteQueue(c *call) (output, error) {
	path := api("queues", c.host(), c.args[0])
	var query []string
	for option, key := range map[string]string{"if-empty": "if-empty=true", "if-unused": "if-unused=true"} {
		if c.has(option) {
			query = append(query, key)
		}
	}
	var q struct {
		Messages any `json:"messages_ready"`
	}
	err := c.client.get(path, &q)
	if err == nil {
		err = c.client.remove(path + "?" + strings.Join(query, "&"))
	}
	if err != nil || q.Messages == nil {
		return output{}, withExitCode(exitUnavailable, ifMissing(err, fail(exitUsage, "No such queue was found")))
	}
	return message("Queue was successfully deleted with %v ready messages", q.Messages), nil
}

// closeAll closes the connections of a vhost on all nodes, or with --global those of all vhosts on one node.
func closeAll(c *call) (output, error) {
	field, wanted := "vhost", c.host()
	if c.has("global") {
		node, err := c.node()
		if err != nil {
			return output{}, err
		}
		field, wanted = "node", node
	}
	n, err := c.closeConnections(c.args[0], field, wanted)
	return message("Closed %d connections", n), err
}

// closeConnections closes the connections whose field has the value, subject to --limit and --per-connection-delay, and returns how many it closed.
func (c *call) closeConnections(reason, field, value string) (n int, err error) {
	limit, wrong := c.number("limit")
	delayMs, wrong2 := c.number("per-connection-delay")
	if err := cmp.Or(wrong, wrong2); err != nil {
		return 0, err
	}
	rows, err := fetchMatching(c, api("connections"), func(o object) bool { return o[field] == value })
	if limit > 0 {
		rows = rows[:min(limit, len(rows))]
	}
	for i, row := range rows {
		if i > 0 {
			time.Sleep(time.Duration(delayMs) * time.Millisecond)
		}
		closed := c.client.remove(api("connections", nameOf(row)), "X-Reason", reason)
		switch {
		case closed == nil:
			n++
		case status(closed) != http.StatusNotFound: // it may have closed by itself
			err = errors.Join(err, closed)
		}
	}
	return n, err
}
