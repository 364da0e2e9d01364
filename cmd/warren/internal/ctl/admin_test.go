package ctl

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

const getPath = "POST /api/queues/%2F/q/get"

func TestBodiesPassThroughFilesUnchanged(t *testing.T) {
	file := filepath.Join(t.TempDir(), "body")
	for answer, want := range map[string]string{
		`[{"payload":"a\n\\b\t","payload_encoding":"string"}]`: "a\n\\b\t",
		`[{"payload":"/wA=","payload_encoding":"base64"}]`:     "\xff\x00",
	} {
		_, stderr, code := newFake(t, map[string]string{getPath: answer}).run("rabbitmqadmin", "get", "queue=q", "payload_file="+file)
		if got, err := os.ReadFile(file); code != 0 || string(got) != want {
			t.Errorf("exit code %d, %s; the file has %q: %v", code, stderr, got, err)
		}
	}
	f := newFake(t, nil)
	f.run("rabbitmqadmin", "publish", "routing_key=q", "payload=\xff\x00")
	if len(f.bodies) != 1 || !strings.Contains(f.bodies[0], `"payload":"/wA=","payload_encoding":"base64"`) {
		t.Errorf("published %q", f.bodies)
	}
}

func TestAdminAsksNothingAfterAMistake(t *testing.T) {
	dir := t.TempDir()
	for _, args := range []string{
		"get queue=q ackmode=ack_requeue_false count=2 payload_file=" + filepath.Join(dir, "body"),
		"get queue=q ackmode=ack_requeue_false payload_file=" + filepath.Join(dir, "none", "body"),
		"-f json get queue=q ackmode=ack_requeue_false",
		"get messages --queue q --ackmod ack_requeue_true",
		"delete queue name=q vhots=v",
		"purge queue name=q vhots=v",
		"queues delete --name q --host elsewhere",
		"queues list --host elsewhere", "show overview --port 1 --idempotently", "feature_flags enable_all --host elsewhere", "feature_flags enable --name x -H elsewhere",
		"health_check local_alarms --base-uri=http://elsewhere", "rebalance queues --node prod", "global_parameters clear --name x --config other.toml",
		"definitions import --file - --host elsewhere", "definitions export --stdout --transformations exclude_users",
		"purge queue name=q vhost=", "--vhost= purge queue name=q", "delete queue --vhost= --name q", "--vhost= import -", "--host= delete queue name=q",
		"delete queue name=orders old", "queues purge --name orders old", "delete vhost name=a b", "queues delete --name q --file x", "declare user name=u tags= password=a b",
		"parameters clear --component c --name n --vhots v", "parameters clear --component c --name n --dry-run", "global_parameters clear --name a b",
		"queues delete --name", "queues purge --vhost --name q", "get messages --queue --count 1", "vhosts delete --name --idempotently",
		"get queue=orders old ackmode=ack_requeue_false", "get messages --queue orders old",
		"declare binding source=x destination=q routingkey=k",
		"publish message --routing-key q --payload-file body", "publish routing_key=q payload=two apples",
		"-c " + filepath.Join(dir, "none") + " delete queue name=q",
	} {
		f := newFake(t, nil)
		if _, stderr, code := f.run("rabbitmqadmin", strings.Fields(args)...); code != 1 || len(f.asked) > 0 {
			t.Errorf("%s: exit code %d, %s, asked %q", args, code, stderr, f.asked)
		}
	}
}

