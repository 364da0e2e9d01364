package metrics

import (
	"github.com/warrenmq/warren/broker/session"
	"github.com/warrenmq/warren/broker/stats"
)

func channelLabels(c *channelRow) string { return label("channel", c.name) }

func connectionLabels(c *session.Info) string { return label("connection", c.Name) }

func exchangeLabels(x *exchangeRow) string { return label("vhost", x.vhost, "exchange", x.name) }

// counted returns the metric for a counter that both channels and the node keep.
func counted(name, help string, k stats.Kind) metric[channelRow] {
	return metric[channelRow]{
		name, counter, help, func(c *channelRow) float64 { return float64(c.Counts[k]) },
		func(all *nodeView) float64 { return float64(all.total[k]) },
	}
}

// channelFamilies are the channel metrics. Aggregated counters include closed channels.
var channelFamilies = []family[channelRow]{
	{"channel_metrics", []metric[channelRow]{
		{"channel_consumers", gauge, "How many consumers a channel has", func(c *channelRow) float64 { return float64(c.Consumers) }, nil},
		{"channel_messages_unacked", gauge, "Unacknowledged deliveries of a channel", func(c *channelRow) float64 { return float64(c.Unacked) }, nil},
		{"channel_messages_unconfirmed", gauge, "Messages of a channel that are not confirmed yet", func(c *channelRow) float64 { return float64(c.Unconfirmed) }, nil},
		{"channel_messages_uncommitted", gauge, "Messages that wait for the commit of a transaction", func(c *channelRow) float64 { return float64(c.Uncommitted) }, nil},
		{"channel_acks_uncommitted", gauge, "Acknowledgements in a transaction not yet committed", func(c *channelRow) float64 { return float64(c.UncommittedAcks) }, nil},
		{"consumer_prefetch", gauge, "The prefetch count that a channel gives to new consumers", func(c *channelRow) float64 { return float64(c.Prefetch) }, nil},
		{"channel_prefetch", gauge, "Limit of unacknowledged messages for all consumers of a channel", func(c *channelRow) float64 { return float64(c.Global) }, nil},
	}},
	{"channel_exchange_metrics", []metric[channelRow]{
		counted("channel_messages_published_total", "Messages published on a channel", stats.Publish),
		counted("channel_messages_confirmed_total", "Messages published on a channel and confirmed", stats.Confirm),
		counted("channel_messages_unroutable_returned_total", "Mandatory messages returned to the publisher because no queue took them", stats.ReturnUnroutable),
		counted("channel_messages_unroutable_dropped_total", "Messages dropped because no queue took them", stats.DropUnroutable),
	}},
	{"channel_queue_metrics", []metric[channelRow]{
		counted("channel_get_ack_total", "Messages fetched with basic.get, to be acknowledged", stats.Get),
		counted("channel_get_total", "Messages fetched with basic.get, acknowledged automatically", stats.GetNoAck),
		counted("channel_messages_delivered_ack_total", "Messages delivered to consumers, to be acknowledged", stats.Deliver),
		counted("channel_messages_delivered_total", "Messages delivered to consumers, acknowledged automatically", stats.DeliverNoAck),
		counted("channel_messages_redelivered_total", "Messages redelivered", stats.Redeliver),
		counted("channel_messages_acked_total", "Messages acknowledged by consumers", stats.Ack),
		counted("channel_get_empty_total", "Calls of basic.get that fetched no message", stats.GetEmpty),
	}},
}

// connectionFamilies are the connection metrics.
var connectionFamilies = []family[session.Info]{
	{"connection_coarse_metrics", []metric[session.Info]{
		{"connection_incoming_bytes_total", counter, "Bytes received on a connection", func(c *session.Info) float64 { return float64(c.OctetsIn) },
			func(all *nodeView) float64 { return float64(all.volume.OctetsIn) }},
		{"connection_outgoing_bytes_total", counter, "Bytes sent on a connection", func(c *session.Info) float64 { return float64(c.OctetsOut) },
			func(all *nodeView) float64 { return float64(all.volume.OctetsOut) }},
	}},
	{"connection_metrics", []metric[session.Info]{
		{"connection_incoming_packets_total", counter, "Reads from a connection's socket", func(c *session.Info) float64 { return float64(c.PacketsIn) },
			func(all *nodeView) float64 { return float64(all.volume.PacketsIn) }},
		{"connection_outgoing_packets_total", counter, "Writes to a connection's socket", func(c *session.Info) float64 { return float64(c.PacketsOut) },
			func(all *nodeView) float64 { return float64(all.volume.PacketsOut) }},
		{"connection_channels", gauge, "How many channels a connection has", func(c *session.Info) float64 { return float64(c.Channels) }, nil},
	}},
}

// ofExchange returns the metric for an exchange's counter own, whose aggregate is the node's counter whole.
func ofExchange(name, help string, own, whole stats.Kind) metric[exchangeRow] {
	return metric[exchangeRow]{
		name, counter, help, func(x *exchangeRow) float64 { return float64(x.counts[own]) },
		func(all *nodeView) float64 { return float64(all.total[whole]) },
	}
}

// exchangeFamilies are the exchange metrics.
var exchangeFamilies = []family[exchangeRow]{
	{"exchange_metrics", []metric[exchangeRow]{
		ofExchange("exchange_messages_published_total", "Messages published into an exchange", stats.PublishIn, stats.Publish),
		ofExchange("exchange_messages_unroutable_returned_total", "Mandatory messages for which an exchange had no queue", stats.ReturnUnroutable, stats.ReturnUnroutable),
		ofExchange("exchange_messages_unroutable_dropped_total", "Messages dropped because an exchange had no queue for them", stats.DropUnroutable, stats.DropUnroutable),
	}},
}
