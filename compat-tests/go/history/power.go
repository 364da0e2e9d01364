package main

import (
	"errors"
	"math/rand/v2"
	"syscall"
	"time"
)

// The writes of a killed process survive in the operating system, synced or not. So only these faults reveal a missing sync.

func powerCut(c *cluster, r *rand.Rand) error { return c.cutPower(r, c.one(r)) }

// blackout cuts the power of all nodes, so that none can give another what it has lost.
func blackout(c *cluster, r *rand.Rand) error {
	c.setBroken(c.nodes...)
	return c.cutPower(r, c.all()...)
}

// cutPower kills nodes, cuts their drives, and restarts them. Sometimes the power fails again during the start, or only the process is
// killed then: the next process must not rely on what that one had not synced.
func (c *cluster) cutPower(r *rand.Rand, nodes ...*node) error {
	for again := r.IntN(3); ; again-- {
		if err := c.restartAll(nodes, again == 0 || r.IntN(3) > 0); err != nil {
			return err
		}
		if again == 0 {
			break
		}
		time.Sleep(randomTime(r, time.Duration(50<<r.IntN(6))*time.Millisecond))
	}
	var errs []error
	for _, n := range nodes {
		errs = append(errs, n.ready())
	}
	return errors.Join(errs...)
}

// restartAll kills nodes simultaneously, with or without cutting their drives, and starts them.
func (c *cluster) restartAll(nodes []*node, withDrives bool) (err error) {
	var drives []*drive
	for _, n := range nodes {
		if !n.runs() {
			return n.ready() // which reports that it has ended
		}
		n.kill() // does not wait, so its last writes are in flight when the drive is cut
		if withDrives {
			drives = append(drives, n.drive)
		}
	}
	for _, d := range drives {
		err = errors.Join(err, d.cut())
	}
	for _, n := range nodes {
		n.signal(syscall.SIGKILL)
	}
	for _, d := range drives {
		err = errors.Join(err, d.restore())
	}
	for _, n := range nodes {
		if err == nil {
			err = n.start(c.binary)
		}
	}
	return err
}