func TestAdminHeedsItsOptions(t *testing.T) {
	for args, want := range map[string]string{
		"queues list --vhost v":                                       "GET /api/queues/v?columns=name%2Cmessages%2Cvhost",
		"queues purge --quiet --name q -V v --non-interactive":        "DELETE /api/queues/v/q/contents",
		"parameters set --vhost v --component c --name n --value 1":   "PUT /api/parameters/c/v/n",
		"definitions export_from_vhost --vhost=v":                     "GET /api/definitions/v",
		"definitions export_from_vhost":                               "GET /api/definitions/%2F",
		"import - vhost=v":                                            "POST /api/definitions/v",
		"list queues vhost=v":                                         "GET /api/queues/v?columns=name%2Cmessages%2Cvhost",
		"-u ann -p secret list queues":                                "GET /api/queues?columns=name%2Cmessages%2Cvhost",
		"parameters clear --component c --name n -Vv":                 "DELETE /api/parameters/c/v/n",
		"parameters clear --component c --name n --idempotently -V v": "DELETE /api/parameters/c/v/n",
		"queues delete --name q --idempotently -V v":                  "DELETE /api/queues/v/q",
		"users permissions":                                           "GET /api/permissions",
		"users limits":                                                "GET /api/user-limits",
		"users limits --username ann":                                 "GET /api/user-limits/ann",
		"queues list --page-size 10":                                  "GET /api/queues?columns=name%2Cmessages%2Cvhost",
		"definitions export --stdout":                                 "GET /api/definitions",
		"definitions import --stdin":                                  "POST /api/definitions",
		"show memory_breakdown_in_bytes --node n":                     "GET /api/overview",
		"health_check port_listener --port 5672":                      "GET /api/overview",
		"-S messages -R list queues":                                  "GET /api/queues?columns=name%2Cmessages%2Cvhost&sort=messages&sort_reverse=true",
	} {
		f := newFake(t, nil)
		if _, stderr, _ := f.run("rabbitmqadmin", strings.Fields(args)...); len(f.asked) == 0 || f.asked[0] != want {
			t.Errorf("%s: %s, asked %q", args, stderr, f.asked)
		}
	}
}

func TestAdminGoesWhereItsFileSays(t *testing.T) {
	meant, other := newFake(t, nil), newFake(t, nil)
	port := meant.server.URL[strings.LastIndex(meant.server.URL, ":")+1:]
	file := filepath.Join(t.TempDir(), "conf")
	for _, text := range []string{
		"[default]\nvhost = x\n\n[prod]\nhostname = 127.0.0.1\nport: " + port + "\n# vhost = y\nvhost = v\nssl = False\n",
		"\ufeff[prod]\r\nhostname = \"127.0.0.1\" # here\r\nport = " + port + " # there\r\nvhost = 'v'\r\ntls = false\r\n[test]\r\nvhost = \"x\"\r\n",
	} {
		if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		meant.asked = nil
		other.run("rabbitmqadmin", "-c", file, "-N", "prod", "delete", "queue", "name=q")
		other.run("rabbitmqadmin", "-c", file, "-N", "prod", "-V", "w", "delete", "queue", "name=q")
		other.run("rabbitmqadmin", "-c", file, "-N", "none", "delete", "queue", "name=q")
		if got := strings.Join(meant.asked, ", "); got != "DELETE /api/queues/v/q, DELETE /api/queues/w/q" || len(other.asked) > 0 {
			t.Errorf("%q: asked %q, and of another broker %q", text, got, other.asked)
		}
	}
}

