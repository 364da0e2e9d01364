package clustered

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/warrenmq/warren/cluster/hosts"
	"github.com/warrenmq/warren/cluster/membership"
)

// A node votes, acknowledges entries, and leads, and records these promises in its data directory. An old copy of the directory lacks some
// of them. So the cluster stores a rising number, the mark, for each node: see membership/marks.go and docs/design/013-old-copies.md.

// markEvery is how often a node raises its mark while it writes.
const markEvery = 10 * time.Second

// markTime bounds recording the mark: etcd may be unavailable.
const markTime = 5 * time.Second

// checkCopy refuses a data directory that is an old copy, before anything is written to it. The error is membership.ErrOldCopy if the node
// can start from scratch instead.
func (n *Node) checkCopy(uuid string) error {
	v := n.registry.View()
	id := v.Number(uuid)
	if id == 0 {
		return nil
	}
	if at := v.Nodes[id].Address; v.Alive[id] && at != n.Advertise && hosts.Listens(at) {
		return fmt.Errorf("%w: it answers at %s; if that is another node by now, wait until the lease of this one is over", membership.ErrTwice, at)
	}
	err := v.CheckCopy(uuid, n.Directory.Mark())
	if err == nil {
		return nil
	}
	if held, alone := v.Held(id); len(alone) > 0 && len(alone) == len(held) { // no other node relies on its promises
		n.Logger.Warn().Err(err).Uints64("groups", alone).Msg("the node goes on with what the copy has: nobody else holds its groups. What came later is lost")
		return nil
	}
	return cmp.Or(n.needed(v, id, err), err)
}

// needed returns instructions for the operator if a node with an old copy cannot start from scratch, because it has the only copy of some groups.
func (n *Node) needed(v *membership.View, id uint64, old error) error {
	alone := v.Needs(id)
	if len(alone) == 0 {
		return nil
	}
	return fmt.Errorf("%s: %s; and the groups %v are nowhere else, so that the node cannot begin anew: put the newest data directory back, or, "+
		"if it is lost for good, give up what is in each of them with warren ctl give_up_group %d --force on another node", n.Dir, old.Error(), alone, alone[0])
}

// forgot is called when the leader of a group has detected an old copy that was made after the newest mark. None of this node's data is used any more.
func (n *Node) forgot(old error) {
	if err := n.needed(n.registry.View(), n.Self.ID, old); err != nil {
		n.Logs.Fatal(err)
		return
	}
	n.Anew(old)
}

// keepMarks raises the node's mark until ctx ends.
func (n *Node) keepMarks(ctx context.Context) {
	ticker := time.NewTicker(markEvery)
	defer ticker.Stop()
	for {
		select {
		case <-ticker.C:
			n.mark(ctx)
		case <-ctx.Done():
			return
		}
	}
}

// mark raises the mark in the data directory, then in etcd. That writes the witness, which is also due when the metadata have changed.
func (n *Node) mark(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, markTime)
	defer cancel()
	raised, err := n.Directory.RaiseMark()
	if err == nil && (raised || n.metadata.Changed() > n.witness.Load().Revision) {
		err = n.noteMark(ctx)
	}
	if errors.Is(err, membership.ErrTwice) {
		n.Logs.Fatal(err)
	} else if err != nil {
		n.Logger.Debug().Err(err).Msg("this node's progress could not be recorded")
	}
}

func (n *Node) noteMark(ctx context.Context) error {
	if err := n.nodesPart.CheckWitness(ctx); err != nil { // before it is overwritten
		return err
	}
	if err := n.registry.Mark(ctx, n.Self, n.Directory.Mark()); err != nil {
		return err
	}
	return n.keepWitness()
}
