package clustered

import "testing"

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
