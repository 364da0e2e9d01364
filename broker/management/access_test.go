package management

import (
	"encoding/json"
	"fmt"
	"net/http/httptest"
	"net/url"
	"slices"
	"strings"
	"testing"

	"github.com/warrenmq/warren/broker/management/api"
	"github.com/warrenmq/warren/broker/stats"
	"github.com/warrenmq/warren/protocol"
)

// tags are the users of the tests, by the tag they have; "none" has none.
var tags = []string{"none", api.TagManagement, api.TagPolicymaker, api.TagMonitoring, api.TagAdministrator}

// lets is who a need lets in, said another way than the code says it.
func lets(n api.Need, tag string, entered, self bool) bool {
	if n == api.Nobody {
		return true
	}
	admin, mon, pol := tag == api.TagAdministrator, tag == api.TagMonitoring || tag == api.TagAdministrator, tag == api.TagPolicymaker || tag == api.TagAdministrator
	switch {
	case tag == "" || tag == "none":
		return false
	case n == api.AnyUser:
		return true
	case n == api.VHostUser, n == api.VHostUserIfAny:
		return admin || entered
	case n == api.VHostMonitor:
		return mon || entered
	case n == api.Monitor:
		return mon
	case n == api.Policymaker:
		return pol && (admin || entered)
	case n == api.Administrator:
		return admin
	case n == api.OwnUser:
		return mon || self
	}
	return admin || self
}

// crowd is a world with a user of each tag, who may use the vhost mine, and not theirs.
func crowd(t *testing.T) *world {
	w := newWorld(t)
	for _, vhost := range []string{"mine", "theirs"} {
		w.do(201, "PUT", "/vhosts/"+vhost, "")
	}
	for _, tag := range tags {
		if tag == "none" {
			w.user(tag)
		} else {
			w.user(tag, tag)
		}
		w.permit(tag, "mine")
	}
	return w
}

// TestEveryRouteWithEveryTag asks every route as every kind of user, about a vhost of its own and one of others, and about
// itself and others. Who is let in is said above; what then happens must be no failure of the server. It is of the class "Authorisation
// missing on a path".
func TestEveryRouteWithEveryTag(t *testing.T) {
	w := crowd(t)
	asked := 0
	for i := range w.router.Routes {
		r := &w.router.Routes[i]
		for _, tag := range append([]string{""}, tags...) {
			for _, vhost := range []string{"mine", "theirs"} {
				for _, self := range []bool{true, false} {
					user := "guest"
					if self && tag != "" {
						user = tag
					}
					path := strings.NewReplacer("{vhost}", vhost, "{user}", user, "{node}", w.Node).Replace(r.Path)
					if !self && !strings.Contains(r.Path, "{user}") || vhost == "theirs" && !strings.Contains(r.Path, "{vhost}") {
						continue
					}
					asked++
					got := w.as(tag, r.Method, path, "")
					judge(t, r, tag, path, got, lets(r.Need, tag, vhost == "mine" || !strings.Contains(r.Path, "{vhost}"), user == tag))
					if r.Method != "GET" && got.status < 300 {
						w = crowd(t)
					}
				}
			}
		}
	}
	if asked < 1000 {
		t.Errorf("only %d questions", asked)
	}
}

// judge compares an answer with whether the user should have been let in.
func judge(t *testing.T, r *api.Route, tag, path string, got reply, let bool) {
	t.Helper()
	what := fmt.Sprintf("%s %s as %q: %d %s", r.Method, path, tag, got.status, got.body)
	var body struct{ Error, Reason any }
	_ = json.Unmarshal([]byte(got.body), &body) // an empty body has neither
	hidden := got.status == 404 && body.Error == "not_found" && body.Reason == "Not Found"
	refused := got.status == 401 && body.Reason != "Access refused." && body.Reason != "Not_Authorized"
	switch {
	case got.status >= 500 && got.status != 503:
		t.Errorf("%s: a failure", what)
	case r.Path == "/login": // it answers who may come in itself
	case let && (hidden || refused):
		t.Errorf("%s: refused", what)
	case !let && !hidden && !refused:
		t.Errorf("%s: let in", what)
	case tag == "" && !let && got.header.Get("Www-Authenticate") == "":
		t.Errorf("%s: does not say how to log in", what)
	}
}

