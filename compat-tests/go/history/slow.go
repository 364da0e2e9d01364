package main

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"os/exec"
	"strconv"
	"syscall"
	"time"
)

const syncs = "fsync,fdatasync"

// slowDown uses strace to delay some system calls of a node until end is called. If strace is missing, or may not attach to the node,
// nothing is delayed, and a message is printed.
func (n *node) slowDown(calls string, by time.Duration) (end func()) {
	if !n.runs() { // its pid may have been reused
		return func() {}
	}
	n.mu.Lock()
	pid := strconv.Itoa(n.cmd.Process.Pid)
	n.mu.Unlock()
	inject := fmt.Sprintf("inject=%s:delay_enter=%d", calls, by.Microseconds())
	strace := exec.Command("strace", "-q", "-f", "-o", "/dev/null", "-e", "trace="+calls, "-e", inject, "-p", pid) //nolint:gosec // a node that this program has started
	var said bytes.Buffer
	strace.Stderr = &said
	strace.SysProcAttr = &syscall.SysProcAttr{Setpgid: true} // while it starts it has a child, which would keep Stderr open for ever
	err := strace.Start()
	return func() {
		if err == nil {
			_ = syscall.Kill(-strace.Process.Pid, syscall.SIGKILL) // it may have ended with the node. After a gentler signal it may wait for a killed node for ever
			if err = strace.Wait(); strace.ProcessState.ExitCode() <= 0 {
				return
			}
		}
		fmt.Printf("history: the disk of %s was not slowed down: %v %s\n", n.name, err, bytes.TrimSpace(said.Bytes()))
	}
}

// hungDisk keeps a disk from finishing any write for a while. Half of the time the node is then killed, and the pending writes are lost.
func hungDisk(c *cluster, r *rand.Rand) error {
	n := c.one(r)
	end := n.slowDown(syncs+",pwrite64", time.Minute)
	time.Sleep(randomTime(r, 12*time.Second))
	if r.IntN(2) == 0 {
		end()
		return n.ready()
	}
	n.kill()
	end()
	n.signal(syscall.SIGKILL) // waits for its exit, which is reported only after strace has detached
	return c.startAgain(n)
}

// slowDisks makes all disks slow at the same time. Clients must be served before that is over.
func slowDisks(c *cluster, r *rand.Rand) error {
	for _, n := range c.nodes {
		defer n.slowDown(syncs, 100*time.Millisecond+randomTime(r, 700*time.Millisecond))()
	}
	time.Sleep(2*time.Second + randomTime(r, 4*time.Second))
	return c.served()
}
