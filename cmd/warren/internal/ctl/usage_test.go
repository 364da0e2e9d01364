package ctl

import (
	"testing"
)

func TestUsageIsAList(t *testing.T) {
	f := newFake(t, map[string]string{
		"GET /api/usage?from=2026-12-01&group_by=user": `[{"vhost":"","user":"=ann","from":"2026-12-01T00:00:00Z","to":"2026-12-02T00:00:00Z","published":5,"published_bytes":70,` +
			`"delivered":4,"delivered_bytes":60,"stored_byte_hours":1.5,"connection_hours":0.25,"requests":1}]`,
	})
	out, stderr, code := f.run(ownTool, "-q", "usage", "--from", "2026-12-01", "--group-by", "user", "--formatter", "csv")
	want := `"vhost","user","from","to","published","published_bytes","delivered","delivered_bytes","stored_byte_hours","connection_hours","requests"
"","'=ann","2026-12-01T00:00:00Z","2026-12-02T00:00:00Z","5","70","4","60","1.5","0.25","1"
`
	if out != want || code != 0 {
		t.Errorf("%d %s\n%s", code, stderr, out)
	}
}

func TestRefusedUsageIsNoUnexpectedError(t *testing.T) {
	f := newFake(t, map[string]string{"GET /api/usage?from=soon": `400 {"error":"bad_request","reason":"from: no time"}`})
	if _, stderr, code := f.run(ownTool, "usage", "--from", "soon"); code != exitData {
		t.Errorf("%d %s", code, stderr)
	}
}
