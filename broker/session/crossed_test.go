package session

import (
	"maps"
	"slices"
	"strings"

	"github.com/warrenmq/warren/protocol"
)

// receive takes note of what the client of TestRequestsThatCrossAnEnding is told.
func (x *crossing) receive(f protocol.Frame) {
	if f.Type == protocol.FrameHeader {
		x.arriving.failures = failuresIn(f)
		return
	}
	var m protocol.Method
	if f.Type == protocol.FrameMethod {
		m, _ = protocol.DecodeMethod(f.Payload)
		x.note("\t< %d %v %+v", f.Channel, m.ID(), m)
	}
	switch lives := x.channels[f.Channel]; {
	case f.Channel == 0:
		x.toldOfConnection(m)
	case len(lives) == 0:
		x.t.Errorf("%T on a closed channel", m)
	case m != nil:
		x.told(lives[0], m)
	case x.arriving.noAck:
		got := x.see(string(f.Payload))
		got.mayBeGone, got.final = true, got.seen
	default:
		lives[0].held[x.arriving.tag] = x.see(string(f.Payload))
	}
}

func failuresIn(header protocol.Frame) int64 {
	headers, _ := protocol.Properties(header.Payload[12:]).Headers()
	value, _ := headers.Lookup("x-delivery-count")
	n, _ := value.Int()
	return n
}

func (x *crossing) toldOfConnection(m protocol.Method) {
	refusal, refused := m.(*protocol.ConnectionClose)
	for _, l := range x.lives() {
		switch {
		case refused && refusal.ReplyCode == protocol.CodeResourceError: // a commit to a deleted queue
			l.settled = nil
			x.excuse(l, false)
		case x.hasDeleted(): // it may have failed without being told
			x.excuse(l, false)
		case m.ID() == protocol.ConnectionCloseOkID:
			l.closed()
		}
	}
}

func (x *crossing) hasDeleted() bool {
	return slices.ContainsFunc(x.queues, func(q string) bool { return x.editor.Catalog().VHost("/").Queue(q) == nil })
}

func (l *life) closed() {
	for _, effect := range l.settled {
		effect()
	}
}

func (x *crossing) told(l *life, m protocol.Method) {
	if l.opened == (m.ID() == protocol.ChannelOpenOkID) {
		x.t.Fatalf("%v on a channel that is open: %v", m.ID(), l.opened)
	}
	l.opened = true
	switch m := m.(type) {
	case *protocol.BasicDeliver:
		x.arriving = arrival{tag: m.DeliveryTag, redelivered: m.Redelivered, noAck: strings.HasSuffix(string(m.ConsumerTag), "true")}
	case *protocol.BasicGetOk:
		x.arriving, l.gets = arrival{tag: m.DeliveryTag, redelivered: m.Redelivered, noAck: l.gets[0]}, l.gets[1:]
	case *protocol.BasicGetEmpty:
		l.gets = l.gets[1:]
	case *protocol.BasicAck:
		for i, f := range l.published[:m.DeliveryTag] {
			f.confirmed = f.confirmed || m.Multiple || uint64(i+1) == m.DeliveryTag
		}
	case *protocol.BasicRecoverOk:
		l.recovering--
		l.unsure = slices.AppendSeq(l.unsure, maps.Values(l.held))
		clear(l.held)
	case *protocol.ChannelClose:
		x.failed(l, m)
	case *protocol.ChannelCloseOk:
		l.closed()
		x.channels[l.number] = x.channels[l.number][1:]
	}
}

func (x *crossing) failed(l *life, m *protocol.ChannelClose) {
	if x.excuse(l, false); x.hasDeleted() {
		l.settled = nil
	} else if !l.failing {
		x.t.Errorf("a channel fails: %s", m.ReplyText)
	}
	if !l.closing {
		x.send(l.number, &protocol.ChannelCloseOk{})
		x.told(l, &protocol.ChannelCloseOk{})
	}
}

// see judges the message that is arriving.
func (x *crossing) see(body string) *fate {
	f, a := x.fates[body], x.arriving
	x.note("\t< %s %+v", body, a)
	if f.seen > 0 && !a.redelivered {
		x.t.Errorf("%s comes again without the flag", body)
	}
	if a.failures > f.failures+f.slack {
		x.t.Errorf("the delivery count of %s rises from %d to %d", body, f.failures, a.failures)
	}
	f.seen++
	f.confirmed, f.failures, f.slack = true, a.failures, 1
	return f
}

// judge empties the queues after the connection has ended.
func (x *crossing) judge() {
	if x.bugs.Load() > 0 || x.connections() > 0 {
		x.t.Errorf("%d bugs, %d connections", x.bugs.Load(), x.connections())
	}
	x.allowTransit()
	env := *x.env
	env.Registry = NewRegistry(0) // the broker may have stopped
	x.env = &env
	p := x.pipe(0)
	for _, q := range x.queues {
		if x.editor.Catalog().VHost("/").Queue(q) == nil {
			continue
		}
		counts := x.countsOf(q)
		if counts.Unacked > 0 || counts.Consumers > 0 {
			x.t.Errorf("%s serves nobody: %+v", q, counts)
		}
		for range counts.Ready {
			p.send(1, &protocol.BasicGet{Queue: q, NoAck: true})
			got := want[*protocol.BasicGetOk](p)
			header, _ := p.frame()
			body, _ := p.frame()
			x.arriving = arrival{redelivered: got.Redelivered, failures: failuresIn(header)}
			x.see(string(body.Payload)).mayBeGone = true
		}
	}
	for body, f := range x.fates {
		if f.final > 0 && f.seen > f.final {
			x.t.Errorf("%s has come back after it was settled", body)
		}
		if f.confirmed && !f.mayBeGone && !x.lossy[f.queue] {
			x.t.Errorf("%s is lost", body)
		}
	}
}

// allowTransit lets the end of the connection count against messages that may have been on their way to it: all that it did not hold.
func (x *crossing) allowTransit() {
	for _, f := range x.fates {
		f.slack++
	}
	for _, l := range x.lives() {
		for _, f := range x.fates {
			if l.closing || l.failing || x.hasDeleted() { // so may the end of a channel that the client has not read up to
				f.slack++
			}
		}
	}
	for _, l := range x.lives() {
		for _, f := range l.held {
			if !l.closing && !l.failing && l.recovering == 0 && !x.hasDeleted() {
				f.slack = 1
			}
		}
	}
}

func (x *crossing) lives() []*life { return slices.Concat(slices.Collect(maps.Values(x.channels))...) }
