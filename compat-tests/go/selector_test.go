package compat

import (
	"strings"
	"testing"

	amqp "github.com/rabbitmq/amqp091-go"
)

// TestJMSSelectors builds what RabbitMQ's JMS client does for subscribers with selectors: a topic exchange feeds an x-jms-topic exchange,
// whose bindings have the selectors as Erlang terms.
func TestJMSSelectors(t *testing.T) {
	t.Parallel()
	c := connect(t)
	selecting, topic := c.pluginExchange("x-jms-topic", amqp.Table{"rjms_version": "3.9.0"}), c.exchange("topic", nil)
	c.must(c.ExchangeBind(selecting, "orders", topic, false, nil), "exchange.bind")
	const size, colour = `{'ident',<<"size">>}`, `{'ident',<<"colour">>}`
	wanted := map[string]string{
		`'true'.`:                                                             "abcd",
		`{'>',` + size + `,2}.`:                                               "bc", // any string is greater than any number
		`{'=',` + size + `,1.0}.`:                                             "a",
		`{'not',{'between',` + size + `,2,3}}.`:                               "ac",
		`{'is_null',` + size + `}.`:                                           "d",
		`{'not_in',` + colour + `,[<<"red">>,<<"blue">>]}.`:                   "b",
		`{'like',` + colour + `,<<"r_d!%%">>,<<"!">>}.`:                       "b",
		`{'or',{'=',` + colour + `,<<"red">>},{'=',` + size + `,{'/',5,2}}}.`: "ab",
	}
	queues := map[string]string{}
	for selector := range wanted {
		queues[selector] = c.queue(nil)
		c.must(c.QueueBind(queues[selector], "ignored", selecting, false, amqp.Table{"rjms_erlang_selector": selector}), "queue.bind %s", selector)
	}
	c.confirming()
	c.confirmed(topic, "orders", "a", amqp.Table{"size": int16(1), "colour": "red"})
	c.confirmed(topic, "orders", "b", amqp.Table{"size": 2.5, "colour": "rod% off"})
	c.confirmed(topic, "orders", "c", amqp.Table{"size": "1"})
	c.confirmed(topic, "orders", "d", nil)
	for selector, want := range wanted {
		equal(t, selector, strings.Join(c.drain(queues[selector]), ""), want)
	}
}
