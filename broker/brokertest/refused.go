package brokertest

import (
	"fmt"
	"math"
	"net"
	"slices"
	"sync"

	"github.com/warrenmq/warren/protocol"
)

// Refusal is a message that a client has published, and that the broker has not taken.
type Refusal struct {
	Exchange, RoutingKey string
	Body                 []byte
	// Why is "returned: NO_ROUTE" for a mandatory message that no queue is bound for; "basic.nack" if a queue is full, or by NackNext; or the error
	// that closed the channel, such as "404 NOT_FOUND - no exchange 'x' in vhost '/'": then the other fields are empty.
	Why string
}

// Refused returns the messages that the broker has not taken since it was started, in the order in which it said so. What a client has been told is in
// it already.
func (b *Broker) Refused() []Refusal {
	b.refusals.mu.Lock()
	defer b.refusals.mu.Unlock()
	return slices.Clone(b.refusals.list)
}

// refusals are those of all connections.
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

// watch reads along what is said on a connection.
func (r *refusals) watch(conn net.Conn) net.Conn {
	return &watched{Conn: conn, refusals: r, client: frames{skip: protocol.ProtocolHeaderSize}, channels: map[uint16]*watchedChannel{}}
}

type watched struct {
	net.Conn
	refusals *refusals

	mu             sync.Mutex // guards what follows: both sides talk at the same time
	client, broker frames
	channels       map[uint16]*watchedChannel
}

// watchedChannel is what a channel's messages wait for.
type watchedChannel struct {
	published, returned content
	confirms            bool
	last                uint64             // number of the newest message that wants a confirm
	settled             uint64             // all messages up to this one are answered for
	waiting             map[uint64]Refusal // for a confirm, by their numbers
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
	if c == nil { // the connection's own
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

// closed notes the error of a channel or a connection, if it was for a message.
func (w *watched) closed(class, method, code uint16, text string) {
	if class == protocol.BasicPublishID.Class() && method == protocol.BasicPublishID.Method() {
		w.refusals.note(Refusal{}, fmt.Sprintf("%d %s", code, text))
	}
}

// settle forgets a message that the broker has answered for, or all up to it.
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

// content is a message on its way, in one direction.
type content struct {
	Refusal
	begun   bool
	missing uint64 // of its body. Bytes
}

func begin(exchange, routingKey []byte) content {
	return content{Refusal: Refusal{Exchange: string(exchange), RoutingKey: string(routingKey)}, begun: true}
}

// add takes a header or a part of a body, and tells whether the message is whole now. Those of deliveries belong to no message that has begun.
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

// frames cuts what one side says into frames.
type frames struct {
	skip int    // octets before the first frame
	part []byte // of a frame that is not whole yet
	lost bool   // this is no AMQP, or no longer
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
