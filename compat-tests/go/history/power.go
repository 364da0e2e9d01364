package main

import (
	"errors"
	"math/rand/v2"
	"syscall"
	"time"
)

// A process that is killed leaves what it has written to the system, synced or not. So only these faults show a sync that is missing.

func powerCut(c *cluster, r *rand.Rand) error { return c.cutPower(r, c.one(r)) }

// blackout leaves no node that could give another what it has lost.
func blackout(c *cluster, r *rand.Rand) error {
	c.hits(c.nodes...)
	return c.cutPower(r, c.all()...)
}

// cutPower ends nodes and their drives, and starts them again. Sometimes the power goes again while they start, or only a process ends then:
// what that has not synced must not be relied on by the next.
func (c *cluster) cutPower(r *rand.Rand, nodes ...*node) error {
	for again := r.IntN(3); ; again-- {
		if err := c.restartAll(nodes, again == 0 || r.IntN(3) > 0); err != nil {
			return err
		}
		if again == 0 {
			break
		}
		time.Sleep(some(r, time.Duration(50<<r.IntN(6))*time.Millisecond))
	}
	var errs []error
	for _, n := range nodes {
		errs = append(errs, n.ready())
	}
	return errors.Join(errs...)
}

// restartAll kills nodes at once, with or without their drives, and starts them.
func (c *cluster) restartAll(nodes []*node, withDrives bool) (err error) {
	var drives []*drive
	for _, n := range nodes {
		if !n.runs() {
			return n.ready() // which says so
		}
		n.kill() // not waited for: its last writes are under way when the drive goes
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
