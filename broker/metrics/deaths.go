package metrics

import (
	"github.com/warrenmq/warren/broker/queue"
	"github.com/warrenmq/warren/broker/stats"
)

// strategies are RabbitMQ's names for the dead-letter strategies.
var strategies = [stats.Strategies]string{"disabled", "at_most_once", "at_least_once"}

// deaths writes the number of dead-lettered messages for each possible combination of reason, queue type and strategy.
func deaths(p *page, d *stats.Deaths) {
	const prefix = "rabbitmq_global_messages_dead_lettered_"
	labels := func(t stats.QueueType, s stats.Strategy) string {
		return label("queue_type", erlangTypes[t], "dead_letter_strategy", strategies[s])
	}
	for reason := queue.Rejected; reason <= queue.DeliveryLimit; reason++ {
		name := prefix + reason.String() + "_total"
		p.head(name, counter, "Messages that died in queues led here, for the reason "+reason.String())
		for s := range stats.Strategies {
			if reason != queue.DeliveryLimit && s != stats.AtLeastOnce {
				p.series(name, labels(stats.Classic, s), float64(d.Died[stats.Classic][s][reason-1].Load()))
			}
			if reason != queue.MaxLength || s != stats.AtLeastOnce {
				p.series(name, labels(stats.Quorum, s), float64(d.Died[stats.Quorum][s][reason-1].Load()))
			}
		}
	}
	p.head(prefix+"confirmed_total", counter, "At-least-once dead letters that their queue no longer has to keep")
	p.series(prefix+"confirmed_total", labels(stats.Quorum, stats.AtLeastOnce), float64(d.Arrived.Load()))
}
