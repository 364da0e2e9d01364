package broker_test

import (
	"context"
	"fmt"
	"net/http"
	"testing"

	"github.com/warrenmq/warren/broker"
	"github.com/warrenmq/warren/broker/auth"
)

const oneWithoutTarget = "0 map[nowhere_to_go:1]"

// holdJobs makes later jobs wait behind one whose target is full, until release is called.
func (p *payer) holdJobs() (release func()) {
	p.put("a", "from", `{"stuck":1}`)
	p.call("guest", "PUT", "/queues/a/full", `{"durable":true,"arguments":{"x-max-length":0,"x-overflow":"reject-publish"}}`)
	ahead := p.move("guest", `{"match":"headers.stuck = 1","to":{"queue":"full"}}`)
	eventually(p.t, "the job waits", func() bool { return p.call("guest", "GET", ahead, "")["problem"] != nil })
	return func() { p.call("guest", "DELETE", ahead, "") }
}

func TestAJobLeavesWhatArrivesAfterItsStart(t *testing.T) {
	p := startMover(t, "{}")
	release := p.holdJobs()
	job := p.move("ann", `{"to":"nowhere"}`)
	p.put("a", "from", "{}")
	release()
	if got := p.outcome(job); got != oneMoved {
		t.Error(got)
	}
}

// TestAJobLeavesMessagesIfANamesakeLacksPermission: its user, or the vhost of its target, was deleted and created again.
func TestAJobLeavesMessagesIfANamesakeLacksPermission(t *testing.T) {
	for path, body := range map[string]string{"/users/ann": `{"password":"ann","tags":""}`, "/vhosts/b": ""} {
		p := startMover(t, "{}")
		release := p.holdJobs()
		job := p.move("ann", `{"to":{"vhost":"b","queue":"to"}}`)
		p.call("guest", "DELETE", path, "")
		p.call("guest", "PUT", path, body)
		p.call("guest", "PUT", "/queues/b/to", `{"durable":true}`)
		release()
		if got := p.outcome(job); got != oneForbidden {
			t.Errorf("%s: %s", path, got)
		}
	}
}

// noTopics is a back end whose users may do everything but publish to topics.
type noTopics struct{}

func (noTopics) Name() string { return "no topics" }

func (noTopics) Login(_ context.Context, c *auth.Credentials) (*auth.Account, error) {
	return &auth.Account{Name: c.User, Tags: []string{"management"}, Check: func(_ context.Context, q auth.Question) error {
		if q.Resource == "topic" {
			return auth.ErrRefused
		}
		return nil
	}}, nil
}

// TestAJobLeavesWhatItsBackEndWasNotAskedAbout: a permission for a name covers a new target of that name, but no topics.
func TestAJobLeavesWhatItsBackEndWasNotAskedAbout(t *testing.T) {
	for kind, want := range map[string]string{"direct": oneMoved, "topic": oneForbidden} {
		p := startMover(t, "{}", func(c *broker.Config) { c.Logins.Chain = []auth.Step{{Who: auth.Internal}, {Who: noTopics{}}} })
		release := p.holdJobs()
		p.call("guest", "PUT", "/exchanges/a/x", `{"type":"direct"}`)
		job := p.move("stranger", `{"to":{"exchange":"x","routing_key":"k"}}`)
		p.call("guest", "DELETE", "/exchanges/a/x", "")
		p.call("guest", "PUT", "/exchanges/a/x", `{"type":"`+kind+`"}`)
		p.call("guest", "POST", "/bindings/a/e/x/q/to", `{"routing_key":"k"}`)
		release()
		if got := p.outcome(job); got != want {
			t.Errorf("%s: %s", kind, got)
		}
	}
}

func TestAJobLeavesWhatAConsumerHolds(t *testing.T) {
	p := startMover(t, "{}")
	held, err := p.ReceiveMessage(t.Context(), "a", "from")
	if err != nil {
		t.Fatal(err)
	}
	if got, err := p.outcome(p.move("ann", `{"to":{"queue":"to"}}`)), held.Ack(); got != "0 map[held:1]" || err != nil {
		t.Error(got, err)
	}
}

func TestAJobLeavesWhatWouldComeBack(t *testing.T) {
	p := startMover(t, `{"x-delay":1,"x-first-death-queue":"from"}`)
	p.call("guest", "PUT", "/exchanges/a/later", withMemory[1])
	p.call("guest", "POST", "/bindings/a/e/later/q/from", "{}")
	for _, to := range []string{`"origin"`, `{"exchange":""}`, `{"exchange":"later"}`} {
		if got := p.outcome(p.move("ann", `{"to":`+to+`}`)); got != oneWithoutTarget {
			t.Errorf("to %s: %s", to, got)
		}
	}
}

func TestAJobLeavesWhatHasAForbiddenTopic(t *testing.T) {
	p := startMover(t, `{"CC":["copy"]}`)
	p.call("guest", "POST", "/bindings/a/e/amq.topic/q/to", `{"routing_key":"#"}`)
	for _, c := range [][2]string{{"from", oneForbidden}, {"copy", oneForbidden}, {"from|copy", oneMoved}} {
		p.call("guest", "PUT", "/topic-permissions/a/ann", `{"exchange":"amq.topic","read":"","write":"`+c[0]+`"}`)
		if got := p.outcome(p.move("ann", `{"to":{"exchange":"amq.topic"}}`)); got != c[1] {
			t.Errorf("with permission for %s: %s", c[0], got)
		}
	}
}

// TestAJobLeavesOnlyWhatIsNotNamed, in whatever order and however often the others are.
func TestAJobLeavesOnlyWhatIsNotNamed(t *testing.T) {
	p := startMover(t, "{}")
	p.put("a", "from", "{}")
	p.put("a", "from", "{}")
	id := func(i int) any {
		return p.call("ann", "GET", "/queues/a/from/messages", "")["messages"].([]any)[i].(map[string]any)["id"]
	}
	kept := id(1)
	if got := p.outcome(p.move("ann", fmt.Sprintf(`{"messages":[%q,%q,%[1]q],"to":{"queue":"to"}}`, id(2), id(0)))); got != "2 <nil>" || id(0) != kept {
		t.Errorf("%s; %s is left, want %s", got, id(0), kept)
	}
}

func TestAJobLeavesAStreamAlone(t *testing.T) {
	p := startMover(t, "{}")
	p.call("ann", "PUT", "/queues/a/s", `{"durable":true,"arguments":{"x-queue-type":"stream"}}`)
	if status, data := p.try("ann", "POST", "/queues/a/s/moves", `{"to":"nowhere"}`); status != http.StatusBadRequest {
		t.Errorf("%d %s", status, data)
	}
}
