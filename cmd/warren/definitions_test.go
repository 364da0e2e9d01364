package main

import (
	"context"
	"encoding/pem"
	"fmt"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"testing"

	"github.com/warrenmq/warren/broker/settings"
	"github.com/warrenmq/warren/cmd/warren/internal/configure"
)

// TestUnchangedDefinitionsAreImportedOnce, if the operator wants it: what was changed since stays changed.
func TestUnchangedDefinitionsAreImportedOnce(t *testing.T) {
	const file = `{"users":[{"name":"u","password":"first","tags":"administrator"}],"vhosts":[{"name":"/"}],
		"queues":[{"name":"q","vhost":"/","durable":true,"arguments":{}}]}`
	for _, c := range []struct {
		skip, change bool
		again        bool
	}{
		{skip: true}, {skip: true, change: true, again: true}, {again: true},
	} {
		i := newImage(t, "RABBITMQ_NODE_IP_ADDRESS=127.0.0.1", "RABBITMQ_NODE_PORT=0")
		write(t, i.dir, "defs/b.json", file)
		write(t, i.dir, "defs/a.json", `{"vhosts":[{"name":"a"}]}`)
		write(t, i.dir, "rabbitmq.conf", fmt.Sprintf("definitions.import_backend = local_filesystem\ndefinitions.local.path = defs\ndefinitions.skip_if_unchanged = %t\n", c.skip))
		p := i.start()
		i.must("rabbitmqctl authenticate_user u first")
		i.must("rabbitmqctl change_password u second")
		i.must("rabbitmqctl delete_queue q")
		if out := i.must("rabbitmqctl export_definitions -"); strings.Contains(out, "hash_value") {
			t.Errorf("what was imported is among the definitions: %s", out)
		}
		p.stop()
		if c.change {
			write(t, i.dir, "defs/a.json", `{"vhosts":[{"name":"another"}]}`)
		}
		p = i.start()
		_, code := i.exec("rabbitmqctl authenticate_user u first")
		queues := i.must("rabbitmqctl -q list_queues name")
		if (code == 0) != c.again || strings.Contains(queues, "q\n") != c.again {
			t.Errorf("%+v: the old password gives %d, queues are %q", c, code, queues)
		}
		p.stop()
	}
}

func TestWhereDefinitionsComeFrom(t *testing.T) {
	server := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path != "/d.json" {
			w.WriteHeader(http.StatusNotFound)
		}
		fmt.Fprint(w, "{}")
	}))
	defer server.Close()
	dir := t.TempDir()
	authority := write(t, dir, "ca.pem", string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw})))
	for _, name := range []string{"d/2.json", "d/1.json", "d/.hidden", "d/sub/3.json"} {
		write(t, dir, name, name)
	}
	web := "definitions.import_backend = https\ndefinitions.https.url = " + server.URL
	for _, c := range []struct{ file, names, wrong string }{
		{"", "", ""},
		{"load_definitions = " + filepath.Join(dir, "d/1.json"), "1.json", ""},
		{"load_definitions = " + filepath.Join(dir, "d"), "1.json 2.json", ""},
		{"load_definitions = " + filepath.Join(dir, "d/2.json") + "\ndefinitions.local.path = " + filepath.Join(dir, "d/1.json"), "2.json 1.json", ""},
		{"load_definitions = " + filepath.Join(dir, "none"), "", "load_definitions: stat "},
		{web + "/d.json\ndefinitions.tls.cacertfile = " + authority, "definitions.https.url", ""},
		{web + "/d.json\ndefinitions.tls.verify = verify_none", "definitions.https.url", ""},
		{web + "/d.json", "", "certificate"},
		{web + "/x.json\ndefinitions.tls.verify = verify_none", "", "definitions.https.url: the server answers 404"},
	} {
		v, err := settings.Load(settings.Sources{Files: []string{write(t, dir, "c.conf", c.file)}})
		if err != nil {
			t.Fatal(err)
		}
		list, _, err := configure.LoadDefinitions(context.Background(), v)
		var names []string
		for _, d := range list {
			names = append(names, filepath.Base(d.Name))
		}
		if strings.Join(names, " ") != c.names || (err == nil) != (c.wrong == "") || err != nil && !strings.Contains(err.Error(), c.wrong) {
			t.Errorf("%s: %q, %v", c.file, names, err)
		}
		if configure.HasDefinitions(v) != (c.file != "") {
			t.Errorf("%s: the broker begins with a first user, or with nobody", c.file)
		}
	}
}

// TestDefinitionsAreComparedWithTheLastImport, also if that was made without definitions.skip_if_unchanged.
func TestDefinitionsAreComparedWithTheLastImport(t *testing.T) {
	i := newImage(t, "RABBITMQ_NODE_IP_ADDRESS=127.0.0.1", "RABBITMQ_NODE_PORT=0")
	for _, password := range []string{"first", "second", "first"} {
		write(t, i.dir, "defs.json", `{"users":[{"name":"u","password":"`+password+`","tags":""}]}`)
		write(t, i.dir, "rabbitmq.conf", fmt.Sprintf("load_definitions = defs.json\ndefinitions.skip_if_unchanged = %t\n", password == "first"))
		p := i.start()
		i.must("rabbitmqctl authenticate_user u " + password)
		p.stop()
	}
}
