package main

import (
	"fmt"
	"io"
	"maps"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/go-ldap/ldap/v3"
)

const slapdProgram = "/usr/sbin/slapd"

// people are in the directory; their passwords are their names and 1. ann is in the group admins, bob in staff by way of team.
// Two people are called twin.
const people = `dn: dc=example,dc=com
objectClass: dcObject
objectClass: organization
dc: example
o: Example

dn: ou=people,dc=example,dc=com
objectClass: organizationalUnit
ou: people

dn: uid=ann,ou=people,dc=example,dc=com
objectClass: inetOrgPerson
uid: ann
cn: Ann
sn: A
description: ann-.*
userPassword: ann1

dn: cn=Bob\, the builder,ou=people,dc=example,dc=com
objectClass: inetOrgPerson
uid: bob
cn: Bob, the builder
sn: B
userPassword: bob1

dn: cn=Castor,ou=people,dc=example,dc=com
objectClass: inetOrgPerson
uid: twin
cn: Castor
sn: T
userPassword: twin1

dn: cn=Pollux,ou=people,dc=example,dc=com
objectClass: inetOrgPerson
uid: twin
cn: Pollux
sn: T
userPassword: twin1

dn: cn=broker,dc=example,dc=com
objectClass: organizationalRole
objectClass: simpleSecurityObject
cn: broker
userPassword: broker1

dn: ou=groups,dc=example,dc=com
objectClass: organizationalUnit
ou: groups

dn: cn=admins,ou=groups,dc=example,dc=com
objectClass: groupOfNames
cn: admins
member: uid=ann,ou=people,dc=example,dc=com

dn: cn=team,ou=groups,dc=example,dc=com
objectClass: groupOfNames
cn: team
member: cn=Bob\, the builder,ou=people,dc=example,dc=com

dn: cn=staff,ou=groups,dc=example,dc=com
objectClass: groupOfNames
cn: staff
member: cn=team,ou=groups,dc=example,dc=com
member: cn=staff,ou=groups,dc=example,dc=com
`

// slapd is a real LDAP server with the people in it, which speaks TLS with a certificate of the signer's.
type slapd struct {
	t       *testing.T
	port    int
	secure  int // the port where it speaks TLS from the start
	command []string
	process *exec.Cmd
}

func newSlapd(t *testing.T, s *signer) *slapd {
	t.Helper()
	if _, err := os.Stat(slapdProgram); err != nil {
		t.Skip("slapd is not installed: apt-get install slapd")
	}
	dir := t.TempDir()
	config := write(t, dir, "slapd.conf", fmt.Sprintf(`include /etc/ldap/schema/core.schema
include /etc/ldap/schema/cosine.schema
include /etc/ldap/schema/inetorgperson.schema
modulepath /usr/lib/ldap
moduleload back_mdb
pidfile %[1]s/pid
TLSCACertificateFile %[2]s/ca.pem
TLSCertificateFile %[2]s/server.pem
TLSCertificateKeyFile %[2]s/server.key
database mdb
suffix dc=example,dc=com
rootdn cn=root,dc=example,dc=com
rootpw root1
directory %[1]s
access to attrs=userPassword by anonymous auth by * none
access to dn.subtree="ou=people,dc=example,dc=com" by self read by dn="cn=broker,dc=example,dc=com" read by anonymous auth
access to * by users read by anonymous auth
`, dir, s.dir))
	if out, err := exec.CommandContext(t.Context(), slapdProgram, "-T", "add", "-f", config, "-l", write(t, dir, "people.ldif", people)).CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	d := &slapd{t: t, port: hold(t, here, 0), secure: hold(t, here, 0)}
	d.command = []string{slapdProgram, "-d", "0", "-f", config, "-h", fmt.Sprintf("ldap://127.0.0.1:%d ldaps://127.0.0.1:%d", d.port, d.secure)}
	d.start()
	t.Cleanup(d.stop)
	return d
}

func (d *slapd) start() {
	d.t.Helper()
	d.process = exec.Command(d.command[0], d.command[1:]...) //nolint:noctx // it ends with stop
	if err := d.process.Start(); err != nil {
		d.t.Fatal(err)
	}
	eventually(d.t, "slapd listens", func() bool {
		conn, err := net.Dial("tcp", fmt.Sprintf("127.0.0.1:%d", d.port)) //nolint:noctx // the port is held for it
		if err != nil {
			return false
		}
		return conn.Close() == nil
	})
}

func (d *slapd) stop() {
	if d.process != nil {
		_ = d.process.Process.Kill()
		_ = d.process.Wait()
		d.process = nil
	}
}

