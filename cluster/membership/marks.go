package membership

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/warrenmq/warren/store/meta"
)

// A node raises a number, its mark, at every start and periodically: first in its data directory, then here. So a directory with a lower
// mark than the one here is a stale copy: it lacks votes or entries that the node has acknowledged since.

const markPrefix = "mark/"

// ErrOldCopy is returned for a node whose data directory is a stale copy.
var ErrOldCopy = errors.New("the data directory is an old copy: this node has gone on since it was made")

// ErrTwice is returned for a node whose identity another process has taken.
var ErrTwice = errors.New("another process has started with a copy of this node's data directory")

// CheckCopy returns ErrOldCopy if the data directory with this identity and mark lacks something that its node has acknowledged.
func (v *View) CheckCopy(uuid string, number uint64) error {
	id := v.Number(uuid)
	if newest := max(v.Marks[id], v.joined[id]); id != 0 && newest > number {
		return fmt.Errorf("%w (its number is %d, and was %d)", ErrOldCopy, number, newest)
	}
	return nil
}

// Held returns the groups that a node is to have or has yet to leave, and those of them that no other node has.
func (v *View) Held(node uint64) (groups, alone []uint64) {
	for id, g := range v.Groups {
		if slices.Contains(g.Members, node) || slices.Contains(g.Former, node) || g.From == node {
			groups = append(groups, id)
		}
	}
	slices.Sort(groups)
	return groups, v.Alone(node)
}

// Identify returns the node that has an identity; 0: none has.
func (v *View) Identify(uuid string) uint64 {
	for id, n := range v.Nodes {
		if n.UUID == uuid {
			return id
		}
	}
	return 0
}

// Number is Identify, but also finds a forgotten node if its mark was kept: see removal.
func (v *View) Number(uuid string) uint64 {
	id, _ := strconv.ParseUint(strings.TrimPrefix(v.named[uuid], namePrefix), 10, 64) // 0 if there is no such key
	if _, kept := v.Marks[id]; kept {
		return id
	}
	return v.Identify(uuid)
}

func markOp(node, number uint64) meta.Op {
	return meta.Op{Key: numbered(markPrefix, node), Value: strconv.AppendUint(nil, number, 10)}
}

// Mark records the newest mark of a node's data directory. The error is ErrTwice if another process has taken its identity, and
// ErrForgotten if it was removed.
func (r *Registry) Mark(ctx context.Context, n Node, number uint64) error {
	v := r.View()
	if v.Identify(n.UUID) == 0 {
		return ErrForgotten
	}
	if v.joined[n.ID] != n.Life {
		return ErrTwice
	}
	return r.commit(ctx, []meta.Guard{v.guard(knownPrefix + n.UUID)}, markOp(n.ID, number), meta.Op{Key: nameKey(n.ID), Value: []byte(n.UUID)})
}

// Witness returns a key, and its revision, that a node writes when it joins and with each mark, and that is never removed. The key is "" if
// the cluster has never had a node with that identity.
func (v *View) Witness(uuid string) (key string, revision int64) {
	key = v.named[uuid]
	return key, v.revisions[key]
}
