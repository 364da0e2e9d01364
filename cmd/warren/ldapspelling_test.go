package main

import "testing"

// TestQueriesSpellAsTheDirectoryDoes: it ignores spaces between the parts of a name, and the case of an attribute's name.
func TestQueriesSpellAsTheDirectoryDoes(t *testing.T) {
	s := newSigner(t)
	s.server()
	d := newSlapd(t, s)
	for _, bob := range []string{`{in_group_nested, "CN=staff, ou=groups, dc=example, dc=com"}`, `{equals, {attribute, "${user_dn}", "SN"}, "B"}`} {
		e := enter(t, d.asked(s)+`auth_ldap.dn_lookup_attribute = uid
auth_ldap.dn_lookup_base = dc=example,dc=com
auth_ldap.dn_lookup_bind.user_dn = cn=broker,dc=example,dc=com
auth_ldap.dn_lookup_bind.password = broker1
auth_ldap.queries.vhost_access = {'not', `+bob+"}\n")
		e.mustDial("ann", "ann1", "/")
		if _, err := e.dial("bob", "bob1", "/"); err == nil {
			t.Errorf("not %s admits bob", bob)
		}
	}
}

// TestAMissingEntryIsNotAnEntryWithoutTheAttribute: a negation admits only who is known not to have the value.
func TestAMissingEntryIsNotAnEntryWithoutTheAttribute(t *testing.T) {
	s := newSigner(t)
	s.server()
	d := newSlapd(t, s)
	for dn, admitted := range map[string]bool{"${user_dn}": true, "uid=${username},ou=moved,dc=example,dc=com": false} {
		e := enter(t, d.asked(s)+`auth_ldap.user_dn_pattern = uid=${username},ou=people,dc=example,dc=com
auth_ldap.queries.vhost_access = {'not', {equals, {attribute, "`+dn+`", "title"}, "banned"}}
`)
		if _, err := e.dial("ann", "ann1", "/"); (err == nil) != admitted {
			t.Errorf("%s: %v", dn, err)
		}
	}
}
