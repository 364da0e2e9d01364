package main

import (
	"encoding/json"
	"io"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"reflect"
	"strings"
	"testing"

	"github.com/warrenmq/warren/broker/settings"
)

// TestAPageLearnsHowToGetTokens from /api/auth, in RabbitMQ's words, and no secret.
func TestAPageLearnsHowToGetTokens(t *testing.T) {
	const one = "auth_oauth2.resource_server_id = rabbitmq\nauth_oauth2.issuer = https://idp.example.org/realm\n"
	text, err := os.ReadFile("testdata/pagelogin.conf")
	if err != nil {
		t.Fatal(err)
	}
	answer, err := os.ReadFile("testdata/pagelogin.json")
	if err != nil {
		t.Fatal(err)
	}
	for lines, want := range map[string]string{one: "null", one + "management.oauth_enabled = true": "null", string(text): string(answer)} {
		got, err := json.Marshal(configured(t, settings.Sources{}, lines).ManagementRules.Login)
		if err != nil {
			t.Fatal(err)
		}
		var is, should any
		if err := json.Unmarshal(got, &is); err != nil {
			t.Fatal(err)
		}
		if err := json.Unmarshal([]byte(want), &should); err != nil {
			t.Fatal(err)
		}
		if !reflect.DeepEqual(is, should) || strings.Contains(string(got), "canary") {
			t.Errorf("%s:\n%s", lines, got)
		}
	}
}

// TestAPageGetsTokensWithASecret that it is not told: the broker adds it on the way to the issuer.
func TestAPageGetsTokensWithASecret(t *testing.T) {
	var issuer *httptest.Server
	issuer = httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch r.URL.Path {
		case "/.well-known/openid-configuration":
			_ = json.NewEncoder(w).Encode(map[string]string{"issuer": issuer.URL, "token_endpoint": issuer.URL + "/token"})
		case "/token":
			if r.FormValue("code") != "good" {
				w.WriteHeader(http.StatusBadRequest)
			}
			_ = json.NewEncoder(w).Encode(map[string]string{"code": r.PostFormValue("code"), "secret": r.PostFormValue("client_secret")})
		}
	}))
	defer issuer.Close()
	e := enter(t, strings.ReplaceAll(`auth_oauth2.resource_server_id = rabbitmq
auth_oauth2.resource_servers.1.id = public
management.oauth_enabled = true
management.oauth_provider_url = ISSUER
management.oauth_resource_servers.rabbitmq.oauth_client_id = ui
management.oauth_resource_servers.rabbitmq.oauth_client_secret = canary
management.oauth_resource_servers.public.oauth_client_id = other
`, "ISSUER", issuer.URL))
	base := "http://" + e.address("http")
	request := func(method, path, body string, headers ...string) (int, string) {
		t.Helper()
		r, err := http.NewRequest(method, base+path, strings.NewReader(body))
		if err != nil {
			t.Fatal(err)
		}
		r.Header.Set("Content-Type", "application/x-www-form-urlencoded")
		for i := 0; i < len(headers); i += 2 {
			r.Header.Set(headers[i], headers[i+1])
		}
		answer, err := http.DefaultClient.Do(r)
		if err != nil {
			t.Fatal(err)
		}
		defer answer.Body.Close()
		text, err := io.ReadAll(answer.Body)
		if err != nil {
			t.Fatal(err)
		}
		return answer.StatusCode, string(text)
	}
	const at, grant = "/js/oidc-oauth/token-endpoint/rabbitmq", "grant_type=authorization_code&"
	for _, c := range []struct {
		method, path, body string
		code               int
		says               string
	}{
		{"GET", "/api/auth", "", 200, `"use_token_endpoint_proxy":true`},
		{"GET", at + "/openid-configuration", "", 200, `"token_endpoint":"` + base + at + `"`},
		{"GET", at + "/openid-configuration?%", "", 200, `"issuer":"` + issuer.URL + `"`},
		{"POST", at, grant + "code=good", 200, `"secret":"canary"`}, {"POST", at, grant + "code=good&client_secret=own", 200, `"secret":"own"`},
		{"POST", at, "code=good", 400, "unsupported_grant_type"}, {"POST", at, "code=good&grant_type=client_credentials", 400, "unsupported_grant_type"},
		{"POST", at, grant + "code=good&grant_type=client_credentials", 400, "unsupported_grant_type"},
		{"POST", at, grant + "code=bad", 400, `"code":"bad"`}, {"POST", at, "code=" + strings.Repeat("x", 1<<20), 400, ""},
		{"GET", at, "", 405, ""}, {"POST", "/js/oidc-oauth/token-endpoint/public", "code=good", 404, ""}, {"GET", "/js/oidc-oauth/token-endpoint/nope/openid-configuration", "", 404, ""},
	} {
		if code, text := request(c.method, c.path, c.body); code != c.code || !strings.Contains(text, c.says) || c.method == "GET" && strings.Contains(text, "canary") {
			t.Errorf("%s %s %.20s: %d, %s", c.method, c.path, c.body, code, text)
		}
	}
	for said, want := range map[[6]string]string{
		{"X-Forwarded-Proto", "https", "X-Forwarded-Host", "a.example, b.example"}:                  "https://b.example",
		{"X-Forwarded-Proto", "https", "X-Forwarded-Host", "b.example", "X-Forwarded-Port", "8443"}: "https://b.example:8443",
		{"X-Forwarded-Host", "good.example@evil.example"}:                                           base,
		{"X-Forwarded-Port", "abc"}:                                                                 base,
	} {
		headers := said[:]
		for len(headers) > 0 && headers[len(headers)-1] == "" {
			headers = headers[:len(headers)-1]
		}
		if _, text := request("GET", at+"/openid-configuration", "", headers...); !strings.Contains(text, `"`+want+at+`"`) {
			t.Errorf("%q: %s", headers, text)
		}
	}
	if _, err := url.Parse(base); err != nil || strings.Contains(e.log.String(), "canary") {
		t.Error("the log knows the secret")
	}
}