// asked are the lines of a broker that asks this directory.
func (d *slapd) asked(s *signer) string {
	return fmt.Sprintf(`auth_backends.1 = ldap
auth_ldap.servers.1 = 127.0.0.1
auth_ldap.port = %d
auth_ldap.use_starttls = true
auth_ldap.ssl_options.cacertfile = %s
`, d.port, s.file("ca.pem"))
}

// TestADirectorySaysWhoMayWhat binds with a pattern, and asks the queries in the forms that RabbitMQ's manual has.
func TestADirectorySaysWhoMayWhat(t *testing.T) {
	s := newSigner(t)
	s.server()
	d := newSlapd(t, s)
	e := enter(t, d.asked(s)+`auth_ldap.user_dn_pattern = uid=${username},ou=people,dc=example,dc=com
auth_ldap.log = true
auth_ldap.queries.vhost_access = {in_group, "cn=admins,ou=groups,dc=example,dc=com"}
auth_ldap.queries.resource_access = '''
{for, [{permission, configure, {match, {string, "${name}"}, {string, "^${username}-"}}},
       {permission, write, {match, {string, "${name}"}, {attribute, "${user_dn}", "description"}}},
       {permission, read,
         {for, [{resource, exchange, {constant, true}},
                {resource, queue, {'and', [{'not', {equals, "${name}", "ann-secret"}}, {constant, true}]}}]}}]}
'''
auth_ldap.queries.topic_access = {for, [{permission, write, {match, {string, "${routing_key}"}, {string, "^${variable_map.username}"}}}, {permission, read, {constant, true}}]}
auth_ldap.queries.tags = '''
[{administrator, {in_group, "cn=admins,ou=groups,dc=example,dc=com"}},
 {monitoring, {'or', [{constant, false}, {exists, "ou=${username},dc=example,dc=com"}]}},
 {management, {constant, true}}]
'''
`)
	ch, err := e.mustDial("ann", "ann1", "/").Channel()
	if err != nil {
		t.Fatal(err)
	}
	if _, err := ch.QueueDeclare("ann-q", false, true, false, false, nil); err != nil {
		t.Fatal(err)
	}
	if err := ch.QueueBind("ann-q", "k", "amq.direct", false, nil); err != nil {
		t.Errorf("writing to what the attribute describes: %v", err)
	}
	if _, err := ch.QueueDeclare("q", false, true, false, false, nil); err == nil || !strings.Contains(err.Error(), "ACCESS_REFUSED") {
		t.Errorf("a queue that is not ann's: %v", err)
	}
	if status, body := e.api("ann", "ann1", "GET", "/whoami", ""); status != 200 || !strings.Contains(body, `"tags":["administrator","management"]`) {
		t.Errorf("the API says %d %s", status, body)
	}
	for name, password := range map[string]string{
		"ann": "bob1", "": "", "bob": "bob1", "ann,ou=people": "ann1", "*": "ann1", "nobody": "x", "app": "app",
	} {
		if _, err := e.dial(name, password, "/"); err == nil {
			t.Errorf("%q is in", name)
		}
	}
	if _, err := e.dial("ann", "", "/"); err == nil { // which LDAP takes for somebody without a name
		t.Error("a login without a password is right")
	}
	if log := e.log.String(); strings.Contains(log, "ann1") || !strings.Contains(log, "LDAP: ") {
		t.Error("the log shows a password, or nothing of LDAP")
	}
}

// TestAUserNameMayBeADistinguishedName, as it is without auth_ldap.user_dn_pattern.
func TestAUserNameMayBeADistinguishedName(t *testing.T) {
	s := newSigner(t)
	s.server()
	e := enter(t, newSlapd(t, s).asked(s)+`auth_ldap.queries.vhost_access = {in_group, "cn=team,ou=groups,dc=example,dc=com"}`+"\n")
	e.mustDial(`cn=Bob\, the builder,ou=people,dc=example,dc=com`, "bob1", "/")
	if _, err := e.dial("uid=ann,ou=people,dc=example,dc=com", "ann1", "/"); err == nil {
		t.Error("who is not in the group is in the vhost")
	}
}

