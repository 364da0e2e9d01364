package clusterapi

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/warrenmq/warren/broker/management/api"
	"github.com/warrenmq/warren/broker/management/cluster"
)

// loss describes a group that cannot elect a leader: what it has lost and what remains.
type loss struct {
	best  uint64   // the surviving node with the newest log; 0: no survivor has any data
	gone  []uint64 // the members that are down
	words string   // their names
}

// loss returns what a group has lost. It fails if the group has a leader or may still elect one.
func (g *groupView) loss(names func(uint64) string) (l loss, err error) {
	if g.leader != 0 {
		return l, fmt.Errorf("group %d is led by %s: it has not lost most of its members", g.id, names(g.leader))
	}
	if len(g.mute) > 0 {
		return l, fmt.Errorf("of group %d, these do not answer, and are not known to be dead: %s. What they have is not known: wait some seconds, or stop them. "+
			"If this lasts, see warren doctor: it takes etcd to find a node dead",
			g.id, strings.Join(named(names, g.mute), ", "))
	}
	if len(g.members) == 0 {
		return l, fmt.Errorf("nobody is known to hold group %d", g.id)
	}
	voters, living := 0, 0
	for _, node := range g.sorted(names) {
		m := g.members[node]
		if m.voter {
			voters++
		}
		if m.state == "down" {
			l.gone = append(l.gone, node)
			continue
		}
		if g.mayVote(node) {
			living++
		}
		if b := g.members[l.best]; m.holds() && (b == nil || newerLog(&m.GroupMember, &b.GroupMember)) {
			l.best = node
		}
	}
	l.best = cmp.Or(l.best, g.runningReserve())
	l.words = strings.Join(named(names, l.gone), ", ")
	if 2*living > voters && voters > 0 {
		return l, fmt.Errorf("most members of group %d are running: it has a leader as soon as they find each other", g.id)
	}
	return l, nil
}

// mayVote reports whether a running node can help to elect a leader. A member that has missed a move still lists voters that have dropped
// their copies. A desired member that does not report the group may yet open it.
func (g *groupView) mayVote(node uint64) bool {
	m := g.members[node]
	return m.voter && (m.holds() || !m.answers && slices.Contains(g.wanted.Members, node))
}

func newerLog(a, b *cluster.GroupMember) bool { return compareLogs(a, b) > 0 }

func compareLogs(a, b *cluster.GroupMember) int {
	return cmp.Or(cmp.Compare(a.LastTerm, b.LastTerm), cmp.Compare(a.Last, b.Last))
}

// holds reports whether a member has any data of the group.
func (m *memberView) holds() bool { return m.answers && len(m.Voters) > 0 }

// unopened returns the nodes that should have a copy of the group, and report none.
func (g *groupView) unopened() (nodes []uint64) {
	for node, m := range g.members {
		if !m.answers && node != g.wanted.Reserve && (node == g.wanted.Alone || slices.Contains(g.wanted.Members, node)) {
			nodes = append(nodes, node)
		}
	}
	return nodes
}

// lossComplaint returns the finding for a leaderless group, with advice in case the members that are down never return. lost is false if
// the group may still elect a leader.
func (g *groupView) lossComplaint(of, refused string, names func(uint64) string) (c complaint, lost bool) {
	l, err := g.loss(names)
	if err != nil {
		return c, false
	}
	if closed := g.unopened(); l.best == g.runningReserve() && len(l.gone) == 0 && len(closed) > 0 {
		return complaint{isError, "", of + " is not open on " + strings.Join(named(names, closed), ", "),
			"wait some seconds if it is new. Then look for damage in the log there, and see docs/cluster.md"}, true
	}
	what, do := of+" has lost most of its members", fmt.Sprintf("warren ctl recover_group %d lets it go on with what %s has", g.id, names(l.best))
	if l.best == 0 {
		what, do = of+" has lost everything that was stored of it", fmt.Sprintf("warren ctl give_up_group %d lets it begin anew with nothing", g.id)
	} else if l.best == g.runningReserve() {
		do = fmt.Sprintf("warren ctl recover_group %d %s lets it go on with a copy from before the last recovery", g.id, names(l.best))
	}
	if l.best == 0 && l.words != "" { // the members that are down may have all of it
		what = of + " is stored only on nodes that are down"
	}
	switch {
	case g.lacksOnlyRemoved():
		what += " (" + l.words + ", removed from the cluster)"
	case l.words != "":
		what, do = what+" ("+l.words+")", "start "+l.words+"; if that is lost for good: "+do
	}
	if refused != "" {
		what += ": what is new for its queues is refused on " + refused
	}
	return complaint{isError, "", what, do}, true
}

