package membership

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"

	"github.com/warrenmq/warren/store/format"
	"github.com/warrenmq/warren/store/meta"
)

// Forget takes a node out of the cluster. One that lives, or that alone holds a group, is not forgotten.
func (r *Registry) Forget(ctx context.Context, id uint64) error {
	v := r.View()
	n, ok := v.Nodes[id]
	if !ok {
		return fmt.Errorf("there is no node %d", id)
	}
	if v.Alive[id] {
		return fmt.Errorf("node %s is running: stop it first", n.Name)
	}
	if groups := v.Alone(id); len(groups) > 0 {
		return fmt.Errorf("node %s alone holds group %d: the messages in it would be lost", n.Name, groups[0])
	}
	err := r.commit(ctx, []meta.Guard{v.guard(knownPrefix + n.UUID), {Key: AliveKey(id)}}, v.removal(&n)...)
	if errors.Is(err, meta.ErrConflict) {
		return fmt.Errorf("node %s has just started", n.Name)
	}
	return err
}

// removal deletes what is known of a node. Since format.V3 its newest number stays, by which its directory can come back as the node that
// it was: it may only have been missing, and groups may still need its vote.
func (v *View) removal(n *Node) []meta.Op {
	ops := []meta.Op{markOp(n.ID, max(v.Marks[n.ID], v.joined[n.ID]))}
	if v.Format < format.V3 {
		ops[0] = meta.Op{Key: ops[0].Key, Delete: true}
	}
	for _, key := range []string{knownPrefix + n.UUID, numbered(drainedPrefix, n.ID), numbered(vacatedPrefix, n.ID)} {
		ops = append(ops, meta.Op{Key: key, Delete: true})
	}
	return ops
}

// Drain notes that a node is to lead nothing and to have no clients, or that it is as others again.
func (r *Registry) Drain(ctx context.Context, id uint64, on bool) error {
	return r.setFlag(ctx, drainedPrefix, id, on)
}

// ErrNotFinalised is returned for what older nodes would not understand.
var ErrNotFinalised = errors.New("the upgrade is not finalised: run rabbitmqctl enable_feature_flag all first")

// Vacate notes that a node is to give its members to other nodes, or that it takes its share again.
func (r *Registry) Vacate(ctx context.Context, id uint64, on bool) error {
	if on && r.View().Format < format.V3 {
		return ErrNotFinalised
	}
	return r.setFlag(ctx, vacatedPrefix, id, on)
}

// flagAttempts is how often setFlag writes: twice does no harm, and a connection to etcd may break under a request.
const flagAttempts = 3

func (r *Registry) setFlag(ctx context.Context, prefix string, id uint64, on bool) (err error) {
	op := meta.Op{Key: numbered(prefix, id), Value: []byte("1")}
	if !on {
		op.Value, op.Delete = nil, true
	}
	for range flagAttempts {
		if err = r.commit(ctx, nil, op); !errors.Is(err, meta.ErrUnavailable) {
			break
		}
	}
	return err
}

// Leave notes that a node is about to end: nothing is handed over to it. It goes with the node's lease.
func (r *Registry) Leave(ctx context.Context, id uint64) error {
	return r.commit(ctx, nil, meta.Op{Key: numbered(leavingPrefix, id), Value: []byte("1"), Ephemeral: true})
}

// DrainUntilGone lets the note that a node is drained go with its lease, if there is one. That is for a node that is about to end: the
// first release does not remove the note when it starts.
func (r *Registry) DrainUntilGone(ctx context.Context, id uint64) error {
	drained := r.View().guard(numbered(drainedPrefix, id))
	if drained.Revision == 0 {
		return nil
	}
	return r.commit(ctx, []meta.Guard{drained}, meta.Op{Key: drained.Key, Value: []byte("1"), Ephemeral: true})
}

// AliveKey is the key that is there while a node counts as View.Alive.
func AliveKey(id uint64) string { return numbered(alivePrefix, id) }

// AskingKey is the key that is there while a node counts as View.Asking.
func AskingKey(id uint64) string { return numbered(askingPrefix, id) }

// SetAsking notes that a node which lives may take its right to route from etcd, or that it no longer does. It goes with the node's lease.
func (r *Registry) SetAsking(ctx context.Context, id uint64, on bool) error {
	if !on {
		return r.commit(ctx, nil, meta.Op{Key: AskingKey(id), Delete: true})
	}
	alive := r.View().guard(AliveKey(id))
	if alive.Revision == 0 {
		return fmt.Errorf("node %d does not count as alive", id)
	}
	return r.commit(ctx, []meta.Guard{alive}, meta.Op{Key: AskingKey(id), Value: []byte("1"), Ephemeral: true})
}

// Prefer makes a member the one that should lead a group.
func (r *Registry) Prefer(ctx context.Context, group, node uint64) error {
	v := r.View()
	g := v.Groups[group]
	if !slices.Contains(g.Members, node) {
		return fmt.Errorf("node %s is no member of group %d", v.Nodes[node].Name, group)
	}
	g.Prefer = node
	return r.Place(ctx, v, map[uint64]Group{group: g})
}

// Renew begins another era of a group: with what a node has of it, or, if survivor is 0, with nothing, on the nodes in first.
// None of those that count as lost may live.
func (r *Registry) Renew(ctx context.Context, v *View, group, survivor uint64, first, lost []uint64) error {
	g, ok := v.Groups[group]
	if !ok {
		return fmt.Errorf("there is no group %d", group)
	}
	if survivor != 0 {
		first = []uint64{survivor}
	}
	g.Members, g.First, g.Prefer, g.From, g.Kept = slices.Clone(first), slices.Clone(first), 0, 0, survivor
	g.Added, g.Barred = nil, nil
	g.Era++
	var away []meta.Guard
	for _, id := range lost {
		if v.Alive[id] {
			return fmt.Errorf("node %s is running", v.Nodes[id].Name)
		}
		away = append(away, meta.Guard{Key: AliveKey(id)})
	}
	err := r.Place(ctx, v, map[uint64]Group{group: g}, away...)
	if errors.Is(err, meta.ErrConflict) {
		return fmt.Errorf("group %d, or one of its members, has just changed: look again", group)
	}
	return err
}

// Want notes that groups of a size are wanted. Whoever decides makes some; they stay.
func (r *Registry) Want(ctx context.Context, size int) error {
	if r.View().Sizes[size] {
		return nil
	}
	return r.claim(ctx, meta.Op{Key: sizePrefix + strconv.Itoa(size), Value: []byte("1")})
}

// Await waits for a View that is as asked for. The error is that of ctx.
func (r *Registry) Await(ctx context.Context, is func(*View) bool) (*View, error) {
	for {
		v, changed := r.next()
		if is(v) {
			return v, nil
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
}

// Changed reports whether a group was written since another View.
func (v *View) Changed(since *View, group uint64) bool {
	key := numbered(groupPrefix, group)
	return v.revisions[key] != since.revisions[key]
}

// Living counts those of some nodes that live.
func (v *View) Living(nodes []uint64) (count int) {
	for _, id := range nodes {
		if v.Alive[id] {
			count++
		}
	}
	return count
}

// Spared reports whether a node is to lead nothing.
func (v *View) Spared(node uint64) bool { return v.Drained[node] || v.Leaving[node] }
