package ctl

import (
	"cmp"
	"fmt"
	"io"
	"regexp"
	"slices"
	"strings"
)

// command is one entry of the command table.
type command struct {
	name  string
	group string // its heading in the help overview
	args  string // as the usage shows them
	least int    // minimum number of arguments
	most  int    // maximum; -1: any number
	help  string
	tools string // the tools that have it, besides rabbitmqctl; a leading "!" excludes rabbitmqctl
	// offline means that the command does not contact a broker.
	offline bool
	// direct means that the command concerns a node's process, so it is relayed through another node only as a last resort.
	direct bool
	// idle means that the command does nothing, whatever its options.
	idle    bool
	banner  func(c *call) string
	needs   func(c *call) error // precondition for run; may be nil
	run     func(c *call) (output, error)
	columns *listing // for a list command
}

// Tool names, as used in command.tools.
const (
	diagnostics = "rabbitmq-diagnostics"
	plugins     = "rabbitmq-plugins"
	queues      = "rabbitmq-queues"
	ownTool     = "warren ctl" // has all commands
	upgrade     = "rabbitmq-upgrade"
	streams     = "rabbitmq-streams"
)

// commands is the command table, sorted by name.
var commands []*command

// The table is built here and not in its declaration, which would be an initialisation cycle: a command may call others.
func init() {
	commands = slices.Concat(userCommands, vhostCommands, policyCommands, queueCommands, messageCommands, jobCommands, messageFileCommands, nodeCommands, appCommands, clusterCommands, replicaCommands, recoverCommands, featureCommands, furtherCommands, healthCommands, alarmCommands, surroundingCommands, countCommands, followCommands, encryptCommands, balancerCommands,
		definitionCommands, usageCommands, profileCommands, evalCommands, listCommands(), pluginCommands)
	slices.SortStableFunc(commands, func(a, b *command) int { return cmp.Compare(a.name, b.name) })
}

// find returns a tool's command.
func find(tool, name string) *command {
	for _, cmd := range commands {
		if cmd.name == name && cmd.in(tool) {
			return cmd
		}
	}
	return nil
}

// in reports whether a tool has the command.
func (cmd *command) in(tool string) bool {
	own, only := strings.CutPrefix(cmd.tools, "!")
	if slices.Contains(strings.Fields(own), tool) || tool == ownTool {
		return true
	}
	return tool == "rabbitmqctl" && !only
}

// check returns what is wrong with the arguments, or "".
func (cmd *command) check(c *call) string {
	switch foreign := cmd.unsupportedOptions(c); {
	case len(foreign) > 0:
		return "Invalid options for this command:\n" + strings.Join(foreign, ", ")
	case len(c.args) < cmd.least:
		return "not enough arguments."
	case cmd.most >= 0 && len(c.args) > cmd.most:
		return "too many arguments."
	case cmd.columns != nil:
		return cmd.columns.check(c.args)
	case cmd.least > 0 && c.args[0] == "":
		if first := argument.FindString(optional.ReplaceAllString(cmd.args, "")); strings.Contains(first, "name") || strings.Contains(first, "vhost") || strings.Contains(first, "queue") {
			return first + " must not be empty."
		}
	}
	return ""
}

// narrowing are the options that restrict what a command affects, or set its target. A command that ignored them would do more than
// requested: purge_queue --match would drop every message.
var narrowing = strings.Fields("match count limit offset since if-empty if-unused pattern queue-pattern vhost-pattern user exchange routing-key to-vhost encrypted")

// destructive matches the names of commands that remove or replace something.
var destructive = regexp.MustCompile(`^(purge|delete|clear|close|move|retry|import|forget|shrink|reset|force_reset)`)

// misleading are further options that seem to narrow or to aim a command, such as rabbitmqadmin's -N and -P. Only destructive commands refuse them.
var misleading = strings.Fields("number pid address local from to within duration priority apply-to object-type tags zone")

// unsupportedOptions returns the narrowing options that were given but are not in the command's usage.
func (cmd *command) unsupportedOptions(c *call) (list []string) {
	if cmd.idle || cmd.offline {
		return nil
	}
	own, checked := option.FindAllString(cmd.args, -1), narrowing
	if destructive.MatchString(cmd.name) {
		checked = slices.Concat(narrowing, misleading)
	}
	for _, name := range checked {
		if _, given := c.more[name]; given && !slices.Contains(own, "--"+name) {
			list = append(list, "--"+name)
		}
	}
	return list
}