// TestTheVHostOfTheFileNarrowsDefinitionsOnlyInV1: a whole cluster's file must not be folded into one vhost.
func TestTheVHostOfTheFileNarrowsDefinitionsOnlyInV1(t *testing.T) {
	file := filepath.Join(t.TempDir(), "conf")
	if err := os.WriteFile(file, []byte("[default]\nvhost = v\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	for args, want := range map[string]string{
		"definitions import --stdin": "POST /api/definitions", "definitions export": "GET /api/definitions", "export definitions": "GET /api/definitions",
		"definitions import_into_vhost --stdin": "POST /api/definitions/v", "definitions export -V w": "GET /api/definitions/w", "import -": "POST /api/definitions/v",
	} {
		f := newFake(t, nil)
		if _, stderr, _ := f.run("rabbitmqadmin", append([]string{"-c", file, "-U", f.server.URL}, strings.Fields(args)...)...); len(f.asked) != 1 || f.asked[0] != want {
			t.Errorf("%s: %s, asked %q", args, stderr, f.asked)
		}
	}
}

// TestNoCommandActsOnMoreThanItsOptionsSay, or elsewhere.
func TestNoCommandActsOnMoreThanItsOptionsSay(t *testing.T) {
	for _, args := range []string{
		"import_messages - --vhost staging", "move_messages a b --match=", "retry_dead_letters a --match=", "rebalance all --queue-pattern=",
		"--url= purge_queue q", "--node= purge_queue q", "close_all_connections --limit= bye", "close_all_connections --local bye",
		"purge_queue q -N staging", "delete_queue q -P 15673", "purge_queue q --priority 0", "move_messages a b --number 1", "retry_dead_letters a --from 1h",
		"move_messages a b --match size>1 --match age>1h", "move_messages a b --routing-key k",
		"delete_messages a body!=k\xfc", "move_messages a --exchange x --routing-key k\xfc",
	} {
		f := newFake(t, nil)
		if _, stderr, code := f.run(ownTool, strings.Fields(args)...); code != exitUsage || len(f.asked) > 0 {
			t.Errorf("%s: exit code %d, %s, asked %q", args, code, stderr, f.asked)
		}
	}
}

// full is a disk without room.
type full struct{}

func (full) Write([]byte) (int, error) { return 0, errors.New("no space left") }

func TestAdminFailsIfItCannotShowWhatItTook(t *testing.T) {
	f := newFake(t, map[string]string{getPath: `[{"payload":"a"}]`})
	for _, format := range adminFormats {
		args := []string{"-U", f.server.URL, "-f", format, "get", "queue=q"}
		if Run(Invocation{Tool: "rabbitmqadmin", Args: args, Stdout: full{}, Stderr: full{}, Getenv: func(string) string { return "" }}) == 0 {
			t.Errorf("%s: exit code 0", format)
		}
	}
}

func TestAnExportGoesThroughALink(t *testing.T) {
	file, link := filepath.Join(t.TempDir(), "file"), filepath.Join(t.TempDir(), "link")
	if err := os.Symlink(file, link); err != nil {
		t.Skip("there are no links here:", err)
	}
	f := newFake(t, map[string]string{"GET /api/queues/%2F/q/messages/export?match=": "{}\n"})
	_, stderr, code := f.run(ownTool, "export_messages", "q", link)
	if got, err := os.ReadFile(file); code != exitOK || string(got) != "{}\n" {
		t.Errorf("exit code %d, %s; the file has %q: %v", code, stderr, got, err)
	}
}

func TestWhatTheSecondVersionNamesOtherwise(t *testing.T) {
	const between, ends = "/api/bindings/%2F/e/x/q/q", " --source x --destination-type queue --destination q --routing-key k"
	for args, want := range map[string]string{
		"bindings delete" + ends:                             "DELETE " + between + "/k",
		"exchanges unbind" + ends + ` --arguments {"a":1}`:   "DELETE " + between + "/k~hash",
		"bindings delete" + ends + "other --idempotently":    "",
		"exchanges bind" + ends:                              "POST " + between,
		"permissions delete --username u":                    "DELETE /api/permissions/%2F/u",
		"delete user_limit --username u --name max-channels": "DELETE /api/user-limits/u/max-channels",
		"connections close --name gone --idempotently":       "DELETE /api/connections/gone",
	} {
		f := newFake(t, map[string]string{
			want:             "204 ",
			"GET " + between: `[{"routing_key":"k","arguments":{"a":1},"properties_key":"k~hash"},{"routing_key":"k","arguments":{},"properties_key":"k"}]`,
		})
		delete(f.answers, "DELETE /api/connections/gone")
		if _, stderr, code := f.run("rabbitmqadmin", strings.Fields(args)...); code != 0 || strings.Join(f.changes(), " ") != want {
			t.Errorf("%s: exit code %d, %s, asked %q", args, code, stderr, f.asked)
		}
	}
}

func TestAdminTrustsTheAuthorityThatIsNamed(t *testing.T) {
	f := newFake(t, map[string]string{"GET /api/queues": "[]"})
	server := httptest.NewUnstartedServer(f.server.Config.Handler)
	server.Config.ErrorLog = log.New(io.Discard, "", 0)
	server.StartTLS()
	defer server.Close()
	ca := filepath.Join(t.TempDir(), "ca.pem")
	if err := os.WriteFile(ca, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw}), 0o600); err != nil {
		t.Fatal(err)
	}
	for option, want := range map[string]int{"--quiet": 1, "--insecure": 0, "--tls-ca-cert-file=" + ca: 0, "--ssl-ca-cert-file=" + ca: 0} {
		if _, stderr, code := f.run("rabbitmqadmin", "-U", server.URL, option, "list", "queues"); code != want {
			t.Errorf("%s: exit code %d, %s", option, code, stderr)
		}
	}
	if _, stderr, code := f.run("rabbitmqadmin", "-U", server.URL+"?cacertfile="+ca, "list", "queues"); code != 0 {
		t.Errorf("in the address: exit code %d, %s", code, stderr)
	}
}

