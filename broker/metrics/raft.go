package metrics

import (
	"slices"
	"strconv"
)

// raftMetrics are what RabbitMQ's raft dashboard shows per quorum queue. Warren reports them per group.
var raftMetrics = []metric[GroupProgress]{
	{"raft_term", counter, "The current term", func(g *GroupProgress) float64 { return float64(g.Term) }, nil},
	{"raft_commit_index", counter, "The current commit index", func(g *GroupProgress) float64 { return float64(g.Committed) }, nil},
	{"raft_last_applied", gauge, "The last applied index", func(g *GroupProgress) float64 { return float64(g.Applied) }, nil},
	{"raft_last_written_index", counter, "The last index of the log that is on the disk", func(g *GroupProgress) float64 { return float64(g.Written) }, nil},
	{"raft_snapshot_index", counter, "The current snapshot index", func(g *GroupProgress) float64 { return float64(g.Snapshot) }, nil},
	{"raft_commit_latency_seconds", gauge, "Time from writing an entry to its commit, for a recent entry",
		func(g *GroupProgress) float64 { return g.Latency.Seconds() }, nil},
}

// memberMetrics are about the members of groups that are led here.
var memberMetrics = []metric[GroupProgress]{
	{"members", gauge, "Voting members of a group", func(g *GroupProgress) float64 { return float64(g.Members) }, nil},
	{"member_lag_entries", gauge, "Entries that the slowest of the other members does not have yet", func(g *GroupProgress) float64 { return float64(g.Behind) }, nil},
	{"member_silent_seconds", gauge, "Longest time since a message from any one of the other members", func(g *GroupProgress) float64 { return g.Silent.Seconds() }, nil},
}

// members writes the progress of the other members of the groups led here, so each group appears on one node's page.
func members(p *page, groups []GroupProgress) {
	led := slices.DeleteFunc(slices.Clone(groups), func(g GroupProgress) bool { return !g.Leads })
	p.each("warren_group_", memberMetrics, led, groupLabels)
}

func groupLabels(g *GroupProgress) string { return groupLabel(g.Group) }

func groupLabel(id uint64) string { return label("group", strconv.FormatUint(id, 10)) }

// raft writes the progress of the groups' logs: a few series, however many queues there are.
func (s *Server) raft(p *page, prefix string) {
	if s.Storage == nil {
		return
	}
	p.each(prefix, raftMetrics, s.Storage().Groups, func(g *GroupProgress) string { return groupLabels(g) + `,ra_system="quorum_queues"` })
}

// slowestCommit writes the highest commit latency of all groups.
func (s *Server) slowestCommit(p *page) {
	if s.Storage == nil {
		return
	}
	const name = prefix + "raft_max_commit_latency_seconds"
	most := 0.0
	for _, g := range s.Storage().Groups {
		most = max(most, g.Latency.Seconds())
	}
	p.head(name, gauge, "Highest recent commit latency among the groups")
	p.series(name, `ra_system="quorum_queues"`, most)
}
