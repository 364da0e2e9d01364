package compat

import (
	"net"
	"sync"
	"testing"

	amqp "github.com/rabbitmq/amqp091-go"
)

// corkedConn can hold a method back until the next one is written, and sends the two at once.
//
// A test needs that to make a request behind a mistake that has no answer. The client checks that its channel is open and writes the request
// without a lock between the two. If the broker's channel.close comes in between, the request follows the client's close-ok, and costs the
// connection: 504.
type corkedConn struct {
	net.Conn
	mu   sync.Mutex
	due  int // methods that are still to be written before all are sent
	held []byte
}

// connectCorked is connect with a socket that can be corked.
func connectCorked(t *testing.T) (*client, *corkedConn) {
	t.Helper()
	socket := &corkedConn{}
	return connectWith(t, amqp.Config{Dial: func(network, address string) (_ net.Conn, err error) {
		socket.Conn, err = amqp.DefaultDial(patience)(network, address)
		return socket, err
	}}), socket
}

// cork holds the next method back.
func (c *corkedConn) cork() { c.corkMany(2) }

// corkMany sends the next count methods at once.
func (c *corkedConn) corkMany(count int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.due = count
}

// Write relies on the client, which writes each small frame by itself.
func (c *corkedConn) Write(frame []byte) (int, error) {
	const methodFrame = 1
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.due == 0 || frame[0] != methodFrame {
		return c.Conn.Write(frame)
	}
	c.held = append(c.held, frame...)
	if c.due--; c.due > 0 {
		return len(frame), nil
	}
	_, err := c.Conn.Write(c.held)
	c.held = nil
	return len(frame), err
}