func TestLogin(t *testing.T) {
	w := crowd(t)
	for _, c := range []struct {
		user   string
		status int
		says   string
	}{
		{"", 401, ""},
		{"nobody", 401, `{"error":"not_authorized","reason":"Not_Authorized"}`},
		{"none", 401, `{"error":"not_authorised","reason":"Not management user"}`},
		{api.TagManagement, 200, `{"is_internal_user":true,"name":"management","tags":["management"]}`},
	} {
		if r := w.as(c.user, "GET", "/whoami", ""); r.status != c.status || r.body != c.says {
			t.Errorf("%q: %d %s", c.user, r.status, r.body)
		}
	}
}

// shownToMonitors are the lists that show who monitors all vhosts: that there are some, what they may cost, and who is connected.
// In RabbitMQ it is these, too. Everything else is about one's own vhosts.
var shownToMonitors = []string{
	"/vhosts", "/vhost-limits", "/consumers", "/connections", "/channels", "/connections/username/{user}", "/connections/{name}/channels",
}

// TestWhatIsInOtherVHostsIsNotShown asks every route that names no vhost as every kind of user: there is one of each thing in a vhost
// that only guest may use.
func TestWhatIsInOtherVHostsIsNotShown(t *testing.T) {
	w := crowd(t)
	w.permit("guest", "theirs")
	for _, vhost := range []string{"mine", "theirs"} {
		w.do(201, "PUT", "/queues/"+vhost+"/q", `{"durable":true}`)
		w.do(201, "PUT", "/exchanges/"+vhost+"/x", `{"type":"fanout"}`)
		w.do(201, "POST", "/bindings/"+vhost+"/e/x/q/q", `{}`)
		w.do(201, "PUT", "/policies/"+vhost+"/p", `{"pattern":"","definition":{"max-length":1}}`)
		w.do(201, "PUT", "/operator-policies/"+vhost+"/p", `{"pattern":"","definition":{"max-length":1}}`)
		w.do(204, "PUT", "/vhost-limits/"+vhost+"/max-queues", `{"value":100}`)
		c := w.client("guest", vhost)
		if _, err := c.Call(1, &protocol.BasicConsume{Queue: "q"}); err != nil {
			t.Fatal(err)
		}
	}
	shown := map[string]int{}
	for i := range w.router.Routes {
		r := &w.router.Routes[i]
		if r.Method != "GET" || strings.Contains(r.Path, "{vhost}") {
			continue
		}
		for _, tag := range tags[1:] {
			for _, user := range []string{tag, "guest"} {
				path := strings.NewReplacer("{user}", user, "{node}", w.Node).Replace(r.Path)
				got := w.as(tag, "GET", path, "")
				if strings.Contains(got.body, "theirs") {
					shown[tag]++
					if tag != api.TagAdministrator && (tag != api.TagMonitoring || !slices.Contains(shownToMonitors, r.Path)) {
						t.Errorf("%s shows who has the tag %s what is in a vhost of others: %s", path, tag, got.body)
					}
				}
				if strings.Contains(got.body, `"user":"guest"`) && (tag == api.TagManagement || tag == api.TagPolicymaker) {
					t.Errorf("%s shows who has the tag %s a connection of others: %s", path, tag, got.body)
				}
			}
		}
	}
	if shown[api.TagAdministrator] < 10 || shown[api.TagMonitoring] < 5 {
		t.Errorf("what there is to see is not seen: %v", shown)
	}
	for _, path := range []string{"/queues", "/exchanges", "/bindings", "/policies", "/operator-policies", "/vhost-limits"} {
		if r := w.as(api.TagManagement, "GET", path, ""); r.status != 200 || !strings.Contains(r.body, "mine") {
			t.Errorf("%s hides one's own: %d %s", path, r.status, r.body)
		}
	}
}

