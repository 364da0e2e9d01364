package group

import (
	"github.com/warrenmq/warren/broker/queue"
	"github.com/warrenmq/warren/store/oplog"
)

// A leader that was frozen, or whose log is busy, may have been deposed without knowing it. Its machine then lacks what the new leader has
// applied. An entry that it proposes now is applied here only if no other member has led in between.

// verifying is the callbacks that wait for such an entry. The entry is recognised by its origin: node 0, and its number in the session field.
type verifying struct {
	proposed uint64 // number of the newest
	waiting  []func()
}

// verifyLead runs f once the machine is known to have everything committed before the call. It never runs f if another member leads.
func (g *Group) verifyLead(f func()) {
	var nothing queue.Batch
	nothing.Add(&queue.Credit{})
	v := &g.verifying
	if g.leading && g.Propose(oplog.Batch{From: oplog.Origin{Session: v.proposed + 1}, Data: nothing.Bytes()}) == nil {
		v.proposed, v.waiting = v.proposed+1, append(v.waiting, f)
	}
}

// Barrier calls done once everything proposed earlier is applied. It never calls done if this member loses the leadership first.
func (g *Group) Barrier(done func()) error {
	return g.Ask(func(*queue.Set) { g.verifyLead(done) })
}

// applied runs the callbacks that waited for these entries.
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
