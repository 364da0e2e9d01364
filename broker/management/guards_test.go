package management

import (
	"context"
	"io"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/warrenmq/warren/broker/auth"
	"github.com/warrenmq/warren/broker/jsonline"
	"github.com/warrenmq/warren/broker/limits"
	"github.com/warrenmq/warren/broker/topology"
	"github.com/warrenmq/warren/protocol"
)

// tenants is a back end like a directory with a query for vhosts and none for resources: it lets its user into the vhost mine, and refuses
// nothing else. As with tokens, the secret says who somebody is.
type tenants struct{}

func (tenants) Name() string { return "tenants" }

func (tenants) Login(_ context.Context, c *auth.Credentials) (*auth.Account, error) {
	if c.Password != "tenant" {
		return nil, auth.ErrRefused
	}
	return &auth.Account{Name: "tenant", Tags: []string{"management"}, Check: func(_ context.Context, q auth.Question) error {
		if q.Resource == "" && q.VHost != "mine" {
			return auth.ErrRefused
		}
		return nil
	}}, nil
}

// withTenants is a crowd with that back end, and a queue q in both vhosts. It gives what was imported.
func withTenants(t *testing.T) (*world, *[]jsonline.Message) {
	w, imported := crowd(t), new([]jsonline.Message)
	w.Authority.Chain = []auth.Step{{Who: auth.Internal}, {Who: tenants{}}}
	w.Deposit = func(_ context.Context, list []jsonline.Message) ([]int, error) {
		*imported = append(*imported, list...)
		return nil, nil
	}
	w.do(201, "PUT", "/queues/mine/q", `{"durable":true}`)
	w.do(201, "PUT", "/queues/theirs/q", `{"durable":true}`)
	return w, imported
}

func line(vhost, queue string) string {
	var text strings.Builder
	_ = jsonline.NewWriter(&text).Write(&jsonline.Message{VHost: vhost, Queue: queue, Props: []byte{0, 0}})
	return text.String()
}

func TestNoRouteLeadsIntoAVHostThatABackEndRefuses(t *testing.T) {
	w, imported := withTenants(t)
	got := w.as("tenant", "POST", "/messages/import", line("theirs", "q")+line("mine", "q"))
	if len(*imported) != 1 || (*imported)[0].VHost != "mine" {
		t.Errorf("%d messages are imported: %s", len(*imported), got.body)
	}
	for _, to := range []string{`"queue":"q"`, `"exchange":"amq.direct"`, `"queue":"none"`, `"exchange":"none"`} {
		for _, user := range []string{"tenant", "management"} {
			if got := w.as(user, "POST", "/queues/mine/q/moves", `{"to":{"vhost":"theirs",`+to+`}}`); got.status != 401 {
				t.Errorf("%s moves to %s: %d %s", user, to, got.status, got.body)
			}
		}
	}
	w.do(201, "POST", "/queues/theirs/q/moves", `{"to":"nowhere"}`)
	job, _ := at(w.get("/jobs"), 0, "id").(string)
	if got := w.as("tenant", "GET", "/jobs", ""); strings.Contains(got.body, `"vhost":"theirs"`) {
		t.Errorf("jobs: %s", got.body)
	}
	if got := w.as("tenant", "DELETE", "/jobs/"+job, ""); got.status != 401 {
		t.Errorf("cancelling: %d %s", got.status, got.body)
	}
}

func TestAnImportGoesWhereItsPathSays(t *testing.T) {
	w, imported := withTenants(t)
	w.do(404, "POST", "/queues/mine//messages/import", line("theirs", "q"))
	w.do(400, "POST", "/queues/mine/q/messages/import?to=origin", line("theirs", "q"))
	if len(*imported) > 0 {
		t.Errorf("imported: %v", *imported)
	}
}

