package main

import (
	"bytes"
	"errors"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
)

// oneDisk returns the node whose data the current fault harms: the one that still has a flipped bit, or else any. A cluster of three
// promises to survive one bad disk, and undetected flipped bits would add up to three.
func (c *cluster) oneDisk(r *rand.Rand) *node {
	n := c.one(r)
	for _, other := range c.nodes {
		other.rotten = slices.DeleteFunc(other.rotten, func(was os.FileInfo) bool {
			is, err := os.Stat(filepath.Join(other.dir, was.Name()))
			return err != nil || !os.SameFile(is, was)
		})
		if len(other.rotten) > 0 {
			n = other
		}
	}
	c.setBroken(n)
	return n
}

// damagedFile flips a bit in one of the tables of a node: while it runs, or between a stop and a start.
func damagedFile(c *cluster, r *rand.Rand) error {
	if err := c.awaitFullGroups(); err != nil {
		return err
	}
	n := c.oneDisk(r)
	if r.IntN(2) == 0 {
		return n.rot(r)
	}
	n.signal(syscall.SIGTERM)
	return errors.Join(n.rot(r), c.startAgain(n), c.awaitFullGroups())
}

// rot flips a bit of a table, a blob file or a file of the value log, in place.
func (n *node) rot(r *rand.Rand) error {
	tables, _ := filepath.Glob(filepath.Join(n.dir, "*.sst")) // the patterns are valid
	blobs, _ := filepath.Glob(filepath.Join(n.dir, "*.blob"))
	values, _ := filepath.Glob(filepath.Join(n.dir, "*.values"))
	files, which, where, bit := slices.Concat(tables, blobs, values), r.Uint64(), r.Int64(), r.IntN(8)
	if len(files) == 0 {
		return nil
	}
	file, err := os.OpenFile(files[which%uint64(len(files))], os.O_RDWR, 0)
	if errors.Is(err, os.ErrNotExist) { // it was compacted just now
		return nil
	} else if err != nil {
		return err
	}
	defer file.Close()
	info, err := file.Stat()
	if err != nil || info.Size() == 0 {
		return err
	}
	n.rotten, where = append(n.rotten, info), where%info.Size()
	var octet [1]byte
	if _, err := file.ReadAt(octet[:], where); err != nil {
		return err
	}
	_, err = file.WriteAt([]byte{octet[0] ^ 1<<bit}, where)
	return err
}

// A flipped bit is found when it is read, which may be minutes and many faults later. The node then gives up copies, and a fault of another
// node is a second fault for their groups. Such faults are injected and checked like all others; their waits are listed separately.

// copyGone lists the log messages by which a node reports that damage has cost it a copy of a group.
var copyGone = []string{"copy of the group is no longer used", "the queues of this group refuse", "the data directory is damaged"}

// killToLose kills a node, and reports whether its directory may be destroyed. It may not while a group lacks another copy because of
// damage: with two of three lost permanently, an operator has to decide.
func (c *cluster) killToLose(n *node) bool {
	c.lacksCopies()
	n.signal(syscall.SIGKILL)
	c.readLogs([]string{n.amqp})
	return !c.weak
}

// lacksCopies reports whether groups have lost copies because of damage. All nodes must be running.
func (c *cluster) lacksCopies() bool {
	if c.readLogs(c.broken.Load().nodes); c.weak {
		said, err := c.nodes[0].call("GET", "warren/doctor", "")
		c.weak = err != nil || strings.Contains(said, "group ") || strings.Contains(said, "does not")
	}
	return c.weak
}

// readLogs records whether nodes have given up copies since the last call. hit are the addresses of the nodes that the current fault targets.
func (c *cluster) readLogs(hit []string) {
	if c.etcd == nil {
		return
	}
	for _, n := range c.nodes {
		logged := n.newInLog()
		if slices.ContainsFunc(copyGone, func(words string) bool { return bytes.Contains(logged, []byte(words)) }) {
			c.weak, c.second = true, c.second || !slices.Contains(hit, n.amqp)
		}
	}
}

// newInLog returns the complete lines that the node has logged since the last call. What it cannot read is left for the next call.
func (n *node) newInLog() []byte {
	log, err := os.Open(n.log)
	if err != nil {
		return nil
	}
	defer log.Close()
	logged, _ := io.ReadAll(io.NewSectionReader(log, n.read, 1<<40))
	logged = logged[:bytes.LastIndexByte(logged, '\n')+1]
	n.read += int64(len(logged))
	return logged
}
