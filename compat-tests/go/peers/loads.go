package main

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"
)

// load is a workload that is run against every broker.
type load struct {
	name    string
	flags   string                           // of warren perf; @ is replaced by the name of the load's exchange, so @-1 is its first queue
	prepare func(ch link, name string) error // declares what warren perf does not
	measure func(t *turn) (figures, error)   // nil: warren perf is measured
}

// Prefixes of load names. They select the brokers and addresses that a load runs against, and the table that shows it.
const threeNodes, overTLS, growing, atRest = "three nodes, ", "TLS, ", "growth, ", "at rest, "

// Flags that many loads share.
const (
	batched = " -f persistent -c 1000 -q 1000 -A 100"
	single  = " -f persistent -c 100 -q 100"
	backlog = "-s 100 -f persistent -c 5000 -y 0"
	mixed   = "-s 500 --size-spread 1000 -f persistent -c 20000 -y 0 -z 30"
	thirty  = " -qq -c 100 -q 100 -A 10 -x 30 -y 30 -qpt 30"
)

// loads cover the common questions: small and large messages, durable or not, one connection and many, at full speed and at fixed rates.
var loads = slices.Concat([]load{
	{name: atRest + "idle", measure: (*turn).idle},
	{name: atRest + "start with an empty directory", measure: (*turn).start},
	{name: atRest + "start with 1 GB after an orderly stop", flags: "-s 1024 -f persistent -c 5000 -y 0 -C 1000000 -z 30", measure: (*turn).start},

	{name: "16 B, transient, no confirms", flags: "-s 16 -a"},
	{name: "16 B, transient", flags: "-s 16 -a -c 5000"},
	{name: "1 KiB, transient", flags: "-s 1024 -a -c 5000"},
	{name: "16 KiB, transient", flags: "-s 16384 -c 1000 -q 1000 -A 10"},
	{name: "128 KiB, transient", flags: "-s 131072 -c 50 -q 50"},
	{name: "1 MiB, transient", flags: "-s 1048576 -c 20 -q 20"},
	{name: "16 MB, transient", flags: "-s 16000000 -c 4 -q 4 --warmup 1"},
	{name: "16 B", flags: "-s 16" + batched},
	{name: "1 KiB", flags: "-s 1024" + batched},
	{name: "16 KiB", flags: "-s 16384 -A 10" + single},
	{name: "128 KiB", flags: "-s 131072 -f persistent -c 50 -q 50"},
	{name: "1 MiB", flags: "-s 1048576 -f persistent -c 20 -q 20"},
	{name: "16 MB", flags: "-s 16000000 -f persistent -c 4 -q 4 --warmup 1"},
	{name: "128 KiB, 20 connections, transient", flags: "-s 131072 -c 5 -q 5 -x 10 -y 10"},
	{name: "128 KiB, 20 connections", flags: "-s 131072 -f persistent -c 5 -q 5 -x 10 -y 10"},
	{name: "1 MiB, 20 connections", flags: "-s 1048576 -f persistent -c 2 -q 2 -x 10 -y 10"},
	{name: "one in flight", flags: "-s 16 -f persistent -c 1 -q 1"},
	{name: "1 KiB, an ack each", flags: "-s 1024" + single},
	{name: "1 KiB, an ack each, a slow consumer beside", flags: "-s 1024" + single, prepare: slowConsumer},
	{name: "1 KiB, no confirms", flags: "-s 1024 -f persistent -a"},
	{name: "1 KiB, quorum queue", flags: "-s 1024 -qq" + batched},
	{name: "1 KiB, stream", flags: "-s 1024 -sq" + batched},
	{name: "1 KiB, priorities", flags: "-s 1024 -qa x-max-priority=10 -mp priority=5" + batched},
	{name: "1 KiB, TTL", flags: "-s 1024 -qa x-message-ttl=60000" + batched},
	{name: "1 KiB, dead letters by TTL", flags: "-s 1024 --exchange= -k @-0" + batched, prepare: deadLetters("x-message-ttl", 1)},
	{name: "1 KiB, dead letters by length", flags: "-s 1024 --exchange= -k @-0" + batched, prepare: deadLetters("x-max-length", 100)},
	{name: "fanout to 10, transient", flags: "-s 16 -a -c 500 -e @ -t fanout -qpt 10 -y 10"},
	{name: "topic, 1 binding, transient", flags: "-s 16 -a -c 1000 -e @ -t topic -k orders.eu.new"},
	{name: "topic, 10,000 bindings, transient", flags: "-s 16 -a -c 1000 -e @ -t topic -k orders.eu.new", prepare: bindings},
	{name: "100 B, publish only", flags: backlog},
	{name: "100 B, drain a backlog", flags: "-s 100 -f persistent -x 0 -q 1000 -A 100", measure: drain(backlog)},
	{name: "drain with a prefetch of 1", flags: "-s 100 -f persistent -x 0 -q 1", measure: drain(backlog)},
	{name: "drain with basic.get", flags: "-s 100 -f persistent -x 0 -po", measure: drain(backlog)},
	{name: "drain 200 queues of mixed sizes", flags: "-s 1000 -f persistent -x 0 -y 200 -qpt 200 -q 10 -A 5", measure: drain(mixed + " -x 200 -qpt 200 -C 2500")},
	{name: "drain one of 50 queues that were filled together", flags: "-s 1000 -f persistent -x 0 -qpt 50 -q 1000 -A 100", measure: drain(mixed + " -qpt 50 --every-queue -C 1000000")},
	{name: overTLS + "16 B, transient, no confirms", flags: "-s 16 -a"},
	{name: overTLS + "1 KiB", flags: "-s 1024" + batched},
	{name: "1,000 a second", flags: "-s 1024 -f persistent -c 1000 -r 1000"},
	{name: "5,000 a second", flags: "-s 1024 -f persistent -c 1000 -r 5000"},
	{name: "20,000 a second", flags: "-s 1024 -f persistent -c 1000 -r 20000"},
	{name: "1,000 a second, transient", flags: "-s 16 -a -r 1000"},
	{name: "1,000 a second, transient in a durable queue", flags: "-s 1024 -p -r 1000", prepare: durableQueue},
	{name: "50,000 a second, transient", flags: "-s 16 -a -r 50000"},
	{name: "100,000 a second, transient", flags: "-s 16 -a -r 100000"},
	{name: "100 queues, 200 connections", flags: "-s 128 -A 10 -x 100 -y 100 -qpt 100" + single},
	{name: "connections made and dropped", measure: (*turn).churn},
	{name: "a connection for each message", measure: (*turn).connectForEach},
	{name: "queues declared, bound and deleted", measure: (*turn).declareAndDelete},
	{name: "one in flight, transient, with Nagle's algorithm", measure: (*turn).pollWithNagle},
}, growth(), []load{
	// These come late, because brokers that are not restarted keep much of the memory.
	{name: "1,000 connections, 10,000 a second, transient", flags: "-s 16 -a -x 500 -y 500 -r 20 -prsd 0.05 --warmup 1"},
	{name: "5,000 connections, 10,000 a second, transient", flags: "-s 16 -a -x 2500 -y 2500 -r 4 -prsd 0.25 --warmup 1"},

	{name: threeNodes + "16 B", flags: "-s 16 -qq" + batched},
	{name: threeNodes + "1 KiB", flags: "-s 1024 -qq" + batched},
	{name: threeNodes + "16 KiB", flags: "-s 16384 -qq -A 10" + single},
	{name: threeNodes + "128 KiB", flags: "-s 131072 -qq -f persistent -c 50 -q 50"},
	{name: threeNodes + "1 MiB", flags: "-s 1048576 -qq -f persistent -c 20 -q 20"},
	{name: threeNodes + "16 MB", flags: "-s 16000000 -qq -f persistent -c 4 -q 4 --warmup 1"},
	{name: threeNodes + "30 queues, 16 B", flags: "-s 16 -f persistent" + thirty},
	{name: threeNodes + "30 queues, 1 KiB", flags: "-s 1024 -f persistent" + thirty},
	{name: threeNodes + "one in flight", flags: "-s 16 -qq -f persistent -c 1 -q 1"},
})

