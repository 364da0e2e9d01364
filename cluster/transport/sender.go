package transport

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"

	"google.golang.org/grpc"
)

// bulkFrom is the size of a batch that makes its lane ask for a bulk connection. Short ones gain nothing there.
const bulkFrom = 64 << 10

// errBulk is why a lane is lost whose bulk connection has failed.
var errBulk = errors.New("the bulk connection failed")

// sender sends the messages of an open lane: on its stream, and later perhaps on a bulk connection. owner: run, except for dialed
type sender struct {
	peer   *peer
	stream grpc.ClientStream
	ctx    context.Context // of the stream
	end    context.CancelCauseFunc
	ticket string         // empty: there is none, or it was used
	dialed chan *bulkConn // capacity 1
	bulk   *bulkConn      // nil: the lane is on its stream
}

// run sends what is queued until the lane breaks, and returns why.
func (s *sender) run(out *laneOut) error {
	broken := make(chan error, 1)
	go func() { // the peer sends only heartbeats on a lane
		var err error
		for err == nil {
			err = s.stream.RecvMsg(new([]byte))
		}
		s.end(nil) // a write to the bulk connection may be stuck
		out.set(false)
		broken <- err
	}()
	for list := out.take(); list != nil; list = out.take() {
		if s.send(framed(list)) != nil {
			break
		}
		out.passMarks()
	}
	s.end(nil)
	err := <-broken
	if cause := context.Cause(s.ctx); errors.Is(cause, errBulk) {
		return cause
	}
	return err
}

// framed returns a batch: each message after its length.
func framed(list [][][]byte) [][]byte {
	parts := make([][]byte, 0, 3*len(list))
	heads := make([]byte, 4*len(list))
	for i, message := range list {
		head := heads[4*i : 4*i+4 : 4*i+4]
		binary.LittleEndian.PutUint32(head, uint32(length(message)))
		parts = append(append(parts, head), message...)
	}
	return parts
}

func (s *sender) send(batch [][]byte) error {
	select {
	case s.bulk = <-s.dialed:
		if err := s.stream.SendMsg([][]byte{}); err != nil {
			return err
		}
	default:
	}
	if s.bulk != nil {
		return s.failOn(s.bulk.send(batch))
	}
	if ticket := s.ticket; ticket != "" && length(batch) >= bulkFrom {
		s.ticket = ""
		s.peer.transport.runs.Go(func() { s.keepBulk(ticket) })
	}
	return s.stream.SendMsg(batch)
}

// failOn ends the lane for an error of its bulk connection.
func (s *sender) failOn(err error) error {
	if err != nil {
		s.end(fmt.Errorf("%w: %w", errBulk, err))
	}
	return err
}

// keepBulk opens a bulk connection, and exchanges heartbeats on it until it fails.
func (s *sender) keepBulk(ticket string) {
	t := s.peer.transport
	conn, err := s.dialBulk(ticket)
	if err != nil {
		if s.ctx.Err() == nil {
			t.Logger.Info().Err(err).Uint64("peer", s.peer.node).Msg("a further connection to a node failed: large messages take the first one")
		}
		return
	}
	s.dialed <- conn
	t.runs.Go(func() { t.beat(s.ctx, conn.beat) })
	_ = s.failOn(conn.receive(true, func([]byte) error { return errors.New("the receiver has sent messages") })) // run returns it
}

// dialBulk returns a connection whose ticket the peer has accepted, with its first heartbeat.
func (s *sender) dialBulk(ticket string) (*bulkConn, error) {
	t := s.peer.transport
	ctx, cancel := context.WithTimeout(s.ctx, connectTime)
	defer cancel()
	raw, err := t.dial(ctx, s.peer.address)
	if err != nil {
		return nil, err
	}
	conn, _, err := t.credentials().ClientHandshake(ctx, s.peer.address, raw)
	if err == nil {
		_, err = conn.Write(append([]byte{bulkMark}, ticket...))
	}
	if err != nil {
		_ = raw.Close() // a failed handshake has closed it already
		return nil, err
	}
	bulk := t.newBulkConn(s.ctx, conn)
	_, err = bulk.next()
	return bulk, err
}