// TestAdminLogsInByTheCertificateOfItsAddress, as the other tools do: it shows that, and sends no password.
func TestAdminLogsInByTheCertificateOfItsAddress(t *testing.T) {
	server := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if len(r.TLS.PeerCertificates) == 0 || r.Header.Get("Authorization") != "" {
			w.WriteHeader(http.StatusUnauthorized)
		}
	}))
	server.TLS = &tls.Config{ClientAuth: tls.RequestClientCert}
	server.StartTLS()
	defer server.Close()
	key, err := x509.MarshalPKCS8PrivateKey(server.TLS.Certificates[0].PrivateKey)
	file := filepath.Join(t.TempDir(), "both.pem")
	both := append(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw}), pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: key})...)
	if err := errors.Join(err, os.WriteFile(file, both, 0o600)); err != nil {
		t.Fatal(err)
	}
	if _, stderr, code := newFake(t, nil).run("rabbitmqadmin", "-k", "-U", server.URL+"?certfile="+file+"&keyfile="+file, "list", "queues"); code != 0 {
		t.Errorf("exit code %d, %s", code, stderr)
	}
}

func TestAdminWaitsAsLongAsItIsTold(t *testing.T) {
	for args, want := range map[string]time.Duration{"-q": adminTimeout, "--timeout 600": 10 * time.Minute, "--request-timeout=5": 5 * time.Second, "-t soon": 0} {
		a := &admin{Getenv: func(string) string { return "" }, format: "table"}
		flags, _, _ := adminOptions(strings.Fields(args))
		if err := a.connect(flags); (err != nil) != (want == 0) || err == nil && a.client.http.Timeout != want {
			t.Errorf("%s: %+v, %v", args, a.client, err)
		}
	}
}

// TestAdminPrintsWhatScriptsParse: a heading in a quiet list would be taken for a queue.
func TestAdminPrintsWhatScriptsParse(t *testing.T) {
	f := newFake(t, map[string]string{
		"GET /api/queues":              `[{"name":"q","vhost":"/","messages":1,"stats":{"ack":2,"details":{"rate":3}}}]`,
		"GET /api/queues?columns=name": `[{"name":"q"}]`, "GET /api/queues/v": `[]`, "GET /api/policies": `[{"vhost":"/","name":"p"}]`,
		getPath: `[{"payload":"{\"a\":1}"},{"payload":"\"=1\""}]`,
	})
	for args, want := range map[string]string{
		"-f tsv -q list queues name":      "q\n",
		"-f tsv -q -V v list queues name": "",
		"-f tsv -q get queue=q payload":   `{"a":1}` + "\n" + `"""=1"""` + "\n",
		"-f raw_json list queues name":    `[{"name":"q"}]` + "\n",
		"-f bash list policies":           "p \n",
		"-f tsv -d 1 list queues":         "vhost\tname\tmessages\n/\tq\t1\n",
		"-f kvp -d 3 list queues":         `vhost="/" name="q" messages="1" stats.ack="2" stats.details.rate="3"` + "\n",
	} {
		if out, stderr, code := f.run("rabbitmqadmin", strings.Fields(args)...); out != want || code != 0 {
			t.Errorf("%s: exit code %d, %q %s", args, code, out, stderr)
		}
	}
}

