package main

import (
	"encoding/json"
	"os"
	"reflect"
	"strings"
	"testing"

	amqp "github.com/rabbitmq/amqp091-go"
)

// contains tells whether a JSON value has all that another has. Objects may have more keys.
func contains(got, want any) bool {
	fields, is := want.(map[string]any)
	if !is {
		return reflect.DeepEqual(got, want)
	}
	all, is := got.(map[string]any)
	for key, value := range fields {
		if !contains(all[key], value) {
			return false
		}
	}
	return is
}

// answersJSON runs commands with --formatter json. Each has its exit code, and what RabbitMQ 4.3.6 printed for it; NODE is the node's name.
func (i *image) answersJSON(t *testing.T, code int, answers ...[2]string) {
	t.Helper()
	for _, c := range answers {
		stdout, stderr, exit := i.tool(c[0] + " --formatter json")
		var got, want any
		if err := json.Unmarshal([]byte(strings.ReplaceAll(c[1], "NODE", "rabbit@localhost")), &want); err != nil {
			t.Fatal(err)
		}
		if err := json.Unmarshal([]byte(stdout+stderr), &got); err != nil || exit != code || !contains(got, want) {
			t.Errorf("%s: exit code %d, %.400s%s; want %d, %s", c[0], exit, stdout, stderr, code, c[1])
		}
	}
}

// TestTheToolsAnswerInJSON with the keys that scripts for RabbitMQ read.
func TestTheToolsAnswerInJSON(t *testing.T) {
	i := newImage(t, "RABBITMQ_NODE_IP_ADDRESS=127.0.0.1", "RABBITMQ_NODE_PORT=0", "RABBITMQ_NODENAME=rabbit@localhost")
	p := i.start()
	const done = `{"node":"NODE","result":"ok"}`
	i.answersJSON(t, 0, [][2]string{
		{"rabbitmqctl add_vhost v", done},
		{"rabbitmqctl await_startup", done},
		{"rabbitmqctl set_permissions -p v guest . . .", done},
		{"rabbitmqctl version", `{"value":{"version":"4.3.6"},"result":"ok"}`},
		{"rabbitmqctl authenticate_user guest guest", `{"message":"Success"}`},
		{"rabbitmq-diagnostics server_version", `{"value":"4.3.6","result":"ok"}`},
		{"rabbitmq-diagnostics ping", `{"message":"Ping succeeded"}`},
		{"rabbitmq-diagnostics is_running", `{"result":true,"message":"RabbitMQ on node NODE is fully booted and running"}`},
		{"rabbitmq-diagnostics is_booting", `{"result":false}`},
		{"rabbitmq-diagnostics alarms", `{"node":"NODE","result":"ok","alarms":[]}`},
		{"rabbitmq-diagnostics memory_breakdown", `{"atom":{"bytes":0,"percentage":0}}`},
		{"rabbitmq-diagnostics resolve_hostname 127.0.0.1", `{"result":"ok","hostname":"127.0.0.1","addresses":["127.0.0.1"]}`},
		{"rabbitmq-plugins is_enabled rabbitmq_management", `{"result":"ok"}`},
	}...)
	i.answersJSON(t, 69, [2]string{"rabbitmq-diagnostics check_port_listener 1", `{"result":"error","missing":1}`})

	i.must("rabbitmqctl set_disk_free_limit 900000TB")
	eventually(t, "the alarm is raised", func() bool { _, _, code := i.tool("rabbitmq-diagnostics check_alarms"); return code != 0 })
	const alarms = `{"alarms":[{"node":"NODE","type":"resource_limit","resource":"disk"}]}`
	const lines = `{"global":[],"local":["Free disk space alarm on node NODE"],"message":"Node NODE reported alarms","result":`
	i.answersJSON(t, 0, [][2]string{{"rabbitmqctl status", alarms}, {"rabbitmqctl cluster_status", alarms}, {"rabbitmq-diagnostics alarms", lines + `"ok"}`}}...)
	i.answersJSON(t, 69, [2]string{"rabbitmq-diagnostics check_alarms", lines + `"error"}`})
	if stdout, _, _ := i.tool("rabbitmqctl status"); !strings.Contains(stdout, "Alarms\n\nFree disk space alarm on node rabbit@localhost\n") {
		t.Errorf("status: %s", stdout)
	}
	p.stop()
}

// TestEveryAnswerCanBeParsed: whatever succeeds with --formatter json prints one object or array.
func TestEveryAnswerCanBeParsed(t *testing.T) {
	i := newImage(t, "RABBITMQ_NODE_IP_ADDRESS=127.0.0.1", "RABBITMQ_NODE_PORT=0", "RABBITMQ_NODENAME=oracle@localhost")
	p := i.start()
	text, err := os.ReadFile("testdata/commands.txt")
	if err != nil {
		t.Fatal(err)
	}
	for row := range strings.Lines(string(text)) {
		fields := strings.Split(strings.TrimSuffix(row, "\n"), "\t")
		if fields[0] != "0" || strings.Contains(fields[1], "--formatter") || strings.Contains(fields[1], "help") || strings.Contains(fields[1], "--dry-run") {
			continue
		}
		if stdout, _, code := i.tool(fields[1] + " --formatter json"); code == 0 && (!json.Valid([]byte(stdout)) || stdout[0] == '"') {
			t.Errorf("%s: %q", fields[1], stdout)
		}
	}
	p.stop()
}

// TestTheToolsAndOtherPeoplesQueues: they name the consumer that has a queue to itself, and delete a queue that is exclusive.
func TestTheToolsAndOtherPeoplesQueues(t *testing.T) {
	i := newImage(t, "RABBITMQ_NODE_IP_ADDRESS=127.0.0.1", "RABBITMQ_NODE_PORT=0")
	p := i.start()
	conn := p.dial()
	ch, err := conn.Channel()
	if err != nil {
		t.Fatal(err)
	}
	cancelled := ch.NotifyCancel(make(chan string, 1))
	for name, single := range map[string]bool{"own": false, "single": true} {
		if _, err := ch.QueueDeclare(name, single, false, !single, false, amqp.Table{"x-single-active-consumer": single}); err != nil {
			t.Fatal(err)
		}
		if _, err := ch.Consume(name, "of-"+name, true, !single, false, false, nil); err != nil {
			t.Fatal(err)
		}
	}
	if got, _, _ := i.tool("rabbitmqctl -s list_queues name exclusive_consumer_tag single_active_consumer_tag"); got != "own\tof-own\t\nsingle\t\tof-single\n" {
		t.Errorf("%q", got)
	}
	if got, _, _ := i.tool("rabbitmqctl -s list_queues owner_pid"); !strings.HasPrefix(got, conn.LocalAddr().String()) {
		t.Errorf("the owner: %q", got)
	}
	if _, stderr, code := i.tool("rabbitmqctl delete_queue single --if-unused"); code != 69 {
		t.Errorf("exit code %d: %s", code, stderr)
	}
	i.must("rabbitmqctl delete_queue own")
	if tag := <-cancelled; tag != "of-own" {
		t.Errorf("%q is cancelled", tag)
	}
	if _, err := ch.QueueDeclare("own", false, false, true, false, nil); err != nil {
		t.Errorf("declared anew, with other arguments: %v", err)
	}
	p.stop()
}
