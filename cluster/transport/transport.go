// Package transport owns the connections between nodes: streams of messages, and files of any length, over gRPC with a codec that passes bytes through.
//
//  1. Listen accepts what other nodes send; Peer registers a node to send to, with its address.
//  2. Send queues a message on a lane. Messages to one peer on one lane arrive in order, and without gaps as long as the connection lasts.
//     When it breaks, Lost is called, and a sender that needs an answer retries once Found is called.
//  3. Stream sends something long, such as a snapshot, concurrently with the lanes.
//
// Each node dials every other: a connection carries messages one way, and heartbeats the other. A busy lane gets a connection of its own
// (bulk.go). Where a link fails, a third node relays the connection.
package transport

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/rs/zerolog"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/experimental"
	"google.golang.org/grpc/keepalive"
)

// Lane is a sequence of messages to a peer.
type Lane uint8

// The lanes are separate so that raft does not wait behind the traffic of queues.
const (
	Raft Lane = iota
	Calls
	Notes // short messages that must not wait behind the traffic of queues
	Asks  // operators' requests and their possibly long answers, which must not delay messages
	Pulse // heartbeats, votes and answers, which do not wait behind entries. Nodes of the first release refuse it
	lanes
)

// Handler receives what other nodes send. Its methods may be called from several goroutines.
type Handler interface {
	// Receive handles a message. The calls for one peer and lane are sequential. The handler may keep data, except on the lane Raft, where
	// it is borrowed until Receive returns.
	Receive(from uint64, lane Lane, data []byte)
	// Found reports that a lane to a peer is open: what is sent from now on may arrive.
	Found(peer uint64, lane Lane)
	// Lost reports that a lane to a peer is closed: the last messages sent may not have arrived. The lane stays closed until it returns.
	Lost(peer uint64, lane Lane)
	// Stream receives what a peer sends with Stream. Its error is returned to the sender.
	Stream(from uint64, r io.Reader) error
}

// Options configure a Transport.
type Options struct {
	Node    uint64 // id of this node
	Cluster string // nodes of different clusters do not talk
	// Identity tells this node from those with the same number in other clusters, which may have the same name and CA.
	Identity string
	Handler  Handler
	// TLS is used to listen and to dial; nil: unencrypted. It must verify that a peer belongs to the cluster.
	TLS *tls.Config
	// Doors serve the listener's connections that are not for messages, by ALPN name. They need TLS.
	Doors map[string]Door
	// Silence is how long a peer may be silent before it is considered gone. Default 5 s.
	Silence time.Duration
	// LaneBytes is how many bytes may be queued on a lane before its connection is given up. It is at least 256 MiB.
	LaneBytes int
	// Dial connects to an address; nil: hosts.Dial.
	Dial func(ctx context.Context, network, address string) (net.Conn, error)
	// Connect dials, on behalf of a peer, an address that the peer cannot reach by itself; nil: such requests are rejected.
	Connect func(ctx context.Context, address string) (net.Conn, error)
	Logger  zerolog.Logger
}

// Transport is this node's end of all connections. It is safe for concurrent use.
type Transport struct {
	Options
	ctx      context.Context
	stop     context.CancelFunc
	server   *grpc.Server
	protocol string        // the version that it speaks
	required atomic.Uint32 // see Require
	bypasses atomic.Int32  // see Relays

	mu    sync.RWMutex
	peers map[uint64]*peer
	runs  sync.WaitGroup

	incoming sync.Map // of *laneIn, by origin
	outgoing sync.Map // of chan struct{}, by origin: see awaitTurn
	invited  sync.Map // of *invitation, by ticket

	refusing sync.Mutex             // guards what follows
	refused  map[uint64]lastFailure // nodes that speak another protocol
}

// ErrUnknownPeer is returned for a node that was not registered with Peer.
var ErrUnknownPeer = errors.New("transport: no such peer")

