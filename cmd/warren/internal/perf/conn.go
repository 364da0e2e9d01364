package perf

import (
	"cmp"
	"crypto/tls"
	"net"
	"strconv"
	"strings"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/warrenmq/warren/broker/client"
	"github.com/warrenmq/warren/cmd/warren/internal/amqpurl"
	"github.com/warrenmq/warren/protocol"
	"github.com/warrenmq/warren/store/pemfile"
)

// conn is a connection with one channel. It reads and writes frames itself, since a client library would dominate the measurement.
type conn struct {
	net.Conn
	in     []byte // what was read and not used yet
	max    uint32 // of a frame's payload
	came   int64  // time of the last read, in nanoseconds since 1970
	filled bool   // that read filled the buffer
}

// channel is the number of the channel.
const channel = client.Channel

// dialTime is the timeout for connecting to a broker.
const dialTime = 10 * time.Second

// dial opens connection number i, using the brokers in turn, and calls begin to set it up before the load.
func (o *options) dial(i int, begin func(*client.Conn) error) (*conn, error) {
	uri := o.uris[i%len(o.uris)]
	u, err := amqp.ParseURI(uri)
	if err != nil {
		return nil, amqpurl.Failed(uri, err)
	}
	socket, err := reach(&u)
	if err != nil {
		return nil, amqpurl.Failed(uri, err)
	}
	mechanism, response := "PLAIN", "\x00"+u.Username+"\x00"+u.Password
	if len(u.AuthMechanism) > 0 && strings.EqualFold(u.AuthMechanism[0], "EXTERNAL") {
		mechanism, response = "EXTERNAL", ""
	}
	opened, err := client.Open(socket, mechanism, response, u.Vhost)
	if err != nil {
		return nil, amqpurl.Failed(uri, err)
	}
	if err := begin(opened); err != nil {
		opened.Close()
		return nil, err
	}
	c := &conn{came: time.Now().UnixNano()}
	c.Conn, c.in, c.max, err = opened.Release()
	return c, err
}

// reach opens the socket to a broker.
func reach(u *amqp.URI) (net.Conn, error) {
	dialer, address := &net.Dialer{Timeout: dialTime}, net.JoinHostPort(u.Host, strconv.Itoa(u.Port))
	if u.Scheme != "amqps" {
		return dialer.Dial("tcp", address)
	}
	config, err := secured(u)
	if err != nil {
		return nil, err
	}
	return (&tls.Dialer{NetDialer: dialer, Config: config}).Dial("tcp", address)
}

// secured returns the TLS configuration from the query of a URI: cacertfile, certfile, keyfile and server_name_indication.
func secured(u *amqp.URI) (*tls.Config, error) {
	config := &tls.Config{ServerName: u.ServerName}
	if u.CACertFile != "" {
		var err error
		if config.RootCAs, err = pemfile.Authorities(u.CACertFile); err != nil {
			return nil, err
		}
	}
	if u.CertFile != "" {
		own, err := pemfile.Pair(u.CertFile, u.KeyFile, nil)
		if err != nil {
			return nil, err
		}
		config.Certificates = []tls.Certificate{own}
	}
	return config, nil
}

// A connection's buffer begins with readLeast bytes, and doubles up to readMost whenever a read fills it. That holds several of the largest frames.
const readLeast, readMost = 4 << 10, 1 << 20

// receive waits for more data, and records when it arrived.
func (c *conn) receive() error {
	if len(c.in) == cap(c.in) || c.filled && cap(c.in) < readMost {
		c.in = append(make([]byte, 0, max(readLeast, 2*cap(c.in))), c.in...)
	}
	n, err := c.Read(c.in[len(c.in):cap(c.in)])
	c.in, c.came = c.in[:len(c.in)+n], time.Now().UnixNano()
	c.filled = len(c.in) == cap(c.in)
	return err
}

// frames passes each buffered frame to take, which borrows it. An error stops that; the frames after that one stay buffered.
func (c *conn) frames(take func(f protocol.Frame) error) error {
	rest := c.in
	defer func() { c.in = c.in[:copy(c.in, rest)] }()
	for {
		f, size, err := protocol.ParseFrame(rest, c.max)
		if size == 0 || err != nil {
			return err
		}
		rest = rest[size:]
		if err := take(f); err != nil {
			return err
		}
	}
}

// flush writes the buffered output.
func (c *conn) flush(out *[]byte) error {
	if len(*out) == 0 {
		return nil
	}
	_, err := c.Write(*out)
	*out = (*out)[:0]
	return err
}

// sendClose asks the broker to close the connection, and gives it a second.
func (c *conn) sendClose() {
	_ = c.SetDeadline(time.Now().Add(time.Second))
	_, _ = c.Write(protocol.AppendMethodFrame(nil, 0, &protocol.ConnectionClose{ReplyCode: protocol.CodeReplySuccess})) // closing the socket has the same effect
}

// ended returns the reason, if a method closes the channel or the connection.
func ended(payload []byte) error {
	m, err := protocol.DecodeMethod(payload)
	return cmp.Or(err, client.Refusal(m))
}
