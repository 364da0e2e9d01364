package settings

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestAnIncludeReadsAllThatItNames(t *testing.T) {
	for _, text := range []string{
		"include a.conf b.conf", "include a.conf\tb.conf # c.conf", "include a.conf b.conf#c.conf", "include '[ab].conf'", `include "my dir/*.conf" # c.conf`,
	} {
		dir := write(t, map[string]string{
			"main": text, "a.conf": "heartbeat = 7", "b.conf": "default_user = b", "c.conf": "heartbeat = 8", "my dir/ab.conf": "heartbeat = 7\ndefault_user = b",
		})
		v := load(t, Sources{Flags: map[string]string{"config": filepath.Join(dir, "main")}})
		if v.Number("heartbeat") != 7 || v.Text("default_user") != "b" || len(v.Warnings) > 0 {
			t.Errorf("%s: read %q, warned %q", text, v.Files, v.Warnings)
		}
	}
	if _, err := parse("main", []byte("include 'a.conf' 'b.conf'")); err == nil {
		t.Error("a file behind the quotes is passed over")
	}
}

func TestAnEnvironmentFileThatLeadsNowhereIsAnError(t *testing.T) {
	link := filepath.Join(t.TempDir(), "rabbitmq-env.conf")
	if err := os.Symlink("unmounted", link); err != nil {
		t.Skip("no links here:", err)
	}
	if _, err := Load(Sources{EnvFile: link}); err == nil || !strings.Contains(err.Error(), link) {
		t.Errorf("a broker: %v", err)
	}
	load(t, Sources{EnvFile: link, Partial: true})
	load(t, Sources{EnvFile: link + ".absent"})
}

func TestASettingWithoutItsSwitchIsAWarning(t *testing.T) {
	const ldap = "auth_backends.1.authn = rabbit_auth_backend_ldap\n"
	for _, c := range []struct{ lines, missing string }{
		{"credential_validator.min_length = 12", "credential_validator.validation_backend = min_password_length"},
		{"credential_validator.regexp = ^.{12}", "credential_validator.validation_backend = password_regexp"},
		{"ssl_options.crl_sources.1 = dir\nssl_options.crl_sources.1.path = /crls", "ssl_options.crl_check = peer"},
		{"management.ssl.crl_sources.1 = http", "management.ssl.crl_check = true"},
		{"definitions.https.url = https://u:canary@example.org/", "definitions.import_backend = https"},
		{"auth_ldap.servers.1 = a\nauth_ldap.port = 1", "auth_backends.2 = ldap"},
		{"auth_http.user_path = http://a/", "http_dispatch.auth_backends.1 = http"},
		{"auth_oauth2.resource_server_id = a", "auth_backends.1 = cache\nauth_cache.cached_backend = oauth2"},
		{ldap + "auth_ldap.ssl_options.cacertfile = ca.pem", "auth_ldap.use_starttls = true"},
		{ldap + "auth_ldap.other_bind.user_dn = cn=a", "auth_ldap.other_bind.password = canary"},
		{ldap + "auth_ldap.dn_lookup_bind.password = canary", "auth_ldap.dn_lookup_bind.user_dn = cn=a"},
		{ldap + "auth_ldap.queries.vhost_access =", "auth_ldap.queries.vhost_access = {constant, false}"},
	} {
		warnings := func(text string) []error {
			return load(t, Sources{Flags: map[string]string{"config": write(t, map[string]string{"a.conf": text})}}).Unmet()
		}
		if got := warnings(c.lines); len(got) != 1 || !strings.Contains(got[0].Error(), "a.conf:") || strings.Contains(got[0].Error(), "canary") {
			t.Errorf("%s: %q", c.lines, got)
		}
		if got := warnings(c.lines + "\n" + c.missing); len(got) > 0 {
			t.Errorf("%s: %q", c.missing, got)
		}
	}
}