// growth spreads 1,000 messages in flight over more and more connections or queues.
func growth() (list []load) {
	for _, kind := range []struct{ name, flags string }{{"", " -f persistent"}, {", transient", ""}} {
		for _, l := range []load{
			{name: "1 queue, 1 producer and consumer", flags: "-c 1000 -q 1000 -A 100"},
			{name: "10 producers and consumers", flags: "-c 100 -q 1000 -A 100 -x 10 -y 10"},
			{name: "100 producers and consumers", flags: "-c 10 -q 100 -A 10 -x 100 -y 100"},
			{name: "10 queues", flags: "-c 1000 -q 1000 -A 100 -y 10 -qpt 10 --every-queue"},
			{name: "100 queues", flags: "-c 1000 -q 100 -A 10 -y 100 -qpt 100 --every-queue"},
		} {
			list = append(list, load{name: growing + l.name + kind.name, flags: "-s 16 " + l.flags + kind.flags})
		}
	}
	return list
}

func (l *load) is(part string) bool  { return strings.HasPrefix(l.name, part) }
func (l *load) has(flag string) bool { return slices.Contains(strings.Fields(l.flags), flag) }
func (l *load) durable() bool        { return l.has("persistent") }

// value returns the number after a flag, or 1.
func (l *load) value(flag string) int {
	fields := strings.Fields(l.flags)
	if i := slices.Index(fields, flag); i >= 0 {
		return int(number(fields[i+1]))
	}
	return 1
}

