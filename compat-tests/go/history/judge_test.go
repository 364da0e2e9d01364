package main

import (
	"maps"
	"slices"
	"testing"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"
)

// TestEachRuleCatchesItsBreach plays histories of a broker with one bug each: the rule that is about it is broken, and no other.
func TestEachRuleCatchesItsBreach(t *testing.T) {
	one := load{queues: []queue{{name: "q"}}}
	comes := func(c *loadRun, numbers ...uint64) {
		for _, n := range numbers {
			c.checkDelivery(arrival{n: n})
		}
	}
	late := func(sole uint64) func(*loadRun) {
		return func(c *loadRun) {
			c.answered(c.send(), confirmed)
			c.checkDelivery(arrival{n: c.send(), sole: sole})
			c.checkDelivery(arrival{n: 1, flag: true})
			c.mark(0, []uint64{1}, acked)
		}
	}
	for name, h := range map[string]struct {
		load load
		play func(c *loadRun)
		rule string // "": none
	}{
		"all is well": {one, func(c *loadRun) {
			c.answered(c.send(), confirmed)
			comes(c, 1)
			c.checkDelivery(arrival{n: 1, flag: true})
			c.mark(0, []uint64{1}, acked)
		}, ""},
		"a confirmed message is dropped": {one, func(c *loadRun) {
			c.answered(c.send(), confirmed)
		}, ruleLost},
		"a message that was delivered does not come back": {one, func(c *loadRun) {
			c.answered(c.send(), confirmed)
			comes(c, 1)
		}, ruleLost},
		"one of two queues lacks it": {load{queues: []queue{{name: "a"}, {name: "b"}}}, func(c *loadRun) {
			c.answered(c.send(), confirmed)
			comes(c, 1)
			c.mark(0, []uint64{1}, acked)
		}, ruleLost},
		"a refused message is there": {one, func(c *loadRun) {
			c.answered(c.send(), refused)
			comes(c, 1)
		}, ruleRefused},
		"a message is refused behind its delivery": {one, func(c *loadRun) {
			c.send()
			comes(c, 1)
			c.answered(1, refused)
		}, ruleRefused},
		"a refused message comes from a connection that broke": {one, func(c *loadRun) {
			c.send()
			c.unanswered()
			c.answered(1, refused)
			comes(c, 1)
		}, ""},
		"a settled message comes back": {one, func(c *loadRun) {
			c.answered(c.send(), confirmed)
			comes(c, 1)
			c.mark(0, []uint64{1}, acked|settled)
			c.checkDelivery(arrival{n: 1, flag: true})
		}, ruleBack},
		"a message comes again without the flag": {one, func(c *loadRun) {
			c.send()
			comes(c, 1, 1)
		}, ruleFlag},
		"messages come in another order": {one, func(c *loadRun) {
			c.noteConnection("")
			c.send()
			c.send()
			comes(c, 2, 1)
		}, ruleOrder},
		"a message is skipped, and comes when its consumer has left": {one, late(1), ruleGap},
		"an earlier consumer held a message":                         {one, late(2), ""},
		"a delayed message comes at once": {load{queues: []queue{{name: "q"}}, wait: time.Hour}, func(c *loadRun) {
			c.send()
			comes(c, 1)
		}, ruleEarly},
		"a message comes that nobody sent": {one, func(c *loadRun) { comes(c, 7) }, ruleStranger},
		"a body is another": {one, func(c *loadRun) {
			m := c.message(c.send())
			c.read(0, &amqp.Delivery{Headers: m.Headers, MessageId: m.MessageId, ContentType: m.ContentType, Body: append(m.Body[1:len(m.Body):len(m.Body)], 0, 0)})
		}, ruleContent},
		"a header is missing": {one, func(c *loadRun) {
			m := c.message(c.send())
			delete(m.Headers, "text")
			c.read(0, &amqp.Delivery{Headers: m.Headers, MessageId: m.MessageId, ContentType: m.ContentType, Body: m.Body})
		}, ruleContent},
	} {
		j := &judge{began: time.Now()}
		c := newLoadRun(h.load, j, 1)
		h.play(c)
		c.close()
		broken := slices.Collect(maps.Keys(j.times))
		if h.rule == "" && len(broken) > 0 || h.rule != "" && !slices.Equal(broken, []string{h.rule}) {
			t.Errorf("%s: the judge says %q, and should say %q", name, broken, h.rule)
		}
	}
}
