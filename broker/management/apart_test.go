package management

import (
	"strings"
	"sync"
	"sync/atomic"
	"testing"
)

// TestWhatRabbitMQDoesNotKnowStandsApart in definitions: it refuses the rest otherwise. Warren takes all of it back.
func TestWhatRabbitMQDoesNotKnowStandsApart(t *testing.T) {
	w := newWorld(t)
	w.do(204, "PUT", "/user-limits/guest/max-publish-rate", `{"value":100}`)
	w.do(204, "PUT", "/user-limits/guest/max-channels", `{"value":50}`)
	w.do(204, "PUT", "/vhost-limits/%2F/max-declare-rate", `{"value":10}`)
	w.do(204, "PUT", "/vhost-limits/%2F/max-queues", `{"value":20}`)
	w.do(201, "PUT", "/policies/%2F/mixed", `{"pattern":"^a","definition":{"max-length":5,"max-publish-rate":7}}`)
	w.do(201, "PUT", "/operator-policies/%2F/own", `{"pattern":"^b","definition":{"max-deliver-rate":8}}`)
	file := w.do(200, "GET", "/definitions", "").body
	all := w.get("/definitions").(map[string]any)
	for _, list := range []string{"users", "vhosts", "parameters", "policies"} {
		for i := range all[list].([]any) {
			o := at(all, list, i).(map[string]any)
			for _, key := range []string{"limits", "value", "definition"} {
				settings, _ := o[key].(map[string]any)
				for name := range settings {
					if strings.HasSuffix(name, "-rate") {
						t.Errorf("%s has %s", list, name)
					}
				}
			}
		}
	}
	for _, other := range []string{file, w.do(200, "GET", "/definitions/%2F", "").body} {
		path := "/definitions"
		if other != file {
			path += "/%2F"
		}
		w.do(204, "DELETE", "/user-limits/guest/max-publish-rate", "")
		w.do(204, "DELETE", "/vhost-limits/%2F/max-declare-rate", "")
		w.do(204, "DELETE", "/policies/%2F/mixed", "")
		w.do(204, "DELETE", "/operator-policies/%2F/own", "")
		w.do(204, "POST", path, other)
		if p := w.get("/policies/%2F/mixed"); at(p, "definition", "max-length") != 5.0 || at(p, "definition", "max-publish-rate") != 7.0 {
			t.Errorf("%s: %v", path, p)
		}
		if p := w.get("/operator-policies/%2F/own"); at(p, "definition", "max-deliver-rate") != 8.0 {
			t.Errorf("%s: %v", path, p)
		}
		if limits := at(w.get("/vhost-limits/%2F"), 0, "value"); at(limits, "max-declare-rate") != 10.0 || at(limits, "max-queues") != 20.0 {
			t.Errorf("%s: %v", path, limits)
		}
		if limits := at(w.get("/user-limits/guest"), 0, "value"); at(limits, "max-channels") != 50.0 || other == file && at(limits, "max-publish-rate") != 100.0 {
			t.Errorf("%s: %v", path, limits)
		}
	}
	if r := w.do(400, "PUT", "/user-limits/guest/max-publish-rate", `{"value":0}`); !strings.Contains(r.body, "at least 1") {
		t.Error(r.body)
	}
}

// TestAnImportIntoAVHostLeavesUsersAlone, also their limits that only Warren knows: a user is in no vhost, and need not be there.
func TestAnImportIntoAVHostLeavesUsersAlone(t *testing.T) {
	w := newWorld(t)
	for _, user := range []string{"guest", "absent"} {
		w.do(204, "POST", "/definitions/%2F", `{"warren_user_limits":[{"user":"`+user+`","limits":{"max-publish-rate":1}}]}`)
		if limits := w.get("/user-limits").([]any); len(limits) > 0 {
			t.Errorf("%s: %v", user, limits)
		}
	}
}

