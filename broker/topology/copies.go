package topology

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/warrenmq/warren/broker/topology/check"
	"github.com/warrenmq/warren/protocol"
)

// Policy settings for the number of copies of quorum queues and of streams.
const (
	targetGroupSize    = "target-group-size"
	initialClusterSize = "initial-cluster-size"
)

// Copies returns the number of nodes that should hold a queue about to be declared; 0 if unspecified. As in RabbitMQ, a quorum queue's
// argument takes precedence over its policies, and a stream's policies over its argument.
func (q *Queue) Copies(c *Catalog) int64 {
	switch q.Type {
	case "quorum":
		if n, ok := check.ArgumentInteger(q.Table, "x-quorum-initial-group-size"); ok {
			return n
		}
		return q.targetCopies(c)
	case "stream":
		n, _ := check.ArgumentInteger(q.Table, "x-initial-cluster-size")
		return cmp.Or(q.copiesByPolicy(c, initialClusterSize), n)
	}
	return 0
}

func (q *Queue) targetCopies(c *Catalog) int64 {
	target, _ := check.ArgumentInteger(q.Table, "x-quorum-target-group-size") // not validated, as in RabbitMQ
	return max(target, q.copiesByPolicy(c, targetGroupSize))
}

// TargetCopies returns, for each group with quorum queues, the highest target replica count among them; 0 if unspecified.
func (c *Catalog) TargetCopies() map[uint64]int64 {
	targets := map[uint64]int64{}
	for q := range c.Machines {
		if q.Type == "quorum" {
			targets[q.Group] = max(targets[q.Group], q.targetCopies(c))
		}
	}
	return targets
}

// copiesByPolicy returns the greater of the values of key in the queue's policy and operator policy.
func (q *Queue) copiesByPolicy(c *Catalog, key string) (most int64) {
	v := c.VHost(q.VHost)
	if v == nil {
		return 0
	}
	policy, operator := q.Policy, q.Operator
	if q.Config == nil { // it is about to be declared
		policy, operator = first(v.policies, q.fits), first(v.operators, q.fits)
	}
	for _, p := range []*Policy{policy, operator} {
		if n, ok := p.number(key); ok {
			most = max(most, n)
		}
	}
	return most
}

// WantedLeader returns the node that should lead a queue about to be declared; 0 if the declaration names none.
func (q *Queue) WantedLeader() uint64 { return q.leader }

// noGroup is the error returned while no group exists that could hold a queue.
type noGroup struct {
	where  string
	copies int64
}

// Error implements error.
func (n *noGroup) Error() string { return "there is no group for " + n.where }

// place chooses the group of a new queue.
func (e *Editor) place(c *Catalog, q *Queue, where string) (uint64, error) {
	group := e.Place(c, q)
	if group == 0 && e.Prepare != nil {
		copies := q.Copies(c)
		if e.Copies != nil {
			copies = e.Copies(c, q)
		}
		return 0, &noGroup{where, copies}
	}
	return group, nil
}

// retryUntilPlaced runs an edit that places a queue. If there is no group for the queue, it waits for one and retries. It waits outside the
// edit, so that other edits can proceed.
func (e *Editor) retryUntilPlaced(ctx context.Context, edit func() error) error {
	err := edit()
	waiting, cancel := context.WithTimeout(ctx, editTime)
	defer cancel()
	for ; ; err = edit() {
		none, is := errors.AsType[*noGroup](err)
		if !is {
			return err
		}
		if err := e.Prepare(waiting, none.copies); err != nil {
			return &protocol.Error{Code: protocol.CodeResourceLocked, Text: fmt.Sprintf("cannot declare %s: %v", none.where, err)}
		}
	}
}
