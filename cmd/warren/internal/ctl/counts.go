package ctl

import (
	"fmt"
	"net/http"
)

// Commands that show or reset a node's counters.
var countCommands = []*command{
	{name: "list_node_auth_attempt_stats", group: healthGroup, args: "[--by-source]", help: "Lists how often clients have tried to log in to the node", tools: diagnostics,
		banner: bannerOf("Listing authentication attempts for node \"{node}\" ..."), needs: answering, run: loginAttempts},
	{name: "reset_node_auth_attempt_metrics", group: configGroup, help: "Resets the counters of login attempts", tools: "!" + diagnostics,
		banner: bannerOf("Reset auth attempt metrics on node {node} ..."),
		needs:  answering, run: request(http.MethodDelete, "auth/attempts/{node}", exitSoftware)},
	{name: "message_size_stats", group: healthGroup, help: "Displays how large the messages are that were published on the node", tools: "!" + diagnostics,
		banner: bannerOf("Gathering message size statistics using node {node} ..."), run: messageSizes},
}

func loginAttempts(c *call) (output, error) {
	path, columns := c.path("auth/attempts/{node}"), []string{"protocol", "auth_attempts", "auth_attempts_failed", "auth_attempts_succeeded"}
	if c.has("by-source") {
		path, columns = path+"/source", append([]string{"remote_address", "username"}, columns...)
	}
	var rows []object
	err := c.client.get(path, &rows)
	if c.formatter == "json" {
		return result("", object{"attempts": rows}).on(c.client.nodeName), err
	}
	return tabulate(rows, columns...), err
}

func messageSizes(c *call) (output, error) {
	var sizes []struct {
		Most  int64 `json:"size_max"`
		Count int64 `json:"messages"`
	}
	if err := c.client.get(api("warren", "message-sizes"), &sizes); err != nil {
		return output{}, err
	}
	all := int64(0)
	for _, s := range sizes {
		all += s.Count
	}
	out := output{columns: []string{"Message Size", "Count", "Percentage"}}
	below := ""
	for _, s := range sizes {
		most := bytesInShort(s.Most)
		text := "between " + below + " and " + most
		switch {
		case below == "":
			text = "below " + most
		case s.Most == 0:
			text = "above " + below
		}
		out.rows = append(out.rows, []any{text, s.Count, fmt.Sprintf("%.2f", 100*float64(s.Count)/float64(max(all, 1)))})
		below = most
	}
	return out, nil
}

// bytesInShort formats a round number of bytes as RabbitMQ's tools do.
func bytesInShort(n int64) string {
	units := []string{"B", "KB", "MB", "GB"}
	at := 0
	for ; n >= 1000 && at+1 < len(units); at++ {
		n /= 1000
	}
	return fmt.Sprint(n, units[at])
}
