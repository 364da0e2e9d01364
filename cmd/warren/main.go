// Command warren is the broker and its administration tools. It also answers to the names of RabbitMQ's commands.
package main

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime/debug"
	"slices"
	"strings"
	"time"

	"github.com/spf13/pflag"

	"github.com/warrenmq/warren/broker/settings"
	"github.com/warrenmq/warren/cmd/warren/internal/configure"
	"github.com/warrenmq/warren/cmd/warren/internal/datatools"
	"github.com/warrenmq/warren/cmd/warren/internal/journal"
	"github.com/warrenmq/warren/cmd/warren/internal/perf"
	"github.com/warrenmq/warren/cmd/warren/internal/talk"
)

// began is when the process started, as near as Go code can tell.
var began = time.Now()

func main() {
	name := strings.TrimSuffix(filepath.Base(os.Args[0]), ".exe")
	os.Exit(call(name, os.Args[1:]))
}

// subcommands are the commands that take their arguments unchanged, and return an error.
var subcommands = map[string]func(args []string) error{
	"config": config, "cluster": func(args []string) error { return clusterCommand(args, os.Stdout) },
	"store": datatools.Store, "backup": datatools.Backup, "restore": datatools.Restore,
	"send": talk.Send, "receive": talk.Receive, "perf": perf.Run,
}

// call runs the command of that name, and returns the exit code.
func call(name string, args []string) int {
	switch name {
	case "docker-entrypoint.sh":
		return entrypoint(args)
	case "rabbitmq-server":
		if len(args) > 0 && (args[0] == "start" || args[0] == name) { // RabbitMQ ignores them; entry points pass the image's command on
			args = args[1:]
		}
		if i := slices.Index(args, "-detached"); i >= 0 {
			return reportError(detach(slices.Delete(args, i, i+1)))
		}
		return reportError(serve(args, configure.ContainerSources()))
	case "rabbitmqctl", "rabbitmq-diagnostics", "rabbitmq-plugins", "rabbitmq-queues", "rabbitmq-streams", "rabbitmq-upgrade", "rabbitmqadmin":
		return control(name, args, configure.ContainerSources())
	}
	command := ""
	if len(args) == 1 && (args[0] == "--version" || args[0] == "-v") {
		args = []string{"version"}
	}
	if len(args) > 0 && !strings.HasPrefix(args[0], "-") {
		command, args = args[0], args[1:]
	}
	switch command {
	case "", "serve":
		return reportError(serve(args, configure.OwnSources()))
	case "ctl":
		return control("warren ctl", args, configure.OwnSources())
	case "doctor":
		return control("warren ctl", append([]string{"doctor"}, args...), configure.OwnSources())
	case "lb":
		if len(args) == 0 || args[0] != "config" {
			return reportError(errors.New("usage: warren lb config haproxy|keepalived [FLAGS]"))
		}
		return control("warren ctl", append([]string{"lb_config"}, args[1:]...), configure.OwnSources())
	case "help":
		help()
		return 0
	case "version":
		fmt.Println(version())
		return 0
	}
	if run := subcommands[command]; run != nil {
		return reportError(run(args))
	}
	return reportError(unexpectedArgument(command))
}

// unexpectedArgument refuses a word on a broker's command line, and says what may have been meant.
func unexpectedArgument(word string) error {
	hint := "see warren --help, and for rabbitmqctl's commands warren ctl help"
	switch {
	case subcommands[word] != nil, slices.Contains([]string{"serve", "ctl", "doctor", "lb"}, word):
		hint = "the command comes first, and then its flags: warren " + word + " ..."
	case filepath.Ext(word) == ".conf":
		hint = "write --config " + word
	}
	return fmt.Errorf("unexpected argument %q; %s", word, hint)
}

// reportError prints an error to standard error, in one line, and returns the exit code.
func reportError(err error) int {
	switch {
	case err == nil, errors.Is(err, pflag.ErrHelp): // pflag has printed the help
		return 0
	case errors.Is(err, settings.ErrHelp):
		help()
		return 0
	}
	fmt.Fprintln(os.Stderr, journal.ErrorPrefix()+"warren:", strings.ReplaceAll(err.Error(), "\n", "; "))
	return 1
}

func help() {
	fmt.Print(`usage: warren [serve] [FLAGS]           runs a broker
       warren ctl COMMAND [ARGUMENTS]    administers it, with rabbitmqctl's commands
       warren doctor                     says what is wrong with a broker, or its cluster, and what to do
       warren config list|effective      the settings there are; what they are here
       warren cluster init|token|join    makes certificates for the nodes of a cluster
       warren lb config haproxy          the configuration of a load balancer in front of a cluster; also keepalived
       warren backup FILE                writes a backup of a running broker, or of its whole cluster
       warren backup verify FILE         reads a backup, and says what is damaged
       warren restore FILE DIR           makes the data directory of a new broker of it
       warren store verify|export DIR    looks at a data directory that no broker uses
       warren store import FILE          publishes what was exported to a running broker
       warren store backup TO            copies the data directory of a running broker
       warren send QUEUE [BODY]          sends a message, or each line of the standard input, to any AMQP broker
       warren receive QUEUE              prints the next message of a queue, and takes it out
       warren perf                       puts a load on any AMQP broker, and says how it copes
       warren version

`)
	_ = settings.WriteHelp(os.Stdout) // a write error cannot be reported
	fmt.Print(`
Every setting has a flag, a variable WARREN_... and a key for a configuration file in RabbitMQ's form: warren config list.
`)
}

// version returns the binary's version from its build information.
func version() string {
	info, ok := debug.ReadBuildInfo()
	if !ok {
		return "warren"
	}
	return "warren " + info.Main.Version
}
