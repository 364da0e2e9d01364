package management

import (
	"encoding/binary"
	"encoding/json"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"unicode/utf16"

	"github.com/warrenmq/warren/protocol"
)

// sortedObjects prints the objects of a list, in an order that does not depend on theirs.
func sortedObjects(t *testing.T, list any) []string {
	t.Helper()
	objects, _ := list.([]any)
	out := []string{}
	for _, o := range objects {
		text, err := json.Marshal(o)
		if err != nil {
			t.Fatal(err)
		}
		out = append(out, string(text))
	}
	slices.Sort(out)
	return out
}

// TestDefinitionsOfRabbitMQ come back as they were, into an empty broker, twice; what is in them works.
func TestDefinitionsOfRabbitMQ(t *testing.T) {
	file, err := os.ReadFile("testdata/rabbitmq-4.3.6.json")
	if err != nil {
		t.Fatal(err)
	}
	var given map[string]any
	if err := json.Unmarshal(file, &given); err != nil {
		t.Fatal(err)
	}
	w := newWorld(t)
	for range 2 {
		w.do(204, "POST", "/definitions", string(file))
	}
	exported := w.get("/definitions").(map[string]any)
	for _, list := range []string{"users", "vhosts", "permissions", "topic_permissions", "parameters", "global_parameters", "policies", "queues", "exchanges", "bindings"} {
		got := sortedObjects(t, exported[list])
		got = slices.DeleteFunc(got, func(o string) bool {
			return strings.Contains(o, `"guest"`) || o == `{"limits":{},"metadata":{"default_queue_type":"classic","description":"","tags":[]},"name":"/"}`
		})
		if want := sortedObjects(t, given[list]); !slices.Equal(got, want) {
			t.Errorf("%s:\n got %v\nwant %v", list, got, want)
		}
	}
	r := w.as("", "GET", "/whoami", "")
	if r.status != 401 {
		t.Error(r)
	}
	if _, err := w.Authority.Password("du", "secret", nil); err != nil {
		t.Errorf("the imported password does not fit: %v", err)
	}
	if got := at(w.get("/queues/da/cl"), "effective_policy_definition", "max-length"); got != 10.0 {
		t.Errorf("the imported policy sets max-length %v", got)
	}
	again := newWorld(t)
	again.do(204, "POST", "/definitions", w.do(200, "GET", "/definitions", "").body)
	if one, two := w.get("/definitions/da"), again.get("/definitions/da"); fmt.Sprint(one) != fmt.Sprint(two) {
		t.Errorf("what was exported comes back as\n%v\nnot\n%v", two, one)
	}
}

// TestDefinitionsOfAVHost go into another vhost.
func TestDefinitionsOfAVHost(t *testing.T) {
	w := newWorld(t)
	w.do(201, "PUT", "/vhosts/one", `{"description":"first"}`)
	w.do(201, "PUT", "/vhosts/two", "")
	w.do(201, "PUT", "/queues/one/q", `{"durable":true,"arguments":{"x-max-length":3}}`)
	w.do(201, "PUT", "/exchanges/one/x", `{"type":"topic","durable":true,"internal":true}`)
	w.do(201, "PUT", "/exchanges/one/fleeting", `{"type":"topic"}`)
	c := w.client("guest", "one")
	for _, m := range []protocol.Method{
		&protocol.QueueDeclare{Queue: "owned", Exclusive: true}, &protocol.QueueBind{Queue: "owned", Exchange: "fleeting"},
	} {
		if _, err := c.Call(1, m); err != nil {
			t.Fatal(err)
		}
	}
	w.do(201, "POST", "/bindings/one/e/x/q/q", `{"routing_key":"k"}`)
	w.do(201, "PUT", "/policies/one/p", `{"pattern":".","definition":{"max-length":1}}`)
	w.do(204, "PUT", "/vhost-limits/one/max-queues", `{"value":5}`)
	file := w.do(200, "GET", "/definitions/one", "").body
	for _, no := range []string{`"vhost"`, "owned", "guest"} {
		if strings.Contains(file, no) {
			t.Errorf("%s is in %s", no, file)
		}
	}
	c.Close()
	w.do(204, "POST", "/definitions/two", file)
	two := w.get("/definitions/two").(map[string]any)
	if len(two["queues"].([]any)) != 1 || len(two["exchanges"].([]any)) != 2 || len(two["bindings"].([]any)) != 1 ||
		len(two["policies"].([]any)) != 1 || at(two, "limits", "max-queues") != 5.0 || at(two, "exchanges", 1, "internal") != true {
		t.Errorf("%v", two)
	}
}

