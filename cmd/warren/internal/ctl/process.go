package ctl

import (
	"errors"
	"net/http"
	"os"
	"strconv"
	"strings"
	"syscall"
)

// stop ends the process and waits until it stops answering. Given a pid file, it also waits until the file or its process is gone.
func stop(c *call) (output, error) {
	if _, _, err := c.process(); err != nil {
		if c.has("idempotent") && isDown(err) {
			return message("The node cannot be reached, and is taken to be stopped"), nil
		}
		return output{}, err
	}
	if err := c.client.do(http.MethodPost, "/control/stop", nil, nil); err != nil {
		return output{}, asData(localOnly(err))
	}
	err := c.until(func() bool {
		err := c.client.get(api("overview"), nil)
		return err != nil && asStopped(err) == nil
	})
	if len(c.args) == 1 {
		var unread error
		err = errors.Join(err, c.until(func() bool {
			var text []byte
			text, unread = os.ReadFile(c.args[0])
			pid, _ := strconv.Atoi(strings.TrimSpace(string(text)))
			return unread != nil || hasEnded(pid)
		}))
		if !errors.Is(unread, os.ErrNotExist) { // the process may still run
			err = errors.Join(err, unread)
		}
	}
	return output{}, err
}

// isDown reports whether an error means that no node was found.
func isDown(err error) bool {
	return errors.Is(err, syscall.ECONNREFUSED) || errors.Is(err, os.ErrNotExist) || errors.Is(err, errNotNearby)
}

// hasEnded reports whether there is certainly no process with this ID.
func hasEnded(pid int) bool {
	if pid <= 0 {
		return false
	}
	p, err := os.FindProcess(pid)
	if err != nil {
		return true
	}
	defer func() { _ = p.Release() }() // it holds nothing that matters
	return errors.Is(p.Signal(syscall.Signal(0)), os.ErrProcessDone)
}

// awaitStartup waits until the node answers, or the process of --pid has ended. A pid file is not watched: it may be left from a crash.
func awaitStartup(c *call) (output, error) {
	pid, err := c.number("pid")
	if err != nil {
		return output{}, err
	}
	ready := false
	err = c.await(func() bool {
		if c.client.lost != nil { // its process may not have started yet
			c.client, _ = connect(c) // cannot fail: it succeeded before
		}
		ready = c.client.get(api("overview"), nil) == nil
		return ready || hasEnded(pid)
	})
	if err == nil && !ready {
		err = fail(exitUnavailable, "process_not_running")
	}
	return output{}, err
}
