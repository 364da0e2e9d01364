package broker_test

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/warrenmq/warren/broker"
	"github.com/warrenmq/warren/broker/jsonline"
)

// call makes a request of the API as a user whose password is their name, which has to succeed.
func (p *payer) call(user, method, path, body string) (answer map[string]any) {
	p.t.Helper()
	status, data := p.try(user, method, path, body)
	if status/100 != 2 {
		p.t.Fatalf("%s %s: %d %s", method, path, status, data)
	}
	_ = json.Unmarshal(data, &answer) // some answers are empty
	return answer
}

// try is call for a request that may fail.
func (p *payer) try(user, method, path, body string) (status int, data []byte) {
	p.t.Helper()
	r, err := http.NewRequest(method, "http://"+p.Listeners()[1].Addr.String()+"/api"+path, strings.NewReader(body))
	if err != nil {
		p.t.Fatal(err)
	}
	r.SetBasicAuth(user, user)
	r.Header.Set("Content-Type", "application/json")
	got, err := http.DefaultClient.Do(r)
	if err != nil {
		p.t.Fatal(err)
	}
	defer got.Body.Close()
	if data, err = io.ReadAll(got.Body); err != nil {
		p.t.Fatal(err)
	}
	return got.StatusCode, data
}

// startMover has the user ann, who may do everything in the vhosts a and b. Each has the queues from and to, and a's from holds one message.
func startMover(t *testing.T, headers string, change ...func(*broker.Config)) *payer {
	p := startPayer(t, change...)
	p.call("guest", "PUT", "/users/ann", `{"password":"ann","tags":"management"}`)
	for _, vhost := range []string{"a", "b"} {
		p.call("guest", "PUT", "/vhosts/"+vhost, "")
		p.call("guest", "PUT", "/permissions/"+vhost+"/ann", `{"configure":".*","write":".*","read":".*"}`)
		for _, name := range []string{"from", "to"} {
			p.call("ann", "PUT", "/queues/"+vhost+"/"+name, `{"durable":true}`)
		}
	}
	p.put("a", "from", headers)
	return p
}

// put has guest publish a message of five bytes to a queue.
func (p *payer) put(vhost, queue, headers string) {
	p.t.Helper()
	p.call("guest", "POST", "/exchanges/"+vhost+"/amq.default/publish",
		`{"routing_key":"`+queue+`","properties":{"headers":`+headers+`},"payload":"12345","payload_encoding":"string"}`)
}

// move begins a job for the queue from in a, and gives its path.
func (p *payer) move(user, body string) string {
	p.t.Helper()
	return fmt.Sprint("/jobs/", p.call(user, "POST", "/queues/a/from/moves", body)["id"])
}

// outcome waits for a job, and tells how many messages have moved, and why others have stayed.
func (p *payer) outcome(path string) string {
	p.t.Helper()
	var job map[string]any
	eventually(p.t, "the job is done", func() bool { job = p.call("guest", "GET", path, ""); return job["state"] == "done" })
	return fmt.Sprint(job["moved"], " ", job["stayed_because"])
}

const (
	oneMoved     = "1 <nil>"
	oneForbidden = "0 map[forbidden:1]"
)

// diedIn are the headers of a dead letter of the queue to, which had come through an exchange.
func diedIn(exchange string) string {
	return `{"x-first-death-queue":"to","x-first-death-exchange":"` + exchange + `","x-first-death-reason":"rejected",
		"x-death":[{"queue":"to","exchange":"` + exchange + `","reason":"rejected","count":1,"routing-keys":["k"]}]}`
}

func TestAJobEndsWithItsUsersPermission(t *testing.T) {
	const mayNotWrite, mayNotRead = `{"configure":"","write":"","read":".*"}`, `{"configure":"","write":".*","read":""}`
	for _, c := range []struct{ to, method, path, body, want string }{
		{`{"queue":"to"}`, "GET", "/users/ann", "", oneMoved},
		{`{"queue":"to"}`, "PUT", "/permissions/a/ann", mayNotWrite, oneForbidden},
		{`{"exchange":"","routing_key":"to"}`, "PUT", "/permissions/a/ann", mayNotWrite, oneForbidden},
		{`{"vhost":"b","queue":"to"}`, "PUT", "/permissions/a/ann", mayNotRead, oneForbidden},
		{`"nowhere"`, "DELETE", "/users/ann", "", oneForbidden},
	} {
		p := startMover(t, "{}")
		p.put("a", "from", `{"stuck":1}`)
		p.call("guest", "PUT", "/queues/a/full", `{"durable":true,"arguments":{"x-max-length":1,"x-overflow":"reject-publish"}}`)
		p.put("a", "full", "{}")
		ahead := p.move("guest", `{"match":"headers.stuck = 1","to":{"queue":"full"}}`)
		job := p.move("ann", `{"match":"headers.stuck != 1","to":`+c.to+`}`)
		p.call("guest", c.method, c.path, c.body)
		p.call("guest", "DELETE", ahead, "")
		if got := p.outcome(job); got != c.want {
			t.Errorf("to %s after %s %s %s: %s", c.to, c.method, c.path, c.body, got)
		}
	}
}

