package metrics

import (
	"strings"
	"testing"

	"github.com/warrenmq/warren/broker/queue"
)

func wantLines(t *testing.T, p *page, lines ...string) {
	t.Helper()
	for _, line := range lines {
		if !strings.Contains(string(p.text), line+"\n") {
			t.Errorf("%s is not in\n%s", line, p.text)
		}
	}
}

// TestMembersAreShownWhereTheirGroupIsLed, and the log of a group wherever it is.
func TestMembersAreShownWhereTheirGroupIsLed(t *testing.T) {
	groups := []GroupProgress{{Group: 1, Term: 4, Members: 3}, {Group: 2, Term: 5, Leads: true, Members: 3, Behind: 9}}
	s, p := &Server{Options: Options{Storage: func() Storage { return Storage{Groups: groups} }}}, &page{}
	members(p, groups)
	s.raft(p, prefix)
	wantLines(t, p, "# TYPE warren_group_members gauge", `warren_group_members{group="2"} 3`, `warren_group_member_lag_entries{group="2"} 9`,
		`rabbitmq_raft_term{group="1",ra_system="quorum_queues"} 4`, `rabbitmq_raft_term{group="2",ra_system="quorum_queues"} 5`)
	if strings.Contains(string(p.text), `warren_group_members{group="1"}`) {
		t.Errorf("members of a group that is led elsewhere are in\n%s", p.text)
	}
}

func TestUsageIsShownByAccount(t *testing.T) {
	s, p := &Server{}, &page{}
	s.Usage = func(visit func(queue.Account, queue.Usage)) {
		visit(queue.Account{VHost: "/", User: "ann"}, queue.Usage{Published: 2, ConnectionMs: 1500})
	}
	s.used(p)
	wantLines(t, p, "# TYPE warren_usage_published_total counter", `warren_usage_published_total{vhost="/",user="ann"} 2`,
		`warren_usage_connection_seconds_total{vhost="/",user="ann"} 1.5`)
}
