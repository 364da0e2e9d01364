package membership

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/warrenmq/warren/store/format"
	"github.com/warrenmq/warren/store/meta"
)

// begin adds the cluster's format to the transaction that creates its first node.
func (v *View) begin(t *meta.Txn, with format.Version) {
	if len(v.Nodes) > 0 || v.revisions[formatKey] != 0 || with == 0 {
		return
	}
	t.Guards = append(t.Guards, meta.Guard{Key: formatKey})
	t.Ops = append(t.Ops, formatOp(with))
}

// FormatOf returns the format in force by a cluster's records, for a node that has no Registry yet. It is 0 if the cluster has not begun.
func FormatOf(records map[string][]byte) format.Version {
	v := newView()
	if value, set := records[formatKey]; set {
		_ = v.take(formatKey, value) // Open reports a record that cannot be read
		return v.Format
	}
	for key := range records {
		if strings.HasPrefix(key, knownPrefix) {
			return v.Format
		}
	}
	return 0
}

func formatOp(to format.Version) meta.Op {
	return meta.Op{Key: formatKey, Value: strconv.AppendUint(nil, uint64(to), 10)}
}

// Behind returns the names of the nodes, alive or not, whose programs do not know a format.
func (v *View) Behind(to format.Version) (names []string) {
	for _, n := range v.Nodes {
		if max(n.Knows, format.V2) < to {
			names = append(names, n.Name)
		}
	}
	slices.Sort(names)
	return names
}

// Finalise puts a format in force. Every node of the cluster must know it, and a node that does not cannot join afterwards.
func (r *Registry) Finalise(ctx context.Context, to format.Version) error {
	for {
		v, changed := r.next()
		if v.Format >= to {
			return nil
		}
		if behind := v.Behind(to); len(behind) > 0 {
			return fmt.Errorf("node %s does not know format %d: bring it to %s, or forget it", behind[0], to, format.Needs(to))
		}
		guard := v.guard(formatKey)
		guard.Below = knownPrefix // every start writes the node's key
		for _, revision := range v.revisions {
			guard.Read = max(guard.Read, revision)
		}
		if err := r.commit(ctx, []meta.Guard{guard}, formatOp(to)); !errors.Is(err, meta.ErrConflict) {
			return err
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}
