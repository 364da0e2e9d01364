// Package client is an AMQP client for in-process connections. The broker uses it on behalf of callers that do not speak AMQP, such as
// users of the HTTP API, so that they take the same path as any client.
package client

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"time"

	"github.com/warrenmq/warren/protocol"
)

// Conn is an AMQP connection with one channel. owner: the caller of Open
type Conn struct {
	conn net.Conn
	in   []byte // bytes read but not yet parsed
	size uint32 // maximum frame size
}

// Time is the deadline for all work on a connection.
const Time = 30 * time.Second

// frameMost is the largest frame size that the client requests.
const frameMost = 131072

// headerMost is the largest frame that the client reads. A content header cannot be split, so it may be as large as its publisher's frames.
const headerMost = 1 << 30

// ErrVHost means that the broker denied the user access to the vhost.
var ErrVHost = errors.New("access to the vhost was refused")

// Channel is the number of the channel.
const Channel = 1

// Open logs in on a connection, and opens a vhost and a channel. It closes the connection on failure.
func Open(conn net.Conn, mechanism, response, vhost string) (*Conn, error) {
	c := &Conn{conn: conn, size: protocol.FrameMinSize}
	if err := c.open(mechanism, response, vhost); err != nil {
		c.Close()
		return nil, err
	}
	return c, nil
}

func (c *Conn) open(mechanism, response, vhost string) error {
	if err := c.Prolong(); err != nil {
		return err
	}
	if _, err := c.conn.Write([]byte(protocol.ProtocolHeader)); err != nil {
		return err
	}
	if _, err := c.Next(); err != nil { // connection.start
		return err
	}
	tune, err := c.Call(0, &protocol.ConnectionStartOk{
		Mechanism: mechanism, Response: response, Locale: "en_US", ClientProperties: capabilities.Raw(),
	})
	if err != nil {
		return err
	}
	t, is := tune.(*protocol.ConnectionTune)
	if !is {
		return errors.New("the broker does not tune")
	}
	frame := min(cmp.Or(t.FrameMax, frameMost), frameMost) // 0: no limit
	if err := c.Send(0, &protocol.ConnectionTuneOk{ChannelMax: t.ChannelMax, FrameMax: frame}); err != nil {
		return err
	}
	c.size = frame
	if _, err = c.Call(0, &protocol.ConnectionOpen{VirtualHost: vhost}); err != nil {
		if refusal, refused := errors.AsType[*protocol.Error](err); refused && refusal.Code != protocol.CodeConnectionForced {
			return fmt.Errorf("%w: %s", ErrVHost, refusal.Text)
		}
		return err
	}
	_, err = c.Call(1, &protocol.ChannelOpen{})
	return err
}

// Prolong resets the deadline to Time from now.
func (c *Conn) Prolong() error { return c.conn.SetDeadline(time.Now().Add(Time)) }

// capabilities makes the broker notify the client when a consumer is cancelled.
var capabilities = protocol.Table{{Key: "capabilities", Value: protocol.Table{{Key: "consumer_cancel_notify", Value: true}}}}

// Close closes the connection gracefully, unless it has already ended.
func (c *Conn) Close() {
	_, _ = c.Call(0, &protocol.ConnectionClose{ReplyCode: protocol.CodeReplySuccess}) // nothing depends on the answer
	_ = c.conn.Close()
}

// Send sends a method.
func (c *Conn) Send(channel uint16, m protocol.Method) error {
	_, err := c.conn.Write(protocol.AppendMethodFrame(nil, channel, m))
	return err
}

// Call sends a method and returns the next one received.
func (c *Conn) Call(channel uint16, m protocol.Method) (protocol.Method, error) {
	if err := c.Send(channel, m); err != nil {
		return nil, err
	}
	return c.Next()
}

// Next reads the next method. For one that closes the channel or the connection it also returns an error: see Refusal.
func (c *Conn) Next() (protocol.Method, error) {
	f, err := c.frame()
	if err != nil {
		return nil, err
	}
	if f.Type != protocol.FrameMethod {
		return nil, errors.New("a frame that is no method")
	}
	m, err := protocol.DecodeMethod(f.Payload)
	if err != nil {
		return nil, err
	}
	if m.ID() == protocol.ConnectionCloseID {
		_ = c.Send(0, &protocol.ConnectionCloseOk{}) // the connection is closing anyway
	}
	return m, Refusal(m)
}

// Refusal returns the *protocol.Error of a channel.close or connection.close, and nil for other methods.
func Refusal(m protocol.Method) error {
	of := func(code uint16, text string) error {
		return &protocol.Error{Code: code, Text: strings.TrimPrefix(text, protocol.Name(code)+" - ")}
	}
	switch m := m.(type) {
	case *protocol.ChannelClose:
		return of(m.ReplyCode, m.ReplyText)
	case *protocol.ConnectionClose:
		return of(m.ReplyCode, m.ReplyText)
	}
	return nil
}

// frame reads the next frame, skipping heartbeats. The caller owns the payload.
func (c *Conn) frame() (protocol.Frame, error) {
	for {
		f, n, err := protocol.ParseFrame(c.in, headerMost)
		if err != nil {
			return f, err
		}
		if n > 0 {
			f.Payload = bytes.Clone(f.Payload)
			c.in = c.in[n:]
			if f.Type == protocol.FrameHeartbeat {
				continue
			}
			return f, nil
		}
		c.in = slices.Grow(c.in, max(len(c.in), protocol.FrameMinSize))
		read, err := c.conn.Read(c.in[len(c.in):cap(c.in)])
		if read == 0 && err != nil { // an error that comes with bytes comes again
			return f, err
		}
		c.in = c.in[:len(c.in)+read]
	}
}

// Content reads the header and body that follow a method with content.
func (c *Conn) Content() (protocol.Properties, []byte, error) {
	props, size, err := c.Header()
	if err != nil {
		return nil, nil, err
	}
	body, err := c.Body(size)
	return props, body, err
}

// Header reads a content header: the properties and the body size.
func (c *Conn) Header() (props protocol.Properties, size uint64, err error) {
	f, err := c.frame()
	if err != nil {
		return nil, 0, err
	}
	h, err := protocol.ParseContentHeader(f.Payload)
	return h.Properties, h.BodySize, err
}

// bodyAhead is the most memory allocated for a body before it has arrived.
const bodyAhead = 16 << 20

// Body reads the body that follows a content header.
func (c *Conn) Body(size uint64) ([]byte, error) {
	body := make([]byte, 0, min(size, bodyAhead))
	for uint64(len(body)) < size {
		f, err := c.frame()
		if err != nil {
			return nil, err
		}
		body = append(body, f.Payload...)
	}
	return body, nil
}

// Release hands an open connection over to the caller, together with the unparsed bytes and the maximum frame size.
func (c *Conn) Release() (conn net.Conn, rest []byte, frameMax uint32, err error) {
	return c.conn, c.in, c.size, c.conn.SetDeadline(time.Time{})
}