func TestNoJobTakesFromAnExclusiveQueue(t *testing.T) {
	w := newWorld(t)
	_, err := w.client("guest", "/").Call(1, &protocol.QueueDeclare{Queue: "own", Exclusive: true})
	w.must(err)
	purge := w.as("guest", "DELETE", "/queues/%2F/own/contents", "")
	if got := w.as("guest", "POST", "/queues/%2F/own/moves", `{"to":"nowhere"}`); got.status != purge.status || !strings.Contains(got.body, "exclusive") {
		t.Errorf("%d %s; a purge gets %d %s", got.status, got.body, purge.status, purge.body)
	}
}

func TestAnImportKeepsToLimits(t *testing.T) {
	w, imported := withTenants(t)
	large := jsonline.Message{VHost: "mine", Queue: "q", Props: []byte{0, 0}, Body: []byte("12345")}
	var text strings.Builder
	w.must(jsonline.NewWriter(&text).Write(&large))
	for _, c := range []struct{ path, body, limit string }{
		{"/vhost-limits/mine/max-message-size", `{"value":4}`, "max-message-size"},
		{"/user-limits/management/max-message-size", `{"value":4}`, "max-message-size"},
		{"/policies/mine/small", `{"pattern":"q","definition":{"max-message-size":4}}`, "max-message-size"},
		{"/vhost-limits/mine/max-stored-messages", `{"value":3}`, "max-stored-messages"},
	} {
		if got := w.as("guest", "PUT", c.path, c.body); got.status >= 300 {
			t.Fatalf("%s: %d %s", c.path, got.status, got.body)
		}
		w.Registry.Rates.Store(map[string]int64{limits.Key{What: topology.StoredMessages, Of: limits.OfVHost, Name: "mine"}.String(): 3})
		if got := w.as("management", "POST", "/messages/import", text.String()); len(*imported) > 0 || !strings.Contains(got.body, c.limit) {
			t.Errorf("%s: %s", c.path, got.body)
		}
		w.do(204, "DELETE", c.path, "")
	}
	if got := w.as("management", "POST", "/messages/import", text.String()); len(*imported) != 1 {
		t.Errorf("without limits: %s", got.body)
	}
}

func TestOnlyTheOperatorLooksIntoAnExclusiveQueue(t *testing.T) {
	w := newWorld(t)
	_, err := w.client("guest", "/").Call(1, &protocol.QueueDeclare{Queue: "own", Exclusive: true})
	w.must(err)
	for _, path := range []string{"/queues/%2F/own/messages", "/queues/%2F/own/messages/export", "/queues/%2F/own/deaths"} {
		if got := w.as("guest", "GET", path, ""); got.status != 400 || !strings.Contains(got.body, "exclusive") {
			t.Errorf("%s: %d %s", path, got.status, got.body)
		}
		r, out := w.httpRequest(path), httptest.NewRecorder()
		r.SetBasicAuth(w.Authority.Operator())
		if w.ServeHTTP(out, r); out.Code != 200 {
			t.Errorf("%s for the operator: %d %s", path, out.Code, out.Body)
		}
	}
}

// TestAHeldMessageIsImportedOnlyWhereItCouldBePublished, whatever a queue of the same name allows.
func TestAHeldMessageIsImportedOnlyWhereItCouldBePublished(t *testing.T) {
	w, imported := withTenants(t)
	w.do(201, "PUT", "/exchanges/mine/q", `{"type":"x-delayed-message","internal":true,"arguments":{"x-delayed-type":"direct"}}`)
	w.do(201, "PUT", "/exchanges/mine/open", `{"type":"x-delayed-message","arguments":{"x-delayed-type":"direct"}}`)
	held := func(exchange string) string {
		return strings.Replace(line("mine", exchange), "{", `{"held_by_exchange":true,`, 1)
	}
	got := w.as("management", "POST", "/messages/import", line("mine", "q")+held("q")+held("amq.direct")+held("open"))
	if len(*imported) != 2 || !strings.Contains(got.body, "internal exchange 'q'") || !strings.Contains(got.body, "holds no messages") {
		t.Errorf("%d messages are imported: %s", len(*imported), got.body)
	}
}

