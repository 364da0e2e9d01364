// Package discovery owns how a new node finds its cluster by RabbitMQ's peer discovery. It never touches the data directory.
//
//  1. Read makes a Plan from the settings: the node's peers, and its default addresses.
//  2. Open listens on the cluster port, and tells peers that this node is waiting.
//  3. Search.Ask asks all peers once. The node joins one that is in a cluster; the seed founds a cluster when all are known to be waiting.
package discovery

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/warrenmq/warren/broker/settings"
	"github.com/warrenmq/warren/cmd/warren/internal/nodes"
)

// Plan describes a node's peers, according to the settings.
type Plan struct {
	Where    string   // the setting that asks for peer discovery
	Self     string   // this node as NAME@HOST
	Peers    []string // the other nodes, as far as the settings name them
	Hostname string   // resolves to the addresses of the nodes
	Seed     string   // the node that may found the cluster; "": the one whose name sorts first
	Size     int      // how many nodes, including the seed, must be waiting before it does
	Listed   bool     // the settings list this node among others
	Unlisted bool     // they list nodes, and this one is not among them
	// Defaults are the node's values for settings that are not set.
	Defaults map[string]string
	// Obstacle says why the plan cannot be carried out.
	Obstacle error
}

const (
	backendKey = "cluster_formation.peer_discovery_backend"
	sizeKey    = "cluster_formation.target_cluster_size_hint"
)

// usualSize is how many nodes are expected if they are not listed.
const usualSize = 3

// sizeMax bounds the pods that are asked.
const sizeMax = 64

// Solitary reports whether the settings name no node but this one. Others may list it.
func (p *Plan) Solitary() bool { return len(p.Peers) == 0 && p.Seed == p.Self }

// Read returns nil if the settings ask for no peer discovery.
func Read(v *settings.Values) *Plan {
	p := &Plan{Where: v.Where(backendKey), Self: ownName(v), Size: usualSize}
	if v.Said(sizeKey) {
		p.Size = int(min(v.Number(sizeKey), sizeMax))
	}
	switch backend := strings.TrimPrefix(v.Text(backendKey), "rabbit_peer_discovery_"); backend {
	case "classic_config", "classic", "config":
		if p.readList(v); p.Where == "" {
			return nil
		}
	case "dns":
		if p.Hostname = v.Text("cluster_formation.dns.hostname"); p.Hostname == "" {
			p.Obstacle = errors.New("the back end dns needs cluster_formation.dns.hostname")
		}
	case "k8s", "kubernetes":
		p.readPods(v)
	default:
		p.Obstacle = fmt.Errorf("the back end %s is not supported, since Warren asks no registry for nodes: use classic_config, dns or k8s", backend)
	}
	p.Defaults = map[string]string{"node_name": p.Self}
	if !v.Said("cluster_listen") {
		p.chooseAddresses(v, p.named(), nodes.Host(p.Self))
	}
	p.Obstacle = cmp.Or(p.Obstacle, contradiction(v))
	return p
}

// ByHand returns the plan of a node that joins, or is joined, by command. It listens on the same IP address as for its clients, "" for all.
func ByHand(v *settings.Values, ip string) *Plan {
	p := &Plan{Self: settings.WithHost(v.Text("node_name")), Defaults: map[string]string{}}
	ip = cmp.Or(v.Text("distribution.listener.interface"), ip)
	if ip == "" || net.ParseIP(ip).IsUnspecified() {
		p.chooseAddresses(v, "0.0.0.0", nodes.Host(p.Self))
	} else {
		p.chooseAddresses(v, ip, ip)
	}
	p.Obstacle = cmp.Or(p.Obstacle, contradiction(v))
	return p
}

// ownName is what RabbitMQ would call the node.
func ownName(v *settings.Values) string {
	if v.Said("node_name") {
		return settings.WithHost(v.Text("node_name"))
	}
	return settings.WithHost("rabbit")
}

var nodeName = regexp.MustCompile(`^[^@,\s]+@[^@,\s]+$`)

