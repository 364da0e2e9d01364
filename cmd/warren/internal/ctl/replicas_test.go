package ctl

import (
	"strings"
	"testing"
)

// TestRunbooksForNodes succeed where the cluster is as they want it, and nowhere else.
func TestRunbooksForNodes(t *testing.T) {
	const q, classic = `{"vhost":"/","name":"q","type":"quorum","members":["a","b","c"]}`, `{"vhost":"/","name":"classic"}`
	f := newFake(t, map[string]string{
		"GET /api/overview": `{"node":"a"}`, "GET /api/nodes": `[{"name":"a"},{"name":"b"}]`, "GET /api/warren/groups": `[{"moving":false}]`,
		"GET /api/queues/%2F/q": q, "GET /api/queues/%2F/classic": classic, "GET /api/queues?columns=vhost,name,members": "[" + q + "," + classic + "]",
		"DELETE /api/queues/quorum/replicas/on/c/shrink": "202 ", "DELETE /api/queues/quorum/replicas/on/d/shrink": "202 ",
		"GET /api/nodes/c": "{}", "POST /api/queues/quorum/replicas/on/nobody/grow": "[]", // as a single broker answers
		"POST /api/queues/quorum/replicas/on/c/grow": "[]", "POST /api/queues/quorum/%2F/q/replicas/add": "204 ",
		"DELETE /api/queues/quorum/%2F/q/replicas/delete": `400 {"reason":"not_a_member"}`,
	})
	for _, c := range []struct {
		args string
		code int
		says string
	}{
		{"grow c all", 0, "/\tq\t3\tok"}, {"grow c odd", exitUsage, "neither all nor even"}, {"grow nobody all", exitData, "no node nobody"},
		{"shrink d", 0, "/\tq\t3\tok"}, {"shrink c --errors-only", 0, "q\t3\terror"}, {"shrink nobody", exitData, ""},
		{"add_member q d", 0, "all queues that share the group"},
		{"delete_member q d", 0, ""}, {"delete_member classic a", exitData, "neither"},
		{"join_cluster b", 0, "already a member"}, {"join_cluster z", exitUnavailable, "local socket only"},
		{"force_boot", 0, "nothing to do"}, {"start_app", 0, "Starting node a"}, {"reset", exitUsage, "stop_app"},
	} {
		if stdout, stderr, code := f.run(ownTool, strings.Fields(c.args)...); code != c.code || !strings.Contains(stdout+stderr, c.says) {
			t.Errorf("%s: exit code %d, %s%s", c.args, code, stdout, stderr)
		}
	}
	if stdout, _, code := f.run(queues, "grow", "c", "all", "--queue-pattern", "^other$"); code != 0 || strings.Contains(stdout, "ok") {
		t.Errorf("a pattern that selects nothing: exit code %d, %s", code, stdout)
	}
	f.answers["GET /api/warren/groups"] = `[{"group":4,"queues":1,"moving":true,"quorum_lost":true,"members":[{"node":"c"}]}]`
	for args, says := range map[string]string{
		"shrink d": "q\t3\tok", "add_member q d": "share the group", "shrink c": "group 4 (1 queue)\t1\terror", "grow c all": "no replica of group 4",
	} {
		if stdout, stderr, _ := f.run(queues, append(strings.Fields(args), "--timeout", "20")...); !strings.Contains(stdout+stderr, says) {
			t.Errorf("%s, while a group has no quorum: %s%s", args, stdout, stderr)
		}
	}
	f.answers["GET /api/warren/groups"] = `[{"moving":true}]`
	if _, stderr, code := f.run(queues, "shrink", "d", "--timeout", "0.01"); code != exitTempfail {
		t.Errorf("while replicas move: exit code %d, %s", code, stderr)
	}
}

// TestShrinkListsTheGroupsThatStay: classic queues show no members, and would not be named otherwise.
func TestShrinkListsTheGroupsThatStay(t *testing.T) {
	f := newFake(t, map[string]string{
		"GET /api/overview": `{"node":"a"}`, "DELETE /api/queues/quorum/replicas/on/c/shrink": "202 ",
		"GET /api/queues?columns=vhost,name,members": `[{"vhost":"/","name":"classic"}]`,
		"GET /api/warren/groups": `[{"group":1,"queues":1,"members":[{"node":"c","voter":true}]},{"group":2,"members":[{"node":"c","voter":true}]},
			{"group":3,"queues":1,"members":[{"node":"a","voter":true},{"node":"c"}]}]`,
	})
	stdout, stderr, _ := f.run(queues, "shrink", "c", "--errors-only")
	if !strings.Contains(stdout, "group 1 (1 queue)\t1\terror") || strings.Count(stdout, "error") != 1 {
		t.Errorf("%s%s", stdout, stderr)
	}
}
