package ctl

import (
	"strings"
	"testing"
)

// TestNoValueIsSentAsSomethingElse: JSON is not cut off where its first value ends, other bytes than UTF-8 are not replaced, and an option
// whose variable is unset does not become "true".
func TestNoValueIsSentAsSomethingElse(t *testing.T) {
	t.Chdir(t.TempDir())
	for _, line := range []string{
		`rabbitmqctl set_policy p . {"max-length":1},"overflow":"reject-publish"}`, `rabbitmqctl set_operator_policy p . {"max-length":1}}`,
		`rabbitmqctl set_vhost_limits {"max-queues":1}{"max-connections":1}`, `rabbitmqctl set_user_limits u {"max-channels":1}]`,
		"rabbitmqctl set_global_parameter g 10GB", "rabbitmqctl set_parameter c n 10.0.0.1",
		"rabbitmqadmin declare vhost_limit name=max-queues value=10k", `rabbitmqadmin declare queue name=q arguments={},"x-max-length":1}`,
		"rabbitmqadmin declare binding source=x destination=q arguments={}{}", "rabbitmqadmin publish routing_key=q payload= properties={}x",

		"rabbitmqctl add_user new p\xe4ss", "rabbitmqctl change_password u p\xe4ss", "rabbitmqctl set_permissions u ^\xe4 . .",
		"rabbitmqctl set_policy p . {\"dead-letter-exchange\":\"\xe4\"}", "rabbitmqadmin declare binding source=x destination=q routing_key=\xe4",

		"rabbitmqadmin users declare --name u --password --tags administrator", "rabbitmqadmin definitions export --file",
		"rabbitmqadmin policies declare --name p --pattern --definition {}", "rabbitmqadmin global_parameters set --name g --value",
		"rabbitmqadmin publish message --routing-key --payload x", "rabbitmqadmin passwords salt_and_hash --password",
	} {
		f, args := newFake(t, map[string]string{"GET /api/users/u": "{}", "GET /api/definitions": "{}"}), strings.Fields(line)
		if _, stderr, code := f.run(args[0], args[1:]...); code == 0 || len(f.changes()) > 0 {
			t.Errorf("%q: exit code %d, %s, asked %q", line, code, stderr, f.changes())
		}
	}
}

func TestValuesThatAreTaken(t *testing.T) {
	for line, want := range map[string]string{
		"rabbitmqctl|set_global_parameter|g| 10\r\n":                           `"value":10`,
		"rabbitmqctl|set_policy|--priority|05|p|.|{}":                          `"priority":5`,
		"rabbitmqctl|set_policy|--priority|+5|p|.|{}":                          `"priority":5`,
		"rabbitmqctl|add_user|u|päss":                                          `"password":"päss"`,
		"rabbitmqadmin|queues|declare|--auto-delete|--name|q|--durable":        `"auto_delete":true,"durable":true`,
		"rabbitmqadmin|exchanges|declare|--name|x|--internal|--type|topic":     `"internal":true`,
		"rabbitmqadmin|publish|message|-k|key|-m|body":                         `"routing_key":"key"`,
		"rabbitmqadmin|vhosts|declare|--name|v|--tracing":                      `"tracing":true`,
		"rabbitmqadmin|users|declare|--name|u|--password=--x|--tags|":          `"password":"--x","tags":""`,
		"rabbitmqadmin|publish|message|--routing-key||--payload|-1|--quiet|-q": `"payload":"-1"`,
	} {
		f, args := newFake(t, nil), strings.Split(line, "|")
		if _, stderr, _ := f.run(args[0], args[1:]...); !strings.Contains(strings.Join(f.bodies, ""), want) {
			t.Errorf("%q: %s, sent %q", line, stderr, f.bodies)
		}
	}
}

func TestAQuoteInAnArgumentDoesNotEndIt(t *testing.T) {
	if got, want := text(table{"k": "a\"b\\c\n"}), `[{"k","a\"b\\c\n"}]`; got != want {
		t.Errorf("%s, want %s", got, want)
	}
}
