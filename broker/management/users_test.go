package management

import (
	"fmt"
	"io"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/warrenmq/warren/broker/auth"
)

func TestOnlyTheOperatorChangesAProtectedUser(t *testing.T) {
	w := newWorld(t)
	w.do(201, "PUT", "/users/kept", `{"password":"kept","tags":"monitoring,protected"}`)
	w.user("other")
	w.do(400, "PUT", "/users/kept", `{"password":"new","tags":""}`)
	w.do(400, "DELETE", "/users/kept", "")
	w.do(204, "POST", "/users/bulk-delete", `{"users":["kept","other"]}`)
	w.do(200, "GET", "/users/kept", "")
	w.do(404, "GET", "/users/other", "")
	w.do(204, "POST", "/definitions", `{"users":[{"name":"kept","password":"new","tags":""},{"name":"next","tags":""}]}`)
	w.do(200, "GET", "/users/next", "")
	if got := w.as("kept", "GET", "/whoami", ""); got.status != 200 {
		t.Errorf("the user is changed: %d %s", got.status, got.body)
	}
	r, out := httptest.NewRequest("DELETE", "/api/users/kept", nil), httptest.NewRecorder()
	r.SetBasicAuth(w.Authority.Operator())
	if w.ServeHTTP(out, r); out.Code != 204 {
		t.Errorf("the operator: %d %s", out.Code, out.Body)
	}
}

func TestHashesOfTheConfiguredAlgorithmLetUsersIn(t *testing.T) {
	for configured, meant := range map[string]string{auth.SHA512: auth.SHA512, auth.Argon2: auth.SHA256} {
		w := newWorld(t)
		w.Authority.SetAlgorithm(configured)
		own, err := auth.Hash(meant, "own")
		w.must(err)
		asked := at(w.get("/auth/hash_password/asked"), "ok")
		w.do(201, "PUT", "/users/own", fmt.Sprintf(`{"password_hash":%q,"tags":"management"}`, own))
		w.do(201, "PUT", "/users/asked", fmt.Sprintf(`{"password_hash":%q,"hashing_algorithm":%q,"tags":"management"}`, asked, meant))
		for _, user := range []string{"own", "asked"} {
			if got := w.as(user, "GET", "/whoami", ""); got.status != 200 {
				t.Errorf("%s with %s: %d", user, configured, got.status)
			}
		}
	}
}

func TestANewUserGetsThePermissionsThatComeWithIt(t *testing.T) {
	w := newWorld(t)
	const user = `{"password":"p","tags":"","permissions":{"/":{"configure":"","write":%q,"read":".*"}}}`
	w.do(201, "PUT", "/users/app", fmt.Sprintf(user, "^first$"))
	w.do(204, "PUT", "/users/app", fmt.Sprintf(user, "^later$"))
	if got := at(w.get("/permissions/%2F/app"), "write"); got != "^first$" {
		t.Errorf("write: %v", got)
	}
	for _, wrong := range []string{`"all"`, `{"/":{"read":".*"}}`, `{"none":{"configure":"","write":"","read":""}}`, `{"/":{"configure":"(","write":"","read":""}}`} {
		w.do(400, "PUT", "/users/half", `{"tags":"","permissions":`+wrong+`}`)
		w.do(404, "GET", "/users/half", "")
	}
}

// TestAnImportLeavesTheLimitsOfAProtectedUser; one that it brings gets all of its own. The route for limits changes them.
func TestAnImportLeavesTheLimitsOfAProtectedUser(t *testing.T) {
	w := newWorld(t)
	const file = `{"users":[{"name":"kept","tags":"protected","limits":{"max-channels":%[1]d}}],"queues":[{"vhost":"/","name":"q"}],
		"warren_user_limits":[{"user":"kept","limits":{"max-publish-rate":%[1]d}}]}`
	for _, limit := range []int{5, 1} {
		w.do(204, "POST", "/definitions", fmt.Sprintf(file, limit))
		if limits := fmt.Sprint(at(w.get("/users/kept"), "limits")); limits != "map[max-channels:5 max-publish-rate:5]" {
			t.Errorf("after a file with %d the limits are %s", limit, limits)
		}
	}
	w.do(204, "PUT", "/user-limits/kept/max-channels", `{"value":6}`)
}

