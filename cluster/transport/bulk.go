package transport

import (
	"bufio"
	"context"
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"sync"

	"github.com/warrenmq/warren/store/scratch"
)

// gRPC copies what it carries three times, in frames of 16 KiB, and through a goroutine at each end. So a busy lane moves to a bulk
// connection of its own, to the same address and with the same TLS:
//
//  1. The receiver names a ticket in the headers of the lane's stream (invite.go). Nodes of the first release name none.
//  2. The sender connects in the background, and shows the ticket (sender.go). If that fails, the lane stays on its stream.
//  3. When the receiver has answered, the sender ends what it sends on the stream with an empty batch. All later batches take the connection.
//
// The stream stays open. When it or the connection ends, so does the other, and the lane is lost.

const (
	headerTicket = "warren-ticket"
	// bulkMark is the first byte of a bulk connection, and is followed by the ticket. HTTP/2 begins with a P.
	bulkMark = 'W'
	// bulkBuffer is the size of a TLS record. Longer batches bypass the buffers.
	bulkBuffer = 16 << 10
)

// bulkConn carries batches, each after its length in 4 bytes. Both ends send empty ones as heartbeats.
type bulkConn struct {
	net.Conn
	in *bufio.Reader

	mu  sync.Mutex    // one batch at a time
	out *bufio.Writer // nil: the socket takes all parts of a batch in one system call
}

// newBulkConn returns a connection that is closed when ctx ends.
func (t *Transport) newBulkConn(ctx context.Context, conn net.Conn) *bulkConn {
	context.AfterFunc(ctx, func() { _ = conn.Close() })
	c := &bulkConn{Conn: conn, in: bufio.NewReaderSize(&idleTimeoutConn{conn, t.Silence}, bulkBuffer)}
	if t.TLS != nil {
		c.out = bufio.NewWriterSize(conn, bulkBuffer)
	}
	return c
}

// send writes a batch.
func (c *bulkConn) send(batch [][]byte) error {
	parts := append(net.Buffers{binary.LittleEndian.AppendUint32(nil, uint32(length(batch)))}, batch...)
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.out == nil {
		_, err := parts.WriteTo(c.Conn)
		return err
	}
	_, _ = parts.WriteTo(c.out) // Flush repeats the error
	return c.out.Flush()
}

func (c *bulkConn) beat() error { return c.send(nil) }

// next reads the length of the next batch.
func (c *bulkConn) next() (int, error) {
	head, err := c.in.Peek(4)
	if err != nil {
		return 0, err
	}
	n := binary.LittleEndian.Uint32(head)
	if n > receiveMax {
		return 0, fmt.Errorf("transport: a batch of %d bytes is too long", n)
	}
	_, err = c.in.Discard(len(head))
	return int(n), err
}

// receive passes batches to hear until the connection fails. With lend they are only borrowed.
func (c *bulkConn) receive(lend bool, hear func([]byte) error) error {
	for {
		n, err := c.next()
		if err == nil && n > 0 {
			err = c.receiveOne(n, lend, hear)
		}
		if err != nil {
			return err
		}
	}
}

func (c *bulkConn) receiveOne(n int, lend bool, hear func([]byte) error) error {
	var batch []byte
	if lend {
		batch = scratch.Get(n)[:n]
		defer scratch.Put(batch)
	} else {
		batch = make([]byte, n)
	}
	if _, err := io.ReadFull(c.in, batch); err != nil {
		return err
	}
	return hear(batch)
}
