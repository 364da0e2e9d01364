package tokens

import (
	"encoding/json"
	"testing"

	"github.com/golang-jwt/jwt/v5"

	"github.com/warrenmq/warren/broker/auth"
)

// TestAScopeAllowsOnlyWhatItNames: one permission, for this server, with its routing keys.
func TestAScopeAllowsOnlyWhatItNames(t *testing.T) {
	s := &Server{ID: "mq", Prefix: "mq.", Type: "broker"}
	q := auth.Question{VHost: "v", Resource: "topic", Name: "x", Permission: "write", RoutingKey: "a.b"}
	detailed := func(location string) string {
		return `{"authorization_details": [{"type": "broker", "actions": ["write"], "locations": ["` + location + `"]}]}`
	}
	for text, may := range map[string]bool{
		`{"scope": "mq.write:v/x/a.*"}`: true,
		`{"scope": "mq.read:v/x/a.*"}`:  false,
		`{"scope": "mq.write:w/x/a.*"}`: false,
		`{"scope": "mq.write:v/y/a.*"}`: false,
		`{"scope": "mq.write:v/x/b.*"}`: false,
		`{"scope": "mq.write:v/x"}`:     false,
		`{"scope": "write:v/x/a.*"}`:    false,
		detailed("cluster:mq/vhost:v"):  true,
		detailed("cluster:qm/vhost:v"):  false,
		detailed("vhost:v"):             false,
	} {
		var claims jwt.MapClaims
		if err := json.Unmarshal([]byte(text), &claims); err != nil {
			t.Fatal(err)
		}
		if g, err := s.grants(claims); err != nil || g.allow(q) != may {
			t.Errorf("%s: want %t, %v", text, may, err)
		}
	}
}

// TestAClaimPutsNoWildcardIntoABinding: who can choose the name # would read everybody's messages.
func TestAClaimPutsNoWildcardIntoABinding(t *testing.T) {
	for name, may := range map[string]bool{"ann": true, "a#": true, "#": false, "*": false, "ann.#": false} {
		for _, regex := range []bool{false, true} {
			g := must((&Server{Regex: regex}).grants(jwt.MapClaims{"sub": name, "scope": "read:v/x/to-all.{sub} write:v/x/to-all.{sub}"}))
			q := auth.Question{VHost: "v", Resource: "topic", Name: "x", Permission: "read", RoutingKey: "to-all." + name}
			reads := g.allow(q)
			if q.Permission = "write"; reads != may || !g.allow(q) {
				t.Errorf("%q, regex %v: reads %v, writes %v", name, regex, reads, g.allow(q))
			}
		}
	}
}
