package brokertest

import (
	"fmt"
	"math"
	"net"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/warrenmq/warren/protocol"
)

// Refusal is a published message that the broker did not accept.
type Refusal struct {
	Exchange, RoutingKey string
	Body                 []byte
	// Why is the reason:
	//   - "returned: NO_ROUTE" for a mandatory message that was routed to no queue.
	//   - "basic.nack" if a queue is full, or because of [Broker.NackNext].
	//   - The error that closed the channel, such as "404 NOT_FOUND - no exchange 'x' in vhost '/'". The other fields are then empty.
	Why string
}

// Refused returns the messages that the broker has not accepted since it started, in the order in which it reported them. A refusal is
// listed before the client receives it. It sees neither failed transactions nor connections with TLS or the PROXY protocol.
func (b *Broker) Refused() []Refusal {
	b.refusals.mu.Lock()
	defer b.refusals.mu.Unlock()
	return slices.Clone(b.refusals.list)
}

// refusals collects the refusals of all connections.
type refusals struct {
	mu   sync.Mutex // guards the list
	list []Refusal
}

func (r *refusals) note(one Refusal, why string) {
	one.Why = why
	r.mu.Lock()
	defer r.mu.Unlock()
	r.list = append(r.list, one)
}

// watch wraps a connection to parse its traffic in both directions.
func (r *refusals) watch(conn net.Conn) *watched {
	return &watched{Conn: conn, refusals: r, client: frames{skip: protocol.ProtocolHeaderSize}, channels: map[uint16]*watchedChannel{}}
}

type watched struct {
	net.Conn
	refusals *refusals
	ended    atomic.Bool // the broker has sent connection.close-ok

	mu             sync.Mutex // guards what follows: reads and writes are concurrent
	client, broker frames
	channels       map[uint16]*watchedChannel
}

// watchedChannel tracks a channel's messages that await an answer.
type watchedChannel struct {
	published, returned content
	confirms            bool
	last                uint64             // number of the newest message that awaits a confirm
	settled             uint64             // all messages up to this one are answered
	waiting             map[uint64]Refusal // awaiting a confirm, by number
}

// Read implements net.Conn.
func (w *watched) Read(b []byte) (int, error) {
	n, err := w.Conn.Read(b)
	w.mu.Lock()
	defer w.mu.Unlock()
	w.client.cut(b[:n], w.fromClient)
	return n, err
}

// Write implements net.Conn.
func (w *watched) Write(b []byte) (int, error) {
	w.mu.Lock()
	w.broker.cut(b, w.fromBroker)
	w.mu.Unlock()
	return w.Conn.Write(b)
}

func (w *watched) fromClient(f protocol.Frame) {
	id, args := protocol.SplitMethod(f.Payload)
	if f.Type == protocol.FrameMethod && id == protocol.ChannelOpenID {
		w.channels[f.Channel] = &watchedChannel{waiting: map[uint64]Refusal{}}
	}
	c := w.channels[f.Channel]
	switch {
	case c == nil:
	case f.Type != protocol.FrameMethod:
		if c.published.add(f) && c.confirms {
			c.last++
			c.waiting[c.last] = c.published.Refusal
		}
	case id == protocol.ConfirmSelectID:
		c.confirms = true
	case id == protocol.BasicPublishID:
		var m protocol.BasicPublish
		if m.Decode(args) == nil {
			c.published = begin(m.Exchange, m.RoutingKey)
		}
	}
}

func (w *watched) fromBroker(f protocol.Frame) {
	c := w.channels[f.Channel]
	if c == nil { // channel 0
		c = &watchedChannel{}
	}
	if f.Type != protocol.FrameMethod {
		if c.returned.add(f) {
			w.refusals.note(c.returned.Refusal, c.returned.Why)
		}
		return
	}
	said, err := protocol.DecodeMethod(f.Payload)
	if err != nil {
		return
	}
	switch m := said.(type) {
	case *protocol.ConnectionClose:
		w.closed(m.ClassID, m.MethodID, m.ReplyCode, m.ReplyText)
	case *protocol.ConnectionCloseOk:
		w.ended.Store(true)
	case *protocol.ChannelClose:
		w.closed(m.ClassID, m.MethodID, m.ReplyCode, m.ReplyText)
	case *protocol.BasicReturn:
		c.returned = begin(m.Exchange, m.RoutingKey)
		c.returned.Why = "returned: " + string(m.ReplyText)
	case *protocol.BasicAck:
		c.settle(m.DeliveryTag, m.Multiple, func(Refusal) {})
	case *protocol.BasicNack:
		c.settle(m.DeliveryTag, m.Multiple, func(r Refusal) { w.refusals.note(r, "basic.nack") })
	}
}

// closed records the error that closed a channel or a connection, if basic.publish caused it.
func (w *watched) closed(class, method, code uint16, text string) {
	if class == protocol.BasicPublishID.Class() && method == protocol.BasicPublishID.Method() {
		w.refusals.note(Refusal{}, fmt.Sprintf("%d %s", code, text))
	}
}

// settle forgets an acked or nacked message, or with multiple all up to it, and calls each for them.
func (c *watchedChannel) settle(number uint64, multiple bool, each func(Refusal)) {
	first := number
	if multiple {
		first, c.settled = c.settled+1, number
	}
	for n := first; n <= number; n++ {
		if r, waits := c.waiting[n]; waits {
			delete(c.waiting, n)
			each(r)
		}
	}
}

// content is a message being reassembled, in one direction.
type content struct {
	Refusal
	begun   bool
	missing uint64 // body bytes still to come
}

func begin(exchange, routingKey []byte) content {
	return content{Exchange: string(exchange), RoutingKey: string(routingKey), begun: true}
}

// add consumes a header or body frame, and reports whether the message is complete. It ignores the frames of deliveries, for which no message was begun.
func (c *content) add(f protocol.Frame) bool {
	if !c.begun {
		return false
	}
	if h, err := protocol.ParseContentHeader(f.Payload); f.Type == protocol.FrameHeader && err == nil {
		c.missing = h.BodySize
	} else {
		c.Body = append(c.Body, f.Payload...)
		c.missing -= min(c.missing, uint64(len(f.Payload)))
	}
	c.begun = c.missing > 0
	return !c.begun
}

// frames splits one direction of a connection into frames.
type frames struct {
	skip int    // bytes before the first frame
	part []byte // an incomplete frame
	lost bool   // the stream is not AMQP, or framing was lost
}

func (s *frames) cut(said []byte, each func(protocol.Frame)) {
	skipped := min(s.skip, len(said))
	s.skip -= skipped
	if s.lost {
		return
	}
	s.part = append(s.part, said[skipped:]...)
	whole := 0
	for {
		f, n, err := protocol.ParseFrame(s.part[whole:], math.MaxUint32)
		if n == 0 {
			s.lost = err != nil
			break
		}
		if err == nil {
			each(f)
		}
		whole += n
	}
	s.part = append(s.part[:0], s.part[whole:]...)
}
