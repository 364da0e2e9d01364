package client

import (
	"bytes"
	"errors"
	"io"
	"net"
	"testing"
	"testing/iotest"
	"time"

	"github.com/warrenmq/warren/protocol"
)

// script is a broker that has its answers ready, and ignores what it is sent.
type script struct {
	net.Conn
	answers io.Reader
}

func (s script) Read(b []byte) (int, error) { return s.answers.Read(b) }
func (script) Write(b []byte) (int, error)  { return len(b), nil }
func (script) SetDeadline(time.Time) error  { return nil }
func (script) Close() error                 { return nil }

func frames(methods ...protocol.Method) io.Reader {
	var all []byte
	for _, m := range methods {
		all = protocol.AppendMethodFrame(all, 0, m)
	}
	return bytes.NewReader(all)
}

// TestABrokerMayHaveNoLimitOnFrames, which it says with a frame-max of 0.
func TestABrokerMayHaveNoLimitOnFrames(t *testing.T) {
	answers := frames(&protocol.ConnectionStart{}, &protocol.ConnectionTune{}, &protocol.ConnectionOpenOk{}, &protocol.ChannelOpenOk{})
	c, err := Open(script{answers: answers}, "PLAIN", "", "/")
	if err != nil {
		t.Fatal(err)
	}
	if _, _, frameMax, _ := c.Release(); frameMax != frameMost {
		t.Errorf("frames of %d bytes", frameMax)
	}
}

// TestTheLastBytesMayComeWithTheEnd, as they do with TLS 1.2. They say why the broker has closed the connection.
func TestTheLastBytesMayComeWithTheEnd(t *testing.T) {
	answers := frames(&protocol.ConnectionStart{}, &protocol.ConnectionTune{FrameMax: frameMost}, &protocol.ConnectionClose{ReplyCode: protocol.CodeNotAllowed})
	if _, err := Open(script{answers: iotest.DataErrReader(answers)}, "PLAIN", "", "/"); !errors.Is(err, ErrVHost) {
		t.Error(err)
	}
}
