package ctl

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	httpapi "github.com/warrenmq/warren/broker/management/api"
	"github.com/warrenmq/warren/broker/plaintext"
	"github.com/warrenmq/warren/store"
)

const pluginsGroup = "Plugin Management"

// eventPlugin is the only plugin whose entry in the file has an effect on the broker.
const eventPlugin = "rabbitmq_event_exchange"

// builtIn are the RabbitMQ plugins whose features are built into Warren. notThere are the other plugins of RabbitMQ 4.3.
var (
	builtIn  = httpapi.BuiltInPlugins()
	notThere = strings.Fields("rabbitmq_amqp1_0 rabbitmq_exchange_federation rabbitmq_federation rabbitmq_federation_common rabbitmq_federation_management " +
		"rabbitmq_federation_prometheus rabbitmq_mqtt rabbitmq_peer_discovery_aws " +
		"rabbitmq_peer_discovery_consul rabbitmq_peer_discovery_etcd " +
		"rabbitmq_queue_federation rabbitmq_sharding rabbitmq_shovel rabbitmq_shovel_management rabbitmq_shovel_prometheus " +
		"rabbitmq_stomp rabbitmq_stream rabbitmq_stream_management rabbitmq_top rabbitmq_tracing rabbitmq_web_mqtt " +
		"rabbitmq_web_mqtt_examples rabbitmq_web_stomp rabbitmq_web_stomp_examples")
)

// MissingPlugins returns the plugins in an enabled-plugins file whose features Warren lacks.
func MissingPlugins(file string) ([]string, error) {
	names, err := explicitPlugins(file)
	return missing(names), err
}

// PluginEnabled reports whether an enabled-plugins file lists a plugin. An unreadable one lists none: MissingPlugins reports it.
func PluginEnabled(file, name string) bool {
	_, names, err := readPlugins(file)
	return err == nil && slices.Contains(names, name)
}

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
func explicitPlugins(file string) ([]string, error) {
	_, names, err := readPlugins(file)
	if os.IsNotExist(err) {
		return builtIn, nil
	}
	return names, err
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
	explicit, err := explicitPlugins(c.PluginsFile)
	if err != nil {
		return output{}, err
	}
	all := slices.Sorted(slices.Values(slices.Concat(builtIn, notThere)))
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

// changePlugins refuses to enable unsupported plugins, and explains that the others are always on. It updates RabbitMQ's
// enabled-plugins file, for tools that read it.
func changePlugins(c *call, doing string, enable bool) (output, error) {
	lacking := missing(c.args)
	if enable && len(lacking) > 0 {
		return output{}, fail(exitUnavailable, "Warren has no plugins, and does not do what these do: %s", strings.Join(lacking, ", "))
	}
	if all := c.has("all"); all && c.cmd.name == "set" || !all && !enable && len(c.args) == 0 {
		return output{}, fail(exitUsage, "name the plugins to %s", c.cmd.name)
	}
	written, err := editPlugins(c, enable)
	if err != nil {
		if missesEventPlugin(c, enable) {
			return output{}, err
		}
		fmt.Fprintln(c.Stderr, "The change cannot be noted, which has no effect on the broker:", err)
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

// missesEventPlugin reports whether a command concerns eventPlugin, and the file may say otherwise than it asks.
func missesEventPlugin(c *call, enable bool) bool {
	named := slices.Contains(c.args, eventPlugin)
	if !named && !c.has("all") && c.cmd.name != "set" {
		return false
	}
	_, names, err := readPlugins(c.PluginsFile)
	return err != nil && !os.IsNotExist(err) || slices.Contains(names, eventPlugin) != (enable && named)
}

// editPlugins applies a command to the enabled-plugins file, and reports whether that has changed it.
func editPlugins(c *call, enable bool) (written bool, err error) {
	if enable {
		if written, err = addPlugins(c.PluginsFile, c.args); err != nil || c.cmd.name == "enable" {
			return written, err
		}
	}
	removed, err := removePlugins(c.PluginsFile, func(name string) bool { return c.has("all") || slices.Contains(c.args, name) != enable })
	return written || removed, err
}

var (
	pluginName    = regexp.MustCompile(`rabbitmq_\w+`)
	erlangComment = regexp.MustCompile(`%.*`)
)

func readPlugins(file string) (text string, names []string, err error) {
	data, err := os.ReadFile(file)
	text = string(plaintext.Of(data))
	return text, pluginName.FindAllString(withoutComments(text), -1), err
}

// addPlugins adds the missing names to an enabled-plugins file, and preserves the rest of it.
func addPlugins(file string, names []string) (written bool, err error) {
	text, have, err := readPlugins(file)
	if err != nil && !os.IsNotExist(err) {
		return false, err
	}
	names = slices.DeleteFunc(slices.Clone(names), func(name string) bool { return slices.Contains(have, name) })
	if file == "" || len(names) == 0 {
		return false, nil
	}
	slices.Sort(names)
	more := strings.Join(slices.Compact(names), ",")
	code := withoutComments(text)
	end := strings.LastIndex(code, "]")
	switch {
	case end < 0:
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
func removePlugins(file string, unwanted func(name string) bool) (written bool, err error) {
	text, names, err := readPlugins(file)
	if err != nil && !os.IsNotExist(err) {
		return false, err
	}
	if os.IsNotExist(err) && file != "" && slices.ContainsFunc(builtIn, unwanted) {
		kept := slices.DeleteFunc(slices.Clone(builtIn), func(name string) bool { return unwanted(name) || name == eventPlugin })
		return writePlugins(file, "["+strings.Join(kept, ",")+"].\n")
	}
	names = slices.DeleteFunc(names, func(name string) bool { return !unwanted(name) })
	if len(names) == 0 {
		return false, nil
	}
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

// writePlugins writes in place, because the file may be a mount or another user's. It truncates last, so a full disk does not empty the file.
func writePlugins(file, text string) (written bool, err error) {
	if err := os.MkdirAll(filepath.Dir(file), 0o755); err != nil { //nolint:gosec // it holds no secret
		return false, err
	}
	_, absent := os.Stat(file)
	f, err := os.OpenFile(file, os.O_WRONLY|os.O_CREATE, 0o644) //nolint:gosec // it holds no secret
	if err != nil {
		return false, err
	}
	if _, err = f.WriteString(text); err == nil && file != os.DevNull {
		err = errors.Join(f.Truncate(int64(len(text))), f.Sync())
	}
	if err = errors.Join(err, f.Close()); err == nil && absent != nil {
		err = store.SyncName(file)
	}
	return err == nil, err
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