// TestADirectoryLooksNamesUp before the login, as somebody of its own, and finds groups within groups.
func TestADirectoryLooksNamesUp(t *testing.T) {
	s := newSigner(t)
	s.server()
	d := newSlapd(t, s)
	e := enter(t, d.asked(s)+`auth_ldap.dn_lookup_attribute = uid
auth_ldap.dn_lookup_base = dc=example,dc=com
auth_ldap.dn_lookup_bind.user_dn = cn=broker,dc=example,dc=com
auth_ldap.dn_lookup_bind.password = broker1
auth_ldap.other_bind.user_dn = cn=broker,dc=example,dc=com
auth_ldap.other_bind.password = broker1
auth_ldap.group_lookup_base = ou=groups,dc=example,dc=com
auth_ldap.queries.vhost_access = {in_group_nested, "cn=staff,ou=groups,dc=example,dc=com"}
auth_ldap.queries.tags = [{management, {in_group_nested, "cn=team,ou=groups,dc=example,dc=com", "member", one_level}}]
`)
	e.mustDial("bob", "bob1", "/")
	if _, err := e.dial("ann", "ann1", "/"); err == nil || !strings.Contains(err.Error(), "access to vhost") {
		t.Errorf("ann is no staff: %v", err)
	}
	if status, body := e.api("bob", "bob1", "GET", "/whoami", ""); status != 200 || !strings.Contains(body, `"management"`) {
		t.Errorf("the API says %d %s", status, body)
	}
	for _, name := range []string{"*", "b*", "bob)(uid=*", "nobody"} {
		if _, err := e.dial(name, "bob1", "/"); err == nil {
			t.Errorf("%q is in", name)
		}
	}
	if _, err := e.dial("twin", "twin1", "/"); err == nil || strings.Contains(err.Error(), "access to vhost") {
		t.Errorf("a name that two people have is taken for one of them: %v", err)
	}
}

// TestServersOfADirectoryMayBeAway: the next one is asked, a connection that has ended is replaced, and without any nobody is in.
func TestServersOfADirectoryMayBeAway(t *testing.T) {
	s := newSigner(t)
	s.server()
	d := newSlapd(t, s)
	lines := d.asked(s) + "auth_ldap.user_dn_pattern = uid=${username},ou=people,dc=example,dc=com\nauth_backends.2 = internal\nhandshake_timeout = 4000\n"
	hold(t, [4]byte{127, 0, 0, 9}, d.port) // where nobody listens
	e := enter(t, strings.Replace(lines, "servers.1 = 127.0.0.1", "servers.1 = 127.0.0.9\nauth_ldap.servers.2 = 127.0.0.1", 1))
	e.mustDial("ann", "ann1", "/")
	d.stop()
	if _, err := e.dial("ann", "ann1", "/"); err == nil {
		t.Error("the directory is away, and ann is in")
	}
	e.logs("could not be checked", "the LDAP server 127.0.0.1")
	e.mustDial("app", "app", "/")
	d.start()
	e.mustDial("ann", "ann1", "/")
	other := newSigner(t) // whose certificates the server has not
	e = enter(t, strings.Replace(lines, s.dir, filepath.Clean(other.dir), 1))
	if _, err := e.dial("ann", "ann1", "/"); err == nil {
		t.Error("a password was sent to a server whose certificate is not right")
	}
	e.logs("could not be checked", "certificate")
}

// TestADirectoryThatSpeaksTLSFromTheStart has to have a certificate that is right, by the name that sni says if it says one. That
// hostname_verification = none changes nothing about it is said at the start.
func TestADirectoryThatSpeaksTLSFromTheStart(t *testing.T) {
	s := newSigner(t)
	s.server()
	d := newSlapd(t, s)
	for lines, wrong := range map[string]string{
		"auth_ldap.ssl_options.cacertfile = " + s.file("ca.pem"):                                                                                                        "",
		"auth_ldap.ssl_options.cacertfile = " + s.file("ca.pem") + "\nauth_ldap.ssl_options.sni = localhost":                                                            "",
		"auth_ldap.ssl_options.cacertfile = " + s.file("ca.pem") + "\nauth_ldap.ssl_options.sni = ldap.example.org\nauth_ldap.ssl_options.hostname_verification = none": "not ldap.example.org",
		"auth_ldap.ssl_options.cacertfile = " + newSigner(t).file("ca.pem"):                                                                                             "unknown authority",
		"auth_ldap.ssl_options.verify = verify_none":                                                                                                                    "",
	} {
		e := enterWarned(t, fmt.Sprintf("auth_backends.1 = ldap\nauth_ldap.servers.1 = 127.0.0.1\nauth_ldap.port = %d\nauth_ldap.use_ssl = true\n"+
			"auth_ldap.user_dn_pattern = uid=${username},ou=people,dc=example,dc=com\n%s\n", d.secure, lines))
		if _, err := e.dial("ann", "ann1", "/"); (err == nil) != (wrong == "") {
			t.Errorf("%s: %v", lines, err)
		}
		if _, err := e.dial("ann", "bob1", "/"); err == nil {
			t.Errorf("%s: a wrong password is right", lines)
		}
		if wrong != "" {
			e.logs("could not be checked", wrong)
		}
		if warned := strings.Join(e.values.Warnings, " "); strings.Contains(lines, "hostname") != strings.Contains(warned, "has to have its name") {
			t.Errorf("%s: warnings %q", lines, warned)
		}
	}
}

