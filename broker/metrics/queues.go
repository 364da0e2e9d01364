package metrics

import "github.com/warrenmq/warren/broker/stats"

func queueLabels(q *queueRow) string { return label("vhost", q.VHost, "queue", q.Name) }

// unlessStream returns n, or 0 for a stream, which keeps no messages in memory.
func (q *queueRow) unlessStream(n float64) float64 {
	if q.Type == "stream" {
		return 0
	}
	return n
}

// ifDurable returns n, or 0 for a queue that is not durable.
func (q *queueRow) ifDurable(n float64) float64 {
	if !q.Durable {
		return 0
	}
	return n
}

func (q *queueRow) messages() float64 { return float64(q.info.Messages()) }

func (q *queueRow) bytes() float64 { return float64(q.info.MessageBytes()) }

func (q *queueRow) capacity() float64 { return q.info.Capacity }

// overTypes adds up a counter over all queue types, including deleted queues.
func overTypes(k stats.Kind) func(*nodeView) float64 {
	return func(all *nodeView) (sum float64) {
		for t := range all.types {
			sum += float64(all.types[t][k])
		}
		return sum
	}
}

// queueFamilies are the queue metrics.
var queueFamilies = []family[queueRow]{
	{"queue_coarse_metrics", []metric[queueRow]{
		{"queue_messages_ready", gauge, "Messages that wait in a queue", func(q *queueRow) float64 { return float64(q.info.Ready) }, nil},
		{"queue_messages_unacked", gauge, "Messages of a queue that are delivered and not acknowledged", func(q *queueRow) float64 { return float64(q.info.Unacked) }, nil},
		{"queue_messages", gauge, "Ready and unacknowledged messages, and dead letters kept for at-least-once", (*queueRow).messages, nil},
	}},
	{"queue_consumer_count", []metric[queueRow]{
		{"queue_consumers", gauge, "Consumers of a queue", func(q *queueRow) float64 { return float64(q.info.Consumers) }, nil},
	}},
	{"queue_metrics", []metric[queueRow]{
		{"queue_consumer_capacity", gauge, "Share of the last seconds in which no message has waited for a consumer", (*queueRow).capacity, nil},
		{"queue_consumer_utilisation", gauge, "The older name of the consumer capacity", (*queueRow).capacity, nil},
		{"queue_process_memory_bytes", gauge, "Memory that a queue takes, without bodies", func(q *queueRow) float64 { return float64(q.info.MemoryBytes()) }, nil},
		{"queue_messages_ram", gauge, "Ready and unacknowledged messages that are indexed in memory", func(q *queueRow) float64 { return q.unlessStream(q.messages()) }, nil},
		{"queue_messages_ram_bytes", gauge, "Size of the messages that are indexed in memory", func(q *queueRow) float64 { return q.unlessStream(q.bytes()) }, nil},
		{"queue_messages_ready_ram", gauge, "Ready messages that are indexed in memory", func(q *queueRow) float64 { return q.unlessStream(float64(q.info.Ready)) }, nil},
		{"queue_messages_unacked_ram", gauge, "Unacknowledged messages that are indexed in memory", func(q *queueRow) float64 { return q.unlessStream(float64(q.info.Unacked)) }, nil},
		{"queue_messages_persistent", gauge, "Messages in a durable queue", func(q *queueRow) float64 { return q.ifDurable(q.messages()) }, nil},
		{"queue_messages_persistent_bytes", gauge, "Size of the messages in a durable queue", func(q *queueRow) float64 { return q.ifDurable(q.bytes()) }, nil},
		{"queue_messages_bytes", gauge, "Size of all messages of a queue", (*queueRow).bytes, nil},
		{"queue_messages_ready_bytes", gauge, "Size of ready messages", func(q *queueRow) float64 { return float64(q.info.ReadyBytes) }, nil},
		{"queue_messages_unacked_bytes", gauge, "Size of unacknowledged messages", func(q *queueRow) float64 { return float64(q.info.UnackedBytes) }, nil},
		{"queue_head_message_timestamp", gauge, "The property timestamp of the message at a queue's head", func(q *queueRow) float64 { return q.head }, nil},
		{"stream_segments", counter, "Segments of a stream", func(q *queueRow) float64 { return float64(q.info.Segments) }, nil},
	}},
	{"queue_delivery_metrics", []metric[queueRow]{
		{"queue_get_ack_total", counter, "Messages fetched from a queue with basic.get, to be acknowledged", func(q *queueRow) float64 { return float64(q.info.Stats.Got) }, overTypes(stats.Get)},
		{"queue_get_total", counter, "Messages fetched from a queue with basic.get, acknowledged automatically", func(q *queueRow) float64 { return float64(q.info.Stats.GotNoAck) }, overTypes(stats.GetNoAck)},
		{"queue_messages_delivered_ack_total", counter, "Messages delivered from a queue to consumers, to be acknowledged", func(q *queueRow) float64 { return float64(q.info.Stats.Delivered) }, overTypes(stats.Deliver)},
		{"queue_messages_delivered_total", counter, "Messages delivered from a queue to consumers, acknowledged automatically", func(q *queueRow) float64 { return float64(q.info.Stats.DeliveredNoAck) }, overTypes(stats.DeliverNoAck)},
		{"queue_messages_redelivered_total", counter, "Messages redelivered from a queue", func(q *queueRow) float64 { return float64(q.info.Stats.Redelivered) }, overTypes(stats.Redeliver)},
		{"queue_messages_acked_total", counter, "Messages of a queue that consumers acknowledged", func(q *queueRow) float64 { return float64(q.info.Stats.Acked) }, overTypes(stats.Ack)},
		{"queue_get_empty_total", counter, "Calls of basic.get that found the queue empty", func(q *queueRow) float64 { return float64(q.info.Stats.GotEmpty) }, overTypes(stats.GetEmpty)},
	}},
	{"channel_queue_exchange_metrics", published("queue_messages_published_total")},
	{"queue_exchange_metrics", published("queue_exchange_messages_published_total")},
}

// published returns the metric for messages published to a queue. RabbitMQ has it under two names: by channel and exchange, and by exchange alone.
func published(name string) []metric[queueRow] {
	return []metric[queueRow]{{
		name, counter, "Messages that came into a queue", func(q *queueRow) float64 { return float64(q.info.Stats.Published) },
		func(all *nodeView) float64 { return float64(all.board.Flow.Routed.Load()) },
	}}
}

// queueInfo writes the type of each queue.
func queueInfo(p *page, prefix string, rows []queueRow) {
	p.head(prefix+"queue_info", gauge, "Always 1; the labels tell the type of a queue")
	for i := range rows {
		q := &rows[i]
		p.series(prefix+"queue_info", label("vhost", q.VHost, "queue", q.Name, "queue_type", erlangTypes[stats.QueueTypeOf(q.Type)], "membership", "leader"), 1)
	}
}

// erlangTypes are RabbitMQ's names for the types of queues, in labels.
var erlangTypes = [stats.QueueTypes]string{"rabbit_classic_queue", "rabbit_quorum_queue", "rabbit_stream_queue"}
