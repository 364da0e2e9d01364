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

// headerAddress says where a connection through another node is to lead.
const headerAddress = "warren-address"

// Through connects to an address through a peer, which decides whether it does that. ctx bounds the connecting.
func (t *Transport) Through(ctx context.Context, node uint64, address string) (net.Conn, error) {
	p, err := t.peer(node)
	if err != nil {
		return nil, err
	}
	living, cancel := context.WithCancel(metadata.AppendToOutgoingContext(p.ctx, headerAddress, address))
	stop := context.AfterFunc(ctx, cancel)
	stream, err := p.conn.NewStream(living, &grpc.StreamDesc{ClientStreams: true, ServerStreams: true}, "/"+service+"/Through")
	if err == nil {
		err = stream.RecvMsg(new([]byte)) // the peer is connected
	}
	if err == nil && !stop() {
		err = ctx.Err()
	}
	if err != nil {
		cancel()
		return nil, fmt.Errorf("through node %d to %s: %w", node, address, err)
	}
	ours, theirs := net.Pipe()
	go func() {
		defer cancel()
		splice(stream, ours)
	}()
	return theirs, nil
}

// serveThrough connects a peer to an address that Options.Connect knows.
func (t *Transport) serveThrough(_ any, stream grpc.ServerStream) error {
	if _, _, err := t.whose(stream); err != nil {
		return err
	}
	headers, _ := metadata.FromIncomingContext(stream.Context())
	address := headers.Get(headerAddress)
	if t.Connect == nil || len(address) != 1 {
		return status.Error(codes.Unimplemented, "this node connects nobody")
	}
	conn, err := t.Connect(stream.Context(), address[0])
	if err != nil {
		return status.Error(codes.Unavailable, err.Error())
	}
	if err := stream.SendMsg([][]byte{}); err != nil {
		return errors.Join(err, conn.Close())
	}
	splice(stream, conn)
	return nil
}

// throughPart is how much goes through at once.
const throughPart = 32 << 10

// byteStream is either end of a stream of bytes.
type byteStream interface {
	SendMsg(any) error
	RecvMsg(any) error
}

// splice hands on what comes on either side until one ends, and closes the connection. Nothing is sent once it has returned.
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
