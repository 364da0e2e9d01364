package settings

import (
	"slices"
	"strings"
)

// need is a group of settings that has no effect without another setting.
type need struct {
	key   string // with the keys below it
	met   bool
	wants string
}

// needs lists the settings that an operator may take for a protection, although they are not in force by themselves.
func (v *Values) needs() []need {
	const validator = "credential_validator.validation_backend"
	list := []need{
		{"credential_validator.min_length", v.Text(validator) == "min_password_length", validator + " = min_password_length"},
		{"credential_validator.regexp", v.Text(validator) == "password_regexp", validator + " = password_regexp"},
		{"definitions.https.url", strings.HasPrefix(v.Text("definitions.import_backend"), "http"), "definitions.import_backend = https"},
		{"auth_ldap.ssl_options", v.Boolean("auth_ldap.use_ssl") || v.Boolean("auth_ldap.use_starttls"), "auth_ldap.use_ssl or auth_ldap.use_starttls"},
	}
	for _, name := range []string{"ldap", "http", "oauth2"} {
		list = append(list, need{"auth_" + name, v.namesBackend(name), name + " in auth_backends"})
	}
	for _, bind := range []string{"auth_ldap.other_bind", "auth_ldap.dn_lookup_bind"} {
		dn, password := bind+".user_dn", bind+".password"
		list = append(list, need{dn, v.Said(password), password}, need{password, v.Said(dn), dn})
	}
	for _, query := range []string{"vhost_access", "resource_access", "topic_access"} {
		key := "auth_ldap.queries." + query
		list = append(list, need{key, v.Text(key) != "", "a query, so everything is allowed"})
	}
	checks := func(prefix string) bool { return v.Text(prefix+".crl_check") != "false" }
	web := []string{"management.ssl", "prometheus.ssl"} // they may inherit from ssl_options
	for _, prefix := range web {
		list = append(list, need{prefix + ".crl_sources", checks(prefix) || checks("ssl_options"), prefix + ".crl_check"})
	}
	return append(list, need{"ssl_options.crl_sources", checks("ssl_options") || slices.ContainsFunc(web, checks), "ssl_options.crl_check"})
}

// namesBackend reports whether a setting has the back end as its value.
func (v *Values) namesBackend(name string) bool {
	for _, value := range v.set {
		if value.Text == name && slices.Equal(value.Setting.Choices, backends) {
			return true
		}
	}
	return false
}

// Unmet returns a warning for each group of settings that has no effect because another setting is missing. Defaults do not count.
func (v *Values) Unmet() (warnings []error) {
	all := v.All()
	for _, n := range v.needs() {
		at := slices.IndexFunc(all, func(one Value) bool {
			isDefault := one.Text == "none" || one.Text != "" && one.Text == one.Setting.Default
			return !n.met && !isDefault && strings.HasPrefix(one.Key+".", n.key+".")
		})
		if at >= 0 {
			warnings = append(warnings, &ParseError{all[at].Where, all[at].Key + " has no effect without " + n.wants})
		}
	}
	return warnings
}