// perform runs the command, and shows its output.
func (cmd *command) perform(c *call) error {
	if err := c.checkCluster(); err != nil {
		return err
	}
	if cmd.needs != nil {
		if err := cmd.needs(c); err != nil {
			return err
		}
	}
	out, err := cmd.run(c)
	if err != nil {
		return err
	}
	return out.write(c)
}

// request returns a command that sends one request to a path (call.path) and prints nothing. A refusal exits with code.
func request(method, path string, code int) func(*call) (output, error) {
	return func(c *call) (output, error) {
		return output{}, withExitCode(code, c.client.do(method, c.path(path), nil, nil))
	}
}

// Parts of a usage string.
var (
	argument = regexp.MustCompile(`<[^>]+>`)
	optional = regexp.MustCompile(`\[[^\]]*\]`)
	option   = regexp.MustCompile(`--[a-z-]+`)
)

func (cmd *command) usage(i Invocation, w io.Writer) {
	fmt.Fprintf(w, "\nUsage\n\n%s\n", strings.TrimSpace(i.Tool+" [--node <node>] [--longnames] [--quiet] "+cmd.name+" "+cmd.args))
}

func (cmd *command) explain(i Invocation, w io.Writer) {
	cmd.usage(i, w)
	if cmd.help != "" {
		fmt.Fprintf(w, "\n%s\n", cmd.help)
	}
	if cmd.columns != nil {
		fmt.Fprintf(w, "\nArguments and Options\n\n<column>\n\tmust be one of %s\n", strings.Join(cmd.columns.names(), ", "))
	}
}

// help explains a command, or lists all commands.
func help(i Invocation, args []string) int {
	if len(args) > 1 {
		cmd := find(i.Tool, args[1])
		if cmd == nil {
			return unknown(i, args[1])
		}
		cmd.explain(i, i.Stdout)
		return exitOK
	}
	if len(args) == 0 {
		overview(i, i.Stderr)
		return exitUsage
	}
	overview(i, i.Stdout)
	return exitOK
}

// overview lists a tool's commands.
func overview(i Invocation, w io.Writer) {
	fmt.Fprintf(w, "\nUsage\n\n%s [--node <node>] [--timeout <timeout>] [--longnames] [--quiet] <command> [<command options>]\n\nAvailable commands:\n", i.Tool)
	groups := map[string][]*command{}
	for _, cmd := range commandsOf(i.Tool) {
		groups[cmd.group] = append(groups[cmd.group], cmd)
	}
	for _, group := range sorted(groups) {
		fmt.Fprintf(w, "\n%s:\n\n", group)
		for _, cmd := range groups[group] {
			fmt.Fprintf(w, "   %-32s %s\n", cmd.name, cmd.help)
		}
	}
	fmt.Fprintf(w, "\nUse '%s help <command>' to learn more about a specific command\n", i.Tool)
}

// commandsOf returns the commands that a tool has.
func commandsOf(tool string) []*command {
	return slices.DeleteFunc(slices.Clone(commands), func(cmd *command) bool { return !cmd.in(tool) })
}

// namesOf returns the names of a tool's commands.
func namesOf(tool string) []string {
	return each(commandsOf(tool), func(cmd *command) string { return cmd.name })
}

// unsupportedCommands maps the RabbitMQ commands that Warren does not need to the reason.
var unsupportedCommands = map[string]string{
	"erlang_version": "there is no Erlang in it",
	"eval_file":      "there is no Erlang in it", "exec": "there is no Elixir in it",
	"force_standalone_khepri_boot": "see warren cluster recover",
	"erlang_cookie_hash":           "a hash helps to guess the cookie; rabbitmqctl -n NODE ping tells whether a node has this one",
	"erlang_cookie_sources":        "the cookie is --erlang-cookie, RABBITMQ_ERLANG_COOKIE, distributed_cookie, or in ~/.erlang.cookie",
	"observer":                     "there is no Erlang in it; see profile", "runtime_thread_stats": "there is no Erlang in it; see profile",
	"remote_shell":  "there is no Erlang in it",
	"resolver_info": "there is no Erlang in it", "command_line_arguments": "there is no Erlang in it", "grow_to_count": "see grow, add_member, and target-group-size with continuous membership reconciliation",
	"change_cluster_node_type":           "every node keeps its data on its disk",
	"set_channel_interceptor_priorities": "there are no interceptors",
}
