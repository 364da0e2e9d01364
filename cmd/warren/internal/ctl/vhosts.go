package ctl

import (
	"fmt"
	"maps"
	"net/http"
	"strings"

	"github.com/warrenmq/warren/broker/topology"
)

const vhostsGroup = "Virtual hosts"

var vhostCommands = []*command{
	{name: "add_vhost", group: vhostsGroup, args: "<vhost> [--description <description> --tags \"<tag1>,<tag2>,<...>\" --default-queue-type <quorum|classic|stream>] [--encrypted]",
		least: 1, most: 1, help: "Creates a virtual host", run: addVHost,
		banner: bannerOf("Adding vhost {1:q} ...")},
	{name: "update_vhost_metadata", group: vhostsGroup, args: "<vhost> [--description <description>] [--tags \"<tag1>,<tag2>,<...>\"] [--default-queue-type <quorum|classic|stream>] [--protected-from-deletion=<true|false>]",
		least: 1, most: 1, help: "Updates metadata (tags, description, default queue type) of a virtual host",
		banner: bannerOf("Updating metadata of vhost {1:q} ..."),
		needs:  namedVHost, run: addVHost},
	{name: "set_vhost_tags", group: vhostsGroup, args: "<vhost> <tag> [...]", least: 1, most: -1, help: "Sets virtual host tags",
		banner: bannerOf("Setting tags for vhost {1:q} to [{rest}] ..."),
		needs:  namedVHost, run: func(c *call) (output, error) {
			return output{}, c.changeVHost(c.args[0], object{"tags": strings.Join(c.args[1:], ",")})
		}},
	{name: "delete_vhost", group: vhostsGroup, args: "<vhost>", least: 1, most: 1, help: "Deletes a virtual host",
		banner: bannerOf("Deleting vhost {1:q} ..."),
		run: func(c *call) (output, error) {
			return output{}, asData(ifMissing(c.client.remove(api("vhosts", c.args[0])), unknownVHost(c.args[0])))
		}},
	{name: "enable_vhost_deletion_protection", group: vhostsGroup, args: "<vhost>", least: 1, most: 1, help: "Protects a virtual host from deletion",
		banner: bannerOf("Protecting virtual host {1:q} from removal by updating its metadata..."),
		run:    request(http.MethodPost, "vhosts/{1}/deletion/protection", exitData)},
	{name: "disable_vhost_deletion_protection", group: vhostsGroup, args: "<vhost>", least: 1, most: 1, help: "Removes deletion protection from a virtual host",
		banner: bannerOf("Removing deletion protection from virtual host {1:q} by updating its metadata..."),
		run:    request(http.MethodDelete, "vhosts/{1}/deletion/protection", exitData)},
	{name: "renew_vhost_key", group: vhostsGroup, args: "<vhost>", least: 1, most: 1, tools: "!", help: "Gives an encrypted virtual host a new key",
		banner: bannerOf("Giving vhost {1:q} a new key ..."),
		run:    request(http.MethodPost, "vhosts/{1}/key", exitData)},
	{name: "vhost_key_status", group: vhostsGroup, args: "<vhost>", least: 1, most: 1, tools: "!", help: "Shows the progress of re-encrypting a virtual host's messages with its newest key",
		banner: bannerOf("How far messages of vhost {1:q} are sealed anew ..."), run: vhostKeyStatus},
	{name: "set_vhost_limits", group: vhostsGroup, args: "[--vhost <vhost>] <definition>", least: 1, most: 1, help: "Replaces the limits of a virtual host",
		banner: bannerOf("Setting vhost limits to \"{1}\" for vhost {vhost:q} ..."),
		run: func(c *call) (output, error) {
			limits, err := parseObject(c.args[0])
			if err != nil {
				return output{}, err
			}
			return output{}, c.inVHost(invalid(c.client.put(api("parameters", topology.ComponentLimits, c.host(), "limits"), object{"value": limits})))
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
		banner: bannerOf("Clearing vhost {vhost:q} limits ..."),
		run: func(c *call) (output, error) {
			err := c.client.remove(api("parameters", topology.ComponentLimits, c.host(), "limits"))
			return output{}, ifMissing(err, errNoParameter)
		}},
	{name: "trace_on", group: vhostsGroup, args: "[--vhost <vhost>]", help: "Starts tracing: messages are copied to amq.rabbitmq.trace",
		banner: bannerOf("Starting tracing for vhost {vhost:q} ..."),
		run:    func(c *call) (output, error) { return c.trace(true, "Trace enabled for vhost %s") }},
	{name: "trace_off", group: vhostsGroup, args: "[--vhost <vhost>]", help: "Stops tracing",
		banner: bannerOf("Stopping tracing for vhost {vhost:q} ..."),
		run:    func(c *call) (output, error) { return c.trace(false, "Trace disabled for vhost %s") }},
}

// vhostExists returns an error if the vhost does not exist.
func (c *call) vhostExists(name string) error {
	return ifMissing(c.client.get(api("vhosts", name), nil), unknownVHost(name))
}

func namedVHost(c *call) error { return c.vhostExists(c.args[0]) }

func unknownVHost(name string) error {
	return failPlain(exitData, "Virtual host '%s' does not exist", name)
}

// noSuchVHost returns an error if the selected vhost does not exist. Only administrators can find that out: for other users it returns nil.
func (c *call) noSuchVHost() error {
	if status(c.client.get(api("vhosts", c.host()), nil)) == http.StatusNotFound {
		return noVHost(c)
	}
	return nil
}

// changeVHost creates or updates a vhost. It preserves the settings that wish omits, which the API would reset to their defaults.
func (c *call) changeVHost(name string, wish object) error {
	var old struct{ Metadata object }
	if err := ignoreMissing(c.client.get(api("vhosts", name), &old)); err != nil {
		return asData(err)
	}
	vhost := object{}
	maps.Copy(vhost, old.Metadata)
	maps.Copy(vhost, wish)
	return asData(c.client.put(api("vhosts", name), vhost))
}

func addVHost(c *call) (output, error) {
	wish := object{}
	for _, option := range []string{"description", "tags", "default-queue-type", "encrypted"} {
		if value, given := c.more[option]; given {
			wish[strings.ReplaceAll(option, "-", "_")] = value
		}
	}
	if err := c.changeVHost(c.args[0], wish); err != nil || c.more["protected-from-deletion"] == "" {
		return output{}, err
	}
	method := map[bool]string{true: http.MethodPost, false: http.MethodDelete}[c.has("protected-from-deletion")]
	return request(method, "vhosts/{1}/deletion/protection", exitData)(c)
}

func vhostKeyStatus(c *call) (output, error) {
	var key struct{ Nodes []object }
	err := c.client.get(api("vhosts", c.args[0], "key"), &key)
	return tabulate(key.Nodes, "node", "done", "groups_left", "messages", "unreadable", "silent"), asData(err)
}

func (c *call) trace(on bool, done string) (output, error) {
	if err := c.client.get(api("vhosts", c.host()), nil); !on && status(err) == http.StatusNotFound {
		return message(done, c.host()), nil // a missing vhost is not traced
	} else if err != nil {
		return output{}, ifMissing(err, unknownVHost(c.host()))
	}
	return message(done, c.host()), c.changeVHost(c.host(), object{"tracing": on})
}
