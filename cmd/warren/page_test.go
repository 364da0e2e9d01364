package main

import (
	"io"
	"net/http"
	"net/http/cookiejar"
	"strings"
	"testing"

	"github.com/warrenmq/warren/broker"
	"github.com/warrenmq/warren/broker/settings"
	"github.com/warrenmq/warren/cmd/warren/internal/configure"
	"github.com/warrenmq/warren/store/format"
	"github.com/warrenmq/warren/store/meta"
)

// TestThePage is there, also below a prefix and over TLS, and can be left out.
func TestThePage(t *testing.T) {
	s := newSigner(t)
	s.server()
	for file, want := range map[string]string{"": "/main.js", "management.page = false\n": "api/openapi.json"} {
		v := visit(t, file+"management.path_prefix = /mq\n"+s.secure())
		v.client.Transport = &http.Transport{TLSClientConfig: s.trusting()}
		for _, v.at = range []string{"http://" + v.address("http"), "https://" + v.address("https")} {
			if _, text := v.ask("GET", "/mq/", ""); !strings.Contains(text, want) {
				t.Errorf("%s: %s", v.at, text)
			}
			if code, _ := v.ask("GET", "/mq/api/overview", ""); code != http.StatusUnauthorized {
				t.Errorf("without a session: %d", code)
			}
			if want != "/main.js" {
				continue
			}
			v.does("POST", "/mq/page/session", `{"user":"app","password":"app"}`, 200)
			v.does("PUT", "/mq/api/queues/%2F/a%2Fb", `{"durable":true}`, 201)
			v.does("DELETE", "/mq/api/queues/%2F/a%2Fb", "", 204)
			v.does("DELETE", "/mq/page/session", "", 204)
			v.does("GET", "/mq/api/overview", "", 401)
		}
	}
}

// TestASessionEndsWithWhatItsUserLoggedInWith: the password, or the user.
func TestASessionEndsWithWhatItsUserLoggedInWith(t *testing.T) {
	admin := visit(t, "")
	admin.does("POST", "/page/session", `{"user":"app","password":"app"}`, 200)
	ann := &visitor{entrance: admin.entrance, at: admin.at, client: &http.Client{Jar: newJar(t)}}
	for _, password := range []string{"one", "two"} {
		admin.does("PUT", "/api/users/ann", `{"password":"`+password+`","tags":"management"}`, 0)
		ann.does("GET", "/api/whoami", "", 401)
		ann.does("POST", "/page/session", `{"user":"ann","password":"`+password+`"}`, 200)
		ann.does("GET", "/api/whoami", "", 200)
	}
	admin.does("DELETE", "/api/users/ann", "", 204)
	ann.does("GET", "/api/whoami", "", 401)
}

// visitor is a browser with the page of a broker.
type visitor struct {
	*entrance
	client *http.Client
	at     string
}

func newJar(t *testing.T) http.CookieJar {
	jar, err := cookiejar.New(nil)
	if err != nil {
		t.Fatal(err)
	}
	return jar
}

// ask makes a request as the page does.
func (v *visitor) ask(method, path, body string) (int, string) {
	v.t.Helper()
	r, err := http.NewRequest(method, v.at+path, strings.NewReader(body))
	if err != nil {
		v.t.Fatal(err)
	}
	r.Header.Set("X-Warren-Page", "1")
	answer, err := v.client.Do(r)
	if err != nil {
		v.t.Fatal(err)
	}
	defer answer.Body.Close()
	text, err := io.ReadAll(answer.Body)
	if err != nil {
		v.t.Fatal(err)
	}
	return answer.StatusCode, string(text)
}

// does is ask with the answer that it must have; 0: any that says it is done.
func (v *visitor) does(method, path, body string, want int) {
	v.t.Helper()
	if code, text := v.ask(method, path, body); code != want && (want != 0 || code > 299) {
		v.t.Errorf("%s %s: %d, %s", method, path, code, text)
	}
}

// visit starts a broker as serve does, for somebody with a browser.
func visit(t *testing.T, file string) *visitor {
	t.Helper()
	v, err := settings.Load(settings.Sources{
		Files: []string{write(t, t.TempDir(), "warren.conf", "default_user = app\ndefault_pass = app\n"+file)},
		Flags: map[string]string{"listen": "127.0.0.1:0", "management_listen": "127.0.0.1:0", "metrics_listen": "", "ephemeral": "true"},
	})
	if err != nil {
		t.Fatal(err)
	}
	config, err := configure.Broker(v, nil)
	if err != nil {
		t.Fatal(err)
	}
	(&server{values: v}).addPage(&config)
	e := &entrance{t: t}
	if e.broker, err = broker.Start(t.Context(), config); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := e.broker.Close(); err != nil {
			t.Error(err)
		}
	})
	return &visitor{entrance: e, at: "http://" + e.address("http"), client: &http.Client{Jar: newJar(t)}}
}

// TestNodesAgreeOnTheKeyOfSessions: whoever is first, and only once all of them know it.
func TestNodesAgreeOnTheKeyOfSessions(t *testing.T) {
	store := meta.NewMemory(nil, 0)
	open := func(upgrade format.Upgrade, own byte) *sessionKey {
		k := &sessionKey{Store: store, upgrade: upgrade}
		k.current[0] = own
		if _, _, err := k.Load(t.Context(), func(meta.Event) {}); err != nil {
			t.Fatal(err)
		}
		return k
	}
	old := open(oldFormat{}, 1)
	if old.agree(t.Context()); old.shared {
		t.Error("a key was stored in an old format")
	}
	one, two := open(format.Done{}, 2), open(format.Done{}, 3)
	two.agree(t.Context())
	one.agree(t.Context())
	late := open(format.Done{}, 4)
	if one.get()[0] != 3 || two.get()[0] != 3 || late.get()[0] != 3 || old.get()[0] != 3 {
		t.Errorf("the nodes have the keys %d, %d, %d, %d", one.get()[0], two.get()[0], late.get()[0], old.get()[0])
	}
}

// oldFormat is an upgrade that is not finalised.
type oldFormat struct{ format.Done }

// Format implements format.Upgrade.
func (oldFormat) Format() format.Version { return format.V2 }
