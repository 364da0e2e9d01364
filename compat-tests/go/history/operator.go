package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"os/exec"
	"strings"
	"time"
)

// Operator actions must not harm clients. Some are injected like faults; the others run concurrently with a load, and so overlap with faults.

// command returns a command that runs the broker's binary.
func (c *cluster) command(args ...string) *exec.Cmd {
	return exec.Command(c.binary, args...) //nolint:gosec // that is what the program is for
}

// run runs such a command; the error includes its output.
func (c *cluster) run(args ...string) error {
	if said, err := c.command(args...).CombinedOutput(); err != nil {
		return fmt.Errorf("warren %v: %w: %s", args, err, said)
	}
	return nil
}

// alarm makes a node block all publishers for a while.
func alarm(c *cluster, r *rand.Rand) error {
	n := c.one(r)
	if err := c.run("ctl", "--data-dir", n.dir, "set_vm_memory_high_watermark", "0"); err != nil {
		return c.unlessDamaged(err)
	}
	time.Sleep(randomTime(r, 3*time.Second))
	return c.unlessDamaged(c.run("ctl", "--data-dir", n.dir, "set_vm_memory_high_watermark", "0.4"))
}

// unlessDamaged ignores an error while a node has a flipped bit: that node may be restarting empty, or lack a copy.
func (c *cluster) unlessDamaged(err error) error {
	for _, n := range c.nodes {
		if len(n.rotten) > 0 {
			return nil
		}
	}
	return err
}

// handovers transfers the leadership of groups, one after another.
func handovers(c *cluster, r *rand.Rand) error {
	said, err := c.nodes[0].call("GET", "warren/groups", "")
	if err != nil {
		return c.unlessDamaged(err)
	}
	var groups []struct{ Group uint64 }
	if err := json.Unmarshal([]byte(said), &groups); err != nil {
		return err
	}
	var refusals []error
	const times = 20
	for range times {
		to := c.nodes[r.IntN(len(c.nodes))]
		if _, err := to.call("POST", fmt.Sprintf("warren/groups/%d/leader/%s", groups[r.IntN(len(groups))].Group, to.name), ""); err != nil {
			refusals = append(refusals, err) // a lagging member cannot become leader
		}
		time.Sleep(randomTime(r, 200*time.Millisecond))
	}
	if len(refusals) == times {
		return c.unlessDamaged(errors.Join(refusals...))
	}
	return nil
}

// replicaRemoved removes a node's replica of a queue, kills a node, and adds the replica back. With more nodes than a group has
// members, the node may have no replica: then it gets one, and loses it afterwards.
func replicaRemoved(c *cluster, r *rand.Rand) error {
	if err := c.awaitFullGroups(); err != nil {
		return err
	}
	n := c.oneDisk(r)
	replicas, who := "queues/quorum/%2F/"+replicatedQueue+"/replicas/", fmt.Sprintf(`{"node": %q}`, n.name)
	add := func() (string, error) { return n.call("POST", replicas+"add", who) }
	remove := func() (string, error) { return n.call("DELETE", replicas+"delete", who) }
	undo, undone := add, "already_a_member" // a node that restarted empty because of damage gets replicas automatically
	said, err := remove()
	if len(c.nodes) > groupSize && strings.Contains(said, "not_a_member") {
		undo, undone = remove, "not_a_member"
		_, err = add()
	}
	if err != nil {
		return c.unlessDamaged(err)
	}
	if err := killOne(c, r); err != nil {
		return err
	}
	for late := time.Now().Add(readyTime); ; time.Sleep(100 * time.Millisecond) {
		said, err := undo()
		if err == nil || strings.Contains(said, undone) {
			return c.awaitFullGroups()
		}
		if time.Now().After(late) { // until then the killed node may not be known to be back
			return err
		}
	}
}

