package main

import (
	"cmp"
	"fmt"
	"os"
	"os/user"
	"strconv"
	"syscall"

	"github.com/warrenmq/warren/cmd/warren/internal/owner"
)

// imageUser is the user that runs the broker in a container that was started as root.
const imageUser = "rabbitmq"

// stepDown executes the container's command again as imageUser, who is first made the owner of the data directory: a volume may have been
// created by root, or by another image with other IDs. It returns only if that fails, or if the image has no such user.
func stepDown(args []string) error {
	who, err := user.Lookup(imageUser)
	dir := os.Getenv("RABBITMQ_DATA_DIR") // set in the image, but not on other machines with such a user
	if err != nil || dir == "" {
		return nil //nolint:nilerr // a container of somebody else's making: root it is
	}
	uid, err := strconv.Atoi(who.Uid)
	if err != nil {
		return err
	}
	gid, err := strconv.Atoi(who.Gid)
	if err != nil {
		return err
	}
	if args[0] == "rabbitmq-server" {
		if err := owner.Set(dir, uid, gid); err != nil {
			fmt.Fprintln(os.Stderr, "warren:", err) // the broker reports what it cannot write
		}
	}
	self, err := os.Executable()
	if err != nil {
		return err
	}
	if err := cmp.Or(syscall.Setgroups([]int{gid}), syscall.Setgid(gid), syscall.Setuid(uid)); err != nil {
		return fmt.Errorf("becoming %s: %w; start a container without capabilities as that user", imageUser, err)
	}
	return syscall.Exec(self, append([]string{os.Args[0]}, args...), os.Environ()) //nolint:gosec // it is this program
}
