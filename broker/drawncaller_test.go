package broker

import (
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing/synctest"

	"github.com/warrenmq/warren/broker/session"
	"github.com/warrenmq/warren/protocol"
)

// caller is a connection of TestRequestsThatCrossFaults.
type caller struct {
	d            *drawing
	id, producer int
	conn         net.Conn
	session      *session.Session
	out          []byte
	writes       lane
	ending       bool
	channels     map[uint16][]*line // that the broker has not ended
	all          []*line

	mu sync.Mutex
	in []byte
}

// line is a channel from channel.open until the broker's last frame for it.
type line struct {
	*caller
	number           uint16
	tx               bool
	closing, failing bool
	risky            bool                // the broker may have a reason to close it
	declared         string              // its newest queue, which a leader may not know yet
	calls            []protocol.MethodID // not answered
	published        []*post             // nil once answered
	sources          []*source           // by consumer tag
	gets             []*source           // not answered
	content          func(*post)         // takes the message that is arriving
	held             map[uint64]*fate
	work             work    // not committed
	submitted        []*work // not known to be done
}

// source is a consumer or a get.
type source struct {
	queue        string
	noAck, ended bool
}

// client returns the producer's connection, or makes a new one.
func (d *drawing) client(producer int) *caller {
	if c := d.current[producer]; c != nil && !c.ending {
		return c
	}
	conn, server := net.Pipe()
	node := d.IntN(len(d.brokers))
	c := &caller{d: d, id: len(d.callers), producer: producer, conn: conn, out: []byte(protocol.ProtocolHeader), channels: map[uint16][]*line{}}
	d.note("%d connects to node %d as producer %d", c.id, node+1, producer)
	c.session = session.New(d.brokers[node].env.Load(), server)
	d.callers, d.current[producer] = append(d.callers, c), c
	d.t.Cleanup(func() { conn.Close() })
	go c.session.Serve()
	go c.read()
	properties := protocol.Table{
		{Key: "x-producer-id", Value: fmt.Sprint(producer)}, {Key: "capabilities", Value: protocol.Table{{Key: "consumer_cancel_notify", Value: true}}},
	}
	c.out = protocol.AppendMethodFrame(c.out, 0, &protocol.ConnectionStartOk{ClientProperties: properties.Raw(), Mechanism: "PLAIN", Response: "\x00guest\x00guest"})
	c.out = protocol.AppendMethodFrame(c.out, 0, &protocol.ConnectionTuneOk{ChannelMax: 10, FrameMax: 8192})
	c.out = protocol.AppendMethodFrame(c.out, 0, &protocol.ConnectionOpen{VirtualHost: "/"})
	d.exchange()
	return c
}

func (c *caller) read() {
	chunk := make([]byte, 8192)
	for n, err := c.conn.Read(chunk); err == nil; n, err = c.conn.Read(chunk) {
		c.mu.Lock()
		c.in = append(c.in, chunk[:n]...)
		c.mu.Unlock()
	}
}

// exchange writes the requests, and reads until the brokers rest.
func (d *drawing) exchange() {
	for _, c := range d.callers {
		if out := c.out; out != nil {
			c.out = nil
			c.writes.push(func() { _, _ = c.conn.Write(out) }) // the connection may have ended
			synctest.Wait()
		}
	}
	synctest.Wait()
	for _, c := range d.callers {
		c.mu.Lock()
		for f, n, _ := protocol.ParseFrame(c.in, 8192); n > 0; f, n, _ = protocol.ParseFrame(c.in, 8192) {
			c.in = c.in[n:]
			c.receive(f)
		}
		c.mu.Unlock()
	}
}

func (c *caller) sendOn(channel uint16, m protocol.Method) {
	c.d.note("> %d.%d %v %+v", c.id, channel, m.ID(), m)
	c.out = protocol.AppendMethodFrame(c.out, channel, m)
}

// channel returns the open channel with this number. It does not wait for close-ok before it uses the number again.
func (c *caller) channel(number uint16) *line {
	if list := c.channels[number]; len(list) > 0 && !list[len(list)-1].closing {
		return list[len(list)-1]
	}
	l := &line{caller: c, number: number, tx: c.d.oneIn(3), held: map[uint64]*fate{}, risky: c.d.outages}
	c.channels[number], c.all = append(c.channels[number], l), append(c.all, l)
	if l.call(&protocol.ChannelOpen{}); l.tx {
		l.call(&protocol.TxSelect{})
	} else {
		l.call(&protocol.ConfirmSelect{})
	}
	if c.d.oneIn(3) {
		l.call(&protocol.BasicQos{PrefetchCount: 1, Global: true})
	}
	l.repeat()
	return l
}

// repeat publishes the producer's unconfirmed messages again.
func (l *line) repeat() {
	for _, p := range l.d.backlog[l.producer] {
		if l.numbers() && !p.confirmed {
			l.publish(p)
		}
	}
}

// numbers reports whether the channel numbers its messages.
func (l *line) numbers() bool { return l.number == 1 }

func (l *line) send(m protocol.Method) { l.sendOn(l.number, m) }

func (l *line) call(m protocol.Method) {
	l.calls = append(l.calls, m.ID())
	l.send(m)
}

func (l *line) publish(p *post) {
	l.d.note("> %d.%d m%d to %s %s, numbered %v", l.id, l.number, p.id, p.exchange, p.key, p.numbered)
	properties := []byte{0x10, 0, 2}
	if p.numbered {
		properties = protocol.AppendWithHeaders(nil, properties, protocol.Table{{Key: "x-producer-seq", Value: int64(p.id + 1)}}.Raw())
	}
	l.out = protocol.AppendMethodFrame(l.out, l.number, &protocol.BasicPublish{Exchange: []byte(p.exchange), RoutingKey: []byte(p.key), Mandatory: true})
	l.out = protocol.AppendContent(l.out, l.number, properties, fmt.Append(nil, p.id), 8192)
	if l.tx {
		l.work.posts = append(l.work.posts, p)
		l.risky = l.risky || slices.ContainsFunc(l.d.queues, func(q string) bool { return p.copies[q] != nil && strings.HasPrefix(q, "short") })
	} else {
		l.published = append(l.published, p)
		p.attempts++
	}
}