// shrink moves all replicas off a node that keeps its clients, and lets it take replicas again. Meanwhile a node may fail.
func shrink(c *cluster, r *rand.Rand) error {
	n := c.nodes[r.IntN(len(c.nodes))]
	shrunk := make(chan error, 1)
	go func() { shrunk <- c.run("ctl", "--data-dir", n.dir, "shrink", n.name) }()
	time.Sleep(randomTime(r, time.Second))
	meanwhile := r.IntN(3)
	if err := []func(*cluster, *rand.Rand) error{none, killOne, freeze}[meanwhile](c, r); err != nil {
		return err
	}
	if err := c.unlessDamaged(<-shrunk); err != nil && meanwhile == 0 { // a failure may interrupt the command
		return err
	}
	for late := time.Now().Add(readyTime); ; time.Sleep(100 * time.Millisecond) {
		err := c.run("ctl", "--data-dir", n.dir, "grow", n.name, "even")
		if err == nil {
			return c.awaitFullGroups()
		}
		if time.Now().After(late) { // until then the node may not be known to be back
			return err
		}
	}
}

// moving starts one job after another that moves the messages of a queue. It runs until the very end, because consumers wait for these
// messages. It pauses or cancels some jobs.
func moving(from, to string) func(*loadRun, <-chan struct{}) {
	return func(c *loadRun, over <-chan struct{}) {
		random := rand.New(rand.NewPCG(c.seed, 3))
		for {
			select {
			case <-over:
				return
			case <-time.After(c.pause + randomTime(random, 500*time.Millisecond)):
			}
			n := c.cluster.nodes[random.IntN(len(c.cluster.nodes))]
			_, _ = n.call("POST", "queues/%2F/"+from+"/moves", `{"to": `+to+`}`) // a node may be down, or the last job not done
			n.meddleWithJobs(from, random)
		}
	}
}

// meddleWithJobs resumes the job of a queue if it is paused, and sometimes pauses or cancels a running one.
func (n *node) meddleWithJobs(queue string, random *rand.Rand) {
	said, _ := n.call("GET", "jobs", "") // a failed request counts as no jobs
	var jobs []struct{ ID, Queue, State string }
	_ = json.Unmarshal([]byte(said), &jobs)
	for _, j := range jobs {
		switch choice := random.IntN(6); {
		case j.Queue != queue:
		case j.State == "paused":
			_, _ = n.call("PUT", "jobs/"+j.ID, `{"state": "running"}`)
		case j.State == "running" && choice == 0:
			_, _ = n.call("PUT", "jobs/"+j.ID, `{"state": "paused"}`)
		case j.State == "running" && choice == 1:
			_, _ = n.call("DELETE", "jobs/"+j.ID, "")
		}
	}
}

// renewKey gives the load's vhost a new key, so that stored messages are resealed, and browses the queue meanwhile.
var renewKey = scripted(func(c *loadRun, round int) error {
	time.Sleep(2 * time.Second)
	n := c.cluster.nodes[round%len(c.cluster.nodes)]
	if _, err := n.call("POST", "vhosts/"+c.vhost+"/key", ""); err != nil {
		return err
	}
	_, err := n.call("GET", "queues/"+c.vhost+"/"+c.queues[0].name+"/messages?truncate=1", "")
	return err
})

// throttle sets limits on the rates of the load's queue, and lifts them.
var throttle = scripted(func(c *loadRun, round int) error {
	n, path := c.cluster.nodes[round%len(c.cluster.nodes)], "policies/%2F/h.throttle"
	policy := fmt.Sprintf(`{"pattern": "^%s$", "apply-to": "queues", "definition": {"max-publish-rate": 150, "max-deliver-rate": 200, "publish-limit-action": %q}}`,
		c.queues[0].name, []string{"delay", "block", "reject"}[round%3])
	if _, err := n.call("PUT", path, policy); err != nil {
		return err
	}
	time.Sleep(2 * time.Second)
	_, err := n.call("DELETE", path, "")
	time.Sleep(500 * time.Millisecond)
	return err
})
