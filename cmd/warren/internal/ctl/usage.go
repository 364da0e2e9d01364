package ctl

import (
	"net/url"
)

var usageCommands = []*command{
	{name: "usage", group: accessGroup, args: "[--from <time>] [--to <time>] [--group-by vhost,user,hour]", tools: "!",
		help: "Shows what users have used of vhosts: messages, bytes, connections, requests", banner: bannerOf("Listing usage ..."), run: listUsage},
}

// usageColumns are the columns of the usage report.
var usageColumns = []string{
	"vhost", "user", "from", "to", "published", "published_bytes", "delivered", "delivered_bytes", "stored_byte_hours", "connection_hours", "requests",
}

func listUsage(c *call) (output, error) {
	if c.vhost != "" {
		return output{}, fail(exitUsage, "usage covers all vhosts: --group-by vhost shows each by itself")
	}
	query := url.Values{}
	for option, parameter := range map[string]string{"from": "from", "to": "to", "group-by": "group_by"} {
		if value, given := c.more[option]; given {
			query.Set(parameter, value)
		}
	}
	var rows []object
	err := c.client.get(api("usage")+"?"+query.Encode(), &rows)
	return tabulate(rows, usageColumns...), asData(err)
}