func TestAJobKeepsToLimitsOnSizes(t *testing.T) {
	for _, c := range []struct{ path, body, to, want string }{
		{"/vhost-limits/b/max-message-size", `{"value":5}`, `{"vhost":"b","queue":"to"}`, oneMoved},
		{"/vhost-limits/b/max-message-size", `{"value":4}`, `{"vhost":"b","queue":"to"}`, oneForbidden},
		{"/user-limits/ann/max-message-size", `{"value":4}`, `{"queue":"to"}`, oneForbidden},
		{"/user-limits/ann/max-message-size", `{"value":4}`, `"nowhere"`, oneMoved},
		{"/policies/a/p", `{"pattern":"to","definition":{"max-message-size":4}}`, `{"exchange":"","routing_key":"to"}`, oneForbidden},
		{"/vhost-limits/a/max-headers", `{"value":1}`, `{"queue":"to"}`, oneForbidden},
		{"/vhost-limits/a/max-headers", `{"value":1}`, `"origin"`, oneMoved}, // it leaves the headers of its death behind
	} {
		p := startMover(t, diedIn(""))
		p.call("guest", "PUT", c.path, c.body)
		if got := p.outcome(p.move("ann", `{"to":`+c.to+`}`)); got != c.want {
			t.Errorf("to %s with %s %s: %s", c.to, c.path, c.body, got)
		}
	}
}

// TestAJobAddsNothingBeyondAQuota; what only changes its queue within the vhost adds nothing.
func TestAJobAddsNothingBeyondAQuota(t *testing.T) {
	p := startMover(t, "{}")
	p.put("b", "to", "{}")
	p.call("guest", "PUT", "/queues/a/other", `{"durable":true}`)
	for _, name := range []string{"to", "other"} {
		p.call("guest", "POST", "/bindings/a/e/amq.fanout/q/"+name, "{}")
	}
	for _, vhost := range []string{"a", "b"} {
		p.call("guest", "PUT", "/vhost-limits/"+vhost+"/max-stored-messages", `{"value":1}`)
		p.awaitFinding("vhost '" + vhost + "' (1): 1 is stored")
	}
	for _, c := range [][2]string{{`{"vhost":"b","queue":"to"}`, oneForbidden}, {`{"exchange":"amq.fanout"}`, oneForbidden}, {`{"queue":"to"}`, oneMoved}} {
		if got := p.outcome(p.move("ann", `{"to":`+c[0]+`}`)); got != c[1] {
			t.Errorf("to %s: %s", c[0], got)
		}
	}
}

func TestNoJobPublishesToAnInternalExchange(t *testing.T) {
	for internal, want := range map[bool]string{false: oneMoved, true: oneForbidden} {
		p := startMover(t, diedIn("x"))
		p.call("guest", "PUT", "/exchanges/a/x", fmt.Sprintf(`{"type":"fanout","internal":%t}`, internal))
		p.call("guest", "POST", "/bindings/a/e/x/q/to", "{}")
		if got := p.outcome(p.move("ann", `{"to":"exchange"}`)); got != want {
			t.Errorf("internal %t: %s", internal, got)
		}
	}
}

func TestUsersPayForWhatTheyImport(t *testing.T) {
	p := startMover(t, "{}")
	p.call("ann", "PUT", "/queues/b/short", `{"durable":true,"arguments":{"x-max-length":1,"x-overflow":"reject-publish"}}`)
	line := `{"vhost":"b","queue":"short","exchange":"","routing_key":"k","properties":{},"body":"MTIzNDU="}` + "\n"
	p.call("ann", "POST", "/messages/import", line)
	p.call("ann", "POST", "/messages/import", line) // is refused
	if _, _, err := p.CallAPI(t.Context(), "POST", "/api/queues/b/to/messages/import", []byte(line)); err != nil {
		t.Fatal(err)
	}
	p.Account()
	eventually(t, "ann pays for one, the operator for none", func() bool { return p.bill("") == "a guest 12: 1 0; b ann 12: 1 0; " })
}

