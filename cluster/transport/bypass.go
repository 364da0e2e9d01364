package transport

import (
	"context"
	"maps"
	"math/rand/v2"
	"net"
	"slices"
	"strconv"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// The link between two nodes may fail while both reach a third. Neither loses its quorum, so no leader moves, and each would be cut off
// from the groups that the other leads. So the third node relays their connection, with TLS end to end, until the link works again.

const (
	// headerPeer names the target node of a relayed connection.
	headerPeer = "warren-peer"
	// bypassesMost is how many relays are tried in one attempt to connect. It is small because all nodes keep retrying a node that is down.
	bypassesMost = 3
	// bypassTime is how long each relay has to connect: one that has just frozen must not delay a peer that has just started.
	bypassTime = connectTime / (bypassesMost + 1)
	// mendedAfter is how many direct probes in a row, one heartbeat apart, must succeed before a bypass ends, so that a flapping link is not used.
	mendedAfter = 4
	// probeBytes is larger than a jumbo frame: a link may lose only full-size packets.
	probeBytes = 16 << 10
)

// connect connects to the peer, directly if it can. A peer that has just started must not be reached through a node that found it sooner,
// so a bypass is tried first only if the previous direct attempt left no time for one, or stalled.
func (p *peer) connect(ctx context.Context) (net.Conn, error) {
	opened, wasDirect := p.opened.Swap(nil), p.bypass.Swap(nil) == nil
	if p.mute.Swap(false) || wasDirect && opened != nil && p.transport.stalled(time.Since(*opened)) {
		if conn := p.connectBypass(ctx); conn != nil {
			return conn, nil
		}
	}
	conn, err := p.transport.dial(ctx, p.address)
	if deadline, _ := ctx.Deadline(); err == nil || time.Until(deadline) < bypassTime {
		p.mute.Store(true) // until a lane opens
	} else if round := p.connectBypass(ctx); round != nil {
		return round, nil
	}
	return conn, err
}

// stalled infers from a connection's lifetime whether it fell silent soon after it opened, as it does on a link that loses large packets.
// Only one end sees the silence, and closes; the other sees an ordinary close.
func (t *Transport) stalled(lasted time.Duration) bool {
	return lasted > t.Silence/2 && lasted < 3*t.Silence
}

// bypass is a connection to a peer through another node.
type bypass struct {
	*tunnel
	through uint64
}

// connectBypass connects to the peer through another node. It returns nil if none reaches it.
func (p *peer) connectBypass(ctx context.Context) net.Conn {
	others := slices.DeleteFunc(p.transport.allPeers(), func(other *peer) bool { return other == p || !other.direct() })
	rand.Shuffle(len(others), func(i, j int) { others[i], others[j] = others[j], others[i] })
	for _, other := range others[:min(len(others), bypassesMost)] {
		short, cancel := context.WithTimeout(ctx, bypassTime)
		conn, err := other.tunnel(short, headerPeer, strconv.FormatUint(p.node, 10))
		if cancel(); err == nil {
			p.bypass.Store(&bypass{conn, other.node})
			go p.endWhenMended(conn)
			return conn
		}
	}
	return nil
}

func (t *Transport) allPeers() []*peer {
	t.mu.RLock()
	defer t.mu.RUnlock()
	return slices.Collect(maps.Values(t.peers))
}

// direct reports whether the peer is connected without a bypass.
func (p *peer) direct() bool { return p.lanes[Raft].isOpen() && p.bypass.Load() == nil }

// Bypassed maps each peer that is reached through a bypass to the relaying node.
func (t *Transport) Bypassed() map[uint64]uint64 {
	list := map[uint64]uint64{}
	for _, p := range t.allPeers() {
		if b := p.bypass.Load(); b != nil && p.lanes[Raft].isOpen() {
			list[p.node] = b.through
		}
	}
	return list
}

// Relays reports whether this node carries the connection of one peer to another.
func (t *Transport) Relays() bool { return t.bypasses.Load() > 0 }

// dialPeer connects, on behalf of another node, to a peer to which this node is directly connected.
func (t *Transport) dialPeer(ctx context.Context, number string) (net.Conn, error) {
	node, _ := strconv.ParseUint(number, 10, 64) // no peer has the number 0
	p, err := t.peer(node)
	if err != nil {
		return nil, err
	}
	if !p.direct() {
		return nil, ErrDropped
	}
	return t.dial(ctx, p.address)
}

// endWhenMended closes a bypass once the direct link works.
func (p *peer) endWhenMended(conn *tunnel) {
	every := time.NewTicker(p.transport.Silence / beats)
	defer every.Stop()
	for answers := 0; answers < mendedAfter; {
		select {
		case <-every.C:
		case <-conn.ctx.Done():
			return
		}
		if answers++; !p.answersDirectly() {
			answers = 0
		}
	}
	p.transport.Logger.Info().Uint64("peer", p.node).Msg("a node is reached directly again")
	p.mended.Store(true)
	_ = conn.Close() // the lanes reconnect
}

// answersDirectly sends the peer a probe, since a proxy may accept connections that lead nowhere. An older node answers Unimplemented,
// which counts as an answer.
func (p *peer) answersDirectly() bool {
	ctx, cancel := context.WithTimeout(p.ctx, connectTime)
	defer cancel()
	conn := p.transport.client(p.address, p.transport.dial)
	defer func() { _ = conn.Close() }()
	err := conn.Invoke(ctx, "/"+service+"/Probe", [][]byte{make([]byte, probeBytes)}, new([]byte))
	return err == nil || status.Code(err) == codes.Unimplemented
}

// serveProbe answers when all of a probe has arrived.
func (t *Transport) serveProbe(_ any, stream grpc.ServerStream) error {
	if _, _, err := t.identify(stream); err != nil {
		return err
	}
	if err := stream.RecvMsg(new([]byte)); err != nil {
		return err
	}
	return stream.SendMsg([][]byte{})
}
