package group

import (
	"github.com/warrenmq/warren/broker/queue"
	"github.com/warrenmq/warren/store/oplog"
)

// A leader that was frozen, or whose log is busy, may have been replaced without knowing it. Its machine then lacks what the new leader
// has applied. An entry that it proposes now is applied here only if no other member has led in between.

// verifying is what waits for such an entry. The entry is known by its origin: no node, and its number in the place of a session.
type verifying struct {
	proposed uint64 // number of the newest
	waiting  []func()
}

// verifyLead runs f once the machine is known to have everything that was committed before the call, and never if another member leads.
func (g *Group) verifyLead(f func()) {
	var nothing queue.Batch
	nothing.Add(&queue.Credit{})
	v := &g.verifying
	if g.leading && g.Propose(oplog.Batch{From: oplog.Origin{Session: v.proposed + 1}, Data: nothing.Bytes()}) == nil {
		v.proposed, v.waiting = v.proposed+1, append(v.waiting, f)
	}
}

// Barrier calls done once everything that was proposed before is applied. It never does if this member ceases to lead meanwhile.
func (g *Group) Barrier(done func()) error {
	return g.Ask(func(*queue.Set) { g.verifyLead(done) })
}

// applied runs what has waited for these entries.
func (v *verifying) applied(entries []oplog.Entry) {
	if len(v.waiting) == 0 {
		return
	}
	for i := range entries {
		for _, b := range entries[i].Batches {
			for b.From.Node == 0 && len(v.waiting) > 0 && b.From.Session > v.proposed-uint64(len(v.waiting)) {
				f := v.waiting[0]
				v.waiting[0], v.waiting = nil, v.waiting[1:]
				f()
			}
		}
	}
}
