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

// A node raises a number with every start and now and then: in its data directory first, then here. So a directory whose number is
// lower than the one here is an old copy: the node has promised something since that is not in it.

const markPrefix = "mark/"

// ErrOldCopy is returned for a node whose data directory is an old copy.
var ErrOldCopy = errors.New("the data directory is an old copy: this node has gone on since it was made")

// ErrTwice is returned for a node whose identity another process has taken.
var ErrTwice = errors.New("another process has started with a copy of this node's data directory")

// CheckCopy reports whether the data directory with an identity, whose newest number is given, has everything that its node has
// promised. The error is ErrOldCopy if not.
func (v *View) CheckCopy(uuid string, number uint64) error {
	id := v.Number(uuid)
	if newest := max(v.Marks[id], v.joined[id]); id != 0 && newest > number {
		return fmt.Errorf("%w (its number is %d, and was %d)", ErrOldCopy, number, newest)
	}
	return nil
}

// Held returns the groups that a node is to have, and those of them that nobody else has.
func (v *View) Held(node uint64) (groups, alone []uint64) {
	for id, g := range v.Groups {
		if slices.Contains(g.Members, node) || g.From == node {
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

// Number is Identify, but it also gives a node that was forgotten, if its mark was kept: see removal.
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

// Mark notes the newest number in a node's data directory. The error is ErrTwice if somebody else has its identity.
func (r *Registry) Mark(ctx context.Context, n Node, number uint64) error {
	v := r.View()
	if v.joined[n.ID] != n.Life {
		return ErrTwice
	}
	return r.commit(ctx, []meta.Guard{v.guard(knownPrefix + n.UUID)}, markOp(n.ID, number), meta.Op{Key: nameKey(n.ID), Value: []byte(n.UUID)})
}

// Witness returns a key that a node writes when it joins and with each mark, and that is never removed, and its revision. The key is ""
// if the cluster has never had a node with that identity.
func (v *View) Witness(uuid string) (key string, revision int64) {
	key = v.named[uuid]
	return key, v.revisions[key]
}