// New makes a transport that neither listens nor dials yet.
func New(o Options) *Transport {
	t := &Transport{Options: o, protocol: spoken, peers: map[uint64]*peer{}, refused: map[uint64]lastFailure{}}
	t.Silence = cmp.Or(t.Silence, defaultSilence)
	t.ctx, t.stop = context.WithCancel(context.Background())
	secure := insecure.NewCredentials()
	if o.TLS != nil {
		secure = newSecured(t)
	}
	t.server = grpc.NewServer(
		grpc.Creds(sorting{secure, t}), grpc.ForceServerCodecV2(codec{}), grpc.MaxRecvMsgSize(receiveMax), grpc.InitialWindowSize(window),
		grpc.InitialConnWindowSize(window), grpc.ReadBufferSize(socketBuffer), grpc.WriteBufferSize(socketBuffer),
		experimental.BufferPool(buffers{}), grpc.ConnectionTimeout(handshakeTime), grpc.KeepaliveParams(keepalive.ServerParameters{Time: t.Silence / 2, Timeout: t.Silence / 2}),
	)
	t.server.RegisterService(&grpc.ServiceDesc{
		ServiceName: service, HandlerType: (*any)(nil), Streams: []grpc.StreamDesc{
			{StreamName: "Messages", ClientStreams: true, Handler: t.serveMessages},
			{StreamName: "Long", ClientStreams: true, Handler: t.serveStream},
			{StreamName: "Through", ClientStreams: true, ServerStreams: true, Handler: t.serveThrough},
			{StreamName: "Probe", Handler: t.serveProbe},
		},
	}, t)
	return t
}

const (
	service      = "warren.Node"
	receiveMax   = 1 << 30 // large, since the sender is a node of the cluster
	window       = 4 << 20
	socketBuffer = 128 << 10
	// tlsWriteBuffer is small, since heartbeats cannot overtake what is in it. TLS writes each record of 16 KiB by itself anyway.
	tlsWriteBuffer = 32 << 10
)

// Listen accepts connections until Close.
func (t *Transport) Listen(l net.Listener) {
	eager(l)
	t.runs.Go(func() {
		if err := t.server.Serve(l); err != nil && t.ctx.Err() == nil {
			t.Logger.Error().Err(err).Msg("the listener for other nodes ended")
		}
	})
}

// Peer registers a node with its identity and address. If one has changed, the connection is replaced.
func (t *Transport) Peer(node uint64, identity, address string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if p := t.peers[node]; p != nil {
		if p.identity == identity && p.address == address {
			return
		}
		p.close()
	}
	p := newPeer(t, node, identity, address)
	t.peers[node] = p
	for lane := range lanes {
		t.runs.Go(func() { p.run(lane) })
	}
}

// Keep closes and removes the peers for which nodes returns false.
func (t *Transport) Keep(nodes func(node uint64) bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for node, p := range t.peers {
		if !nodes(node) {
			p.close()
			delete(t.peers, node)
		}
	}
}

func (t *Transport) peer(node uint64) (*peer, error) {
	t.mu.RLock()
	defer t.mu.RUnlock()
	p := t.peers[node]
	if p == nil {
		return nil, fmt.Errorf("%w: %d", ErrUnknownPeer, node)
	}
	return p, nil
}

// Send queues a message; the bytes of its parts are handed over. It never blocks: if the lane is not open, it drops the message and returns an error.
func (t *Transport) Send(node uint64, lane Lane, parts ...[]byte) error {
	p, err := t.peer(node)
	if err != nil {
		return err
	}
	return p.lanes[lane].push(parts)
}

// After calls then once everything that is now queued on a lane has been sent or dropped: immediately, or from another goroutine. then must not block.
func (t *Transport) After(node uint64, lane Lane, then func()) {
	p, err := t.peer(node)
	if err != nil {
		then()
		return
	}
	p.lanes[lane].after(then)
}

// Close ends all connections.
func (t *Transport) Close() {
	t.stop()
	t.mu.Lock()
	for _, p := range t.peers {
		p.close()
	}
	t.mu.Unlock()
	t.server.Stop()
	t.runs.Wait()
}
