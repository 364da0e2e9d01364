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

// The link between two nodes may fail while both reach a third. Neither loses a majority by that, so no leader moves, and each would be
// without what the other leads. So the third carries their connection, whose TLS stays theirs, until the link works again.

const (
	// headerPeer says to which node a connection through another is to lead.
	headerPeer = "warren-peer"
	// bypassesMost is how many nodes are asked in one attempt to connect: all nodes ask again and again for one that is down.
	bypassesMost = 3
	// bypassTime is how long each has to connect: one that has just frozen must not keep a peer waiting that has just started.
	bypassTime = connectTime / (bypassesMost + 1)
	// mendedAfter is how often in a row a peer has to answer directly, a beat apart, before a bypass ends: a link that flaps is not taken again.
	mendedAfter = 4
	// probeBytes is more than a jumbo frame holds: a link may lose only the packets that are full.
	probeBytes = 16 << 10
)

// connect connects to the peer directly if it can. A peer that has just started must not be reached through a node that has found it
// sooner, so a bypass comes first only if the direct attempt before has left no time for one, or has stalled.
func (p *peer) connect(ctx context.Context) (net.Conn, error) {
	opened, wasDirect := p.opened.Swap(nil), p.bypass.Swap(nil) == nil
	if p.mute.Swap(false) || wasDirect && opened != nil && p.transport.stalled(time.Since(*opened)) {
		if conn := p.goRound(ctx); conn != nil {
			return conn, nil
		}
	}
	conn, err := p.transport.dial(ctx, p.address)
	if deadline, _ := ctx.Deadline(); err == nil || time.Until(deadline) < bypassTime {
		p.mute.Store(true) // until a lane opens
	} else if round := p.goRound(ctx); round != nil {
		return round, nil
	}
	return conn, err
}

// stalled tells by how long a connection has lasted whether it fell silent soon after it opened. It does so on a link that loses large packets.
// Only one end sees the silence, and closes: to the other that is an end like any.
func (t *Transport) stalled(lasted time.Duration) bool {
	return lasted > t.Silence/2 && lasted < 3*t.Silence
}

// bypass is a connection to a peer through another node.
type bypass struct {
	*tunnel
	through uint64
}

// goRound connects to the peer through another. It gives nil if none reaches it.
func (p *peer) goRound(ctx context.Context) net.Conn {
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

// direct reports whether the peer is heard, and not through another.
func (p *peer) direct() bool { return p.lanes[Raft].isOpen() && p.bypass.Load() == nil }

// Bypassed returns the peers that are reached through another node, and that node.
func (t *Transport) Bypassed() map[uint64]uint64 {
	list := map[uint64]uint64{}
	for _, p := range t.allPeers() {
		if b := p.bypass.Load(); b != nil && p.lanes[Raft].isOpen() {
			list[p.node] = b.through
		}
	}
	return list
}

// dialPeer connects another node to a peer that this one hears.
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
	_ = conn.Close() // the lanes connect anew
}

// answersDirectly sends the peer a probe: a proxy before it may take connections that lead nowhere. An older node says that it knows none.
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
	if _, _, err := t.whose(stream); err != nil {
		return err
	}
	if err := stream.RecvMsg(new([]byte)); err != nil {
		return err
	}
	return stream.SendMsg([][]byte{})
}
