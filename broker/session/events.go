package session

import (
	"context"
	"net"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/warrenmq/warren/broker/events"
	"github.com/warrenmq/warren/broker/message"
	"github.com/warrenmq/warren/broker/routing"
	"github.com/warrenmq/warren/broker/topology"
	"github.com/warrenmq/warren/protocol"
)

// Connection events are published in the format of RabbitMQ's event exchange.

func field(key string, value any) protocol.Field { return protocol.Field{Key: key, Value: value} }

// acting returns a context that names the connection's user as the actor.
func (s *Session) acting() context.Context {
	return topology.By(context.Background(), s.principal.Name())
}

// tell publishes an event about the connection, unless the connection is local.
func (s *Session) tell(name, user string, fields func() protocol.Table) {
	if !s.local {
		s.env.Events.Tell(name, user, fields)
	}
}

// address formats an address for events: the host, as an Erlang tuple for IPv4, and the port.
func address(a net.Addr) (host string, port int64) {
	tcp, ok := a.(*net.TCPAddr)
	if !ok {
		return a.String(), 0
	}
	if v4 := tcp.IP.To4(); v4 != nil {
		return "{" + strings.ReplaceAll(v4.String(), ".", ",") + "}", int64(tcp.Port)
	}
	return tcp.IP.String(), int64(tcp.Port)
}

// wire returns the event fields that describe the socket.
func (s *Session) wire() protocol.Table {
	host, _ := address(s.conn.LocalAddr())
	peer, port := address(s.conn.RemoteAddr())
	return protocol.Table{
		field("host", host), field("peer_host", peer), field("peer_port", port), field("protocol", "{0,9,1}"),
		field("auth_mechanism", s.mechanism), field("ssl", s.secured() != nil),
	}
}

// tellLogin publishes the outcome of a login.
func (s *Session) tellLogin(err error) {
	name := "user.authentication.success"
	if err != nil {
		name = "user.authentication.failure"
	}
	s.tell(name, "", func() protocol.Table {
		t := append(s.wire(), field("name", s.principal.Name()), field("connection_name", s.name), field("connection_type", "network"))
		t = append(t, slices.DeleteFunc(TLSFields(s.secured()), func(f protocol.Field) bool { return f.Value == "" })...)
		if err != nil {
			t = append(t, field("error", "user '"+s.principal.Name()+"' - "+err.Error()))
		}
		return t
	})
}

// ChannelName returns a channel's name, which is derived from its connection's name.
func ChannelName(connection string, number uint16) string {
	return connection + " (" + strconv.Itoa(int(number)) + ")"
}

// identity returns the event fields that say which connection this is.
func (s *Session) identity() protocol.Table {
	client := s.client.table.Decode()
	t := protocol.Table{field("name", s.name), field("pid", s.name), field("node", s.env.Events.Name), field("client_properties", topology.Terms(client))}
	name, _ := client.Get("connection_name")
	if text, is := name.(string); is {
		t = append(t, field("user_provided_name", text))
	}
	return t
}

func (s *Session) tellOpened() {
	s.tell("connection.created", s.principal.Name(), func() protocol.Table {
		_, port := address(s.conn.LocalAddr())
		return slices.Concat(s.identity(), s.wire(), TLSFields(s.secured()), protocol.Table{
			field("type", "network"), field("port", port), field("user", s.principal.Name()), field("vhost", s.vhost),
			field("frame_max", int64(s.frameMax)), field("channel_max", int64(s.channelMax)), field("timeout", int64(s.heartbeat/time.Second)),
			field("connected_at", s.began.UnixMilli()),
		})
	})
}

func (s *Session) tellClosed() { s.tell("connection.closed", "", s.identity) }

func (s *Session) tellChannel(event string, number uint16) {
	user := s.principal.Name()
	s.tell(event, user, func() protocol.Table {
		return protocol.Table{
			field("name", ChannelName(s.name, number)), field("pid", ChannelName(s.name, number)), field("number", int64(number)),
			field("connection", s.name), field("user", user), field("vhost", s.vhost),
		}
	})
}

func (w *writer) tellConsumer(c *consumer, wish *consumeRequest) {
	w.tell("consumer.created", w.principal.Name(), func() protocol.Table {
		return protocol.Table{
			field("consumer_tag", c.tag), field("queue", c.name), field("vhost", w.vhost), field("channel", ChannelName(w.name, c.onChannel.number)),
			field("ack_required", !c.noAck), field("exclusive", wish.Exclusive), field("prefetch_count", int64(c.prefetch)),
			field("arguments", topology.Terms(wish.Arguments.Decode())),
		}
	})
}

func (w *writer) tellConsumerGone(c *consumer) {
	w.tell("consumer.deleted", w.principal.Name(), func() protocol.Table {
		return protocol.Table{
			field("consumer_tag", c.tag), field("queue", c.name), field("vhost", w.vhost), field("channel", ChannelName(w.name, c.onChannel.number)),
		}
	})
}

// passing describes a message of this connection for the firehose.
func (s *Session) passing(channel uint16, m *message.Message) *events.Passing {
	return &events.Passing{
		VHost: s.vhost, User: s.principal.Name(), Connection: s.name, Channel: channel, Exchange: m.Exchange, RoutingKey: m.RoutingKey,
		Hidden: m.HiddenKeys(), Properties: m.Props, Body: m.Body, Revision: s.admitted,
	}
}

// traced reports whether the firehose is on for the vhost.
func (w *writer) traced() bool {
	if c := w.env.Editor.Catalog(); c.Revision != w.seen {
		w.seen, w.tracing = c.Revision, w.env.Events.Traced(w.vhost)
	}
	return w.tracing
}

// tracePublished sends a published message to the firehose.
func (r *reader) tracePublished(c *channel, route *routing.Route, m *message.Message) {
	r.env.Events.Published(r.passing(c.number, m), r.queueNames(route))
}

// queueNames returns the names of a route's target queues.
func (r *reader) queueNames(route *routing.Route) (names []string) {
	catalog := r.catalog()
	for _, g := range route.Groups {
		for _, id := range g.Queues {
			if q := catalog.QueueByID(uint64(id)); q != nil {
				names = append(names, q.Name)
			}
		}
	}
	return names
}
