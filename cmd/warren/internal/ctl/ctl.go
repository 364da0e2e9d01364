// Package ctl administers a broker from the command line, with the command names, messages, formats and exit codes of RabbitMQ's tools.
//
//  1. Run takes the tool's name and its arguments.
//  2. parse separates the options from the arguments, and the command is looked up in the table.
//  3. The command calls the broker's HTTP API (client): over a unix socket if it is local, otherwise with the cookie or with credentials (aim).
//  4. Its output goes through a formatter: table, json, csv.
//
// It decides nothing: permissions and validation are up to the broker.
package ctl

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"

	"github.com/warrenmq/warren/broker/settings"
	"github.com/warrenmq/warren/cluster/authority"
	"github.com/warrenmq/warren/cmd/warren/internal/nodes"
)

// Exit codes. Like RabbitMQ's tools, these follow sysexits.
const (
	exitOK          = 0
	exitUsage       = 64 // the command line is wrong
	exitData        = 65 // the given data is wrong
	exitNoUser      = 67
	exitUnavailable = 69
	exitSoftware    = 70
	exitTempfail    = 75
)

// Invocation is a call of a tool.
type Invocation struct {
	// Tool is its name: rabbitmqctl, rabbitmq-diagnostics, rabbitmq-queues, rabbitmq-upgrade, rabbitmq-plugins, rabbitmqadmin.
	Tool string
	Args []string
	// Stdin supplies passwords that are not given as arguments.
	Stdin          io.Reader
	Stdout, Stderr io.Writer
	// Getenv returns a variable of the environment.
	Getenv func(string) string
	// Socket is the path of the local broker's socket; "" if there is none.
	Socket string
	// Local: the command line has chosen the socket, which overrides a URL in the environment.
	Local bool
	// Node is the node that the environment names, if the socket may be another's.
	Node string
	// Nearby has the other nodes on this machine.
	Nearby nodes.List
	// Cookie returns the cookie for reaching nodes on other machines; nil: there is none. Those nodes listen on the port of ClusterAddress.
	Cookie         func() (authority.Cookie, error)
	ClusterAddress string
	// PluginsFile is the file of enabled plugins.
	PluginsFile string
	// Version is the binary's version. Compatible is the RabbitMQ version whose tools are imitated.
	Version, Compatible string
}

// failure is an error with an exit code. A plain failure is printed without the prefix "Error:".
type failure struct {
	code  int
	text  string
	plain bool
	cause error // may be nil
	value any   // printed instead of the text with the JSON formatter; may be nil
}

func (f *failure) Error() string { return f.text }

// Unwrap returns the cause.
func (f *failure) Unwrap() error { return f.cause }

func fail(code int, format string, args ...any) error {
	return &failure{code: code, text: fmt.Sprintf(format, args...)}
}

// failPlain is for the few messages that RabbitMQ's tools print without the prefix "Error:".
func failPlain(code int, format string, args ...any) error {
	return &failure{code: code, text: fmt.Sprintf(format, args...), plain: true}
}

// Run executes an invocation and returns the exit code.
func Run(i Invocation) int {
	if i.Tool == "rabbitmqadmin" {
		return runAdmin(i)
	}
	if len(i.Args) == 1 && (i.Args[0] == "--version" || i.Args[0] == "-V") {
		i.Args = []string{"version"}
	}
	o, args, err := parse(i.Args)
	if err != nil {
		return misuse(i, args, err.Error())
	}
	if len(args) == 0 || args[0] == "help" {
		return help(i, args)
	}
	cmd := find(i.Tool, args[0])
	if cmd == nil {
		return unknown(i, args[0])
	}
	if o.has("help") {
		cmd.explain(i, i.Stdout)
		return exitOK
	}
	i.PluginsFile = cmp.Or(o.more["enabled-plugins-file"], i.PluginsFile)
	c := &call{Invocation: i, options: o, args: args[1:], cmd: cmd}
	if problem := cmd.check(c); problem != "" {
		return misuse(i, args, problem)
	}
	return c.do()
}

// misuse prints an error in the command line, followed by the command's usage.
func misuse(i Invocation, args []string, problem string) int {
	fmt.Fprintf(i.Stderr, "Error (argument validation): %s\nArguments given:\n\t%s\n", problem, strings.Join(i.Args, " "))
	if len(args) > 0 {
		if cmd := find(i.Tool, args[0]); cmd != nil {
			cmd.usage(i, i.Stderr)
		}
	}
	return exitUsage
}

// call is a command being executed.
type call struct {
	Invocation
	options
	args   []string
	cmd    *command
	client *client
}

// first returns the first argument, or otherwise if there is none.
func (c *call) first(otherwise string) string {
	if len(c.args) == 0 {
		return otherwise
	}
	return c.args[0]
}

func (c *call) do() int {
	client, err := connect(c)
	if err == nil {
		c.client = client
		if c.cmd.banner != nil && !c.quiet && !c.machine() {
			if text := c.cmd.banner(c); text != "" {
				_ = printProse(c.Stdout, text) // the output itself reports a write error
			}
		}
		switch {
		case c.has("dry-run"): // as in RabbitMQ's tools, only the banner is printed
		case c.formatter == "json":
			err = c.cmd.performForJSON(c)
		default:
			err = c.cmd.perform(c)
		}
	}
	return c.complain(err)
}

// complain prints an error as RabbitMQ's tools do, and returns the exit code.
func (c *call) complain(err error) int {
	if err == nil {
		return exitOK
	}
	var f *failure
	if !errors.As(err, &f) {
		f = &failure{code: exitSoftware, text: err.Error()}
		if status(err) == http.StatusServiceUnavailable {
			f.code = exitUnavailable
		}
	}
	switch {
	case f.text == "":
	case f.value != nil && c.formatter == "json":
		_ = writeJSON(c.Stderr, f.value) // there is nowhere to report a write error
	case f.plain:
		_ = printProse(c.Stderr, f.text)
	default:
		_ = printProse(c.Stderr, "Error:\n"+f.text)
	}
	return f.code
}

// unknown reports an unknown command, and suggests alternatives.
func unknown(i Invocation, name string) int {
	if there := unsupportedCommands[name]; there != "" {
		fmt.Fprintf(i.Stderr, "Error:\nWarren has no '%s': %s\n", name, there)
		return exitUnavailable
	}
	fmt.Fprintf(i.Stderr, "\nCommand '%s' not found. \n", name)
	if near := settings.Nearest(name, namesOf(i.Tool)); near != "" {
		fmt.Fprintf(i.Stderr, "Did you mean '%s'? \n\n", near)
		return exitUsage
	}
	fmt.Fprintln(i.Stderr)
	overview(i, i.Stderr)
	return exitUsage
}
