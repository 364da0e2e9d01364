package transport

import (
	"context"
	"fmt"
	"net"
	"net/netip"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/rs/zerolog"
	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/connectivity"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"github.com/warrenmq/warren/store/format"
)

// peer is a node that this node sends to.
type peer struct {
	transport *Transport
	node      uint64
	identity  string
	address   string
	ctx       context.Context
	stop      context.CancelFunc
	conn      *grpc.ClientConn
	lanes     [lanes]laneOut
	attempts  atomic.Int64               // to connect, since a lane was last opened
	mute      atomic.Bool                // the last direct attempt opened no lane, and left no time for a bypass
	opened    atomic.Pointer[time.Time]  // when the connection's first lane opened; nil: none yet
	source    atomic.Pointer[netip.Addr] // this node's end of the last connection
	bypass    atomic.Pointer[bypass]     // nil: the connection is direct
	mended    atomic.Bool                // a bypass was ended on purpose
	back      chan struct{}              // capacity 1: signals that the peer has connected to this node

	absent  atomic.Bool                   // see Absent
	returns atomic.Pointer[chan struct{}] // closed when an absent peer is back; nil: it is retried as usual
}

// A lane waits for retryPause after a failed connection, and longer after each further one, up to retryPauseMax.
const (
	retryPause    = 20 * time.Millisecond
	retryPauseMax = 200 * time.Millisecond
)

// unknownLanePause is the retry interval for a lane that the peer does not know.
const unknownLanePause = time.Second

func newPeer(t *Transport, node uint64, identity, address string) *peer {
	p := &peer{transport: t, node: node, identity: identity, address: address, back: make(chan struct{}, 1)}
	p.ctx, p.stop = context.WithCancel(metadata.NewOutgoingContext(t.ctx, metadata.Pairs(
		headerNode, strconv.FormatUint(t.Node, 10), headerCluster, t.Cluster, headerTo, strconv.FormatUint(node, 10), headerIdentity, identity,
		headerProtocol, t.protocol, headerKnows, strconv.FormatUint(uint64(format.Newest), 10),
	)))
	for i := range p.lanes {
		p.lanes[i].init(t.LaneBytes)
	}
	p.conn = t.client(address, p.dial)
	return p
}

// connectTime is how long an attempt to connect may take, with its handshake.
const connectTime = 2 * time.Second

// credentials returns how connections to peers are secured.
func (t *Transport) credentials() credentials.TransportCredentials {
	if t.TLS == nil {
		return insecure.NewCredentials()
	}
	return credentials.NewTLS(t.TLS)
}

// client returns a gRPC client for an address. It connects on demand.
func (t *Transport) client(address string, dial func(context.Context, string) (net.Conn, error)) *grpc.ClientConn {
	writeBuffer := socketBuffer
	if t.TLS != nil {
		writeBuffer = tlsWriteBuffer
	}
	conn, err := grpc.NewClient("passthrough:///"+address, grpc.WithTransportCredentials(t.credentials()),
		grpc.WithDefaultCallOptions(grpc.ForceCodecV2(codec{}), grpc.MaxCallSendMsgSize(receiveMax)),
		grpc.WithInitialWindowSize(window), grpc.WithInitialConnWindowSize(window),
		grpc.WithContextDialer(dial), grpc.WithReadBufferSize(socketBuffer), grpc.WithWriteBufferSize(writeBuffer),
		grpc.WithConnectParams(grpc.ConnectParams{
			Backoff:           backoff.Config{BaseDelay: retryPause, Multiplier: 1, Jitter: 0.2, MaxDelay: retryPause},
			MinConnectTimeout: connectTime,
		}),
	)
	if err != nil {
		bug("a client for %q: %v", address, err)
	}
	return conn
}

// dial connects after a pause that grows with each failure and ends when the peer is back. gRPC's own pause is kept short instead of being reset:
// ResetConnectBackoff reads a map without its lock.
func (p *peer) dial(ctx context.Context, _ string) (net.Conn, error) {
	failures := p.attempts.Add(1) - 1
	if failures%2 == 1 && p.awaitReturn() { // the pause outlasts ctx, so it takes an attempt of its own
		return nil, errAbsent
	}
	select {
	case <-time.After(min(time.Duration(failures)*retryPause, retryPauseMax-retryPause)):
	case <-p.back:
	case <-ctx.Done():
	}
	conn, err := p.connect(ctx)
	if err != nil {
		return nil, err
	}
	p.source.Store(new(ipOf(conn.LocalAddr())))
	return &idleTimeoutConn{conn, p.transport.Silence}, nil
}

// skipPause ends the pause before the next attempt to connect.
func (p *peer) skipPause() {
	select {
	case p.back <- struct{}{}:
	default:
	}
	if returns := p.returns.Swap(nil); returns != nil {
		close(*returns)
	}
}

