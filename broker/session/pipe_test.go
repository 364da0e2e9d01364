package session

import (
	"bytes"
	"errors"
	"io"
	"net"
	"testing"

	"github.com/warrenmq/warren/protocol"
)

// piped is a client that speaks frame by frame, over a pipe in memory: with testing/synctest time passes when the test says so.
type piped struct {
	t    *testing.T
	conn net.Conn
	in   []byte

	settled map[uint64]bool // messages of channel 1 that were answered for
}

// tuning begins a connection, up to connection.tune.
func (n *node) tuning(client ...protocol.Field) *piped {
	n.t.Helper()
	conn, server := net.Pipe()
	go New(n.env, server).Serve()
	n.t.Cleanup(func() { conn.Close() })
	p := &piped{t: n.t, conn: conn, settled: map[uint64]bool{}}
	p.write([]byte(protocol.ProtocolHeader))
	want[*protocol.ConnectionStart](p)
	p.send(0, &protocol.ConnectionStartOk{ClientProperties: protocol.Table(client).Raw(), Mechanism: "PLAIN", Response: "\x00guest\x00guest", Locale: "en_US"})
	want[*protocol.ConnectionTune](p)
	return p
}

// pipe opens a connection with a heartbeat, in seconds, of a client that says so of itself.
func (n *node) pipe(heartbeat uint16, client ...protocol.Field) *piped {
	n.t.Helper()
	p := n.tuning(client...)
	p.send(0, &protocol.ConnectionTuneOk{ChannelMax: 2047, FrameMax: 131072, Heartbeat: heartbeat}, &protocol.ConnectionOpen{VirtualHost: "/"})
	want[*protocol.ConnectionOpenOk](p)
	p.send(1, &protocol.ChannelOpen{})
	want[*protocol.ChannelOpenOk](p)
	return p
}

func (p *piped) write(octets []byte) {
	p.t.Helper()
	if _, err := p.conn.Write(octets); err != nil {
		p.t.Fatal(err)
	}
}

// writeLater does not wait until all is read.
func (p *piped) writeLater(octets []byte) {
	go func() {
		if _, err := p.conn.Write(octets); err != nil {
			p.t.Error(err)
		}
	}()
}

func (p *piped) send(channel uint16, methods ...protocol.Method) {
	p.t.Helper()
	var out []byte
	for _, m := range methods {
		out = protocol.AppendMethodFrame(out, channel, m)
	}
	p.write(out)
}

// frame reads the next frame that is no heartbeat; ok is false when the broker has closed the socket.
func (p *piped) frame() (f protocol.Frame, ok bool) {
	p.t.Helper()
	for {
		f, n, err := protocol.ParseFrame(p.in, 1<<20)
		if err != nil {
			p.t.Fatal(err)
		}
		if n > 0 {
			f.Payload = bytes.Clone(f.Payload)
			if p.in = p.in[n:]; f.Type != protocol.FrameHeartbeat {
				return f, true
			}
			continue
		}
		var chunk [4096]byte
		n, err = p.conn.Read(chunk[:])
		if p.in = append(p.in, chunk[:n]...); err != nil {
			if !errors.Is(err, io.EOF) && !errors.Is(err, io.ErrClosedPipe) { // the test has closed it
				p.t.Fatal(err)
			}
			return f, false
		}
	}
}

// want reads a method, which has to be the one that is wanted.
func want[T protocol.Method](p *piped) T {
	p.t.Helper()
	var none T
	f, ok := p.frame()
	if !ok || f.Type != protocol.FrameMethod {
		p.t.Fatalf("a frame of type %d (%v), no %T", f.Type, ok, none)
	}
	m, err := protocol.DecodeMethod(f.Payload)
	wanted, is := m.(T)
	if err != nil || !is {
		p.t.Fatalf("%T %+v (%v), no %T", m, m, err, none)
	}
	return wanted
}

// wantEnd reads until the broker has closed the socket: nothing else may come.
func (p *piped) wantEnd() {
	p.t.Helper()
	if f, ok := p.frame(); ok {
		p.t.Fatalf("%+v", f)
	}
}