// readList reads the nodes of classic_config. This node counts as one of them, whether it is listed or not.
func (p *Plan) readList(v *settings.Values) {
	words, lines := v.Each("cluster_formation.classic_config.nodes.$node")
	var listed []string
	p.Where = ""
	for _, word := range words {
		line := lines[word]
		name := settings.WithHost(line.Text)
		if !nodeName.MatchString(name) {
			p.Obstacle = fmt.Errorf("%s: %q is no node: write one NAME@HOST in each line", line.Where, line.Text)
		}
		listed, p.Where = append(listed, name), cmp.Or(p.Where, line.Where)
	}
	slices.Sort(listed)
	listed = slices.Compact(listed)
	self := slices.Index(listed, p.Self)
	if self < 0 {
		self = slices.IndexFunc(listed, func(name string) bool {
			return nodes.Called(p.Self, name) || !v.Said("node_name") && strings.HasPrefix(name, p.Self+".") // its long name
		})
	}
	if p.Unlisted = self < 0; !p.Unlisted {
		p.Self, p.Listed = listed[self], len(listed) > 1
		listed = slices.Delete(listed, self, self+1)
	}
	p.Peers, p.Seed = listed, slices.Min(append(slices.Clone(listed), p.Self))
	if all := len(listed) + 1; !v.Said(sizeKey) || p.Size > all {
		p.Size = all
	}
}

// pod matches the name of a node in a StatefulSet, and captures what comes before and after its ordinal.
var pod = regexp.MustCompile(`^([^@]+@[^.]+-)\d+(\..+)?$`)

// readPods derives the names of the first pods from this one's.
func (p *Plan) readPods(v *settings.Values) {
	p.Seed = v.Text("cluster_formation.k8s.seed_node")
	if parts := pod.FindStringSubmatch(p.Self); parts != nil {
		for i := range max(p.Size, usualSize) {
			p.Peers = append(p.Peers, fmt.Sprint(parts[1], v.Number("cluster_formation.k8s.ordinal_start")+int64(i), parts[2]))
		}
		p.Seed = cmp.Or(p.Seed, p.Peers[0])
	} else {
		p.Obstacle = fmt.Errorf("the back end k8s needs a node name with the pod's ordinal, such as rabbit@mq-0.mq-nodes, not %s", p.Self)
	}
	if !slices.Contains(p.Peers, p.Seed) {
		p.Peers = append(p.Peers, p.Seed)
	}
	p.Peers = slices.DeleteFunc(p.Peers, func(name string) bool { return name == p.Self })
}

// Port offsets: the cluster's from that of AMQP, as in RabbitMQ, and etcd's from the cluster's, so that nodes on one machine can have consecutive ports.
const (
	aboveAMQP     = 20000
	etcdAbove     = 100
	etcdPeerAbove = 200
)

// named returns the interface that the node's name implies: all, unless its host is an IP address or localhost.
func (p *Plan) named() string {
	host := nodes.Host(p.Self)
	if _, err := netip.ParseAddr(host); err == nil {
		return host
	} else if host == "localhost" {
		return "127.0.0.1"
	}
	return "0.0.0.0"
}

// chooseAddresses sets the default addresses: the node listens on an interface, and is reached at a host.
func (p *Plan) chooseAddresses(v *settings.Values, listen, host string) {
	listen = cmp.Or(v.Text("distribution.listener.interface"), listen)
	port := cmp.Or(v.Number("distribution.listener.port_range.min"), cmp.Or(v.Number("node_port"), 5672)+aboveAMQP)
	if port+etcdPeerAbove > 65535 {
		p.Obstacle = fmt.Errorf("the cluster port would be %d: set RABBITMQ_DIST_PORT to a lower one", port)
	}
	p.Defaults["etcd_embed"] = "true"
	for key, above := range map[string]int64{"cluster": 0, "etcd": etcdAbove, "etcd_peer": etcdPeerAbove} {
		at := strconv.FormatInt(port+above, 10)
		if v.Said(key + "_listen") {
			_, at, _ = net.SplitHostPort(v.Address(key + "_listen")) // it was checked
		}
		p.Defaults[key+"_listen"], p.Defaults[key+"_address"] = net.JoinHostPort(listen, at), net.JoinHostPort(host, at)
	}
}

// contradiction returns an error for a setting that rules out joining by a cookie.
func contradiction(v *settings.Values) error {
	for _, key := range []string{"etcd_endpoints", "etcd_members", "cluster_tls.certfile"} {
		if v.Text(key) != "" {
			return fmt.Errorf("%s takes the place of peer discovery, and needs cluster_listen", key)
		}
	}
	switch {
	case v.Boolean("ephemeral"):
		return errors.New("an ephemeral node is in no cluster")
	case v.Boolean("cluster_insecure"):
		return errors.New("nodes do not join by a cookie with cluster_insecure")
	case !v.Boolean("etcd_embed") && (v.Said("etcd_embed") || v.Said("cluster_listen")):
		return errors.New("joining by a cookie needs etcd_embed")
	}
	return nil
}