// TestAGroupThatIsLeft is lost for consumers who only wait, too.
func TestAGroupThatIsLeft(t *testing.T) {
	s := newSigner(t)
	s.server()
	d := newSlapd(t, s)
	const admins = "cn=admins,ou=groups,dc=example,dc=com"
	e := enter(t, d.asked(s)+"auth_cache.cache_ttl = 20\nauth_ldap.user_dn_pattern = uid=${username},ou=people,dc=example,dc=com\n"+
		`auth_ldap.queries.resource_access = {in_group, "`+admins+`"}`)
	ch, err := e.mustDial("ann", "ann1", "/").Channel()
	s.must(err)
	_, err = ch.QueueDeclare("q", false, true, false, false, nil)
	s.must(err)
	cancelled := ch.NotifyCancel(make(chan string, 1))
	_, err = ch.Consume("q", "waits", true, false, false, false, nil)
	s.must(err)
	root, err := ldap.DialURL(fmt.Sprintf("ldap://127.0.0.1:%d", d.port))
	s.must(err)
	defer func() { _ = root.Close() }()
	s.must(root.Bind("cn=root,dc=example,dc=com", "root1"))
	change := ldap.NewModifyRequest(admins, nil)
	change.Replace("member", []string{"cn=broker,dc=example,dc=com"})
	s.must(root.Modify(change))
	if tag := soon(t, "the consumer is cancelled", cancelled); tag != "waits" {
		t.Errorf("%q is cancelled", tag)
	}
}

// TestWhatADirectoryDoesNotShowAllowsNothing, also below a "not". ou=people is hidden from ann.
func TestWhatADirectoryDoesNotShowAllowsNothing(t *testing.T) {
	s := newSigner(t)
	s.server()
	const missing, hidden = `"cn=banned,dc=example,dc=com"`, `"ou=people,dc=example,dc=com"`
	queries := map[string]bool{
		`{'not', {in_group, "cn=team,ou=groups,dc=example,dc=com"}}`:      true,
		`{'or', [{in_group, ` + missing + `}, {constant, true}]}`:         true,
		`{'not', {in_group, ` + missing + `}}`:                            false,
		`{'not', {in_group, ` + hidden + `}}`:                             false,
		`{'not', {exists, ` + hidden + `}}`:                               false,
		`{'not', {'or', [{exists, ` + missing + `}, {constant, false}]}}`: false,
		`{'not', {for, [{resource, exchange, {constant, true}}]}}`:        false,
	}
	names, clauses := slices.Sorted(maps.Keys(queries)), []string{}
	for i, query := range names {
		clauses = append(clauses, fmt.Sprintf(`{name, <<"q%d">>, %s}`, i, query))
	}
	e := enter(t, newSlapd(t, s).asked(s)+"auth_ldap.user_dn_pattern = uid=${username},ou=people,dc=example,dc=com\n"+
		"auth_ldap.queries.resource_access = {for, ["+strings.Join(clauses, ", ")+"]}\n")
	conn := e.mustDial("ann", "ann1", "/")
	for i, query := range names {
		ch, err := conn.Channel()
		s.must(err)
		_, err = ch.QueueDeclare(fmt.Sprint("q", i), false, true, false, false, nil)
		if (err == nil) != queries[query] || err != nil && !strings.HasSuffix(err.Error(), `refused for user 'ann'"`) {
			t.Errorf("%s: %v", query, err)
		}
	}
}

// TestAFirewallForgetsConnectionsToADirectory, and resets them at their next use. No login fails for that.
func TestAFirewallForgetsConnectionsToADirectory(t *testing.T) {
	s := newSigner(t)
	s.server()
	d, firewall := newSlapd(t, s), ownListener(t)
	var forgotten atomic.Int64
	pass := func(client *net.TCPConn, born int64) {
		defer func() { _ = client.SetLinger(0); _ = client.Close() }()
		server, err := net.Dial("tcp", fmt.Sprintf("127.0.0.1:%d", d.port)) //nolint:noctx // on this machine
		if err != nil {
			return
		}
		defer func() { _ = server.Close() }()
		go func() { _, _ = io.Copy(client, server) }()
		for buffer := make([]byte, 4096); ; {
			n, err := client.Read(buffer)
			if err != nil || forgotten.Load() != born {
				return
			}
			_, _ = server.Write(buffer[:n])
		}
	}
	go func() {
		for client, err := firewall.Accept(); err == nil; client, err = firewall.Accept() {
			go pass(client.(*net.TCPConn), forgotten.Load())
		}
	}()
	behind := slapd{port: firewall.Addr().(*net.TCPAddr).Port}
	e := enter(t, behind.asked(s)+"auth_ldap.user_dn_pattern = uid=${username},ou=people,dc=example,dc=com\n")
	for range 3 {
		e.mustDial("ann", "ann1", "/")
		forgotten.Add(1)
	}
}