// deadLetters declares a queue with a limit that dead-letters into the one that is consumed from.
func deadLetters(limit string, value int64) func(link, string) error {
	return func(ch link, name string) error {
		arguments := amqp.Table{limit: value, "x-dead-letter-exchange": "", "x-dead-letter-routing-key": name + "-1"}
		_, err := ch.QueueDeclare(name+"-0", true, false, false, false, arguments)
		return err
	}
}

// bindings adds 9,999 bindings that no message matches. It uses many channels, because a broker may sync before it handles a channel's next request.
func bindings(c link, name string) error {
	err := c.ExchangeDeclare(name, "topic", false, false, false, false, nil)
	if err == nil {
		_, err = c.QueueDeclare(name+"-0", false, false, false, false, nil)
	}
	const channels, each = 99, 101
	return cmp.Or(err, together(channels, func(n int) error {
		ch, err := c.conn.Channel()
		for i := 0; i < each && err == nil; i++ {
			err = ch.QueueBind(name+"-0", fmt.Sprintf("orders.%d.%d.*", n, i), name, false, nil)
		}
		return err
	}))
}

// durableQueue declares the load's queue as durable, whatever its messages are.
func durableQueue(ch link, name string) error {
	_, err := ch.QueueDeclare(name+"-1", true, false, false, false, nil)
	return err
}

// slowConsumer holds 100 messages of the queue, and takes 10 ms for each.
func slowConsumer(ch link, name string) error {
	if err := durableQueue(ch, name); err != nil {
		return err
	}
	if err := ch.Qos(100, 0, false); err != nil {
		return err
	}
	deliveries, err := ch.Consume(name+"-1", "", false, false, false, false, nil)
	if err != nil {
		return err
	}
	go func() { // it ends with the channel
		for d := range deliveries {
			time.Sleep(10 * time.Millisecond)
			if d.Ack(false) != nil {
				return
			}
		}
	}()
	return nil
}