// TestRequestsWaitForTheirTurn: of a user, or about a vhost; who would wait too long is told to come again.
func TestRequestsWaitForTheirTurn(t *testing.T) {
	w := newWorld(t)
	w.user("busy", "monitoring")
	w.do(204, "PUT", "/user-limits/busy/max-request-rate", `{"value":1}`)
	var refused atomic.Int64
	var all sync.WaitGroup
	for range 20 {
		all.Go(func() {
			switch r := w.as("busy", "GET", "/whoami", ""); r.status {
			case 200:
			case 429:
				if refused.Add(1); r.header.Get("Retry-After") != "1" || !strings.Contains(r.body, "max-request-rate of user 'busy' (1 a second) is reached") {
					t.Error(r)
				}
			default:
				t.Error(r)
			}
		})
	}
	w.do(200, "GET", "/whoami", "") // somebody else
	all.Wait()
	if n := refused.Load(); n == 0 || n == 20 {
		t.Errorf("%d of 20 are refused", n)
	}
	if r := w.do(200, "GET", "/warren/doctor", ""); !strings.Contains(r.body, "some are refused with 429") {
		t.Errorf("the doctor says %s", r.body)
	}
}

// TestNothingIsPublishedBeyondAQuota: who asks over HTTP hears so at once.
func TestNothingIsPublishedBeyondAQuota(t *testing.T) {
	w := newWorld(t)
	w.do(204, "PUT", "/vhost-limits/%2F/max-stored-messages", `{"value":5}`)
	publish := func(status int) {
		t.Helper()
		w.do(status, "POST", "/exchanges/%2F/amq.default/publish", `{"routing_key":"nowhere","properties":{},"payload":"x","payload_encoding":"string"}`)
	}
	publish(200)
	w.Registry.Rates.Store(map[string]int64{"max-stored-messages of vhost '/'": 5})
	publish(400)
	w.Registry.Rates.Store(map[string]int64{"max-stored-messages of vhost '/'": 4})
	publish(200)
}

// TestWhatIsAcceptedIsTightenedHereToo: for messages that the API publishes, and for queues of definitions.
func TestWhatIsAcceptedIsTightenedHereToo(t *testing.T) {
	w := newWorld(t)
	w.do(204, "PUT", "/user-limits/guest/max-message-size", `{"value":3}`)
	publish := `{"routing_key":"nowhere","properties":{},"payload":"four","payload_encoding":"string"}`
	if r := w.do(400, "POST", "/exchanges/%2F/amq.default/publish", publish); !strings.Contains(r.body, "message size 4 is larger than max-message-size (3) of user 'guest'") {
		t.Error(r.body)
	}
	w.do(200, "POST", "/exchanges/%2F/amq.default/publish", strings.Replace(publish, "four", "two", 1))
	w.do(201, "PUT", "/operator-policies/%2F/names", `{"pattern":"","definition":{"name-pattern":"^[a-z]+$"}}`)
	queues := `{"queues":[{"name":"Q1","vhost":"/","durable":true,"auto_delete":false,"arguments":{}}]}`
	if r := w.do(400, "POST", "/definitions", queues); !strings.Contains(r.body, "name-pattern of policy 'names'") {
		t.Error(r.body)
	}
	w.do(400, "POST", "/definitions", `{"policies":[{"vhost":"/","name":"names","pattern":"","definition":{"max-length":1}}],`+queues[1:])
	w.do(204, "DELETE", "/operator-policies/%2F/names", "")
	own := `{"policies":[{"vhost":"/","name":"names","pattern":"","definition":{"name-pattern":"^[a-z]+$"}}],
		"exchanges":[{"name":"X1","vhost":"/","type":"direct"}],` + queues[1:]
	for range 2 { // a file's own pattern spares them, also when it is in force already
		w.do(204, "POST", "/definitions", own)
		w.do(204, "DELETE", "/queues/%2F/Q1", "")
		w.do(204, "DELETE", "/exchanges/%2F/X1", "")
	}
}
