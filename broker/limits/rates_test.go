package limits

import (
	"encoding/json"
	"testing"

	"github.com/warrenmq/warren/broker/topology"
	"github.com/warrenmq/warren/store/meta"
)

// TestABucketThatIsMadeFromAnOlderCatalog has the newest limit: a session may read the Catalog just before a change.
func TestABucketThatIsMadeFromAnOlderCatalog(t *testing.T) {
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	e, err := topology.Open(t.Context(), meta.NewMemory(nil, 0), topology.Options{Node: 1})
	must(err)
	r := &Rates{}
	e.Listen(r.Follow)
	_, err = e.PutVHost(t.Context(), "v", nil)
	must(err)
	rate, quota := Key{What: topology.PublishRate, Of: OfVHost, Name: "v"}, Key{What: topology.StoredBytes, Of: OfVHost, Name: "v"}
	must(e.ReplaceVHostLimits(t.Context(), "v", map[string]any{rate.What.String(): json.Number("10"), quota.What.String(): json.Number("10")}))
	older := e.Catalog()
	must(e.ReplaceVHostLimits(t.Context(), "v", map[string]any{rate.What.String(): json.Number("1000")}))
	r.Of(older, rate)
	if got := r.Of(e.Catalog(), rate).Limit(); got != 1000 {
		t.Errorf("the limit is %d", got)
	}
	if r.Of(older, quota); len(r.Quotas()) > 0 {
		t.Errorf("a quota that was removed is back: %v", r.Quotas())
	}
}
