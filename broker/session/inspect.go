package session

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/warrenmq/warren/broker/erlang"
	"github.com/warrenmq/warren/broker/message"
	"github.com/warrenmq/warren/broker/routing"
	"github.com/warrenmq/warren/broker/topology"
	"github.com/warrenmq/warren/protocol"
)

// inspected are the properties, other than delivery mode and priority, that the broker must examine.
const inspected = protocol.FlagHeaders | protocol.FlagReplyTo | protocol.FlagExpiration | protocol.FlagUserID

func noImmediate() *protocol.Error {
	return protocol.Errorf(protocol.CodeNotImplemented, "immediate=true")
}

// resolve checks a message in RabbitMQ's order, completes its head, and finds its route. more are its additional routing keys.
func (r *reader) resolve(c *channel, m *message.Message) (route *routing.Route, more []string, refusal *protocol.Error) {
	if c.content.Immediate {
		return nil, nil, noImmediate()
	}
	if _, refusal = r.publisher.Exchange(m.Exchange); refusal != nil {
		return nil, nil, refusal
	}
	properties := protocol.Properties(m.Props)
	flags := properties.Flags()
	if mode, ok := properties.DeliveryMode(); ok && mode == 2 {
		m.Flags |= message.FlagPersistent
	}
	if priority, ok := properties.Priority(); ok {
		r.prioritise(m, priority)
	}
	if flags&inspected != 0 {
		if more, refusal = r.inspect(c, m); refusal != nil {
			return nil, nil, refusal
		}
	}
	if r.env.Stamps.any() {
		m.Props = r.env.Stamps.apply(m.Props, time.Now(), r.env.FrameMax)
	}
	seed := m.Producer + m.Sequence // a numbered message is resent to the same queue: only that knows whether it is a copy
	route, refusal = r.publisher.Route(m.RoutingKey, more, protocol.Properties(m.Props), seed)
	if refusal == nil && route.Held {
		route.Hold(m, r.env.old())
		r.paceBehind(route, m, more)
		r.relayed = r.relayed || route.Relays
	}
	return route, more, refusal
}

// paceBehind adds to a route the rate-limited queues downstream of the exchanges that hold the message, because the publisher cannot be
// nacked or slowed once those release it. Such a route is computed for each message, so it is not shared.
func (r *reader) paceBehind(route *routing.Route, m *message.Message, more []string) {
	v := r.catalog().VHost(r.vhost)
	if v == nil || !v.Paces() {
		return
	}
	x := v.Exchange(string(m.Exchange))
	if x == nil {
		return
	}
	want := routing.NewMessage(string(m.RoutingKey), m.Props)
	want.More, want.Through, want.Due = more, true, true
	for _, q := range routing.Find(v, x, want).Paced {
		if !slices.ContainsFunc(route.Paced, func(have *topology.Queue) bool { return have.ID == q.ID }) {
			route.Paced = append(route.Paced, q)
		}
	}
}

// prioritise sets the message's priority.
func (r *reader) prioritise(m *message.Message, priority uint8) {
	m.Priority = priority
	if priority != message.NoPriority {
		return
	}
	if r.env.old() {
		m.Priority-- // the closest value that an older format can tell from none
		return
	}
	m.Flags |= message.FlagHighest
}

// inspect examines the properties that affect how a message is handled. It returns additional routing keys.
func (r *reader) inspect(c *channel, m *message.Message) (more []string, refusal *protocol.Error) {
	properties := protocol.Properties(m.Props)
	if to, ok := properties.ReplyTo(); ok {
		if refusal := r.rewriteReplyTo(c, m, to); refusal != nil {
			return nil, refusal
		}
	}
	if text, ok := properties.Expiration(); ok {
		if refusal := readExpiration(m, text); refusal != nil {
			return nil, refusal
		}
	}
	if headers, ok := properties.Headers(); ok {
		if mayHaveDuplicates(headers) {
			headers = dropDuplicates(headers)
			m.Props = protocol.AppendWithHeaders(nil, protocol.Properties(m.Props), headers)
		}
		r.readHeaders(headers, m)
		if more, refusal = r.senderKeys(headers, m); refusal != nil {
			return nil, refusal
		}
	}
	if id, ok := properties.UserID(); ok && string(id) != r.principal.Name() {
		if !r.principal.HasTag(r.env.Editor.Catalog(), "impersonator") {
			return nil, protocol.PreconditionFailed("user_id property set to '%s' but authenticated user was '%s'", id, r.principal.Name())
		}
	}
	return more, nil
}