// lostGroup returns the group in the path and what it has lost. If done is not nil, the group is already recovered and done is the response.
func (q *request) lostGroup() (g *groupView, l loss, done api.Object, err error) {
	s := q.API
	if s.Nodes.Single() {
		return nil, l, nil, cluster.ErrAlone
	}
	before := s.Nodes.Wanted()
	for _, one := range s.groupViews(q.Context()) {
		if fmt.Sprint(one.id) == q.Values["group"] {
			g = one
		}
	}
	if g == nil {
		return nil, l, nil, api.Missing(fmt.Sprintf("there is no group %s", q.Values["group"]))
	}
	names := s.Names()
	if q.recovering(g) {
		return g, l, api.Object{"group": g.id, "kept": names(g.wanted.Kept), "already": true}, nil
	}
	if g.ahead { // the first release never records an era that etcd has lost
		return nil, l, nil, api.BadRequest(fmt.Sprintf("a node knows of a later recovery of group %d than etcd: look again. If this lasts, upgrade all nodes", g.id))
	}
	if before[g.id].Era != g.wanted.Era { // the view may show nothing of the newest era
		return nil, l, nil, api.BadRequest(fmt.Sprintf("group %d has just begun anew: look again", g.id))
	}
	l, err = g.loss(names)
	return g, l, nil, api.Wrong(err)
}

// recoverGroup restarts a group that has permanently lost its quorum, from the best surviving copy.
func (q *request) recoverGroup() (*api.Answer, error) {
	g, l, done, err := q.lostGroup()
	switch {
	case err != nil:
		return nil, err
	case done != nil:
		return api.OK(done)
	case l.best == 0 && len(l.gone) == 0:
		return nil, api.BadRequest(fmt.Sprintf("no node has an open copy of group %d: see warren doctor, and give_up_group", g.id))
	case l.best == 0:
		return nil, api.BadRequest(fmt.Sprintf("no running node has a copy of group %d, and %s is down: start it, or see give_up_group", g.id, l.words))
	}
	survivor, err := q.survivor(g, l.best)
	if err != nil {
		return nil, api.Wrong(err)
	}
	names := q.Names()
	kept, last := names(survivor), g.members[survivor].Last
	if !q.Asked("force") {
		extent := fmt.Sprint("up to entry ", last)
		if !g.members[survivor].holds() {
			extent = "from before the last recovery"
		}
		return nil, api.BadRequest(fmt.Sprintf("group %d would go on with what %s has, %s, and without %s: confirmed messages "+
			"that only the others had are lost, also if these come back. If they are stopped and lost for good, say so: --force, or force=true", g.id, kept, extent, cmp.Or(l.words, names(g.wanted.Kept))))
	}
	if err := q.Nodes.Renew(q.Context(), g.id, g.wanted.Era, survivor, g.reserveFor(survivor, names), l.gone); err != nil {
		return nil, api.Wrong(err)
	}
	said := api.Object{"group": g.id, "kept": kept, "last": last, "lost": named(names, l.gone), "already": false}
	if survivor == g.runningReserve() {
		said["reserve"] = true
	}
	return api.OK(said)
}

// giveUpGroup restarts a group that has no surviving copy as an empty group.
func (q *request) giveUpGroup() (*api.Answer, error) {
	g, l, done, err := q.lostGroup()
	names := q.Names()
	switch {
	case err != nil:
		return nil, err
	case done != nil:
		return nil, api.BadRequest(fmt.Sprintf("group %d goes on with what %s has", g.id, done["kept"]))
	case l.best != 0:
		return nil, api.BadRequest(fmt.Sprintf("%s has a copy of group %d: see recover_group", names(l.best), g.id))
	case !q.Asked("force"):
		return nil, api.BadRequest(fmt.Sprintf("group %d would begin anew with nothing, and without %s: all messages in its queues are lost, also if "+
			"these nodes come back. If they are stopped and lost for good, say so: --force, or force=true", g.id, cmp.Or(l.words, "what it had")))
	}
	if err := q.Nodes.Renew(q.Context(), g.id, g.wanted.Era, 0, 0, l.gone); err != nil {
		return nil, api.Wrong(err)
	}
	return api.OK(api.Object{"group": g.id, "lost": named(names, l.gone)})
}
