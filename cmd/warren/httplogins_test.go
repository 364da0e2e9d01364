package main

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"
)

// judge is a service that is asked over HTTP who may what. It notes every question.
type judge struct {
	*httptest.Server
	mu     sync.Mutex
	asked  []string
	answer func(path string, r *http.Request) string
}

func newJudge(t *testing.T, answer func(path string, r *http.Request) string) *judge {
	t.Helper()
	j := &judge{answer: answer}
	j.Server = httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, err := io.ReadAll(r.Body)
		if err != nil {
			t.Error(err)
		}
		r.Body = io.NopCloser(strings.NewReader(string(body)))
		_ = r.ParseForm()
		j.mu.Lock()
		j.asked = append(j.asked, strings.TrimSpace(r.Method+" "+r.URL.RequestURI()+" "+string(body)))
		answer := j.answer
		j.mu.Unlock()
		_, _ = io.WriteString(w, answer(r.URL.Path, r))
	}))
	_ = j.Listener.Close()
	j.Listener = ownListener(t)
	j.Start()
	t.Cleanup(j.Close)
	return j
}

// count is how many questions hold a text.
func (j *judge) count(text string) (n int) {
	j.mu.Lock()
	defer j.mu.Unlock()
	for _, one := range j.asked {
		if strings.Contains(one, text) {
			n++
		}
	}
	return n
}

// says changes the answers.
func (j *judge) says(answer func(path string, r *http.Request) string) {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.answer = answer
}

func (j *judge) paths() string {
	return fmt.Sprintf("auth_http.user_path = %[1]s/auth/user\nauth_http.vhost_path = %[1]s/auth/vhost\nauth_http.resource_path = %[1]s/auth/resource\nauth_http.topic_path = %[1]s/auth/topic\n", j.URL)
}

// fair lets bob in with his password, into / alone, to queues that begin with bob, and to keys that begin with bob.
func fair(path string, r *http.Request) string {
	f := r.Form
	may := map[string]bool{
		"/auth/user":     f.Get("username") == "bob" && f.Get("password") == "s3cret &=",
		"/auth/vhost":    f.Get("vhost") == "/" && f.Get("ip") == "127.0.0.1",
		"/auth/resource": f.Get("resource") == "exchange" || strings.HasPrefix(f.Get("name"), "bob"),
		"/auth/topic":    strings.HasPrefix(f.Get("routing_key"), "bob"),
	}
	switch {
	case !may[path]:
		return "deny  not today"
	case path == "/auth/user":
		return "Allow management policymaker\n"
	}
	return "allow"
}

// TestAnHTTPServiceSaysWhoMayWhat has RabbitMQ's paths, methods, parameters and answers.
func TestAnHTTPServiceSaysWhoMayWhat(t *testing.T) {
	for _, method := range []string{"get", "post"} {
		j := newJudge(t, fair)
		e := enter(t, "auth_backends.1 = http\nauth_http.http_method = "+method+"\n"+j.paths())
		ch, err := e.mustDial("bob", "s3cret &=", "/").Channel()
		if err != nil {
			t.Fatal(err)
		}
		if _, err := ch.QueueDeclare("bob.q", false, true, false, false, nil); err != nil {
			t.Fatal(err)
		}
		if _, err := ch.QueueDeclare("", false, true, true, false, nil); err == nil || !strings.Contains(err.Error(), "ACCESS_REFUSED") {
			t.Errorf("a queue with a made-up name, which is not bob's: %v", err)
		}
		if ch, err = e.mustDial("bob", "s3cret &=", "/").Channel(); err != nil {
			t.Fatal(err)
		}
		if err := ch.QueueBind("bob.q", "bob.key", "amq.topic", false, nil); err != nil {
			t.Errorf("binding with bob's key: %v", err)
		}
		if err := ch.QueueBind("bob.q", "key", "amq.topic", false, nil); err == nil || !strings.Contains(err.Error(), "read access to topic 'key' in exchange 'amq.topic' in vhost '/' refused for user 'bob'") {
			t.Errorf("binding with another key: %v", err)
		}
		want := "username=bob&vhost=%2F&resource=topic&name=amq.topic&permission=read&tags=management+policymaker&routing_key=bob.key&variable_map.username=bob&variable_map.vhost=%2F"
		if j.count(strings.ToUpper(method)+" /auth/topic") == 0 || j.count(want) == 0 || j.count("username=bob&password=s3cret+%26%3D") == 0 {
			t.Errorf("%s: asked %q", method, j.asked)
		}
		if status, body := e.api("bob", "s3cret &=", "GET", "/whoami", ""); status != 200 || !strings.Contains(body, `"tags":["management","policymaker"]`) {
			t.Errorf("the API says %d %s", status, body)
		}
		if status, _ := e.api("bob", "s3cret &=", "GET", "/nodes", ""); status != 401 {
			t.Errorf("what only who monitors may see: %d", status)
		}
		if _, err := e.dial("bob", "wrong", "/"); err == nil {
			t.Error("a wrong password is right")
		}
		if _, err := e.dial("app", "app", "/"); err == nil {
			t.Error("the broker's own user is in, though nobody asks the broker")
		}
		if strings.Contains(e.log.String(), "s3cret") {
			t.Error("the log shows a password")
		}
	}
}