// readHeaders extracts the headers that queues and streams need.
func (r *reader) readHeaders(headers protocol.RawTable, m *message.Message) {
	for key, value := range headers.Each {
		if string(key) != "x-producer-seq" {
			routing.Note(m, key, value)
		} else if n, ok := sequence(value); ok && r.producer != 0 {
			m.Flags |= message.FlagProducer
			m.Producer, m.Sequence = r.producer, n
		}
	}
	if m.Dedup != nil {
		r.awaitAcks() // an acknowledged message releases its deduplication key
	}
}

// expirationMax is the longest expiration, in milliseconds.
const expirationMax = 315360000000

// readExpiration parses the expiration property: decimal milliseconds.
func readExpiration(m *message.Message, text []byte) *protocol.Error {
	s := string(text)
	digits := strings.TrimLeft(s, "+-")
	rest := strings.TrimLeft(digits, "0123456789")
	if rest == digits || len(s)-len(digits) > 1 {
		return protocol.PreconditionFailed("invalid expiration '%s': no_integer", s)
	}
	if rest != "" {
		return badExpiration(s, "leftover_string", strconv.Quote(rest))
	}
	plain := cmp.Or(strings.TrimLeft(digits, "0"), "0")
	n, _ := strconv.ParseUint(plain, 10, 64) // the largest number, if it does not fit
	switch {
	case s[0] == '-' && n > 0:
		return badExpiration(s, "value_negative", "-"+plain)
	case n > expirationMax:
		return badExpiration(s, "value_too_large", plain)
	}
	m.Flags |= message.FlagExpiration
	m.Expiration = n
	if plain != s {
		m.Props = protocol.AppendWithShortstr(nil, protocol.Properties(m.Props), protocol.FlagExpiration, []byte(plain))
	}
	return nil
}

func badExpiration(s, what, value string) *protocol.Error {
	text := fmt.Sprintf("invalid expiration '%s': ", s)
	between := ""
	if column := utf8.RuneCountInString(text) + 1; column+len(what)+len(value)+2 > erlang.Columns {
		between = "\n" + strings.Repeat(" ", column)
	}
	return protocol.PreconditionFailed("%s{%s,%s%s}", text, what, between, value)
}

// shortstrMax is the maximum length of a short string, and so of a routing key.
const shortstrMax = 255

// senderKeys reads the additional routing keys from the CC and BCC headers, and removes BCC.
func (r *reader) senderKeys(headers protocol.RawTable, m *message.Message) (keys []string, refusal *protocol.Error) {
	for _, name := range []string{"CC", "BCC"} {
		value, ok := headers.Lookup(name)
		if !ok {
			continue
		}
		list, isArray := value.Array()
		if !isArray {
			return nil, protocol.PreconditionFailed(`invalid message: {unacceptable_type_in_header,"%s",%s}`, name, value.TypeName())
		}
		before := len(keys)
		for element := range list.Each {
			if element.Tag == 'S' {
				if key, _ := element.Bytes(); len(key) <= shortstrMax {
					keys = append(keys, string(key))
				}
			}
		}
		if name == "BCC" {
			if m.Hide(keys[before:]); r.env.old() {
				m.HideFew()
			}
			m.Props = protocol.AppendWithHeaders(nil, protocol.Properties(m.Props), without(headers, "BCC"))
		}
	}
	return keys, nil
}
