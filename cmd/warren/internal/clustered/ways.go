package clustered

import (
	"context"
	"net"
	"net/url"
	"strings"

	"github.com/warrenmq/warren/cluster/detour"
	"github.com/warrenmq/warren/cluster/hosts"
)

// newWays makes the routes to etcd. A node that cannot reach etcd connects through one that can, and so keeps accepting messages and declarations.

func newWays(n *Node) *detour.Ways {
	return &detour.Ways{Direct: dialDirectly, Now: sinceBoot, Logger: n.Logger}
}

// dialDirectly connects to an address in the notation of etcd's client.
func dialDirectly(ctx context.Context, address string) (net.Conn, error) {
	if path, local := strings.CutPrefix(address, "unix:"); local {
		return new(net.Dialer).DialContext(ctx, "unix", strings.TrimPrefix(path, "//"))
	}
	return hosts.Dial(ctx, "tcp", address)
}

// addressOf returns the address of an endpoint, which may be written without a scheme.
func addressOf(endpoint string) string {
	if u, err := url.Parse(endpoint); err == nil && u.Host != "" {
		return u.Host
	}
	return endpoint
}

// helpers are the other nodes, as detour sees them.
type helpers struct{ *Node }

// Reachable implements detour.Helpers.
func (h helpers) Reachable() (list []uint64) {
	for _, node := range h.current.others() {
		if h.living.reachable(node) {
			list = append(list, node)
		}
	}
	return list
}

// Through implements detour.Helpers.
func (h helpers) Through(ctx context.Context, node uint64, address string) (net.Conn, error) {
	return h.network.Through(ctx, node, address)
}

// connect connects another node to etcd: to the address that it asks for if this node uses it too, otherwise to this node's first endpoint.
// So it never relays to anything but etcd.
func (n *Node) connect(ctx context.Context, address string) (net.Conn, error) {
	own := ""
	for _, endpoint := range n.Endpoints {
		if at := addressOf(endpoint); own == "" || at == address {
			own = at
		}
	}
	return dialDirectly(ctx, own)
}