// TestABackEndThatFailsLetsNobodyIn, says so in the log, and holds up nobody who is connected.
func TestABackEndThatFailsLetsNobodyIn(t *testing.T) {
	j := newJudge(t, fair)
	e := enter(t, "auth_backends.1 = http\nauth_backends.2 = internal\nhandshake_timeout = 2000\nauth_cache.cache_ttl = 50\n"+j.paths())
	ch, err := e.mustDial("bob", "s3cret &=", "/").Channel()
	if err != nil {
		t.Fatal(err)
	}
	if _, err := ch.QueueDeclare("bob.q", false, false, false, false, nil); err != nil {
		t.Fatal(err)
	}
	if err := ch.Confirm(false); err != nil {
		t.Fatal(err)
	}
	publish := func() {
		t.Helper()
		began := time.Now()
		confirm, err := ch.PublishWithDeferredConfirm("", "bob.q", false, false, amqp.Publishing{})
		if err != nil || !confirm.Wait() {
			t.Fatalf("a publisher who is connected is held up: %v", err)
		}
		if took := time.Since(began); took > time.Second {
			t.Errorf("a publisher who is connected waits for %v", took)
		}
	}
	publish()
	ended := make(chan struct{})
	defer close(ended)
	for what, answer := range map[string]func(string, *http.Request) string{
		"neither allow nor deny": func(string, *http.Request) string { return "<html>allow</html>" },
		"gives no answer": func(string, *http.Request) string {
			<-ended
			return "allow administrator"
		},
	} {
		j.says(answer)
		if _, err := e.dial("bob", "s3cret &=", "/"); err == nil {
			t.Errorf("%s: bob is in", what)
		}
		e.logs("could not be checked", what)
		if _, found := e.api("app", "app", "GET", "/warren/doctor", ""); !strings.Contains(found, what) || strings.Contains(found, "password") {
			t.Errorf("%s: the doctor finds %s", what, found)
		}
		e.mustDial("app", "app", "/") // the next link of the chain
		publish()
	}
	j.CloseClientConnections()
	j.Listener.Close()
	if _, err := e.dial("bob", "s3cret &=", "/"); err == nil {
		t.Error("the service is away, and bob is in")
	}
	publish()
	if strings.Contains(e.log.String(), "s3cret") {
		t.Error("the log shows a password")
	}
}