// withMemory are the exchanges that keep something of a message, by their declarations.
var withMemory = []string{
	`{"type":"x-recent-history"}`,
	`{"type":"x-delayed-message","arguments":{"x-delayed-type":"fanout"}}`,
	`{"type":"x-message-deduplication","arguments":{"x-cache-size":10}}`,
}

// TestAJobTakesNoMemoryOfAnExchangeForATarget: without a queue behind it, the message would be gone.
func TestAJobTakesNoMemoryOfAnExchangeForATarget(t *testing.T) {
	for _, exchange := range withMemory {
		p := startMover(t, `{"x-delay":1}`)
		p.call("guest", "PUT", "/exchanges/a/x", exchange)
		if got := p.outcome(p.move("ann", `{"to":{"exchange":"x"}}`)); got != "0 map[nowhere_to_go:1]" {
			t.Errorf("%s without a binding: %s", exchange, got)
			continue
		}
		p.call("guest", "POST", "/bindings/a/e/x/q/to", "{}")
		if got := p.outcome(p.move("ann", `{"to":{"exchange":"x"}}`)); got != oneMoved {
			t.Errorf("%s with a binding: %s", exchange, got)
		}
	}
}

// TestAJobRoutesByAllKeys, as the message was routed when it was published, unless the job sets the key.
func TestAJobRoutesByAllKeys(t *testing.T) {
	for to, want := range map[string]string{
		`"exchange"`: oneMoved, `{"exchange":"amq.direct"}`: oneMoved, `{"exchange":"amq.direct","routing_key":"k"}`: "0 map[nowhere_to_go:1]",
	} {
		for _, header := range []string{"CC", "BCC"} {
			p := startMover(t, `{"`+header+`":["second"],`+diedIn("amq.direct")[1:])
			p.call("guest", "POST", "/bindings/a/e/amq.direct/q/to", `{"routing_key":"second"}`)
			if got := p.outcome(p.move("ann", `{"to":`+to+`}`)); got != want {
				t.Errorf("%s, to %s: %s", header, to, got)
			}
		}
	}
}

func TestAJobsKeyReplacesTheOthersBehindADelayToo(t *testing.T) {
	p := startMover(t, `{"CC":["other"],"BCC":["other"],"x-delay":1}`)
	p.call("guest", "PUT", "/exchanges/a/x", `{"type":"x-delayed-message","arguments":{"x-delayed-type":"direct"}}`)
	p.call("guest", "PUT", "/queues/a/other", `{"durable":true}`)
	for _, name := range []string{"to", "other"} {
		p.call("guest", "POST", "/bindings/a/e/x/q/"+name, `{"routing_key":"`+name+`"}`)
	}
	p.outcome(p.move("ann", `{"to":{"exchange":"x","routing_key":"to"}}`))
	p.now.Add(1000)
	has := func(name string) int {
		return len(p.call("guest", "GET", "/queues/a/"+name+"/messages", "")["messages"].([]any))
	}
	eventually(t, "it is released", func() bool { return has("to") == 1 && !p.LettersWait(t.Context()) })
	if has("other") > 0 {
		t.Error("it was routed by its old keys too")
	}
}

// TestForgedDeathsHarmNothing: a publisher can set x-death, and each part of it, to any type.
func TestForgedDeathsHarmNothing(t *testing.T) {
	p := startMover(t, "{}")
	for _, shape := range []string{`ODD`, `[ODD]`, `[{"queue":ODD,"reason":ODD,"time":ODD,"routing-keys":ODD}]`, `[{"routing-keys":[ODD]}]`} {
		for _, odd := range []string{`"[{\"count\":1}]"`, `"A"`, `"F"`, `-1`, `1e300`, `true`, `{"a":1}`, `[1]`} {
			p.put("a", "from", `{"x-death":`+strings.ReplaceAll(shape, "ODD", odd)+`}`)
		}
	}
	p.call("ann", "GET", "/queues/a/from/deaths", "")
	for _, body := range []string{`{"to":"origin"}`, `{"to":"exchange"}`, `{"match":"reason = x and age > 1","to":"origin"}`} {
		if got := p.outcome(p.move("ann", body)); !strings.HasPrefix(got, "0 ") {
			t.Errorf("%s: %s", body, got)
		}
	}
}

