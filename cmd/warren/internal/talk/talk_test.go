package talk

import (
	"bufio"
	"bytes"
	"cmp"
	"io"
	"net"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/warrenmq/warren/broker"
	"github.com/warrenmq/warren/broker/brokertest"
	"github.com/warrenmq/warren/protocol"
)

func TestAMalformedURLDoesNotShowItsPassword(t *testing.T) {
	o := newOptions("send", "")
	o.url = "amqp://guest:canary%zz@127.0.0.1"
	if _, err := o.dial(); err == nil || strings.Contains(err.Error(), "canary") {
		t.Errorf("%v", err)
	}
}

// TestWhateverFailsSaysWhyTheChannelEnded, in any order: the next message, and those that were on their way.
func TestWhateverFailsSaysWhyTheChannelEnded(t *testing.T) {
	o := newOptions("send", "")
	o.url = brokertest.Start(t, brokertest.WithConfig(func(c *broker.Config) { c.Session.MaxMessageSize = 100 })).URL()
	s, err := o.dial()
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	p, err := s.publisher("q")
	if err := cmp.Or(err, p.send(make([]byte, 200))); err != nil {
		t.Fatal(err)
	}
	unanswered := p.open
	unanswered[0].Wait()
	p.open = nil // as if the next message had looked a moment before the channel ended
	next := p.send([]byte("next"))
	p.open = unanswered
	for what, err := range map[string]error{"the next message": next, "the message on its way": p.wait(0)} {
		if err == nil || !strings.Contains(err.Error(), "406") {
			t.Errorf("%s: %v", what, err)
		}
	}
}

func TestSendSaysThatItIsBlocked(t *testing.T) {
	b := brokertest.Start(t)
	args := []string{"--url", b.URL(), "q", "body"}
	told, stderr, err := os.Pipe()
	if err := cmp.Or(err, Send(args)); err != nil { // declares the queue
		t.Fatal(err)
	}
	defer told.Close()
	defer stderr.Close()
	defer func(before *os.File) { os.Stderr = before }(os.Stderr)
	os.Stderr = stderr
	b.Block(true)
	sent := make(chan error)
	go func() { sent <- Send(args) }()
	_ = told.SetReadDeadline(time.Now().Add(30 * time.Second)) // only a failure waits for it
	if line, err := bufio.NewReader(told).ReadString('\n'); !strings.Contains(line, "blocks publishers: low on memory") {
		t.Errorf("it says %q: %v", line, err)
	}
	b.Block(false)
	if err := <-sent; err != nil {
		t.Error(err)
	}
}

// untilAck is a writer that fails at the first basic.ack.
type untilAck struct{ io.Writer }

func (w untilAck) Write(b []byte) (int, error) {
	if bytes.Contains(b, protocol.AppendMethodFrame(nil, 1, &protocol.BasicAck{DeliveryTag: 1})) {
		return 0, io.ErrClosedPipe
	}
	return w.Writer.Write(b)
}

func TestReceiveFailsIfItsAckIsLost(t *testing.T) {
	b := brokertest.Start(t)
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err := cmp.Or(err, Send([]string{"--url", b.URL(), "q", "body"})); err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	received := make(chan error, 1)
	go func() {
		received <- Receive([]string{"--url", strings.Replace(b.URL(), b.Addr(), l.Addr().String(), 1), "q"})
	}()
	client, err := l.Accept()
	server, unreached := net.Dial("tcp", b.Addr())
	if err := cmp.Or(err, unreached); err != nil {
		t.Fatal(err)
	}
	go func() { _, _ = io.Copy(client, server) }()
	_, _ = io.Copy(untilAck{server}, client)
	_, _ = client.Close(), server.Close()
	if err := <-received; err == nil || !strings.Contains(err.Error(), "delivered again") {
		t.Errorf("it ends with %v", err)
	}
}
