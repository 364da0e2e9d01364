package ctl

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/warrenmq/warren/broker/plaintext"
)

const pluginsGroup = "Plugin Management"

// builtIn are the RabbitMQ plugins whose features are built into Warren. notThere are the other plugins of RabbitMQ 4.3.
var (
	builtIn = strings.Fields("rabbitmq_auth_backend_cache rabbitmq_auth_backend_http rabbitmq_auth_backend_internal_loopback rabbitmq_auth_backend_ldap " +
		"rabbitmq_auth_backend_oauth2 rabbitmq_auth_mechanism_ssl rabbitmq_consistent_hash_exchange rabbitmq_delayed_message_exchange " +
		"rabbitmq_event_exchange rabbitmq_management rabbitmq_management_agent rabbitmq_message_deduplication rabbitmq_peer_discovery_common " +
		"rabbitmq_peer_discovery_k8s rabbitmq_prometheus rabbitmq_random_exchange rabbitmq_recent_history_exchange rabbitmq_trust_store rabbitmq_web_dispatch")
	notThere = strings.Fields("rabbitmq_amqp1_0 rabbitmq_exchange_federation rabbitmq_federation rabbitmq_federation_common rabbitmq_federation_management " +
		"rabbitmq_federation_prometheus rabbitmq_jms_topic_exchange rabbitmq_mqtt rabbitmq_peer_discovery_aws " +
		"rabbitmq_peer_discovery_consul rabbitmq_peer_discovery_etcd " +
		"rabbitmq_queue_federation rabbitmq_sharding rabbitmq_shovel rabbitmq_shovel_management rabbitmq_shovel_prometheus " +
		"rabbitmq_stomp rabbitmq_stream rabbitmq_stream_management rabbitmq_top rabbitmq_tracing rabbitmq_web_mqtt " +
		"rabbitmq_web_mqtt_examples rabbitmq_web_stomp rabbitmq_web_stomp_examples")
)

// MissingPlugins returns the plugins in an enabled-plugins file whose features Warren lacks.
func MissingPlugins(file string) []string { return missing(readPlugins(file)) }

// PluginEnabled reports whether an enabled-plugins file lists a plugin.
func PluginEnabled(file, name string) bool { return slices.Contains(readPlugins(file), name) }

func missing(names []string) []string {
	return slices.DeleteFunc(slices.Clone(names), func(name string) bool { return slices.Contains(builtIn, name) })
}

var pluginCommands = []*command{
	{name: "list", group: pluginsGroup, args: "[pattern] [--verbose] [--minimal] [--enabled] [--implicitly-enabled]", most: 1, help: "Lists plugins and their state",
		tools: "!" + plugins, offline: true, run: listPlugins},
	{name: "enable", group: pluginsGroup, args: "<plugin1> [ <plugin2>] | --all [--offline] [--online]", most: -1, help: "Enables one or more plugins",
		tools: "!" + plugins, offline: true, run: func(c *call) (output, error) { return changePlugins(c, "Enabling", true) }},
	{name: "disable", group: pluginsGroup, args: "<plugin1> [ <plugin2>] | --all [--offline] [--online]", most: -1, help: "Disables one or more plugins",
		tools: "!" + plugins, offline: true, run: func(c *call) (output, error) { return changePlugins(c, "Disabling", false) }},
	{name: "set", group: pluginsGroup, args: "<plugin1> [ <plugin2>] [--offline] [--online]", most: -1, help: "Enables one or more plugins, disables the rest",
		tools: "!" + plugins, offline: true, run: func(c *call) (output, error) { return changePlugins(c, "Enabling", true) }},
	{name: "is_enabled", group: pluginsGroup, args: "<plugin1> [ <plugin2>] [--offline] [--online]", least: 1, most: -1,
		help: "Health check that exits with a non-zero code if provided plugins are not enabled on target node", tools: "!" + plugins, run: pluginsEnabled},
	{name: "directories", group: pluginsGroup, args: "[--offline] [--online]", help: "Displays plugin directory and enabled plugin file paths",
		tools: "!" + plugins, offline: true, run: func(c *call) (output, error) {
			return result("Plugins are built in.\nEnabled plugins file: "+c.PluginsFile, object{"enabled_plugins_file": c.PluginsFile}), nil
		}},
}

