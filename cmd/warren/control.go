package main

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/warrenmq/warren/broker"
	"github.com/warrenmq/warren/broker/settings"
	"github.com/warrenmq/warren/cluster/authority"
	"github.com/warrenmq/warren/cmd/warren/internal/configure"
	"github.com/warrenmq/warren/cmd/warren/internal/ctl"
	"github.com/warrenmq/warren/cmd/warren/internal/nodes"
)

// control runs one of the tools that administer a broker. The settings say how to reach the local one.
func control(tool string, args []string, from settings.Sources) int {
	i := ctl.Invocation{
		Tool: tool, Stdin: os.Stdin, Stdout: os.Stdout, Stderr: os.Stderr, Getenv: os.Getenv, Nearby: nodes.OwnList(),
		PluginsFile: pluginsFile(), Version: version(),
	}
	if tool != "warren ctl" {
		i.Compatible = broker.CompatibleVersion
	}
	from.Partial = true
	from.Flags, i.Args = dataDir(args)
	i.Local = from.Flags != nil
	values, err := loadSettings(from)
	if err != nil {
		fmt.Fprintln(os.Stderr, "warren:", err)                                             // the broker may have other settings
		if dir := cmp.Or(from.Flags["data_dir"], os.Getenv("WARREN_DATA_DIR")); dir != "" { // no file overrides these
			i.Socket = filepath.Join(dir, configure.SocketName)
		}
		return ctl.Run(i)
	}
	i.Socket, i.ClusterAddress = configure.LocalSocket(values, configure.InstalledSockets), clusterAddress(values)
	if values.Said("node_name") || tool != "warren ctl" && i.Socket != "" && !fileExists(i.Socket) { // RabbitMQ's tools go by the name
		i.Socket = cmp.Or(namedSocket(values, i.Nearby), i.Socket)
	}
	if values.Where("node_name") == "RABBITMQ_NODENAME" && values.DirBeside() != "" && !values.Said("control_socket") {
		i.Node = values.Text("node_name")
	}
	i.Cookie = func() (authority.Cookie, error) { return cookieOf(values) }
	return ctl.Run(i)
}

// namedSocket returns the socket of the node on this machine that has the configured name; "" if the settings specify a location.
func namedSocket(v *settings.Values, nearby nodes.List) string {
	if configure.IsLocated(v) {
		return ""
	}
	if n, _ := nearby.Find(v.Text("node_name"), ""); n != nil { // nil if several match
		return n.Socket
	}
	return ""
}

// dataDir takes --data-dir out of a tool's arguments, and returns it as the setting data_dir.
func dataDir(args []string) (flags map[string]string, rest []string) {
	for i, text := range args {
		value, assigned := strings.CutPrefix(text, "--data-dir=")
		switch {
		case text == "--": // no options follow
			return nil, args
		case assigned:
			return map[string]string{"data_dir": value}, slices.Concat(args[:i], args[i+1:])
		case text == "--data-dir" && i+1 < len(args):
			return map[string]string{"data_dir": args[i+1]}, slices.Concat(args[:i], args[i+2:])
		}
	}
	return nil, args
}

func fileExists(path string) bool {
	_, err := os.Stat(path)
	return err == nil
}

// pluginsFile returns the path of RabbitMQ's file of enabled plugins.
func pluginsFile() string {
	return cmp.Or(os.Getenv("RABBITMQ_ENABLED_PLUGINS_FILE"), "/etc/rabbitmq/enabled_plugins")
}