// TestAnImportDropsNothingByAPolicyThatAnotherOverrules, though it stands first in the file.
func TestAnImportDropsNothingByAPolicyThatAnotherOverrules(t *testing.T) {
	const all, one = `"pattern":".","definition":{"max-length":1}`, `"pattern":"q","priority":1,"definition":{"max-length":9}`
	for _, file := range []string{
		`{"policies":[{"name":"all",` + all + `},{"name":"one",` + one + `}]}`,
		`{"parameters":[{"component":"operator_policy","name":"all","value":{` + all + `}},{"component":"operator_policy","name":"one","value":{` + one + `}}]}`,
	} {
		w := newWorld(t)
		w.do(201, "PUT", "/queues/%2F/q", `{"durable":true}`)
		for range 3 {
			w.do(200, "POST", "/exchanges/%2F/amq.default/publish", `{"routing_key":"q","properties":{},"payload":"x","payload_encoding":"string"}`)
		}
		w.do(204, "POST", "/definitions/%2F", file)
		got := w.do(200, "POST", "/queues/%2F/q/get", `{"count":9,"ackmode":"ack_requeue_false","encoding":"auto"}`).body
		if n := strings.Count(got, `"payload"`); n != 3 {
			t.Errorf("%d of 3 messages are left by %s", n, file)
		}
	}
}

// TestAnImportDropsNothingThatTheWholeFileKeeps, in whichever lists the limit and its remedy stand.
func TestAnImportDropsNothingThatTheWholeFileKeeps(t *testing.T) {
	policy := func(definition string) string {
		return `"policies":[{"name":"p","pattern":"^q$","definition":{` + definition + `}}]`
	}
	operator := func(definition string) string {
		return `"parameters":[{"component":"operator_policy","name":"p","value":{"pattern":"^q$","definition":{` + definition + `}}}]`
	}
	const limit, refuse = `"max-length":1`, `"overflow":"reject-publish"`
	for _, file := range []string{
		operator(limit) + "," + policy(refuse),
		operator(refuse) + "," + policy(limit),
		policy(limit) + `,"warren_policies":[{"name":"own","pattern":"^q$","priority":1,"definition":{"max-publish-rate":1000}}]`,
		policy(limit) + `,"warren_policies":[{"name":"p","pattern":"^q$","definition":{"max-publish-rate":1000}}]`,
		operator(limit) + "," + policy(refuse) + `,"warren_policies":[{"name":"wide","pattern":"^w$","definition":{"target-group-size":5}}]`,
	} {
		w := newWorld(t)
		w.do(201, "PUT", "/queues/%2F/q", `{"durable":true}`)
		for range 3 {
			w.do(200, "POST", "/exchanges/%2F/amq.default/publish", `{"routing_key":"q","properties":{},"payload":"x","payload_encoding":"string"}`)
		}
		w.do(204, "POST", "/definitions/%2F", "{"+file+"}")
		got := w.do(200, "POST", "/queues/%2F/q/get", `{"count":9,"ackmode":"ack_requeue_false","encoding":"auto"}`).body
		if n := strings.Count(got, `"payload"`); n != 3 {
			t.Errorf("%d of 3 messages are left by %s", n, file)
		}
	}
}

// TestImportedPoliciesWaitForTheBindings, which their dead letters need; those that place queues do not.
func TestImportedPoliciesWaitForTheBindings(t *testing.T) {
	for definition, status := range map[string]int{
		`"max-length":1,"dead-letter-exchange":"x"`: 404, `"queue-leader-locator":"balanced"`: 404,
		`"target-group-size":5`: 200, `"initial-cluster-size":5`: 200, `"queue-leader-locator":"client-local"`: 200,
	} {
		w := newWorld(t)
		w.do(201, "PUT", "/queues/%2F/q", `{"durable":true}`)
		w.do(400, "POST", "/definitions/%2F", `{"policies":[{"name":"p","pattern":"^q$","definition":{`+definition+`}}],
			"bindings":[{"source":"x","destination":"missing","destination_type":"queue"}]}`)
		w.do(status, "GET", "/policies/%2F/p", "")
	}
}

