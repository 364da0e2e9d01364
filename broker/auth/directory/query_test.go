package directory

import (
	"strings"
	"testing"
)

// TestQueriesOfTheManual are those that RabbitMQ's manual has for each kind.
func TestQueriesOfTheManual(t *testing.T) {
	for _, text := range []string{
		`{constant, true}`, `{exists, "ou=${vhost},ou=vhosts,dc=example,dc=com"}`, `{in_group, "cn=${vhost}-users,ou=vhosts,dc=example,dc=com"}`,
		`{in_group, "cn=x", "uniqueMember"}`, `{in_group_nested, "cn=${vhost}-groups,ou=groups,dc=example,dc=com", "member", single_level}`,
		`{for, [{resource, exchange, {for, [{permission, configure, {in_group, "cn=wheel,dc=example,dc=com"}}, {permission, write, {constant, true}},
			{permission, read,  {constant, true}}]}}, {resource, queue, {constant, true}}]}`,
		`{'or', [{'and', [{equals, "${name}", "test1"}, {equals, "${username}", "user1"}]}, {'and', [{equals, "${name}", "test2"}, {'not', {equals, "${username}", "user1"}}]}]}`,
		`{for, [{permission, configure, {equals, {attribute, "${user_dn}", "description"}, {string, "can-declare-${resource}s"}}}, {permission, write, {constant, true}}]}`,
		`{match, {string, "${name}"}, {string, "^${username}-"}}. % as in a file`, `{for, [{name, <<"amq.fanout">>, {constant, false}}]}`,
	} {
		if _, err := ParseQuery(text); err != nil {
			t.Errorf("%s: %v", text, err)
		}
	}
	for text, why := range map[string]string{
		``: "does not end", `true`: "no query", `{constant, maybe}`: "no query {constant", `{in_group}`: "no query {in_group", `{constant, true`: "missing", `{constant, true} x`: "more than one",
		`{match, "a"}`: "no query {match", `{'and', {constant, true}}`: "list of queries", `{exists, "x}`: "does not end", strings.Repeat("{'not', ", 200): "too deep",
	} {
		if _, err := ParseQuery(text); err == nil || !strings.Contains(err.Error(), why) {
			t.Errorf("%.40s: %v", text, err)
		}
	}
}

// TestNamesWidenNoQuery: what a client chooses is a value, never a part of a pattern, a filter or a distinguished name.
func TestNamesWidenNoQuery(t *testing.T) {
	match, err := ParseQuery(`{match, {string, "${name}"}, {string, "^${username}-"}}`)
	if err != nil {
		t.Fatal(err)
	}
	for name, may := range map[string]bool{"a-1": true, "b-1": false} {
		if yes, err := match(&evaluation{args: map[string]string{"username": "a", "name": name}}); err != nil || yes != may {
			t.Errorf("%s: %t, %v", name, yes, err)
		}
	}
	if yes, err := match(&evaluation{args: map[string]string{"username": ".*", "name": "b-1"}}); yes || err != nil {
		t.Errorf("a user whose name is a pattern: %t, %v", yes, err)
	}
	e := &evaluation{args: map[string]string{"username": "a,ou=admins", "user_dn": "cn=a,dc=b"}}
	if dn := e.fillDN("cn=${username},ou=people"); dn != `cn=a\,ou\=admins,ou=people` && dn != `cn=a\,ou=admins,ou=people` {
		t.Errorf("the distinguished name is %s", dn)
	}
	if dn := e.fillDN("${user_dn}"); dn != "cn=a,dc=b" {
		t.Errorf("the user's own is %s", dn)
	}
}