// TestANoOfABackEndReachesWhoIsConnected when what it allowed is older than the setting says.
func TestANoOfABackEndReachesWhoIsConnected(t *testing.T) {
	j := newJudge(t, fair)
	e := enter(t, "auth_backends.1 = http\nauth_cache.cache_ttl = 20\n"+j.paths())
	ch, err := e.mustDial("bob", "s3cret &=", "/").Channel()
	if err != nil {
		t.Fatal(err)
	}
	closed := ch.NotifyClose(make(chan *amqp.Error, 1))
	if err := errors.Join(ch.Publish("amq.direct", "x", false, false, amqp.Publishing{}), ch.Qos(1, 0, false)); err != nil {
		t.Fatal(err)
	}
	j.says(func(path string, r *http.Request) string {
		if path == "/auth/resource" {
			return "deny"
		}
		return fair(path, r)
	})
	eventually(t, "the publisher is refused", func() bool {
		_ = ch.Publish("amq.direct", "x", false, false, amqp.Publishing{})
		select {
		case err := <-closed:
			return err != nil && err.Code == amqp.AccessRefused
		default:
			return false
		}
	})
}

// TestANoOfABackEndReachesWhoWaits for messages and does nothing else: consumers of what may no longer be read are cancelled, the others
// stay, also while the back end talks nonsense, and who may no longer be in the vhost is told so.
func TestANoOfABackEndReachesWhoWaits(t *testing.T) {
	j := newJudge(t, fair)
	e := enter(t, "auth_backends.1 = http\nauth_cache.cache_ttl = 20\n"+j.paths())
	conn := e.mustDial("bob", "s3cret &=", "/")
	ch, err := conn.Channel()
	if err != nil {
		t.Fatal(err)
	}
	cancelled, closed := ch.NotifyCancel(make(chan string, 2)), conn.NotifyClose(make(chan *amqp.Error, 1))
	var stays <-chan amqp.Delivery
	for _, name := range []string{"bob.lost", "bob.kept"} {
		if _, err := ch.QueueDeclare(name, false, true, false, false, nil); err != nil {
			t.Fatal(err)
		}
		if stays, err = ch.Consume(name, name, true, false, false, false, nil); err != nil {
			t.Fatal(err)
		}
	}
	j.says(func(path string, r *http.Request) string {
		if r.Form.Get("name") == "bob.lost" && r.Form.Get("permission") == "read" {
			return "deny"
		}
		return fair(path, r)
	})
	if tag := soon(t, "a consumer is cancelled", cancelled); tag != "bob.lost" {
		t.Errorf("the consumer %s is cancelled", tag)
	}
	j.says(func(string, *http.Request) string { return "<html>deny</html>" })
	asked := j.count("/auth/vhost")
	eventually(t, "the back end is asked again", func() bool { return j.count("/auth/vhost") > asked+2 })
	j.says(fair)
	if err := ch.Publish("", "bob.kept", false, false, amqp.Publishing{}); err != nil {
		t.Fatal(err)
	}
	soon(t, "the other consumer goes on", stays)
	j.says(func(string, *http.Request) string { return "deny" })
	if err := soon(t, "the connection is closed", closed); err == nil || err.Code != amqp.NotAllowed || !strings.Contains(err.Reason, "access to vhost '/' refused for user 'bob'") {
		t.Errorf("who may no longer be in the vhost hears %v", err)
	}
}

// TestANewSecretRechecksPermissions long before they are due: those of consumers, of publishers, and for the vhost. A failure revokes none.
func TestANewSecretRechecksPermissions(t *testing.T) {
	j := newJudge(t, fair)
	e := enter(t, "auth_backends.1 = http\nauth_cache.cache_ttl = 3600000\n"+j.paths())
	conn := e.mustDial("bob", "s3cret &=", "/")
	ch, err := conn.Channel()
	if err != nil {
		t.Fatal(err)
	}
	declared(t, ch, "bob.q", nil)
	publish := func() error {
		return errors.Join(ch.Publish("amq.direct", "x", false, false, amqp.Publishing{}), ch.Qos(1, 0, false))
	}
	cancelled := ch.NotifyCancel(make(chan string, 1))
	if _, err := ch.Consume("bob.q", "c", false, false, false, false, nil); err != nil || publish() != nil {
		t.Fatal("bob cannot work:", err)
	}
	late, asked := make(chan struct{}), j.count("permission=read")
	release := sync.OnceFunc(func() { close(late) })
	defer release()
	j.says(func(_ string, r *http.Request) string {
		if r.Form.Get("permission") == "read" {
			<-late
		}
		return "allow"
	})
	must(t, conn.UpdateSecret("any", ""))
	eventually(t, "an answer from before the revocation is on its way", func() bool { return j.count("permission=read") > asked })
	j.says(func(path string, _ *http.Request) string {
		return map[string]string{"/auth/vhost": "allow", "/auth/resource": "deny"}[path]
	})
	must(t, conn.UpdateSecret("any", ""))
	release()
	soon(t, "the consumer is cancelled", cancelled)
	eventually(t, "the publisher is refused", func() bool { return publish() != nil })
	j.says(func(string, *http.Request) string { return "<html>" })
	if err := conn.UpdateSecret("any", ""); err != nil {
		t.Fatal("while the service fails:", err)
	}
	j.says(func(string, *http.Request) string { return "deny" })
	eventually(t, "the connection is closed", func() bool { return conn.UpdateSecret("any", "") != nil })
}