func TestTheLongestDelayIsNotNone(t *testing.T) {
	p := startMover(t, "{}")
	p.call("guest", "PUT", "/exchanges/a/x", withMemory[1])
	p.call("guest", "POST", "/bindings/a/e/x/q/to", "{}")
	p.call("guest", "POST", "/exchanges/a/x/publish",
		`{"routing_key":"","properties":{"headers":{"x-delay":9223372036854775807}},"payload":"","payload_encoding":"string"}`)
	if has := p.call("guest", "GET", "/queues/a/to/messages", "")["messages"].([]any); len(has) > 0 {
		t.Error(has)
	}
}

func TestAVHostIsProtectedAsItIsShown(t *testing.T) {
	p := startPayer(t)
	p.call("guest", "PUT", "/vhosts/p", `{"protected_from_deletion":true}`)
	if status, _ := p.try("guest", "DELETE", "/vhosts/p", ""); status/100 == 2 {
		t.Error("it was deleted")
	}
}

func TestAnEmptyListIsNotTheWholeQueue(t *testing.T) {
	p := startMover(t, "{}")
	for _, r := range [][3]string{
		{"POST", "/moves", `{"messages":[],"to":"nowhere"}`}, {"POST", "/moves", `{"messages":null,"to":{"queue":"to"}}`},
		{"POST", "/moves", `{"match":" ","to":"nowhere"}`}, {"GET", "/messages/export?messages="},
	} {
		if status, data := p.try("ann", r[0], "/queues/a/from"+r[1], r[2]); status != http.StatusBadRequest {
			t.Errorf("%s: %d %s", r[1], status, data)
		}
	}
}

func TestAMistypedMoveIsRefusedInPlainWords(t *testing.T) {
	p := startMover(t, "{}")
	for body, says := range map[string]string{
		`[]`: "the body is an object", `{"match":5,"to":"nowhere"}`: "is a string", `{"messages":"1-1","to":"nowhere"}`: "a list of strings",
		`{"to":5}`: "nowhere", `{"to":{"queue":5}}`: "nowhere", `{"to":{"qeue":"to"}}`: "qeue", ``: "the body is not JSON",
	} {
		status, data := p.try("ann", "POST", "/queues/a/from/moves", body)
		if said := string(data); status != http.StatusBadRequest || !strings.Contains(said, says) || strings.Contains(said, "unmarshal") {
			t.Errorf("%s: %d %s", body, status, said)
		}
	}
}

func TestOnlyAdministratorsExportBCC(t *testing.T) {
	p := startMover(t, `{"BCC":["secret"]}`)
	for user, want := range map[string]int{"guest": 1, "ann": 0} {
		_, line := p.try(user, "GET", "/queues/a/from/messages/export", "")
		if m, err := jsonline.Parse(line); err != nil || len(m.HiddenKeys()) != want {
			t.Errorf("%s: %q, %v", user, m.HiddenKeys(), err)
		}
	}
}

func TestNoMessageIsImportedThatClientsCannotReceive(t *testing.T) {
	p := startMover(t, "{}")
	line := `{"vhost":"a","queue":"to","properties":{"headers":{"h":"` + strings.Repeat("x", 140_000) + `"}}}`
	if answer := p.call("ann", "POST", "/messages/import", line); answer["messages"] != 0.0 || !strings.Contains(fmt.Sprint(answer), "frame_max 131072") {
		t.Error(answer)
	}
}

func TestDefinitionsOfRabbitMQKeepAQuota(t *testing.T) {
	p := startMover(t, "{}")
	p.call("guest", "PUT", "/vhost-limits/a/max-stored-bytes", `{"value":1000}`)
	p.call("guest", "PUT", "/vhost-limits/a/max-connections", `{"value":9}`)
	p.call("guest", "POST", "/definitions", `{"vhosts":[{"name":"a","limits":{"max-queues":4}}],
		"parameters":[{"vhost":"a","component":"vhost-limits","name":"limits","value":{"max-queues":5}}]}`)
	if got := fmt.Sprint(p.Editor().Catalog().VHost("a").Limits); got != "map[max-queues:5 max-stored-bytes:1000]" {
		t.Error(got)
	}
}

