package ctl

import (
	"encoding/json"
	"strings"
	"testing"
)

const doneJob = `{"id":"7-1","vhost":"/","queue":"dead","state":"done","to":"origin","total":5,"looked_at":5,"moved":4,"stayed":1,"stayed_because":{"nowhere_to_go":1}}`

// TestMovingWaitsForTheJob and shows what came of it.
func TestMovingWaitsForTheJob(t *testing.T) {
	begun := strings.Replace(doneJob, `"done"`, `"running","problem":"full for now"`, 1)
	f := newFake(t, map[string]string{
		"POST /api/queues/%2F/dead/moves": "201 " + begun, "GET /api/jobs/7-1": doneJob, "GET /api/jobs": "[" + doneJob + "]",
		"PUT /api/jobs/7-1": doneJob, "DELETE /api/jobs/7-1": doneJob,
	})
	const head = "id\tvhost\tqueue\tto\tstate\ttotal\tlooked_at\tmoved\tstayed\twhy\n"
	row := "7-1\t/\tdead\torigin\tdone\t5\t5\t4\t1\tnowhere to go: 1\n"
	for line, sent := range map[string]string{
		"retry_dead_letters dead --match size>1":                    `{"match":"size\u003e1","to":"origin"}`,
		"move_messages dead orders --to-vhost v":                    `{"match":"","to":{"queue":"orders","vhost":"v"}}`,
		"move_messages dead --exchange shop --routing-key orders.x": `{"match":"","to":{"exchange":"shop","routing_key":"orders.x"}}`,
		"delete_messages dead age>7d":                               `{"match":"age\u003e7d","to":"nowhere"}`,
		"delete_messages dead age>1d --wait":                        `{"match":"age\u003e1d","to":"nowhere"}`,
		"list_jobs":                                                 "",
		"pause_job 7-1":                                             `{"state":"paused"}`,
		"cancel_job 7-1":                                            "",
	} {
		f.asked, f.bodies = nil, nil
		out, stderr, code := f.run(ownTool, append([]string{"-q"}, strings.Fields(line)...)...)
		want := exitOK
		if strings.Contains(line, " dead ") { // it has waited, and a message has stayed
			want = exitData
		}
		if out != head+row || code != want || f.bodies[0] != sent {
			t.Errorf("%s: %d %s\n%s\nsent %s", line, code, stderr, out, f.bodies)
		}
	}
	out, _, _ := f.run(ownTool, "-q", "retry_dead_letters", "dead", "--no-wait")
	if !strings.Contains(out, "running") {
		t.Errorf("it waited: %s", out)
	}
	for line, want := range map[string]string{
		"move_messages dead": "messages go to a queue, or to an --exchange", "cancel_job 7-9": "there is no such job", "retry_dead_letters none": "there is no such queue",
	} {
		if _, stderr, code := f.run(ownTool, strings.Fields(line)...); code == 0 || !strings.Contains(stderr, want) {
			t.Errorf("%s: %d %s", line, code, stderr)
		}
	}
}

// TestAMoveSucceedsOnlyIfNothingIsLeftToMove: a script may delete the queue next.
func TestAMoveSucceedsOnlyIfNothingIsLeftToMove(t *testing.T) {
	for job, want := range map[string]int{`"done","moved":5`: exitOK, `"done","stayed":1`: exitData, `"cancelled"`: exitData} {
		f := newFake(t, map[string]string{"POST /api/queues/%2F/a/moves": `201 {"id":"7-1","state":` + job + `}`})
		if _, stderr, code := f.run(ownTool, "move_messages", "a", "b"); code != want {
			t.Errorf("%s: exit code %d, %s", job, code, stderr)
		}
		if out, _, code := f.run(ownTool, "move_messages", "a", "b", "--formatter", "json"); code != want || !json.Valid([]byte(out)) || !strings.Contains(out, "looked_at") {
			t.Errorf("%s as JSON: exit code %d, %s", job, code, out)
		}
		if _, stderr, code := f.run(ownTool, "move_messages", "a", "b", "--no-wait"); code != exitOK {
			t.Errorf("%s without waiting: exit code %d, %s", job, code, stderr)
		}
	}
}

func TestTheBar(t *testing.T) {
	j := jobOf{ID: "7-1", State: "running", Total: 40_000, Looked: 20_000, Moved: 19_000, Rate: 4500.4}
	if got := j.bar(); got != "["+strings.Repeat("#", 15)+strings.Repeat(".", 15)+"] 20000 of 40000 looked at, 19000 moved, 4500/s; job 7-1 running" {
		t.Error(got)
	}
}
