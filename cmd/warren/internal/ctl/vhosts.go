package ctl

import (
	"fmt"
	"net/http"
	"strings"

	"github.com/warrenmq/warren/broker/topology"
)

const vhostsGroup = "Virtual hosts"

var vhostCommands = []*command{
	{name: "add_vhost", group: vhostsGroup, args: "<vhost> [--description <description> --tags \"<tag1>,<tag2>,<...>\" --default-queue-type <quorum|classic|stream>] [--encrypted]",
		least: 1, most: 1, help: "Creates a virtual host", run: addVHost,
		banner: func(c *call) string { return fmt.Sprintf("Adding vhost %q ...", c.args[0]) }},
	{name: "update_vhost_metadata", group: vhostsGroup, args: "<vhost> [--description <description>] [--tags \"<tag1>,<tag2>,<...>\"] [--default-queue-type <quorum|classic|stream>]",
		least: 1, most: 1, help: "Updates metadata (tags, description, default queue type) of a virtual host",
		banner: func(c *call) string { return fmt.Sprintf("Updating metadata of vhost %q ...", c.args[0]) },
		run: func(c *call) (output, error) {
			if err := c.vhostExists(c.args[0]); err != nil {
				return output{}, err
			}
			return addVHost(c)
		}},
	{name: "set_vhost_tags", group: vhostsGroup, args: "<vhost> <tag> [...]", least: 1, most: -1, help: "Sets virtual host tags",
		banner: func(c *call) string {
			return fmt.Sprintf("Setting tags for vhost %q to [%s] ...", c.args[0], strings.Join(c.args[1:], ", "))
		},
		run: func(c *call) (output, error) {
			if err := c.vhostExists(c.args[0]); err != nil {
				return output{}, err
			}
			return output{}, asData(c.client.put(api("vhosts", c.args[0]), object{"tags": strings.Join(c.args[1:], ",")}))
		}},
	{name: "delete_vhost", group: vhostsGroup, args: "<vhost>", least: 1, most: 1, help: "Deletes a virtual host",
		banner: func(c *call) string { return fmt.Sprintf("Deleting vhost %q ...", c.args[0]) },
		run: func(c *call) (output, error) {
			err := c.client.remove(api("vhosts", c.args[0]))
			if status(err) == http.StatusNotFound {
				err = failPlain(exitData, "Virtual host '%s' does not exist", c.args[0])
			}
			return output{}, asData(err)
		}},
	{name: "enable_vhost_deletion_protection", group: vhostsGroup, args: "<vhost>", least: 1, most: 1, help: "Protects a virtual host from deletion",
		banner: func(c *call) string {
			return fmt.Sprintf("Protecting virtual host %q from removal by updating its metadata...", c.args[0])
		},
		run: func(c *call) (output, error) {
			return output{}, asData(c.client.do(http.MethodPost, api("vhosts", c.args[0], "deletion", "protection"), nil, nil))
		}},
	{name: "disable_vhost_deletion_protection", group: vhostsGroup, args: "<vhost>", least: 1, most: 1, help: "Removes deletion protection from a virtual host",
		banner: func(c *call) string {
			return fmt.Sprintf("Removing deletion protection from virtual host %q by updating its metadata...", c.args[0])
		},
		run: func(c *call) (output, error) {
			return output{}, asData(c.client.remove(api("vhosts", c.args[0], "deletion", "protection")))
		}},
	{name: "renew_vhost_key", group: vhostsGroup, args: "<vhost>", least: 1, most: 1, tools: "!", help: "Gives an encrypted virtual host a new key",
		banner: func(c *call) string { return fmt.Sprintf("Giving vhost %q a new key ...", c.args[0]) },
		run: func(c *call) (output, error) {
			return output{}, asData(c.client.do(http.MethodPost, api("vhosts", c.args[0], "key"), nil, nil))
		}},
	{name: "vhost_key_status", group: vhostsGroup, args: "<vhost>", least: 1, most: 1, tools: "!", help: "Shows how far messages are sealed with the newest key of an encrypted virtual host",
		banner: func(c *call) string {
			return fmt.Sprintf("How far messages of vhost %q are sealed anew ...", c.args[0])
		}, run: vhostKeyStatus},
	{name: "set_vhost_limits", group: vhostsGroup, args: "[--vhost <vhost>] <definition>", least: 1, most: 1, help: "Sets virtual host limits",
		banner: func(c *call) string {
			return fmt.Sprintf("Setting vhost limits to \"%s\" for vhost %q ...", c.args[0], c.host())
		},
		run: func(c *call) (output, error) {
			return output{}, c.inVHost(c.setLimits("vhost-limits", c.host(), c.args[0]))
		}},
	{name: "list_vhost_limits", group: vhostsGroup, tools: diagnostics, args: "[--vhost <vhost>] [--global]", help: "Displays configured virtual host limits",
		banner: func(c *call) string {
			if c.has("global") {
				return "Listing limits for all vhosts ..."
			}
			return fmt.Sprintf("Listing limits for vhost %q ...", c.host())
		},
		run: func(c *call) (output, error) {
			if c.has("global") {
				return c.listLimits("vhost-limits", "vhost", "")
			}
			if err := c.noSuchVHost(); err != nil {
				return output{}, err
			}
			return c.listLimits("vhost-limits", "vhost", c.host())
		}},
	{name: "clear_vhost_limits", group: vhostsGroup, args: "[--vhost <vhost>]", help: "Clears virtual host limits",
		banner: func(c *call) string { return fmt.Sprintf("Clearing vhost %q limits ...", c.host()) },
		run: func(c *call) (output, error) {
			err := c.client.remove(api("parameters", topology.ComponentLimits, c.host(), "limits"))
			if status(err) == http.StatusNotFound {
				err = fail(exitUnavailable, "Parameter does not exist")
			}
			return output{}, err
		}},
	{name: "trace_on", group: vhostsGroup, args: "[--vhost <vhost>]", help: "Starts tracing: messages are copied to amq.rabbitmq.trace",
		banner: func(c *call) string { return fmt.Sprintf("Starting tracing for vhost %q ...", c.host()) },
		run:    func(c *call) (output, error) { return c.trace(true, "Trace enabled for vhost %s") }},
	{name: "trace_off", group: vhostsGroup, args: "[--vhost <vhost>]", help: "Stops tracing",
		banner: func(c *call) string { return fmt.Sprintf("Stopping tracing for vhost %q ...", c.host()) },
		run:    func(c *call) (output, error) { return c.trace(false, "Trace disabled for vhost %s") }},
}

