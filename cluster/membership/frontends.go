package membership

import (
	"context"

	"github.com/warrenmq/warren/store/meta"
)

// Departed reports whether a node is a frontend that is not alive, and has no group left from when it had another role.
func (v *View) Departed(id uint64) bool {
	if n, known := v.Nodes[id]; !known || n.Backend || v.Alive[id] {
		return false
	}
	held, _ := v.Held(id)
	return len(held) == 0
}

// ForgetDeparted removes a node that is Departed in v. The error is meta.ErrConflict if it has started or got a lease since.
func (r *Registry) ForgetDeparted(ctx context.Context, v *View, id uint64) error {
	n := v.Nodes[id]
	return r.commit(ctx, []meta.Guard{v.guard(knownPrefix + n.UUID), {Key: AliveKey(id)}}, v.removal(&n)...)
}