// TestWhatIsWrongWithDefinitions is said in RabbitMQ's words with its place, and is never a failure of the server.
func TestWhatIsWrongWithDefinitions(t *testing.T) {
	w := newWorld(t)
	for _, c := range []struct {
		status     int
		file, says string
	}{
		{204, `{}`, ""},
		{400, `{`, `{"error":"bad_request","reason":"failed_to_parse_json: line 1, column 1: unexpected end of JSON input"}`},
		{400, `[1]`, `{"error":"bad_request","reason":"failed_to_parse_json: definitions are an object, and this is not: array"}`},
		{400, `null`, `{"error":"bad_request","reason":"failed_to_parse_json"}`},
		{400, `{"queues": 5}`, `{"error":"bad_request","reason":"queues should be a list, at line 1, column 12"}`},
		{400, "{\"queues\":[{},\n 5]}", `{"error":"bad_request","reason":"queues should be a list of objects: the element at line 2, column 2, in queues"}`},
		{400, `{"users":[{"name":"u"}]}`, `{"error":"bad_request","reason":"tags_not_present: the element at line 1, column 11, in users"}`},
		{400, `{"users":[{"name":"u","password_hash":"!!","tags":""}]}`, `{"error":"bad_request","reason":"{not_base64,<<\"!!\">>}: the element at line 1, column 11, in users"}`},
		{400, `{"queues":[{"name":"q","vhost":"none"}]}`, `{"error":"bad_request","reason":"Please create virtual host \"none\" prior to importing definitions. See the element at line 1, column 12, in queues"}`},
		{400, `{"queues":[{"name":"q","vhost":"/","arguments":{"x-expires":0}}]}`, `{"error":"bad_request","reason":"precondition_failed: invalid arg 'x-expires' for queue 'q' in vhost '/': {value_zero,0}: the element at line 1, column 12, in queues"}`},
		{204, `{"queues":[{"name":"amq.q","vhost":"/"}]}`, ""},
		{400, `{"exchanges":[{"name":"x","vhost":"/","type":"nope"}]}`, `{"error":"bad_request","reason":"precondition_failed: unknown exchange type 'nope': the element at line 1, column 15, in exchanges"}`},
		{400, `{"permissions":[{"user":"nobody","vhost":"/","configure":"","write":"","read":""}]}`, `{"error":"bad_request","reason":"{no_such_user,<<\"nobody\">>}: the element at line 1, column 17, in permissions"}`},
		{400, `{"permissions":[{"user":"guest","vhost":"/","configure":"(","write":"","read":""}]}`, `{"error":"bad_request","reason":"{invalid_regexp,\"(\",{\"missing closing parenthesis\",1}}: the element at line 1, column 17, in permissions"}`},
		{400, `{"parameters":[{"component":"foo","vhost":"/","name":"n","value":{}}]}`, `{"error":"bad_request","reason":"Validation failed\n\ncomponent foo not found\n (vhost: \"/\" / component: \"foo\" / key: \"n\"): the element at line 1, column 16, in parameters"}`},
		{400, `{"policies":[{"name":"p","vhost":"/","pattern":".","definition":{"bogus":1}}]}`, `{"error":"bad_request","reason":"Validation failed\n\n[{<<\"bogus\">>,1}] are not recognised policy settings\n (vhost: \"/\" key: \"p\"): the element at line 1, column 14, in policies"}`},
		{400, `{"bindings":[{"source":"nox","vhost":"/","destination":"noq","destination_type":"queue","routing_key":"k"}]}`, `{"error":"bad_request","reason":"{resources_missing,[{not_found,{resource,<<\"/\">>,exchange,<<\"nox\">>}},\n                    {not_found,{resource,<<\"/\">>,queue,<<\"noq\">>}}]}: the element at line 1, column 14, in bindings"}`},
		{204, `{"bindings":[{"source":"","vhost":"/","destination":"noq","destination_type":"queue","routing_key":"noq"}]}`, ""},
	} {
		if r := w.as("guest", "POST", "/definitions", c.file); r.status != c.status || c.says != "" && r.body != c.says {
			t.Errorf("%s: %d %s\nwant %d %s", c.file, r.status, r.body, c.status, c.says)
		}
	}
	if r := w.as("guest", "POST", "/definitions/none", `{}`); r.status != 404 {
		t.Error(r)
	}
	if r := w.as("guest", "GET", "/definitions/none", ""); r.status != 400 {
		t.Error(r)
	}
}

// TestParametersThatMoveNothing are refused, as by a RabbitMQ without the plugin, so that nobody waits for a shovel. Definitions keep
// them.
func TestParametersThatMoveNothing(t *testing.T) {
	w := newWorld(t)
	for component, value := range map[string]string{
		"shovel": `{"src-uri":"amqp://a","dest-uri":"amqp://b"}`, "federation-upstream": `{"uri":"amqp://a"}`, "federation-upstream-set": `[{"upstream":"u"}]`,
	} {
		r := w.as("guest", "PUT", "/parameters/"+component+"/%2F/n", `{"value":`+value+`}`)
		if want := `{"error":"bad_request","reason":"Validation failed\n\ncomponent ` + component + ` not found\n"}`; r.status != 400 || r.body != want {
			t.Errorf("%s: %d %s", component, r.status, r.body)
		}
		w.do(204, "POST", "/definitions", `{"parameters":[{"component":"`+component+`","vhost":"/","name":"n","value":`+value+`}]}`)
		w.do(200, "GET", "/parameters/"+component+"/%2F/n", "")
		w.do(204, "DELETE", "/parameters/"+component+"/%2F/n", "")
	}
}