// TestAnswersAreCached for as long as the setting says, and no longer.
func TestAnswersAreCached(t *testing.T) {
	j := newJudge(t, fair)
	e := enter(t, "auth_backends.1 = cache\nauth_cache.cached_backend = http\nauth_cache.cache_ttl = 600\n"+j.paths())
	began := time.Now()
	for range 5 {
		e.mustDial("bob", "s3cret &=", "/")
	}
	if n := j.count("/auth/user"); n != 1 && time.Since(began) < 600*time.Millisecond {
		t.Errorf("five logins in a row ask %d times", n)
	}
	j.says(func(string, *http.Request) string { return "deny" })
	eventually(t, "the answer is forgotten", func() bool {
		_, err := e.dial("bob", "s3cret &=", "/")
		return err != nil
	})
	if lasted := time.Since(began); lasted < 500*time.Millisecond || lasted > time.Minute {
		t.Errorf("the answer counted for %v", lasted)
	}
	j.says(fair)
	e.mustDial("bob", "s3cret &=", "/") // a no is not remembered
}

// TestAnswersAreForgotten when the operator says so, long before their time: by logins, and by who is connected.
func TestAnswersAreForgotten(t *testing.T) {
	j := newJudge(t, fair)
	e := enter(t, "auth_backends.1 = cache\nauth_cache.cached_backend = http\nauth_cache.cache_ttl = 600000\n"+j.paths())
	ch, err := e.mustDial("bob", "s3cret &=", "/").Channel()
	if err != nil {
		t.Fatal(err)
	}
	if _, err := ch.QueueDeclare("bob.q", false, true, false, false, nil); err != nil {
		t.Fatal(err)
	}
	j.says(func(string, *http.Request) string { return "deny" })
	e.mustDial("bob", "s3cret &=", "/")
	e.broker.ForgetLogins()
	if _, err := e.dial("bob", "s3cret &=", "/"); err == nil {
		t.Error("what the service said once still lets bob in")
	}
	eventually(t, "who is connected is refused", func() bool {
		_, err := ch.QueueDeclare("bob.q", false, true, false, false, nil)
		return err != nil && strings.Contains(err.Error(), "ACCESS_REFUSED")
	})
}

// TestANoIsRemembered where auth_cache.cache_refusals says so.
func TestANoIsRemembered(t *testing.T) {
	j := newJudge(t, func(string, *http.Request) string { return "deny" })
	e := enter(t, "auth_backends.1 = cache\nauth_cache.cached_backend = http\nauth_cache.cache_refusals = true\nauth_cache.cache_ttl = 600000\n"+j.paths())
	if _, err := e.dial("bob", "s3cret &=", "/"); err == nil {
		t.Fatal("bob is in")
	}
	j.says(fair)
	if _, err := e.dial("bob", "s3cret &=", "/"); err == nil || j.count("/auth/user") != 1 {
		t.Errorf("the no is forgotten: %v, asked %d times", err, j.count("/auth/user"))
	}
	if _, err := e.dial("bob", "wrong", "/"); err == nil || j.count("/auth/user") != 2 {
		t.Errorf("another password is another question: %v, asked %d times", err, j.count("/auth/user"))
	}
}

