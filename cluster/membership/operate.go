package membership

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/warrenmq/warren/store/format"
	"github.com/warrenmq/warren/store/meta"
)

// Forget removes a node from the cluster. It rejects a node that is alive, or that has the only copy of a group.
func (r *Registry) Forget(ctx context.Context, id uint64) error {
	v := r.View()
	n, ok := v.Nodes[id]
	if !ok {
		return fmt.Errorf("there is no node %d", id)
	}
	if v.Alive[id] {
		return fmt.Errorf("node %s is running: stop it first. If it has stopped, see warren doctor: it counts as running until etcd ends its lease", n.Name)
	}
	groups, staying := v.without(id)
	if len(groups) > 0 {
		return fmt.Errorf("node %s alone holds group %d: any messages in it would be lost. Start and drain the node, or see give_up_group", n.Name, groups[0])
	}
	err := r.commit(ctx, append(staying, v.guard(knownPrefix+n.UUID), meta.Guard{Key: AliveKey(id)}), v.removal(&n)...)
	if errors.Is(err, meta.ErrConflict) {
		if r.View() != v {
			return r.Forget(ctx, id)
		}
		return fmt.Errorf("node %s has just started", n.Name)
	}
	return err
}

// removal returns the ops that delete a node's records. Since format.V3 its mark stays, so that its directory can come back as the same
// node: it may only have been missing, and groups may still need its vote.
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

// Drain sets or clears the flag that a node is to lead nothing and to have no clients.
func (r *Registry) Drain(ctx context.Context, id uint64, on bool) error {
	return r.setFlag(ctx, drainedPrefix, id, on)
}

// ErrNotFinalised is returned for changes that older nodes would not understand.
var ErrNotFinalised = errors.New("the upgrade is not finalised: run rabbitmqctl enable_feature_flag all first")

// Vacate sets or clears the flag that a node is to give its members to other nodes.
func (r *Registry) Vacate(ctx context.Context, id uint64, on bool) error {
	if on && r.View().Format < format.V3 {
		return ErrNotFinalised
	}
	return r.setFlag(ctx, vacatedPrefix, id, on)
}

// flagAttempts is how often setFlag tries: the write is idempotent, and a connection to etcd may break during a request.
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

// Leave records that a node is about to stop, so that nothing is handed over to it. The record ends with the node's lease.
func (r *Registry) Leave(ctx context.Context, id uint64) error {
	return r.commit(ctx, nil, meta.Op{Key: numbered(leavingPrefix, id), Value: []byte("1"), Ephemeral: true})
}

// DrainUntilGone ties a node's drained flag, if it is set, to its lease. It is for a node that is about to stop: the first release does not
// clear the flag when it starts.
func (r *Registry) DrainUntilGone(ctx context.Context, id uint64) error {
	drained := r.View().guard(numbered(drainedPrefix, id))
	if drained.Revision == 0 {
		return nil
	}
	return r.commit(ctx, []meta.Guard{drained}, meta.Op{Key: drained.Key, Value: []byte("1"), Ephemeral: true})
}

// AliveKey is the key that exists while a node is in View.Alive.
func AliveKey(id uint64) string { return numbered(alivePrefix, id) }

// AskingKey is the key that exists while a node is in View.Asking.
func AskingKey(id uint64) string { return numbered(askingPrefix, id) }

// SetAsking sets or clears the flag that a live node may take its right to route from etcd. The flag ends with the node's lease.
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

// Prefer makes a member the preferred leader of a group.
func (r *Registry) Prefer(ctx context.Context, group, node uint64) error {
	v := r.View()
	g := v.Groups[group]
	if !slices.Contains(g.Members, node) {
		return fmt.Errorf("node %s is no member of group %d", v.Nodes[node].Name, group)
	}
	g.Prefer = node
	return r.Place(ctx, v, map[uint64]Group{group: g})
}

// Renew begins the next era of a group: from the copy on survivor, or, if survivor is 0, empty, on the nodes in first. None of the nodes in
// lost may be alive.
func (r *Registry) Renew(ctx context.Context, v *View, group, survivor uint64, first, lost []uint64) error {
	return r.RenewWithReserve(ctx, v, group, survivor, 0, first, lost)
}

// RenewWithReserve is Renew, and sets Group.Reserve if the format allows it.
func (r *Registry) RenewWithReserve(ctx context.Context, v *View, group, survivor, reserve uint64, first, lost []uint64) error {
	g, ok := v.Groups[group]
	if !ok {
		return fmt.Errorf("there is no group %d", group)
	}
	if survivor != 0 {
		first = []uint64{survivor}
	}
	g.Members, g.First, g.Prefer, g.From, g.Kept = slices.Clone(first), slices.Clone(first), 0, 0, survivor
	g.Added, g.Barred, g.Former, g.Voters = nil, nil, nil, nil
	g.Era = nextEra(g.Era, v.Format, time.Now())
	if v.Format >= format.V3 {
		g.Reserve = reserve
	}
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

// nextEra returns the number of the era that follows last. Since format.V3 it is the time in seconds: a restored etcd may have forgotten
// eras, and the new one must be above these too.
func nextEra(last uint64, f format.Version, now time.Time) uint64 {
	if f < format.V3 {
		return last + 1
	}
	next := max(last+1, uint64(max(now.Unix(), 0)))
	for uint16(next) == uint16(last) || uint16(next) == 0 { // raft messages carry only these bits
		next++
	}
	return next
}

// Want records that groups of a size are wanted. The controller creates some; they are never removed.
func (r *Registry) Want(ctx context.Context, size int) error {
	if r.View().Sizes[size] {
		return nil
	}
	return r.claim(ctx, meta.Op{Key: sizePrefix + strconv.Itoa(size), Value: []byte("1")})
}

// Await waits for a View for which is returns true. The error is that of ctx.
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

// Living counts how many of nodes are alive.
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
