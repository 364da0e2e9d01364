package transport

import (
	"context"
	"net"
	"net/netip"
	"slices"

	"google.golang.org/grpc/metadata"
	grpcpeer "google.golang.org/grpc/peer"

	"github.com/warrenmq/warren/cluster/hosts"
)

// A node that restarts in a new container has a new IP address, and the DNS of the others may give the old one for half a minute. It can
// connect to them at once, though. For as long as it is connected, they also try the address that it came from.

// headerSource is the IP address from which the sender has connected directly. Nodes of the first release send none.
const headerSource = "warren-source"

// sourceHeader adds headerSource to a stream. As credentials it is asked late enough: once the stream has its connection.
type sourceHeader struct{ *peer }

// GetRequestMetadata implements credentials.PerRPCCredentials.
func (s sourceHeader) GetRequestMetadata(context.Context, ...string) (map[string]string, error) {
	if source := s.source.Load(); source.IsValid() {
		return map[string]string{headerSource: source.String()}, nil
	}
	return nil, nil
}

// RequireTransportSecurity implements credentials.PerRPCCredentials.
func (sourceHeader) RequireTransportSecurity() bool { return false }

// noteSource makes the source of an incoming stream an address of the peer, until forget is called. Both ends must name the same one:
// otherwise it is that of a relay, a proxy or a router. Nor does this node's own address count.
func (p *peer) noteSource(stream context.Context) (forget func()) {
	if conn, known := grpcpeer.FromContext(stream); known {
		source := ipOf(conn.Addr)
		if source != ipOf(conn.LocalAddr) && slices.Contains(metadata.ValueFromIncomingContext(stream, headerSource), source.String()) {
			return hosts.Seen(p.address, source)
		}
	}
	return func() {}
}

// ipOf returns the IP address of one end of a connection; the zero value if it is not TCP.
func ipOf(end net.Addr) netip.Addr {
	tcp, _ := end.(*net.TCPAddr)
	return tcp.AddrPort().Addr().Unmap()
}
