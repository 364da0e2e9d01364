package clustered

import (
	"cmp"
	"fmt"
	"net"
	"net/url"
	"slices"
	"strings"
)

// defaultAddress returns where others reach a node that listens at bound. That is its IP address, unless the certificate covers only the
// host name in Listen.
func (n *Node) defaultAddress(bound string) string {
	host, _, _ := net.SplitHostPort(n.Listen) // the node listens there
	_, port, _ := net.SplitHostPort(bound)
	if named := net.JoinHostPort(host, port); n.checkCertificate(bound) != nil && n.checkCertificate(named) == nil {
		return named
	}
	return bound
}

// checkCertificate fails if a peer that dials address would refuse the node's certificate for its names.
func (n *Node) checkCertificate(address string) error {
	if n.TLS == nil {
		return nil
	}
	own, err := n.TLS.GetCertificate(nil)
	if err != nil {
		return err
	}
	host := cmp.Or((&url.URL{Host: address}).Hostname(), "localhost") // as gRPC reads it
	if own.Leaf.VerifyHostname(host) == nil {
		return nil
	}
	names := slices.Clone(own.Leaf.DNSNames)
	for _, ip := range own.Leaf.IPAddresses {
		names = append(names, ip.String())
	}
	return fmt.Errorf("the node's cluster certificate is not for its address %s: its subject alternative names are [%s]. "+
		"Give it another (cluster_tls.certfile, or warren cluster join with a new token)", address, strings.Join(names, ", "))
}

// checkReachable keeps a node out of a cluster whose nodes could not connect to it: it would be given groups, and serve nothing. A node
// that is alone works all the same, and the etcd of one that has joined before may be needed for a majority: these only log the error.
func (n *Node) checkReachable(uuid string) error {
	err := n.checkCertificate(n.Advertise)
	if err == nil {
		return nil
	}
	err = fmt.Errorf("other nodes cannot connect to this one: %w, or set cluster_address to a host that it names", err)
	v := n.registry.View()
	for id, other := range v.Nodes {
		if v.Number(uuid) == 0 && v.Alive[id] && other.Name != n.Name {
			return err
		}
	}
	n.Logger.Error().Msg(err.Error())
	return nil
}

// checkEtcdAddress fails if the node would refuse its own member of etcd, which shows the same certificate.
func (n *Node) checkEtcdAddress() error {
	if !slices.Equal(n.Endpoints, []string{n.Embed.Endpoint()}) {
		return nil
	}
	if err := n.checkCertificate(strings.TrimPrefix(n.Embed.Endpoint(), "https://")); err != nil {
		return fmt.Errorf("the embedded etcd cannot be used: %w, or set etcd_address to a host that it names", err)
	}
	return nil
}
