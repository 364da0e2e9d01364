package main

import (
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strings"
	"syscall"
)

// names are RabbitMQ's commands that the binary acts as when it is called by that name.
var names = []string{"rabbitmq-server", "rabbitmqctl", "rabbitmq-diagnostics", "rabbitmq-plugins", "rabbitmqadmin", "rabbitmq-queues", "rabbitmq-streams", "rabbitmq-upgrade"}

// entrypoint runs a container's command: one of Warren's, or any other program, which replaces this process. Flags without a command go to the server.
func entrypoint(args []string) int {
	if len(args) == 0 || strings.HasPrefix(args[0], "-") {
		args = slices.Concat([]string{"rabbitmq-server"}, args)
	}
	if slices.Contains(names, args[0]) && os.Getuid() == 0 {
		if err := stepDown(args); err != nil {
			fmt.Fprintf(os.Stderr, "%s: running as root: %v\n", args[0], err)
		}
	}
	if slices.Contains(names, args[0]) || args[0] == "warren" {
		return call(args[0], args[1:])
	}
	path, err := exec.LookPath(args[0])
	if err == nil {
		err = syscall.Exec(path, args, os.Environ()) //nolint:gosec // whoever starts the container says what runs in it
	}
	fmt.Fprintf(os.Stderr, "%s: %v\n", args[0], err)
	return 127
}
