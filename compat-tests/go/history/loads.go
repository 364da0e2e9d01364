package main

import (
	"slices"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"
)

// load is a way to use the broker. Most are described by their declarations and their way of publishing; a script does everything itself.
type load struct {
	name   string
	vhost  string   // an encrypted one; "": the default
	queues []queue  // that messages arrive in
	also   []queue  // intermediate queues that they pass through
	bind   []string // exchange, type; then pairs of queue and key
	args   amqp.Table
	to     [2]string // exchange and key that are published to

	publish   publishing
	consume   consuming
	pace      time.Duration // between two messages
	slow      time.Duration // a consumer takes this long for a message
	pause     time.Duration // between two rounds of a script
	wait      time.Duration // minimum time from publish to delivery
	noAck     string        // the queue that is consumed with automatic acknowledgement, which may lose what is in transit when a connection breaks
	priority  bool
	delay     int32
	unordered bool
	small     bool
	resends   bool                            // its producer is a resender
	buries    bool                            // workers reject some messages without requeue
	copies    bool                            // a worker may duplicate a message
	beside    func(*loadRun, <-chan struct{}) // runs concurrently
	script    func(*loadRun, <-chan struct{})
}

// lighten makes a load five times slower, drops large bodies, and makes its script pause between rounds.
func (l *load) lighten() {
	l.pace, l.slow, l.small, l.pause = 5*l.pace, 5*l.slow, true, 200*time.Millisecond
}

// automatic reports whether a queue is consumed with automatic acknowledgement.
func (l *load) automatic(queue int) bool { return l.queues[queue].name == l.noAck }

type queue struct {
	name string
	args amqp.Table
}

type publishing uint8

const (
	withConfirms publishing = iota
	inTransactions
	numbered // as in docs/idempotent-publishing.md: unconfirmed messages are sent again
	keyed    // with a deduplication key
)

type consuming uint8

const (
	withAcks consuming = iota
	committing
	fromOffsets
	restlessly // by workers
	seldom     // by workers that are mostly away
	polling    // with basic.get
)

const usual = 5 * time.Millisecond

// replicatedQueue is the queue whose replicas an operator changes.
const replicatedQueue = "h.quorum"

func allLoads() []load { return slices.Concat(plainLoads(), troubledLoads(), resendingLoads()) }

// troubledLoads have consumers that do more than acknowledge, or concurrent operator actions.
func troubledLoads() []load {
	retrying := amqp.Table{"x-queue-type": "quorum", "x-delivery-limit": int32(-1), "x-delayed-retry-type": "all", "x-delayed-retry-min": int32(20), "x-delayed-retry-max": int32(100)}
	burying := func(in string) amqp.Table {
		return amqp.Table{"x-dead-letter-exchange": "", "x-dead-letter-routing-key": in}
	}
	list := []load{
		{name: "workers", queues: []queue{{"h.workers", nil}}, consume: restlessly},
		{name: "retries", queues: []queue{{"h.retries", retrying}}, consume: restlessly},
		{name: "single-active", queues: []queue{{"h.single", amqp.Table{"x-single-active-consumer": true}}}, consume: restlessly},
		{name: "throttled", queues: []queue{{"h.throttled", nil}}, consume: restlessly, beside: throttle},
		{name: "moved", queues: []queue{{"h.moved", nil}}, also: []queue{{"h.attic", nil}}, to: [2]string{"", "h.attic"}, beside: moving("h.attic", `{"queue": "h.moved"}`)},
		{name: "sent-home", queues: []queue{{"h.home", burying("h.buried")}}, also: []queue{{"h.buried", nil}}, consume: restlessly, buries: true,
			beside: moving("h.buried", `"origin"`)},
		{name: "relayed", queues: []queue{{"h.relayed", nil}}, also: []queue{{relayQueue, nil}}, to: [2]string{"", relayQueue}, copies: true, beside: relaying},
		{name: "sealed", vhost: "sealed", queues: []queue{{"h.sealed", amqp.Table{"x-max-priority": int32(5)}}}, priority: true, consume: seldom, beside: renewKey},
	}
	for i := range list {
		list[i].pace, list[i].unordered = 2*usual, true
	}
	return list
}