func (l *line) ask(q string, get, noAck bool) {
	s := &source{queue: q, noAck: noAck, ended: get}
	if get {
		l.gets = append(l.gets, s)
		l.call(&protocol.BasicGet{Queue: q, NoAck: noAck})
	} else {
		l.call(&protocol.BasicConsume{Queue: q, ConsumerTag: fmt.Sprint(len(l.sources)), NoAck: noAck})
	}
	l.sources, l.risky = append(l.sources, s), l.risky || strings.HasPrefix(q, "impatient")
	if remote := len(l.d.brokers) > 1 && strings.HasPrefix(q, "transient"); noAck && remote && l.number != 3 { // a broken link loses such deliveries
		l.d.lossy[q] = true
	}
}

// excuse allows the loss of no-ack deliveries in transit. A replicated queue keeps them until they are written to the socket.
func (l *line) excuse(cut bool) {
	for _, s := range l.sources {
		if s.noAck && (cut || len(l.d.brokers) == 1) {
			l.d.lossy[s.queue] = true
		}
	}
}

func (c *caller) receive(f protocol.Frame) {
	m, _ := protocol.DecodeMethod(f.Payload)
	switch list := c.channels[f.Channel]; {
	case f.Channel == 0:
		c.toldOfConnection(m)
	case len(list) == 0:
		c.d.t.Errorf("%T on the closed channel %d.%d", m, c.id, f.Channel)
	case f.Type == protocol.FrameMethod:
		c.d.note("\t< %d.%d %v %+v", c.id, f.Channel, m.ID(), m)
		list[0].told(m)
	case f.Type == protocol.FrameBody:
		c.d.note("\t< %d.%d m%s", c.id, f.Channel, f.Payload)
		list[0].content(c.d.posts[numberIn(string(f.Payload))])
	}
}

func numberIn(text string) int {
	n, _ := strconv.Atoi(text)
	return n
}

func (c *caller) toldOfConnection(m protocol.Method) {
	switch m := m.(type) {
	case *protocol.ConnectionClose:
		if c.d.note("\t< %d %+v", c.id, m); !c.ending {
			c.d.t.Errorf("connection %d is closed: %s", c.id, m.ReplyText)
		}
		c.sendOn(0, &protocol.ConnectionCloseOk{})
	case *protocol.ConnectionCloseOk:
		c.d.note("\t< %d close-ok", c.id)
		for _, l := range c.all {
			if l.risky { // it may have failed without being told
				l.excuse(false)
			} else {
				l.done(len(l.submitted))
			}
		}
	}
}

func (l *line) told(m protocol.Method) {
	switch m := m.(type) {
	case *protocol.BasicDeliver:
		s := l.sources[numberIn(string(m.ConsumerTag))]
		if l.expect(s, m.DeliveryTag, m.Redelivered); s.ended {
			l.d.t.Errorf("a delivery on %d.%d to a consumer that has ended", l.id, l.number)
		}
	case *protocol.BasicReturn:
		l.content = func(p *post) { p.returned = true }
	case *protocol.BasicAck:
		l.confirmed(int(m.DeliveryTag), m.Multiple, true)
	case *protocol.BasicNack:
		l.confirmed(int(m.DeliveryTag), m.Multiple, false)
	case *protocol.BasicCancel:
		s := l.sources[numberIn(m.ConsumerTag)]
		if s.ended = true; !l.ending && s.queue != "passing" && !strings.HasPrefix(s.queue, "impatient") {
			l.d.t.Errorf("a consumer of %s is cancelled on %d.%d", s.queue, l.id, l.number)
		}
	case *protocol.ChannelClose:
		l.failed(m)
	default:
		l.answered(m)
	}
}

func (l *line) answered(m protocol.Method) {
	if len(l.calls) == 0 || !strings.HasPrefix(m.ID().String(), l.calls[0].String()) {
		l.d.t.Errorf("%v on %d.%d answers %v", m.ID(), l.id, l.number, l.calls)
		return
	}
	l.calls = l.calls[1:]
	switch m := m.(type) {
	case *protocol.BasicGetOk:
		l.expect(l.gets[0], m.DeliveryTag, m.Redelivered)
		l.gets = l.gets[1:]
	case *protocol.BasicGetEmpty:
		l.gets = l.gets[1:]
	case *protocol.BasicConsumeOk:
		if q := l.sources[numberIn(m.ConsumerTag)].queue; strings.HasPrefix(q, "own") {
			l.d.mortal = append(l.d.mortal, q)
		}
	case *protocol.BasicCancelOk:
		l.sources[numberIn(m.ConsumerTag)].ended = true
	case *protocol.TxCommitOk:
		l.done(1)
	case *protocol.ChannelCloseOk:
		l.done(len(l.submitted))
		l.channels[l.number] = l.channels[l.number][1:]
	}
}

func (l *line) failed(m *protocol.ChannelClose) {
	if l.excuse(false); l.risky {
		l.submitted = nil
	} else if !l.failing {
		l.d.t.Errorf("channel %d.%d fails: %s", l.id, l.number, m.ReplyText)
	}
	if l.calls = []protocol.MethodID{protocol.ChannelCloseID}; !l.closing {
		l.send(&protocol.ChannelCloseOk{})
		l.answered(&protocol.ChannelCloseOk{})
	}
}
