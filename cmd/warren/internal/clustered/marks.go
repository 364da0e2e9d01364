package clustered

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"time"

	"github.com/warrenmq/warren/cluster/membership"
)

// A node votes, acknowledges entries, and leads: what it has promised so is in its data directory. An old copy of that has forgotten
// some of it. So the cluster remembers a number of each node that rises: see membership/marks.go and docs/design/013-old-copies.md.

// markEvery is how often a node raises its number while it writes.
const markEvery = 10 * time.Second

// markTime bounds noting it: etcd may be away.
const markTime = 5 * time.Second

// checkCopy refuses a data directory that is an old copy, before anything is written in it. The error is membership.ErrOldCopy if the
// node can begin anew instead.
func (n *Node) checkCopy(uuid string) error {
	v := n.registry.View()
	id := v.Number(uuid)
	if id == 0 {
		return nil
	}
	if at := v.Nodes[id].Address; v.Alive[id] && at != n.Advertise && answers(at) {
		return fmt.Errorf("%w: it answers at %s; if that is another node by now, wait until the lease of this one is over", membership.ErrTwice, at)
	}
	err := v.CheckCopy(uuid, n.Directory.Mark())
	if err == nil {
		return nil
	}
	if held, alone := v.Held(id); len(alone) > 0 && len(alone) == len(held) { // nobody else has heard a promise
		n.Logger.Warn().Err(err).Uints64("groups", alone).Msg("the node goes on with what the copy has: nobody else holds its groups. What came later is lost")
		return nil
	}
	return cmp.Or(n.needed(v, id, err), err)
}

// needed tells what an operator has to do if the node cannot begin anew because of an old copy: it would lose what nobody else has.
func (n *Node) needed(v *membership.View, id uint64, old error) error {
	alone := v.Alone(id)
	if len(alone) == 0 {
		return nil
	}
	return fmt.Errorf("%s: %s; and the groups %v are nowhere else, so that the node cannot begin anew: put the newest data directory back, or, "+
		"if it is lost for good, give up what is in each of them with warren ctl give_up_group %d --force on another node", n.Dir, old.Error(), alone, alone[0])
}

// forgot is told that the leader of a group has met an old copy, which was made since the newest mark. Nothing here is used any more.
func (n *Node) forgot(old error) {
	if err := n.needed(n.registry.View(), n.Self.ID, old); err != nil {
		n.Logs.Fatal(err)
		return
	}
	n.Anew(old)
}

// answers reports whether somebody listens at an address.
func answers(address string) bool {
	c, err := net.DialTimeout("tcp", address, time.Second)
	if err != nil {
		return false
	}
	_ = c.Close()
	return true
}

// keepMarks raises the node's number until ctx ends.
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

// mark raises the number in the data directory, then in etcd. That writes the witness, which is also due when the metadata have changed.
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
