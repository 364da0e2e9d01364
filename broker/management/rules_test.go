package management

import (
	"errors"
	"strings"
	"testing"
)

// TestRulesOfTheOperator hold for every request.
func TestRulesOfTheOperator(t *testing.T) {
	w := newWorld(t)
	const policy = "/operator-policies/%2F/p"
	w.do(201, "PUT", policy, `{"pattern":"","definition":{"max-length":1}}`)
	if r := w.as("", "GET", "/openapi.json", ""); r.status != 200 {
		t.Errorf("the description of the API: %d", r.status)
	}
	if r := w.as("", "GET", "/auth", ""); r.status != 200 || r.body != `{"oauth_enabled":false}` {
		t.Errorf("how to log in: %d %s", r.status, r.body)
	}
	updating := func() any { return at(w.get("/overview"), "is_op_policy_updating_enabled") }
	before := updating()
	w.Rules = Rules{
		BodyMax: 100, PrivateReference: true, FixedOperatorPolicies: true, FixedReplicas: true,
		Headers: map[string]string{"Strict-Transport-Security": "max-age=1", "Content-Security-Policy": "default-src 'none'"},
	}
	w.Authority.Validate = func(password string) error {
		if len(password) < 5 {
			return errors.New("minimum required password length is 5")
		}
		return nil
	}
	if r := w.as("", "GET", "/openapi.json", ""); r.status != 401 {
		t.Errorf("the description of the API, for nobody: %d", r.status)
	}
	w.do(405, "POST", "/queues/quorum/%2F/q/replicas/add", `{"node":"a"}`)
	w.do(405, "DELETE", "/queues/quorum/replicas/on/a/shrink", "")
	r := w.do(200, "GET", "/openapi.json", "")
	if r.header.Get("Strict-Transport-Security") != "max-age=1" || r.header.Get("Content-Security-Policy") != "default-src 'none'" {
		t.Errorf("headers %v", r.header)
	}
	w.do(405, "PUT", policy, `{"pattern":"","definition":{"max-length":2}}`)
	w.do(405, "DELETE", policy, "")
	w.do(200, "GET", policy, "")
	if before != true || updating() != false {
		t.Errorf("the overview says that operator policies may be changed: %v, and then %v", before, updating())
	}
	if r := w.as("guest", "PUT", "/queues/%2F/q", `{"arguments":{"x":"`+strings.Repeat("x", 100)+`"}}`); r.status < 400 || r.status > 499 {
		t.Errorf("a body that is too large: %d", r.status)
	}
	for _, body := range []string{`{"users":[{"name":"u","password":"1234","tags":""}]}`, `{"password":"1234","tags":""}`} {
		path, method := "/users/u", "PUT"
		if strings.Contains(body, "users") {
			path, method = "/definitions", "POST"
		}
		if r := w.as("guest", method, path, body); r.status != 400 || !strings.Contains(r.body, "minimum required password length is 5") {
			t.Errorf("%s: a password that is too short: %d %s", path, r.status, r.body)
		}
	}
	w.do(201, "PUT", "/users/u", `{"password":"12345","tags":""}`)
}

// TestParametersAreNoWayAround: operator policies and limits are parameters too, and are guarded there as at their own routes.
func TestParametersAreNoWayAround(t *testing.T) {
	w := newWorld(t)
	w.user("tenant", "policymaker")
	w.permit("tenant", "/")
	bodies := map[string]string{
		"/parameters/operator_policy/%2F/p":   `{"value":{"pattern":"","definition":{"max-length":1}}}`,
		"/parameters/vhost-limits/%2F/limits": `{"value":{"max-queues":5}}`,
	}
	for path, body := range bodies {
		if r := w.as("guest", "PUT", path, body); r.status/100 != 2 {
			t.Errorf("%s, by an administrator: %d", path, r.status)
		}
		for method, status := range map[string]int{"GET": 200, "PUT": 401, "DELETE": 401} {
			if r := w.as("tenant", method, path, body); r.status != status {
				t.Errorf("%s %s, by a policymaker: %d", method, path, r.status)
			}
		}
	}
	w.FixedOperatorPolicies = true
	const policy = "/parameters/operator_policy/%2F/p"
	w.do(405, "PUT", policy, bodies[policy])
	w.do(405, "DELETE", policy, "")
}

// TestAnImportLeavesFixedOperatorPoliciesAlone, in whichever list it has them.
func TestAnImportLeavesFixedOperatorPoliciesAlone(t *testing.T) {
	w := newWorld(t)
	w.do(201, "PUT", "/operator-policies/%2F/p", `{"pattern":".*","definition":{"max-length":1}}`)
	before := w.do(200, "GET", "/operator-policies", "").body
	w.FixedOperatorPolicies = true
	const lifted = `"pattern":".*","definition":{"max-length":1000}`
	for _, file := range []string{
		`{"parameters":[{"vhost":"/","component":"operator_policy","name":"p","value":{` + lifted + `}}]}`,
		`{"` + ownPolicies + `":[{"vhost":"/","name":"p","operator":true,` + lifted + `}]}`,
	} {
		for _, path := range []string{"/definitions", "/definitions/%2F"} {
			w.do(204, "POST", path, file)
			if now := w.do(200, "GET", "/operator-policies", "").body; now != before {
				t.Fatalf("%s makes %s", file, now)
			}
		}
	}
}
