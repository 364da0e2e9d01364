package transport

import (
	"context"
	"errors"
	"fmt"
	"net"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
)

// headerAddress names the target address of a relayed connection.
const headerAddress = "warren-address"

// Through connects to an address through a peer, which may refuse. ctx bounds the connecting.
func (t *Transport) Through(ctx context.Context, node uint64, address string) (net.Conn, error) {
	p, err := t.peer(node)
	if err != nil {
		return nil, err
	}
	conn, err := p.tunnel(ctx, headerAddress, address)
	if err != nil {
		return nil, fmt.Errorf("through node %d to %s: %w", node, address, err)
	}
	return conn, nil
}

// tunnel is a connection that a peer relays.
type tunnel struct {
	net.Conn
	ctx    context.Context // ends with the tunnel
	cancel context.CancelFunc
}

// Close implements net.Conn. It also ends a stream that waits for the far end to read.
func (t *tunnel) Close() error {
	t.cancel()
	return t.Conn.Close()
}

// tunnel asks the peer to connect to the target that is given in a header.
func (p *peer) tunnel(ctx context.Context, header, to string) (*tunnel, error) {
	living, cancel := context.WithCancel(metadata.AppendToOutgoingContext(p.ctx, header, to))
	stop := context.AfterFunc(ctx, cancel)
	stream, err := p.conn.NewStream(living, &grpc.StreamDesc{ClientStreams: true, ServerStreams: true}, "/"+service+"/Through")
	if err == nil {
		err = stream.RecvMsg(new([]byte)) // arrives once the peer has connected
	}
	if err == nil && !stop() {
		err = ctx.Err()
	}
	if err != nil {
		cancel()
		return nil, err
	}
	ours, theirs := net.Pipe()
	go func() {
		defer cancel()
		splice(stream, ours)
	}()
	return &tunnel{theirs, living, cancel}, nil
}

// serveThrough connects a peer to another, or to an address that Options.Connect knows.
func (t *Transport) serveThrough(_ any, stream grpc.ServerStream) error {
	if _, _, err := t.identify(stream); err != nil {
		return err
	}
	ctx := stream.Context()
	connect, to := t.dialPeer, metadata.ValueFromIncomingContext(ctx, headerPeer)
	bypass := len(to) > 0
	if !bypass {
		connect, to = t.Connect, metadata.ValueFromIncomingContext(ctx, headerAddress)
	}
	if connect == nil || len(to) != 1 {
		return status.Error(codes.Unimplemented, "this node does not relay connections")
	}
	conn, err := connect(ctx, to[0])
	if err != nil {
		return status.Error(codes.Unavailable, err.Error())
	}
	if bypass {
		t.bypasses.Add(1)
		defer t.bypasses.Add(-1)
	}
	if err := stream.SendMsg([][]byte{}); err != nil {
		return errors.Join(err, conn.Close())
	}
	defer context.AfterFunc(ctx, func() { _ = conn.Close() })() // a write to it may be waiting
	splice(stream, conn)
	return nil
}

// throughPart is how many bytes are relayed at a time.
const throughPart = 32 << 10

// byteStream is either end of a stream of bytes.
type byteStream interface {
	SendMsg(any) error
	RecvMsg(any) error
}

// splice copies data in both directions until one side ends, and closes the connection. Nothing is sent once it has returned.
func splice(stream byteStream, conn net.Conn) {
	go func() {
		var data []byte
		for stream.RecvMsg(&data) == nil {
			if _, err := conn.Write(data); err != nil {
				break
			}
		}
		_ = conn.Close()
	}()
	for {
		data := make([]byte, throughPart) // the stream keeps it
		n, err := conn.Read(data)
		if n > 0 && stream.SendMsg([][]byte{data[:n]}) != nil || err != nil {
			break
		}
	}
	_ = conn.Close()
}
