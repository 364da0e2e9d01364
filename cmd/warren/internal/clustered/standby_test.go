package clustered

import (
	"strings"
	"testing"
)

// TestAMemberOfAnotherClusterIsNoStandby: the node would write to that cluster's metadata, and take its own for set back.
func TestAMemberOfAnotherClusterIsNoStandby(t *testing.T) {
	n, other := starting(t, startEtcd(t), "n1"), starting(t, startEtcd(t), "n1")
	must(t, n.register(t.Context(), "ours"))
	must(t, other.register(t.Context(), "theirs"))
	must(t, n.reachAt(t.Context(), n.Endpoints[0]))
	if n.reachAt(t.Context(), other.Endpoints[0]) == nil {
		t.Error("the other cluster's etcd would be used")
	}
}

// TestAStandbyThatHasFailedComesLast, although it answers on a new connection.
func TestAStandbyThatHasFailedComesLast(t *testing.T) {
	n := starting(t, startEtcd(t), "n1")
	must(t, n.register(t.Context(), "ours"))
	urls := []string{n.Endpoints[0] + "/a", n.Endpoints[0] + "/b"}
	for _, want := range []string{urls[0], urls[1], urls[0]} {
		if got := n.nextMember(t.Context(), urls); got != want {
			t.Fatalf("%q follows %q, want %q", got, n.standby(), want)
		}
		n.useMember(want)
	}
}

// TestEndpointsOfTwoEtcds are refused before anything is written.
func TestEndpointsOfTwoEtcds(t *testing.T) {
	ours := startEtcd(t)[0]
	starting(t, []string{ours, ours}, "n1")
	n := newNode(Options{Endpoints: []string{ours, startEtcd(t)[0]}, Prefix: "/warren/"})
	if err := n.openEtcd(t.Context()); err == nil || !strings.Contains(err.Error(), "members of different etcds") {
		t.Error(err)
	}
	must(t, n.Close())
}
