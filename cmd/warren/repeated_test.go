//go:build linux

package main

import (
	"errors"
	"strings"
	"testing"

	amqp "github.com/rabbitmq/amqp091-go"
)

// TestARepeatedChangeIsNotAnsweredBeforeAllHaveIt: one node has etcd, and the other two have each other. They confirm messages without its changes, so it
// refuses these, however often a client asks. What has been there for long is still declared again.
func TestARepeatedChangeIsNotAnsweredBeforeAllHaveIt(t *testing.T) {
	if !inNamespaces(t) {
		return
	}
	n := startNetwork(t)
	t.Cleanup(n.tell)
	majority := n.at(t, 1)
	majority.declare("old")
	majority.must(majority.QueueBind("old", "", "amq.direct", false, nil))
	bindOld := func(g *guest) error { return g.QueueBind("old", "", "amq.direct", false, nil) }
	alone := n.at(t, 0)
	alone.must(bindOld(alone))

	n.apart(1, 2, true, 0, frontHost, etcdHost)
	changes := map[string]func(g *guest) error{
		"a binding": func(g *guest) error { return g.QueueBind("old", "", "amq.fanout", false, nil) },
		"a queue":   func(g *guest) error { _, err := g.QueueDeclare("new", false, false, true, false, nil); return err },
		"a passive declaration": func(g *guest) error {
			_, err := g.QueueDeclarePassive("new", false, false, true, false, nil)
			return err
		},
	}
	for _, what := range []string{"a binding", "a binding", "a queue", "a queue", "a passive declaration"} {
		if err := changes[what](alone.channel()); !refusedForNow(err) {
			t.Errorf("%s that most nodes do not know of is answered with %v", what, err)
		}
	}
	majority.send("amq.fanout", "", "goes nowhere")
	alone.must(bindOld(alone))

	n.apart(1, 2, false, 0, frontHost, etcdHost)
	within(t, clusterPatience, "the binding is answered", func() bool { return changes["a binding"](n.at(t, 0)) == nil })
	majority.send("amq.fanout", "", "arrives")
	majority.wants(majority.reads("old", 1), "arrives")
}

// refusedForNow tells whether a client is asked to try again later.
func refusedForNow(err error) bool {
	refusal, is := errors.AsType[*amqp.Error](err)
	return is && refusal.Code == amqp.ResourceLocked && strings.Contains(refusal.Reason, "too many nodes do not answer to be sure")
}