// TestDefinitionsThatPeopleBring: what can be taken is taken, as by RabbitMQ; what is wrong is said with its place.
func TestDefinitionsThatPeopleBring(t *testing.T) {
	const queues = `{"queues":[{"name":"ü","vhost":"/","durable":true,"arguments":{}}]}`
	wide := func(order binary.AppendByteOrder) string {
		text := order.AppendUint16(nil, 0xfeff)
		for _, unit := range utf16.Encode([]rune(queues)) {
			text = order.AppendUint16(text, unit)
		}
		return string(text)
	}
	for what, file := range map[string]string{
		"a mark before UTF-8": "\xef\xbb\xbf" + queues, "UTF-16 of Windows": wide(binary.LittleEndian), "the other UTF-16": wide(binary.BigEndian),
	} {
		w := newWorld(t)
		w.do(204, "POST", "/definitions", file)
		if w.Editor.Catalog().VHost("/").Queue("ü") == nil {
			t.Errorf("%s: there is no queue", what)
		}
	}
	w := newWorld(t)
	said := w.said()
	w.do(204, "POST", "/definitions", `{"comment":"a dump","queue":[{"name":"misspelt"}],"queues":[
		{"name":"one","vhost":"/","durable":true,"arguments":{}},
		{"name":"two","vhost":"/","durable":true,"arguments":{"x-queue-master-locator":"min-masters"}},
		{"name":"three","vhost":"/","durable":true,"node":"rabbit@old-host","state":"running","messages":7}],
		"parameters":[{"component":"vhost-limits","name":"limits","vhost":"/","value":[]}]}`)
	if v := w.Editor.Catalog().VHost("/"); v.Queue("one") == nil || v.Queue("two") != nil || v.Queue("three") == nil {
		t.Error("one and three are to be there, two is not")
	}
	if log := said(); strings.Count(log, "left out") != 2 || !strings.Contains(log, `"list":"queue"`) || !strings.Contains(log, `"queue":"two"`) {
		t.Errorf("what was left out is said as %s", log)
	}
	for file, want := range map[string]string{
		"{\n \"queues\": [\n  {\"name\":\"a\",\"vhost\":\"/\"},\n ]\n}": "line 3, column 27: there is a comma behind the last element",
		"{\n \"queues\": [\n  {\"name\":\"a\" \"vhost\":\"/\"}]}":       "line 3, column 15: invalid character",
		"{\"queues\":": "line 1, column 10: unexpected end",
		`{"queues":[{"name":"n","vhost":"/","arguments":{"a":null}}]}`: "null_not_allowed: the element at line 1, column 12, in queues",
		"[]":               "definitions are an object",
		"{\"a\":\"\xff\"}": "line 1, column 7: this is not UTF-8",
		"{\"x\":[{}],\"queues\":[\n {\"name\":\"b\",\"vhost\":\"/\"},\n {\"vhost\":\"/\"}]}": `{badkey,name}: the element at line 3, column 2, in queues, has no text as its \"name\"`,
	} {
		if r := w.as("guest", "POST", "/definitions", file); r.status != 400 || !strings.Contains(r.body, want) {
			t.Errorf("%q: %d %s", file, r.status, r.body)
		}
	}
}

func TestATracedVHostComesBackTraced(t *testing.T) {
	w := newWorld(t)
	w.do(201, "PUT", "/vhosts/v", `{"tracing":true}`)
	file := w.do(200, "GET", "/definitions", "").body
	w.do(204, "DELETE", "/vhosts/v", "")
	w.do(204, "POST", "/definitions", file)
	if at(w.get("/vhosts/v"), "tracing") != true {
		t.Error("it is not traced")
	}
}

// TestAQueueWithoutANameIsLeftOut: each import, and so each start, would make another.
func TestAQueueWithoutANameIsLeftOut(t *testing.T) {
	w := newWorld(t)
	w.do(204, "POST", "/definitions", `{"queues":[{"name":"","vhost":"/"},{"name":"q","vhost":"/"}]}`)
	if n := w.Editor.Catalog().VHost("/").QueueCount(); n != 1 {
		t.Errorf("there are %d queues", n)
	}
}

func TestANullFlagOfDefinitionsHasItsDefault(t *testing.T) {
	w := newWorld(t)
	const one = `[{"name":"n","vhost":"/","type":"direct","durable":null,"auto_delete":null,"internal":null,"exclusive":null}]`
	w.do(204, "POST", "/definitions", `{"exchanges":`+one+`,"queues":`+strings.Replace(one, "direct", "classic", 1)+`}`)
	for _, path := range []string{"/exchanges/%2F/n", "/queues/%2F/n"} {
		if o := w.get(path); at(o, "durable") != true || at(o, "auto_delete") != false {
			t.Errorf("%s: %v", path, o)
		}
	}
}