// explicitPlugins returns the plugins that count as explicitly enabled: those in the file, or without one all that are built in.
func explicitPlugins(file string) []string {
	if _, err := os.Stat(file); err != nil {
		return builtIn
	}
	return readPlugins(file)
}

// pluginState is how a list shows a plugin: as text, and in JSON.
type pluginState struct{ mark, word string }

func stateOf(name string, explicit []string) pluginState {
	switch {
	case !slices.Contains(builtIn, name):
		return pluginState{"  ", "not_enabled"}
	case slices.Contains(explicit, name):
		return pluginState{"E*", "enabled"}
	}
	return pluginState{"e*", "implicit"}
}

func listPlugins(c *call) (output, error) {
	pattern := c.first(".*")
	matches, err := regexp.Compile(pattern)
	if err != nil {
		return output{}, fail(exitData, "%v", err)
	}
	all, explicit := slices.Sorted(slices.Values(slices.Concat(builtIn, notThere))), explicitPlugins(c.PluginsFile)
	running := c.has("implicitly-enabled") || c.has("if-empty") // -e, if it stands before the command
	all = slices.DeleteFunc(all, func(name string) bool {
		return !matches.MatchString(name) || running && !slices.Contains(builtIn, name) || !running && c.has("enabled") && stateOf(name, explicit).mark != "E*"
	})
	if c.formatter == "json" {
		list := []object{}
		for _, name := range all {
			list = append(list, object{"name": name, "enabled": stateOf(name, explicit).word, "running": slices.Contains(builtIn, name), "version": c.Compatible})
		}
		return output{value: object{"format": "normal", "plugins": list, "status": "running"}}, nil
	}
	var b strings.Builder
	if c.has("minimal") {
		return say("%s", strings.Join(all, "\n")), nil
	}
	if !c.quiet {
		fmt.Fprintf(&b, "Listing plugins with pattern %q ...\n Configured: E = explicitly enabled; e = implicitly enabled\n | Status: * = running\n |/\n", pattern)
	}
	width := slices.Max(append(each(all, func(name string) int { return len(name) }), 0))
	for _, name := range all {
		fmt.Fprintf(&b, "[%s] %-*s %s\n", stateOf(name, explicit).mark, width, name, c.Compatible)
	}
	return output{text: b.String()}, nil
}

// changePlugins refuses to enable unsupported plugins, and explains that the others are always on. If possible, it updates RabbitMQ's
// enabled-plugins file, for tools that read it.
func changePlugins(c *call, doing string, enable bool) (output, error) {
	lacking := missing(c.args)
	if enable && len(lacking) > 0 {
		return output{}, fail(exitUnavailable, "Warren has no plugins, and does not do what these do: %s", strings.Join(lacking, ", "))
	}
	if all := c.has("all"); all && c.cmd.name == "set" || !all && !enable && len(c.args) == 0 {
		return output{}, fail(exitUsage, "name the plugins to %s", c.cmd.name)
	}
	written := enable && addPlugins(c.PluginsFile, c.args) == nil
	if c.cmd.name != "enable" {
		written = removePlugins(c.PluginsFile, func(name string) bool { return c.has("all") || slices.Contains(c.args, name) != enable }) == nil || written
	}
	if c.quiet {
		if !enable && len(lacking) < len(c.args) {
			fmt.Fprintln(c.Stderr, "What is built in stays on. The file of enabled plugins only decides who may read events, from the next start.")
		}
		return output{}, nil
	}
	why := "They are built in, and always on."
	if len(lacking) > 0 {
		why = "Warren has no plugins; what others do that it does too is built in, and always on."
	}
	end := "Plugin configuration unchanged."
	if written {
		end = "The change is noted in " + c.PluginsFile + "."
	}
	text := fmt.Sprintf("%s plugins:\n%s\n\n%s %s", doing, strings.Join(c.args, "\n"), why, end)
	return output{text: text, value: object{"mode": "online", "enabled": c.args}}, nil
}

