package ctl

import (
	"bytes"
	"cmp"
	"fmt"
	"net"
	"os/exec"
	"strconv"
	"strings"
	"time"

	"github.com/warrenmq/warren/cmd/warren/internal/balance"
)

var balancerCommands = []*command{
	{name: "lb_config", group: clusterGroup, args: "<haproxy | keepalived> [--file <path> [--watch] [--reload <command>]] [--zone <zone>] [--proxy-protocol] [--ipv6] [--certificate <file>] | [--address <address/length>,...] [--interface <name>] [--number <1 | 2>] [--peers <address>,...]",
		least: 1, most: 1, tools: "!", help: "Writes the configuration of a load balancer in front of the cluster", run: balancerConfig},
}

// balancerConfig prints a configuration, or keeps a file current.
func balancerConfig(c *call) (output, error) {
	known := map[string]balance.Node{}
	text, err := c.balancer(known)
	file := c.more["file"]
	switch {
	case err != nil:
		return output{}, err
	case file == "" && (c.has("watch") || c.more["reload"] != ""):
		return output{}, fail(exitUsage, "which file? See --file")
	case file == "":
		return output{text: text}, nil
	}
	if err := c.replace(file, text); err != nil || !c.has("watch") {
		return output{}, err
	}
	return output{}, c.keepCurrent(file, text, known)
}

// balancer generates the configuration for the current cluster. See haproxy for known.
func (c *call) balancer(known map[string]balance.Node) (text string, err error) {
	switch c.args[0] {
	case "haproxy":
		var h *balance.HAProxy
		if h, err = c.haproxy(known); err != nil {
			return "", err
		}
		text, err = h.Config()
	case "keepalived":
		k := &balance.Keepalived{Interface: cmp.Or(c.more["interface"], "eth0"), Number: 1, Addresses: list(c.more["address"]), Peers: list(c.more["peers"])}
		if n := c.more["number"]; n != "" {
			k.Number, _ = strconv.Atoi(n) // a non-number yields 0, which is rejected
		}
		text, err = k.Config()
	default:
		return "", fail(exitUsage, "there are configurations for haproxy and for keepalived, not for %q", c.args[0])
	}
	if err != nil {
		return "", fail(exitData, "%v", err)
	}
	return text, nil
}

func list(text string) []string {
	if text == "" {
		return nil
	}
	return strings.Split(text, ",")
}

// haproxy collects the running nodes and their listeners. Nodes in known are kept while they belong to the cluster: the balancer checks
// their health itself, and the queried node may be the one that is cut off.
func (c *call) haproxy(known map[string]balance.Node) (*balance.HAProxy, error) {
	var o overviewOf
	var nodes []nodeOf
	if err := c.client.get(api("overview"), &o); err != nil {
		return nil, err
	}
	if err := c.client.get(api("nodes"), &nodes); err != nil {
		return nil, err
	}
	h := &balance.HAProxy{Cluster: o.Cluster, Zone: c.more["zone"], Proxy: c.has("proxy-protocol"), IPv6: c.has("ipv6"), Certificate: c.more["certificate"]}
	for _, n := range nodes {
		if b := n.balanced(o.Listeners); n.Running && b.AMQP+b.AMQPS != "" {
			known[n.Name] = b
		}
		if b, is := known[n.Name]; is {
			h.Nodes = append(h.Nodes, b)
		}
	}
	return h, nil
}

// balanced returns the node as a load balancer sees it. Listeners on loopback, where the HTTP API is by default, count only if clients
// connect there too: on another machine such an address is the balancer's own.
func (n *nodeOf) balanced(listeners []listener) balance.Node {
	own := overviewOf{Node: n.Name, Listeners: listeners}.own()
	host, _, _ := net.SplitHostPort(n.Address) // a standalone broker has no cluster address
	for _, l := range own {
		if l.iface() == l.IP && !isLoopback(l.IP) {
			host = l.IP
		}
	}
	all, public := map[string]string{}, map[string]string{}
	for _, l := range own {
		if l.iface() != l.IP { // it listens on all interfaces
			l.IP = cmp.Or(host, "127.0.0.1")
		}
		if all[l.Protocol] = net.JoinHostPort(l.IP, strconv.Itoa(l.Port)); !isLoopback(l.IP) {
			public[l.Protocol] = all[l.Protocol]
		}
	}
	if public["amqp"]+public["amqp/ssl"] != "" {
		all = public
	}
	return balance.Node{Name: n.Name, Zone: n.Zone, AMQP: all["amqp"], AMQPS: all["amqp/ssl"], HTTP: all["http"], HTTPS: all["https"]}
}

// replace replaces the file, and runs the balancer's reload command.
func (c *call) replace(file, text string) error {
	if err := writeFile(file, 0o644, content([]byte(text))); err != nil {
		return fail(exitData, "%v", err)
	}
	fmt.Fprintf(c.Stderr, "%s is written\n", file)
	if reload := c.more["reload"]; reload != "" {
		said, err := exec.Command("/bin/sh", "-c", reload).CombinedOutput() //nolint:gosec // whoever calls this says what is run
		if err != nil {
			return fail(exitSoftware, "%s: %v: %s", reload, err, bytes.TrimSpace(said))
		}
	}
	return nil
}

// watchEvery is the interval at which the cluster is polled.
const watchEvery = 2 * time.Second

// keepCurrent rewrites the file whenever the cluster changes, until it is interrupted. While the broker does not answer, the file stays unchanged.
func (c *call) keepCurrent(file, text string, known map[string]balance.Node) error {
	silent := false
	for range time.Tick(watchEvery) {
		now, err := c.balancer(known)
		switch {
		case err != nil && !silent:
			fmt.Fprintf(c.Stderr, "%s stays as it is: %v\n", file, err)
		case err == nil && now != text:
			if err := c.replace(file, now); err != nil {
				fmt.Fprintln(c.Stderr, err)
				now = "" // the file may be written: replace it at the next tick, whatever the cluster is then
			}
			text = now
		}
		silent = err != nil
	}
	return nil
}
