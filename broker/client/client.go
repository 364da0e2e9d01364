// Package client is an AMQP client on a connection within the process: what the broker does for others who do not speak AMQP, such as users
// of the HTTP API, goes the way of every client.
package client

import (
	"bytes"
	"errors"
	"net"
	"slices"
	"strings"
	"time"

	"github.com/warrenmq/warren/protocol"
)

// Conn is an AMQP connection with one channel. owner: whoever opened it
type Conn struct {
	conn net.Conn
	in   []byte // bytes read and not used yet
	size uint32 // of frames
}

// Time is how long all that is done with a connection may take.
const Time = 30 * time.Second

// frameMost is the largest frame asked for.
const frameMost = 131072

// ErrVHost is the broker's refusal to let the user into the vhost.
var ErrVHost = errors.New("access to the vhost was refused")

// Channel is the number of the channel.
const Channel = 1

// Open logs in on a connection, opens a vhost, and a channel there. It ends the connection if that fails.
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
	frame := min(t.FrameMax, frameMost)
	if err := c.Send(0, &protocol.ConnectionTuneOk{ChannelMax: t.ChannelMax, FrameMax: frame}); err != nil {
		return err
	}
	c.size = frame
	if _, err = c.Call(0, &protocol.ConnectionOpen{VirtualHost: vhost}); err != nil {
		if _, refused := errors.AsType[*protocol.Error](err); refused {
			return ErrVHost
		}
		return err
	}
	_, err = c.Call(1, &protocol.ChannelOpen{})
	return err
}

// Prolong lets Time begin anew.
func (c *Conn) Prolong() error { return c.conn.SetDeadline(time.Now().Add(Time)) }

// capabilities are those without which the broker would not say that a consumer is over.
var capabilities = protocol.Table{{Key: "capabilities", Value: protocol.Table{{Key: "consumer_cancel_notify", Value: true}}}}

// Close ends the connection in order, unless it has ended by itself.
func (c *Conn) Close() {
	_, _ = c.Call(0, &protocol.ConnectionClose{ReplyCode: protocol.CodeReplySuccess}) // nothing depends on the answer
	_ = c.conn.Close()
}

// Send sends a method.
func (c *Conn) Send(channel uint16, m protocol.Method) error {
	_, err := c.conn.Write(protocol.AppendMethodFrame(nil, channel, m))
	return err
}

// Call sends a method and gives the next one that comes.
func (c *Conn) Call(channel uint16, m protocol.Method) (protocol.Method, error) {
	if err := c.Send(channel, m); err != nil {
		return nil, err
	}
	return c.Next()
}

// Next reads the next method. One that ends the channel or the connection is an error: its Refusal.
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
		_ = c.Send(0, &protocol.ConnectionCloseOk{}) // it is over anyway
	}
	return m, Refusal(m)
}

// Refusal gives the *protocol.Error for which a method ends the channel or the connection, nil for other methods.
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

// frame reads the next frame but heartbeats. It is the caller's own.
func (c *Conn) frame() (protocol.Frame, error) {
	for {
		f, n, err := protocol.ParseFrame(c.in, c.size)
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
		if err != nil {
			return f, err
		}
		c.in = c.in[:len(c.in)+read]
	}
}

// Content reads a message behind the method that announced it.
func (c *Conn) Content() (protocol.Properties, []byte, error) {
	props, size, err := c.Header()
	if err != nil {
		return nil, nil, err
	}
	body, err := c.Body(size)
	return props, body, err
}

// Header reads the first part of it: its properties, and how large its body is.
func (c *Conn) Header() (props protocol.Properties, size uint64, err error) {
	f, err := c.frame()
	if err != nil {
		return nil, 0, err
	}
	h, err := protocol.ParseContentHeader(f.Payload)
	return h.Properties, h.BodySize, err
}

// bodyAhead is how much memory a body is given before it has come.
const bodyAhead = 16 << 20

// Body reads the rest.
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

// Release returns the connection away once it is open: what was read and not used yet, and how large frames may be.
func (c *Conn) Release() (conn net.Conn, rest []byte, frameMax uint32, err error) {
	return c.conn, c.in, c.size, c.conn.SetDeadline(time.Time{})
}