var (
	pluginName    = regexp.MustCompile(`rabbitmq_\w+`)
	erlangComment = regexp.MustCompile(`%.*`)
)

func readPlugins(file string) []string {
	text, err := os.ReadFile(file)
	if err != nil {
		return nil
	}
	return pluginName.FindAllString(erlangComment.ReplaceAllString(string(plaintext.Of(text)), ""), -1)
}

var errNoChange = errors.New("nothing to write")

// addPlugins adds the missing names to an enabled-plugins file, and preserves the rest of it.
func addPlugins(file string, names []string) error {
	have := readPlugins(file)
	names = slices.DeleteFunc(slices.Clone(names), func(name string) bool { return slices.Contains(have, name) })
	if file == "" || len(names) == 0 {
		return errNoChange
	}
	slices.Sort(names)
	more := strings.Join(slices.Compact(names), ",")
	old, err := os.ReadFile(file)
	text := string(plaintext.Of(old))
	code := withoutComments(text)
	end := strings.LastIndex(code, "]")
	switch {
	case err != nil || end < 0:
		text = "[" + more + "].\n"
	case strings.HasSuffix(strings.TrimSpace(code[:end]), "["):
		text = text[:end] + more + text[end:]
	default:
		last := len(strings.TrimRight(code[:end], " \t\r\n"))
		if strings.TrimSpace(text[last:end]) != "" { // keep the comment
			end = last
		}
		text = text[:last] + "," + more + text[end:]
	}
	return writePlugins(file, text)
}

// withoutComments blanks out the comments, so that the rest keeps its positions.
func withoutComments(text string) string {
	return erlangComment.ReplaceAllStringFunc(text, func(comment string) string { return strings.Repeat(" ", len(comment)) })
}

// removePlugins removes names from an enabled-plugins file, and preserves the rest of it. A new file gets the other built-in plugins, except
// the event exchange: naming that lets users who are no administrators read events.
func removePlugins(file string, unwanted func(name string) bool) error {
	old, err := os.ReadFile(file)
	if os.IsNotExist(err) && file != "" && slices.ContainsFunc(builtIn, unwanted) {
		kept := slices.DeleteFunc(slices.Clone(builtIn), func(name string) bool { return unwanted(name) || name == "rabbitmq_event_exchange" })
		return writePlugins(file, "["+strings.Join(kept, ",")+"].\n")
	}
	names := slices.DeleteFunc(readPlugins(file), func(name string) bool { return !unwanted(name) })
	if len(names) == 0 {
		return errNoChange
	}
	text := string(plaintext.Of(old))
	for _, name := range names {
		atom := `'?\b` + name + `\b'?`
		for _, form := range []string{atom + `\s*,`, `,\s*` + atom, atom} {
			if at := regexp.MustCompile(form).FindStringIndex(withoutComments(text)); at != nil {
				text = text[:at[0]] + text[at[1]:]
				break
			}
		}
	}
	return writePlugins(file, text)
}

func writePlugins(file, text string) error {
	if err := os.MkdirAll(filepath.Dir(file), 0o755); err != nil { //nolint:gosec // it holds no secret
		return err
	}
	return os.WriteFile(file, []byte(text), 0o644) //nolint:gosec // it holds no secret
}

func pluginsEnabled(c *call) (output, error) {
	if !c.has("offline") {
		if _, err := c.node(); err != nil {
			return output{}, err
		}
	}
	if lacking := missing(c.args); len(lacking) > 0 {
		return output{}, failedCheck(fmt.Sprintf("Plugin %s is not enabled", lacking[0]), nil)
	}
	if len(c.args) == 1 {
		return message("Plugin %s is enabled", c.args[0]), nil
	}
	return message("Plugins %s are enabled", strings.Join(c.args, ", ")), nil
}
