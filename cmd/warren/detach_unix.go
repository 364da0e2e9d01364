//go:build unix

package main

import (
	"os"
	"os/exec"
	"syscall"
)

// detach starts rabbitmq-server again in a session of its own, without a terminal, and does not wait for it.
func detach(args []string) error {
	self, err := os.Executable()
	if err != nil {
		return err
	}
	cmd := exec.Command(self, args...) //nolint:gosec // itself
	cmd.Args[0], cmd.SysProcAttr = "rabbitmq-server", &syscall.SysProcAttr{Setsid: true}
	return cmd.Start()
}