func (p *peer) close() {
	p.stop()
	for i := range p.lanes {
		p.lanes[i].end()
	}
	p.transport.runs.Go(func() { _ = p.conn.Close() }) // Close waits for a stuck write, and the caller blocks all senders
}

// Headers of every stream.
const (
	headerNode     = "warren-node"
	headerCluster  = "warren-cluster"
	headerLane     = "warren-lane"
	headerTo       = "warren-to"          // the intended node: another may have taken over its address
	headerIdentity = "warren-to-identity" // of the intended node. Nodes of the first release send none
)

// run keeps a lane open until the peer is closed.
func (p *peer) run(lane Lane) {
	defer p.awaitTurn(lane)()
	var said lastFailure
	for p.ctx.Err() == nil {
		if err := p.send(lane); err != nil && p.ctx.Err() == nil {
			level := zerolog.DebugLevel
			if lane == Raft && !p.mended.Swap(false) && p.returns.Load() == nil && said.shouldLog(err, time.Now()) {
				level = zerolog.WarnLevel
			}
			p.transport.Logger.WithLevel(level).Err(err).Uint64("peer", p.node).Str("address", p.address).Msg("there is no connection to a node")
			p.backOff(err)
		}
	}
}

// awaitTurn waits until the peer that p replaces has reported its lane as lost, or p is closed.
func (p *peer) awaitTurn(lane Lane) (end func()) {
	known, _ := p.transport.outgoing.LoadOrStore(origin{p.node, lane}, make(chan struct{}, 1))
	turn := known.(chan struct{})
	select {
	case turn <- struct{}{}:
		return func() { <-turn }
	case <-p.ctx.Done(): // its own successor may have come first
		return func() {}
	}
}

// lastFailure is the last logged reason for which there is no connection.
type lastFailure struct {
	why string
	at  time.Time
}

// complainEvery is how often the same reason is logged.
const complainEvery = time.Minute

// shouldLog reports whether an error is to be logged. Only the end of its text is compared: the rest contains ephemeral ports.
func (c *lastFailure) shouldLog(err error, now time.Time) bool {
	text := status.Convert(err).Message()
	why := strings.TrimRight(text[strings.LastIndex(text, ": ")+1:], `"`)
	if why == c.why && now.Sub(c.at) < complainEvery {
		return false
	}
	c.why, c.at = why, now
	return true
}

// backOff waits until it is worth retrying. A failing connection has a pause of its own.
func (p *peer) backOff(after error) {
	if p.conn.GetState() == connectivity.TransientFailure {
		p.conn.WaitForStateChange(p.ctx, connectivity.TransientFailure)
		return
	}
	if p.awaitReturn() { // another node may have its address
		return
	}
	pause := retryPause
	if status.Code(after) == codes.InvalidArgument { // an older version, without this lane
		pause = unknownLanePause
	}
	select {
	case <-time.After(pause):
	case <-p.ctx.Done():
	}
}

// send opens a lane and sends what is queued until it breaks.
func (p *peer) send(lane Lane) error {
	ctx, cancel := context.WithCancelCause(metadata.AppendToOutgoingContext(p.ctx, headerLane, strconv.Itoa(int(lane))))
	defer cancel(nil)
	stream, err := p.conn.NewStream(ctx, &grpc.StreamDesc{ClientStreams: true, ServerStreams: true}, "/"+service+"/Messages",
		grpc.PerRPCCredentials(sourceHeader{p}))
	if err != nil {
		return err
	}
	taken, err := stream.Header()
	if err != nil {
		return err
	}
	if taken == nil { // the peer has rejected the stream; RecvMsg returns the reason
		return stream.RecvMsg(&[]byte{})
	}
	if err := p.transport.checkProtocol(p.node, taken); err != nil {
		return err
	}
	p.attempts.Store(0)
	p.mute.Store(false)
	p.opened.CompareAndSwap(nil, new(time.Now()))
	if b := p.bypass.Load(); b != nil && lane == Raft {
		p.transport.Logger.Warn().Uint64("peer", p.node).Str("address", p.address).Uint64("through", b.through).Msg("a node is reached through another node")
	}
	out := &p.lanes[lane]
	out.set(true)
	p.transport.Handler.Found(p.node, lane)
	defer p.transport.Handler.Lost(p.node, lane)
	s := &sender{peer: p, stream: stream, ctx: ctx, end: cancel, ticket: p.ticket(taken), dialed: make(chan *bulkConn, 1)}
	return s.run(out)
}

// ticket returns the ticket for a bulk connection from the headers of a lane; empty if there is none, or no direct link.
func (p *peer) ticket(headers metadata.MD) string {
	if tickets := headers.Get(headerTicket); len(tickets) == 1 && p.bypass.Load() == nil {
		return tickets[0]
	}
	return ""
}

func bug(format string, values ...any) { panic("transport: " + fmt.Sprintf(format, values...)) }