// vhostExists is an error if it does not.
func (c *call) vhostExists(name string) error {
	err := c.client.get(api("vhosts", name), nil)
	if status(err) == http.StatusNotFound {
		return failPlain(exitData, "Virtual host '%s' does not exist", name)
	}
	return err
}

// noSuchVHost is an error if the vhost that is meant does not exist. Only administrators are told: for others it does.
func (c *call) noSuchVHost() error {
	if status(c.client.get(api("vhosts", c.host()), nil)) == http.StatusNotFound {
		return noVHost(c)
	}
	return nil
}

func addVHost(c *call) (output, error) {
	vhost := object{}
	for option, key := range map[string]string{"description": "description", "tags": "tags", "default-queue-type": "default_queue_type", "encrypted": "encrypted"} {
		if value, given := c.more[option]; given {
			vhost[key] = value
		}
	}
	return output{}, asData(c.client.put(api("vhosts", c.args[0]), vhost))
}

func vhostKeyStatus(c *call) (output, error) {
	var key struct{ Nodes []object }
	if err := c.client.get(api("vhosts", c.args[0], "key"), &key); err != nil {
		return output{}, asData(err)
	}
	out := output{columns: []string{"node", "done", "groups_left", "messages"}, rows: [][]any{}}
	for _, n := range key.Nodes {
		out.rows = append(out.rows, []any{n["node"], n["done"], n["groups_left"], n["messages"]})
	}
	return out, nil
}

func (c *call) trace(on bool, done string) (output, error) {
	if err := c.vhostExists(c.host()); err != nil {
		if !on && c.client.get(api("overview"), nil) == nil {
			return say(done, c.host()), nil // nothing is traced there
		}
		return output{}, err
	}
	if err := c.client.put(api("vhosts", c.host()), object{"tracing": on}); err != nil {
		return output{}, err
	}
	return say(done, c.host()), nil
}