// meanwhile is a part of a body that has no bytes: it is called when what is before it has been read.
type meanwhile func()

func (m meanwhile) Read([]byte) (int, error) {
	m()
	return 0, io.EOF
}

func TestAnImportEndsWithItsUsersPermission(t *testing.T) {
	w, imported := withTenants(t)
	revoke := meanwhile(func() { w.do(204, "DELETE", "/users/management", "") })
	r := httptest.NewRequest("POST", "/api/messages/import", io.MultiReader(strings.NewReader(line("mine", "q")), revoke, strings.NewReader(line("mine", "q"))))
	r.SetBasicAuth("management", "management")
	out := httptest.NewRecorder()
	if w.ServeHTTP(out, r); len(*imported) != 1 {
		t.Errorf("%d messages are imported: %s", len(*imported), out.Body)
	}
}

func TestAHeldMessageIsImportedWithinTheLimitsOfItsQueues(t *testing.T) {
	w, imported := withTenants(t)
	w.do(201, "PUT", "/exchanges/mine/later", `{"type":"x-delayed-message","arguments":{"x-delayed-type":"fanout"}}`)
	w.do(201, "POST", "/bindings/mine/e/later/q/q", "{}")
	w.do(201, "PUT", "/policies/mine/small", `{"pattern":"^q$","definition":{"max-message-size":4}}`)
	var text strings.Builder
	for _, body := range []string{"1234", "12345"} {
		m := jsonline.Message{VHost: "mine", Queue: "later", Held: true, Props: []byte{0, 0}, Body: []byte(body)}
		w.must(jsonline.NewWriter(&text).Write(&m))
	}
	if got := w.as("management", "POST", "/messages/import", text.String()); len(*imported) != 1 || !strings.Contains(got.body, "max-message-size") {
		t.Errorf("%d messages are imported: %s", len(*imported), got.body)
	}
}

func TestALimitOfNoConnectionsLeavesMessagesToAdministrators(t *testing.T) {
	w, imported := withTenants(t)
	w.permit("management", "theirs")
	asked := []struct{ method, path, body string }{
		{"GET", "/queues/mine/q/messages", ""},
		{"GET", "/queues/mine/q/messages/export", ""},
		{"GET", "/queues/mine/q/deaths", ""},
		{"POST", "/queues/mine/q/moves", `{"to":{"vhost":"theirs","queue":"q"}}`},
		{"POST", "/queues/theirs/q/moves", `{"to":{"vhost":"mine","queue":"q"}}`},
		{"POST", "/messages/import", line("mine", "q")},
	}
	for _, limit := range []string{"/vhost-limits/mine/max-connections", "/user-limits/management/max-connections"} {
		w.do(204, "PUT", limit, `{"value":0}`)
		for _, r := range asked {
			if got := w.as("management", r.method, r.path, r.body); !strings.Contains(got.body, "max-connections is 0") || len(*imported) > 0 {
				t.Errorf("%s: %s: %d %s", limit, r.path, got.status, got.body)
			}
		}
		w.do(200, "GET", "/queues/mine/q/messages/export", "")
		w.do(204, "DELETE", limit, "")
	}
}

func TestOnlyItsUserOrAnAdministratorResumesAJob(t *testing.T) {
	w, _ := withTenants(t)
	w.as("policymaker", "POST", "/queues/mine/q/moves", `{"to":"nowhere"}`)
	job, _ := at(w.get("/jobs"), 0, "id").(string)
	for user, status := range map[string]int{"management": 401, "policymaker": 200, "administrator": 200} {
		if got := w.as(user, "PUT", "/jobs/"+job, `{"state":"paused"}`); got.status != 200 {
			t.Errorf("%s pauses: %d %s", user, got.status, got.body)
		}
		if got := w.as(user, "PUT", "/jobs/"+job, `{"state":"running"}`); got.status != status {
			t.Errorf("%s resumes: %d %s", user, got.status, got.body)
		}
	}
}