func plainLoads() []load {
	quorum := amqp.Table{"x-queue-type": "quorum"}
	return []load{
		{name: "classic", queues: []queue{{"h.classic", nil}}, pace: usual},
		{name: "quorum", queues: []queue{{replicatedQueue, quorum}}, pace: usual},
		{name: "priorities", queues: []queue{{"h.priorities", amqp.Table{"x-max-priority": int32(5)}}}, pace: usual, priority: true},
		{name: "polled", queues: []queue{{"h.polled", nil}}, pace: 2 * usual, consume: polling, small: true},
		{name: "transactions", queues: []queue{{"h.transactions", nil}}, pace: usual, publish: inTransactions, consume: committing},
		{name: "commits", queues: []queue{{"h.commits", quorum}}, pace: time.Millisecond, consume: committing, small: true},
		{name: "numbered", queues: []queue{{"h.numbered", amqp.Table{"x-max-length": int32(40), "x-overflow": "reject-publish"}}},
			pace: 2 * time.Millisecond, slow: 3 * time.Millisecond, publish: numbered, unordered: true, small: true},
		{name: "refusing", queues: []queue{{"h.refusing", amqp.Table{"x-max-length": int32(20), "x-overflow": "reject-publish"}}},
			pace: 2 * time.Millisecond, slow: 3 * time.Millisecond, small: true},
		{name: "fanout", queues: []queue{{"h.fan1", nil}, {"h.fan2", quorum}, {"h.fan3", nil}, {"h.fan4", nil}, {"h.fan5", quorum}, {"h.fan6", nil}}, noAck: "h.fan6",
			bind: []string{"h.fanout", "fanout", "h.fan1", "", "h.fan2", "", "h.fan3", "", "h.fan4", "", "h.fan5", "", "h.fan6", ""}, to: [2]string{"h.fanout", ""}, pace: 2 * usual},
		{name: "delayed", queues: []queue{{"h.delayed", nil}}, bind: []string{"h.later", "x-delayed-message", "h.delayed", "k"},
			args: amqp.Table{"x-delayed-type": "direct"}, to: [2]string{"h.later", "k"}, pace: usual, delay: 300, wait: 300 * time.Millisecond, unordered: true},
		{name: "ttl-chain", queues: []queue{{"h.chain3", nil}}, pace: usual, wait: 500 * time.Millisecond, unordered: true, to: [2]string{"", "h.chain1"},
			also: []queue{
				{"h.chain1", amqp.Table{"x-message-ttl": int32(200), "x-dead-letter-exchange": "", "x-dead-letter-routing-key": "h.chain2"}},
				{"h.chain2", amqp.Table{"x-message-ttl": int32(300), "x-dead-letter-exchange": "", "x-dead-letter-routing-key": "h.chain3"}},
			}},
		{name: "at-least-once", queues: []queue{{"h.graves", nil}}, pace: usual, wait: 100 * time.Millisecond, unordered: true, to: [2]string{"", "h.dying"},
			also: []queue{{"h.dying", amqp.Table{"x-queue-type": "quorum", "x-message-ttl": int32(100), "x-dead-letter-exchange": "", "x-dead-letter-routing-key": "h.graves",
				"x-overflow": "reject-publish", "x-dead-letter-strategy": "at-least-once"}}}},
		{name: "policies", queues: []queue{{"h.policies", nil}}, pace: usual, beside: meddle},
		{name: "stream", queues: []queue{{"h.stream", amqp.Table{"x-queue-type": "stream", "x-max-length-bytes": int64(64 << 20), "x-stream-max-segment-size-bytes": int64(4 << 20)}}},
			pace: usual, consume: fromOffsets},
		{name: "remade", queues: []queue{{"h.remade", nil}}, script: remade},
		{name: "exclusive", queues: []queue{{"h.exclusive", nil}}, script: exclusive},
		{name: "elsewhere", queues: []queue{{"h.elsewhere", nil}}, script: elsewhere},
	}
}