// TestTheAPIHasBackEndsOfItsOwn if http_dispatch.auth_backends says so.
func TestTheAPIHasBackEndsOfItsOwn(t *testing.T) {
	j := newJudge(t, fair)
	for lines, asked := range map[string][2]int{ // what the API says to bob, and to app
		"": {200, 401},
		"http_dispatch.auth_backends.1 = internal\n":                                                   {401, 200},
		"http_dispatch.auth_backends.1 = internal\nhttp_dispatch.auth_backends.2 = http\n":             {200, 200},
		"http_dispatch.auth_backends.1.authn = internal\nhttp_dispatch.auth_backends.1.authz = http\n": {401, 401},
	} {
		e := enter(t, "auth_backends.1 = http\n"+lines+j.paths())
		e.mustDial("bob", "s3cret &=", "/")
		if _, err := e.dial("app", "app", "/"); err == nil {
			t.Errorf("%s: what the API asks lets somebody in over AMQP", lines)
		}
		bob, _ := e.api("bob", "s3cret &=", "GET", "/whoami", "")
		app, _ := e.api("app", "app", "GET", "/whoami", "")
		if bob != asked[0] || app != asked[1] {
			t.Errorf("%s: bob gets %d, app %d", lines, bob, app)
		}
	}
}

// TestOneKnowsWhoAnotherSaysWhatTheyMay is separate authorisation.
func TestOneKnowsWhoAnotherSaysWhatTheyMay(t *testing.T) {
	j := newJudge(t, func(string, *http.Request) string { return "allow" })
	e := enter(t, "auth_backends.1.authn = http\nauth_backends.1.authz = internal\n"+j.paths())
	if status, body := e.api("app", "whatever", "PUT", "/users/bob", `{"tags":""}`); status != 201 {
		t.Fatalf("making bob: %d %s", status, body)
	}
	if _, err := e.dial("bob", "another password than the broker has", "/"); err == nil || !strings.Contains(err.Error(), "access to vhost") {
		t.Errorf("bob may enter no vhost: %v", err)
	}
	if status, body := e.api("app", "x", "PUT", "/permissions/%2F/bob", `{"configure":"^bob$","write":"","read":""}`); status != 201 {
		t.Fatalf("a permission for bob: %d %s", status, body)
	}
	ch, err := e.mustDial("bob", "x", "/").Channel()
	if err != nil {
		t.Fatal(err)
	}
	if _, err := ch.QueueDeclare("bob", false, true, false, false, nil); err != nil {
		t.Error(err)
	}
	if _, err := ch.QueueDeclare("ann", false, true, false, false, nil); err == nil {
		t.Error("bob may do what the broker does not allow")
	}
	if _, err := e.dial("nobody", "x", "/"); err == nil {
		t.Error("somebody whom the broker does not know is in")
	}
}

// TestAServiceThatOnlyAuthorisesGivesNoTags, and is told the broker's.
func TestAServiceThatOnlyAuthorisesGivesNoTags(t *testing.T) {
	j := newJudge(t, func(_ string, r *http.Request) string {
		if r.Form.Get("username") == "bob" && r.Form.Has("vhost") && r.Form.Has("tags") && r.Form.Get("tags") != "management" {
			return "deny"
		}
		return map[bool]string{true: "allow", false: "allow administrator"}[r.Form.Has("tags")]
	})
	e := enter(t, "auth_backends.1.authn = internal\nauth_backends.1.authz = http\n"+j.paths())
	if status, body := e.api("app", "app", "PUT", "/users/bob", `{"password":"p","tags":"management"}`); status != 201 {
		t.Fatalf("making bob: %d %s", status, body)
	}
	if _, body := e.api("bob", "p", "GET", "/whoami", ""); !strings.Contains(body, `"tags":["management"]`) {
		t.Errorf("bob is %s", body)
	}
	e.mustDial("bob", "p", "/")
}
