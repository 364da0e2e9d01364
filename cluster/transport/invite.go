package transport

import (
	"context"
	"crypto/rand"
	"errors"
	"io"
	"net"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/status"
)

// ticketLength is the length of a ticket, in characters of rand.Text.
const ticketLength = 26

var errTicket = errors.New("transport: a bulk connection shows no valid ticket")

// invitation lets the sender of a lane open one bulk connection.
type invitation struct {
	ticket string
	ctx    context.Context // ends with the lane's stream
	conn   chan *bulkConn  // capacity 1
}

// invite returns an invitation that is valid until ctx ends.
func (t *Transport) invite(ctx context.Context) *invitation {
	i := &invitation{ticket: rand.Text()[:ticketLength], ctx: ctx, conn: make(chan *bulkConn, 1)}
	t.invited.Store(i.ticket, i)
	context.AfterFunc(ctx, func() { t.invited.Delete(i.ticket) })
	return i
}

// receive is bulkConn.receive, for a sender that has left its stream.
func (i *invitation) receive(lane Lane, hear func([]byte) error) error {
	select {
	case conn := <-i.conn:
		return conn.receive(lane == Raft, hear)
	default:
		return status.Error(codes.DataLoss, "the lane has moved to a connection that is not there")
	}
}

// sorting takes the bulk connections out of those that the listener has accepted and secured.
type sorting struct {
	credentials.TransportCredentials
	t *Transport
}

// ServerHandshake implements credentials.TransportCredentials. gRPC has set a deadline for it.
func (s sorting) ServerHandshake(raw net.Conn) (net.Conn, credentials.AuthInfo, error) {
	conn, info, err := s.TransportCredentials.ServerHandshake(raw)
	if err != nil {
		return nil, nil, err
	}
	first := make([]byte, 1)
	if _, err := io.ReadFull(conn, first); err != nil {
		return nil, nil, err
	}
	if first[0] != bulkMark {
		return &peekedConn{conn, first}, info, nil
	}
	if err := s.t.admit(conn); err != nil {
		return nil, nil, err
	}
	return nil, nil, credentials.ErrConnDispatched
}

// admit hands a bulk connection to the lane whose ticket it shows.
func (t *Transport) admit(conn net.Conn) error {
	ticket := make([]byte, ticketLength)
	if _, err := io.ReadFull(conn, ticket); err != nil {
		return err
	}
	known, ok := t.invited.LoadAndDelete(string(ticket))
	if !ok {
		return errTicket
	}
	i := known.(*invitation)
	_ = conn.SetDeadline(time.Time{}) // clears gRPC's handshake deadline
	bulk := t.newBulkConn(i.ctx, conn)
	i.conn <- bulk
	t.runs.Go(func() {
		if bulk.beat() == nil {
			t.beat(i.ctx, bulk.beat)
		}
	})
	return nil
}

// peekedConn is a connection whose first bytes have been read already.
type peekedConn struct {
	net.Conn
	first []byte
}

// Read implements net.Conn.
func (c *peekedConn) Read(p []byte) (int, error) {
	if len(c.first) == 0 {
		return c.Conn.Read(p)
	}
	n := copy(p, c.first)
	c.first = c.first[n:]
	return n, nil
}