// TestAUserIsProtectedFromARequestThatHasBegun: its body may take any time to come.
func TestAUserIsProtectedFromARequestThatHasBegun(t *testing.T) {
	for _, c := range []struct{ method, path, body string }{
		{"PUT", "/users/kept", `{"tags":""}`},
		{"POST", "/users/bulk-delete", `{"users":["kept"]}`},
		{"POST", "/definitions", `{"users":[{"name":"kept","tags":""}]}`},
	} {
		w := newWorld(t)
		protect := meanwhile(func() { w.user("kept", "protected") })
		r := httptest.NewRequest(c.method, "/api"+c.path, io.MultiReader(protect, strings.NewReader(c.body)))
		r.Header.Set("Content-Type", "application/json")
		r.SetBasicAuth("guest", "guest")
		w.ServeHTTP(httptest.NewRecorder(), r)
		if u := w.Editor.Catalog().User("kept"); u == nil || !u.HasTag("protected") {
			t.Errorf("%s %s has changed the user", c.method, c.path)
		}
	}
}

func TestARefusedUserChangesNothing(t *testing.T) {
	w := newWorld(t)
	w.user("old", "management")
	before := w.do(200, "GET", "/definitions", "").body
	for _, limits := range []string{`{"max-channels":1,"max_connections":1}`, `{"max-channels":1,"max-connections":"x"}`, `7`} {
		for _, name := range []string{"old", "new"} {
			user := `{"name":"` + name + `","password":"p","tags":"administrator","limits":` + limits + `}`
			w.do(400, "PUT", "/users/"+name, user)
			w.do(400, "POST", "/definitions", `{"users":[`+user+`]}`)
			if after := w.do(200, "GET", "/definitions", "").body; after != before {
				t.Fatalf("after %s the definitions are %s", user, after)
			}
		}
	}
}

func TestTagsInAListAreTrimmed(t *testing.T) {
	w := newWorld(t)
	w.do(201, "PUT", "/users/u", `{"password":"u","tags":["x"," management "]}`)
	if r := w.as("u", "GET", "/whoami", ""); r.status != 200 {
		t.Errorf("%d %s", r.status, r.body)
	}
}

// TestAChangeOfOnePartUndoesNoOther: both requests were made from the same, older picture of the user.
func TestAChangeOfOnePartUndoesNoOther(t *testing.T) {
	requests := map[string]string{"tags": `{"password":"old","tags":"management"}`, "password": `{"password":"u","tags":"administrator"}`}
	for _, order := range [][]string{{"tags", "password"}, {"password", "tags"}} {
		w := newWorld(t)
		w.do(404, "PUT", "/users/u?only="+order[0], requests[order[0]])
		w.do(201, "PUT", "/users/u", `{"password":"old","tags":"administrator"}`)
		w.do(400, "PUT", "/users/u?only=name", requests["tags"])
		for _, part := range order {
			w.do(204, "PUT", "/users/u?only="+part, requests[part])
		}
		if r := w.as("u", "GET", "/whoami", ""); !strings.Contains(r.body, `"tags":["management"]`) {
			t.Errorf("%v: %d %s", order, r.status, r.body)
		}
	}
}

func TestUsersWithoutPermissionsInAnyVHostAreListed(t *testing.T) {
	w := newWorld(t)
	w.do(201, "PUT", "/vhosts/other", "{}")
	w.user("idle")
	w.user("tenant")
	w.permit("tenant", "other")
	if got := w.do(200, "GET", "/users/without-permissions?columns=name", "").body; got != `[{"name":"idle"}]` {
		t.Error(got)
	}
}

func TestTheVHostsOfOthersCostAUserNoAllocations(t *testing.T) {
	const others = 300
	w := newWorld(t)
	w.user("tenant", "management")
	w.permit("tenant", "/")
	list := func() { w.as("tenant", "GET", "/vhosts", "") }
	few := testing.AllocsPerRun(5, list)
	for i := range others {
		w.do(201, "PUT", fmt.Sprint("/vhosts/", i), "{}")
	}
	if many := testing.AllocsPerRun(5, list); many > few+others {
		t.Errorf("%v allocations among %d vhosts, %v without them", many, others, few)
	}
}