func TestAnExportIsImportedThoughAQueueIsOlderThanANamePattern(t *testing.T) {
	old, fresh := startMover(t, "{}"), startPayer(t)
	old.call("guest", "PUT", "/operator-policies/a/names", `{"pattern":"","definition":{"name-pattern":"^new"}}`)
	_, file := old.try("guest", "GET", "/definitions", "")
	fresh.call("guest", "POST", "/definitions", string(file))
	if status, _ := fresh.try("ann", "PUT", "/queues/a/other", `{"durable":true}`); status != http.StatusBadRequest || fresh.Editor().Catalog().VHost("a").QueueCount() != 2 {
		t.Errorf("a queue against the pattern: %d; %d queues", status, fresh.Editor().Catalog().VHost("a").QueueCount())
	}
}

func TestAnExportKeepsAVHostUnencrypted(t *testing.T) {
	always := func(c *broker.Config) { encrypted(c); c.Encryption.Always = true }
	old, fresh := startPayer(t, always), startPayer(t, always)
	old.call("guest", "PUT", "/vhosts/plain", `{"encrypted":false}`)
	_, file := old.try("guest", "GET", "/definitions", "")
	fresh.call("guest", "POST", "/definitions", string(file))
	if fresh.Editor().Catalog().VHost("plain").Encrypted() {
		t.Error("it is encrypted")
	}
}

// TestAJobPassesADeduplicatingExchange, which knows the key of every message that has come through it.
func TestAJobPassesADeduplicatingExchange(t *testing.T) {
	p := startMover(t, `{"x-deduplication-header":"key"}`)
	p.call("guest", "PUT", "/exchanges/a/x", withMemory[2])
	p.call("guest", "POST", "/bindings/a/e/x/q/to", "{}")
	p.call("guest", "POST", "/exchanges/a/x/publish",
		`{"routing_key":"","properties":{"headers":{"x-deduplication-header":"key"}},"payload":"","payload_encoding":"string"}`)
	has := func() int { return len(p.call("guest", "GET", "/queues/a/to/messages", "")["messages"].([]any)) }
	eventually(t, "the first has passed", func() bool { return has() == 1 })
	if got := p.outcome(p.move("ann", `{"to":{"exchange":"x"}}`)); got != oneMoved || has() != 2 {
		t.Errorf("%s, and the target has %d", got, has())
	}
}

// TestAMessageComesBackThoughAnExchangeRemembersIt: the only queue that it was on its way to is deleted.
func TestAMessageComesBackThoughAnExchangeRemembersIt(t *testing.T) {
	p := startMover(t, "{}")
	p.call("guest", "PUT", "/exchanges/a/x", withMemory[0])
	p.call("guest", "PUT", "/queues/a/full", `{"durable":true,"arguments":{"x-max-length":0,"x-overflow":"reject-publish"}}`)
	p.call("guest", "POST", "/bindings/a/e/x/q/full", "{}")
	job := p.move("ann", `{"to":{"exchange":"x"}}`)
	eventually(t, "the job waits", func() bool { return p.call("guest", "GET", job, "")["problem"] != nil })
	p.call("guest", "DELETE", "/queues/a/full", "")
	if got := p.outcome(job); got != "0 map[queue_deleted:1]" {
		t.Error(got)
	}
}

// TestADepositTakesNoExchangeForAMissingQueue, but for what waited in it by an export of the first release, which did not say so.
func TestADepositTakesNoExchangeForAMissingQueue(t *testing.T) {
	p := startMover(t, "{}")
	p.call("guest", "PUT", "/exchanges/a/x", withMemory[1])
	for delay, want := range map[int]error{-1000: broker.ErrNoQueue, 1000: nil} {
		m, err := jsonline.Parse(fmt.Appendf(nil, `{"vhost":"a","queue":"x","properties":{"headers":{"x-delay":%d}}}`, delay))
		if err != nil {
			t.Fatal(err)
		}
		if _, err := p.Deposit(t.Context(), []jsonline.Message{m}); !errors.Is(err, want) {
			t.Errorf("with x-delay %d: %v", delay, err)
		}
	}
}

func TestAJobKeepsToLimitsBehindADelay(t *testing.T) {
	for size, want := range map[string]string{"5": oneMoved, "4": oneForbidden} {
		p := startMover(t, `{"x-delay":1000}`)
		p.call("guest", "PUT", "/exchanges/a/later", `{"type":"x-delayed-message","arguments":{"x-delayed-type":"fanout"}}`)
		p.call("guest", "POST", "/bindings/a/e/later/q/to", "{}")
		p.call("guest", "PUT", "/policies/a/p", `{"pattern":"^to$","definition":{"max-message-size":`+size+`}}`)
		if got := p.outcome(p.move("ann", `{"to":{"exchange":"later"}}`)); got != want {
			t.Errorf("with a limit of %s: %s", size, got)
		}
	}
}