// TestTheOverviewAddsUpWhatOneMaySee: who monitors all vhosts, others their own, and of connections their own.
func TestTheOverviewAddsUpWhatOneMaySee(t *testing.T) {
	w := crowd(t)
	w.permit("guest", "theirs")
	w.client(api.TagManagement, "mine")
	w.Registry.Board.VHost("mine") // so that the first sample has it
	w.history.Sample(t.Context())
	for vhost, messages := range map[string]int{"mine": 2, "theirs": 3} {
		w.do(201, "PUT", "/queues/"+vhost+"/q", `{"durable":true}`)
		c := w.client("guest", vhost)
		for range messages {
			if routed, err := c.Publish("", "q", protocol.Properties{0, 0}, []byte("x")); err != nil || !routed {
				t.Fatal(routed, err)
			}
		}
	}
	w.eventually("they are counted", func() bool { return at(w.get("/overview"), "message_stats", "publish") == 5.0 })
	w.now.Add(stats.Interval.Milliseconds())
	w.history.Sample(t.Context())
	for tag, want := range map[string][3]float64{
		api.TagManagement: {2, 1, 1}, api.TagPolicymaker: {2, 1, 0}, api.TagMonitoring: {5, 2, 3}, api.TagAdministrator: {5, 2, 3},
	} {
		var o any
		w.must(json.Unmarshal([]byte(w.as(tag, "GET", "/overview", "").body), &o))
		if got := [3]any{at(o, "queue_totals", "messages"), at(o, "object_totals", "queues"), at(o, "object_totals", "connections")}; got != [3]any{want[0], want[1], want[2]} {
			t.Errorf("%s: %v messages, queues and connections, want %v", tag, got, want)
		}
		if rate := at(o, "message_stats", "publish_details", "rate"); rate != want[0]/stats.Interval.Seconds() {
			t.Errorf("%s: %v messages a second after %v in one interval", tag, rate, want[0])
		}
	}
}

// TestConnectionsOfOthersAreNotShown to who does not monitor.
func TestConnectionsOfOthersAreNotShown(t *testing.T) {
	w := crowd(t)
	w.permit("guest", "theirs")
	w.client("guest", "theirs")
	w.client(api.TagManagement, "mine")
	for _, path := range []string{"/connections", "/channels"} {
		var own, all []map[string]any
		w.must(json.Unmarshal([]byte(w.as(api.TagManagement, "GET", path, "").body), &own))
		w.must(json.Unmarshal([]byte(w.as(api.TagMonitoring, "GET", path, "").body), &all))
		if len(own) != 1 || own[0]["user"] != api.TagManagement || len(all) != 2 {
			t.Errorf("%s: %d own, %d in all", path, len(own), len(all))
		}
	}
}

// TestMessagesOverHTTPNeedNoMechanism: what clients may log in with over AMQP says nothing about this API.
func TestMessagesOverHTTPNeedNoMechanism(t *testing.T) {
	w := newWorld(t)
	w.Authority.Allowed = []string{"ANONYMOUS"}
	r := w.do(200, "POST", "/exchanges/%2F/amq.default/publish", `{"routing_key":"nowhere","properties":{},"payload":"x","payload_encoding":"string"}`)
	if r.body != `{"routed":false}` {
		t.Error(r.body)
	}
}

// TestAnEmptyNameIsNoConnection: as a condition it would let all of them through, and whoever has one would see the first.
func TestAnEmptyNameIsNoConnection(t *testing.T) {
	w := newWorld(t)
	w.user("tenant", "management")
	w.permit("tenant", "/")
	w.client("guest", "/")
	w.client("tenant", "/")
	for _, asked := range [][3]string{
		{"tenant", "GET", "/connections//"}, {"tenant", "GET", "/connections//channels"}, {"tenant", "GET", "/channels/%20(1)"}, {"guest", "DELETE", "/connections//"},
	} {
		if r := w.as(asked[0], asked[1], asked[2], ""); r.status != 404 {
			t.Errorf("%s: %d %.200s", asked, r.status, r.body)
		}
	}
}