func TestAdminTakesTheShortFormsOfV1(t *testing.T) {
	file := filepath.Join(t.TempDir(), "conf")
	if err := os.WriteFile(file, []byte("[default]\ndeclare_vhost = d\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	for args, want := range map[string]string{
		"purge queue name=q":                                           "DELETE /api/queues/d/q/contents",
		"list queues":                                                  "GET /api/queues?columns=name%2Cmessages%2Cvhost",
		"-uann -pa=b purge queue name=q -Vv":                           "DELETE /api/queues/v/q/contents",
		"list queues --user=ann -p a":                                  "GET /api/queues?columns=name%2Cmessages%2Cvhost",
		"--user=ann --pass=a list queues":                              "GET /api/queues?columns=name%2Cmessages%2Cvhost",
		"declare binding source=x destination=y destination_type=e":    "POST /api/bindings/d/e/x/e/y",
		"delete binding source=x destination=q destination_type=queue": "DELETE /api/bindings/d/e/x/q/q/~",
	} {
		f := newFake(t, nil)
		_, stderr, _ := f.run("rabbitmqadmin", append([]string{"-c", file, "-U", f.server.URL}, strings.Fields(args)...)...)
		if len(f.asked) != 1 || f.asked[0] != want {
			t.Errorf("%s: %s, asked %q", args, stderr, f.asked)
		}
	}
}

func TestAdminFindsItsTargetInVariablesAndFiles(t *testing.T) {
	home := t.TempDir()
	for name, text := range map[string]string{
		".rabbitmqadmin.conf": "[default]\nhostname = file\n[v2]\n\"hostname\" = 'two'\nscheme = 'https'\npath_prefix = '/mq/api'\n",
		"v1":                  "[default]\nHostname = one\n[DEFAULT]\nhostname = any\nport = 1\nvhost = v\n",
	} {
		if err := os.WriteFile(filepath.Join(home, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	t.Chdir(home)
	for _, c := range []struct{ variables, args, want string }{
		{"TARGET_HOST=h TARGET_PORT=1 TARGET_VHOST=v USERNAME=u PASSWORD=p", "", "u:p http://h:1 v"},
		{"TARGET_HOST=h TARGET_VHOST=v USE_TLS=false", "--hostname typed -V w", "guest:guest http://typed:15672 w"},
		{"BASE_URI=http://h:1 USE_TLS=true API_PATH_PREFIX=mq/api", "", "guest:guest https://h:1/mq /"},
		{"BASE_URI=http://h:1", "-H typed", "guest:guest http://typed:15672 /"},
		{"", "-H fd00::1", "guest:guest http://[fd00::1]:15672 /"},
		{"", "-H [fd00::1] -P 1", "guest:guest http://[fd00::1]:1 /"},
		{"NODE_ALIAS=v2", "", "guest:guest https://two:15672/mq /"},
		{"CONFIG_FILE_PATH=v1", "", "guest:guest http://one:1 v"},
		{"", "-U http://h -P 1 --path-prefix /staging", "guest:guest http://h:1/staging /"},
		{"", "-U http://h:2/own -P 1 --path-prefix /api", "guest:guest http://h:2/own /"},
	} {
		variables := map[string]string{"HOME": home}
		for pair := range strings.FieldsSeq(c.variables) {
			name, value, _ := strings.Cut(pair, "=")
			variables["RABBITMQADMIN_"+name] = value
		}
		a := &admin{Getenv: func(name string) string { return variables[name] }, format: "table"}
		flags, _, err := adminOptions(strings.Fields(c.args))
		if err == nil {
			err = a.connect(flags)
		}
		if err != nil {
			t.Errorf("%v: %v", c, err)
		} else if got := a.client.user.String() + " " + a.client.base + " " + a.host(); got != c.want {
			t.Errorf("%v: %s", c, got)
		}
	}
}

func TestNothingIsDestroyedAtAURLThatIsNotOfTheNamedNode(t *testing.T) {
	const purge = "DELETE /api/queues/%2F/q/contents"
	for node, want := range map[string]string{"a": purge, "a@localhost": purge, "b@prod": purge, "b": purge, "a@staging": ""} {
		f := newFake(t, map[string]string{"GET /api/overview": `{"node":"a"}`, "GET /api/nodes": `[{"name":"b@prod"}]`, purge: "204 "})
		if _, stderr, code := f.run("rabbitmqctl", "-n", node, "purge_queue", "q"); strings.Join(f.changes(), "") != want || (code == exitOK) != (want != "") {
			t.Errorf("%s: exit code %d, %s, asked %q", node, code, stderr, f.asked)
		}
	}
}

func TestClearingAMissingParameterIdempotently(t *testing.T) {
	for _, args := range []string{"parameters clear --component c --name n", "global_parameters clear --name n"} {
		for option, fails := range map[string]bool{"": true, " --idempotently": false} {
			f := newFake(t, map[string]string{"GET /api/vhosts/%2F": "{}"})
			if _, stderr, code := f.run("rabbitmqadmin", strings.Fields(args+option)...); code != exitOK != fails {
				t.Errorf("%s: exit code %d, %s", args+option, code, stderr)
			}
		}
	}
}