// TestAHeaderChoosesTheVHostOfConnections, as of other lists, unless the path does.
func TestAHeaderChoosesTheVHostOfConnections(t *testing.T) {
	w := crowd(t)
	w.permit("guest", "theirs")
	w.client("guest", "theirs")
	w.client("guest", "/")
	for path, want := range map[string]string{
		"/connections": "theirs", "/channels": "theirs", "/connections/username/guest": "theirs", "/vhosts/%2F/connections": "/",
	} {
		r, out := w.httpRequest(path+"?columns=vhost"), httptest.NewRecorder()
		r.SetBasicAuth("guest", "guest")
		r.Header.Set("X-Vhost", "theirs")
		if w.ServeHTTP(out, r); out.Body.String() != `[{"vhost":"`+want+`"}]` {
			t.Errorf("%s: %s", path, out.Body)
		}
	}
}

// TestAConnectionIsShownAndClosedForItsOwner. Who monitors may see it too, but not close it.
func TestAConnectionIsShownAndClosedForItsOwner(t *testing.T) {
	w := crowd(t)
	w.client(api.TagPolicymaker, "mine")
	name := url.PathEscape(at(w.get("/connections"), 0, "name").(string))
	for _, path := range []string{"/connections/" + name, "/connections/" + name + "/channels", "/channels/" + name + "%20(1)"} {
		for tag, status := range map[string]int{api.TagManagement: 401, api.TagMonitoring: 200, api.TagPolicymaker: 200} {
			if r := w.as(tag, "GET", path, ""); r.status != status {
				t.Errorf("%s for %s: %d", path, tag, r.status)
			}
		}
	}
	for _, tag := range []string{api.TagManagement, api.TagMonitoring, api.TagPolicymaker} {
		if r := w.as(tag, "DELETE", "/connections/"+name, ""); (r.status == 204) != (tag == api.TagPolicymaker) {
			t.Errorf("%s closes it: %d", tag, r.status)
		}
	}
}

// TestAHeaderOpensNoVHostOfOthers, and the overview shows a tenant nothing of the node.
func TestAHeaderOpensNoVHostOfOthers(t *testing.T) {
	w := crowd(t)
	for vhost, status := range map[string]int{"mine": 200, "theirs": 404} {
		r, out := w.httpRequest("/exchanges"), httptest.NewRecorder()
		r.SetBasicAuth(api.TagManagement, api.TagManagement)
		r.Header.Set("X-Vhost", vhost)
		if w.ServeHTTP(out, r); out.Code != status {
			t.Errorf("%s: %d", vhost, out.Code)
		}
	}
	if body := w.as(api.TagManagement, "GET", "/overview", "").body; strings.Contains(body, "listeners") {
		t.Error(body)
	}
}

// TestOnlyMakingAVHostGivesPermissionsInIt, not changing it.
func TestOnlyMakingAVHostGivesPermissionsInIt(t *testing.T) {
	w := crowd(t)
	w.do(200, "GET", "/aliveness-test/theirs", "")
	w.do(204, "DELETE", "/permissions/theirs/guest", "")
	w.do(204, "PUT", "/vhosts/theirs", `{"description":"changed"}`)
	w.do(401, "GET", "/aliveness-test/theirs", "")
}

// TestTheFormTakesNoPasswordWithoutBasicAuthentication, or it would still tell which are right.
func TestTheFormTakesNoPasswordWithoutBasicAuthentication(t *testing.T) {
	w := newWorld(t)
	w.do(200, "POST", "/login", "username=guest&password=guest")
	w.Authority.WithoutBasic = true
	w.do(401, "POST", "/login", "username=guest&password=guest")
}
