package balance

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
)

// Node is a node that clients may be sent to.
type Node struct {
	Name string
	Zone string
	// Where others reach its listeners, as host:port; empty: it has none.
	AMQP, AMQPS, HTTP, HTTPS string
}

// HAProxy holds the parameters of a configuration of HAProxy.
type HAProxy struct {
	Cluster     string
	Nodes       []Node
	Zone        string // whose nodes are used first; empty: all alike
	Proxy       bool   // the nodes expect the PROXY protocol
	IPv6        bool   // clients may come over IPv6 too; nodes with such addresses imply it
	Certificate string // a file: TLS ends at the balancer; empty: it ends at the nodes
}

// proxyHead begins a configuration. Its arguments are the cluster's name, HealthPort, and the service on which the health check depends.
const proxyHead = `# HAProxy in front of the cluster %s, made by warren lb config haproxy.

defaults
    mode tcp
    # Where only one node serves, this is also how long it takes until another is tried.
    timeout connect 500ms
    # AMQP connections last: once they are there, only the kernel looks whether the other side is.
    timeout client 1m
    timeout server 1m
    timeout tunnel 24h
    timeout check 2s
    option clitcpka
    option srvtcpka
    # A node that is drained or restarts refuses connections: the next one takes them at once.
    retries 3
    option redispatch 1

# keepalived asks here whether this balancer can serve.
frontend health
    mode http
    bind 127.0.0.1:%d
    monitor-uri /
    acl alone nbsrv(%s) lt 1
    monitor fail if alone
`

// greeting is a health check that sends the AMQP protocol header, as clients do, and a heartbeat: see session.HealthCheck.
const greeting = `    # A node that hangs accepts connections, and says nothing: so it is greeted as clients do.
    option tcp-check
    tcp-check connect
    tcp-check send-binary 414d51500000090108000000000000ce
    tcp-check expect rbinary ^0[18]0000
    # A node that is drained or stops answers with a heartbeat: it gets no new clients, and ends its sessions itself.
    tcp-check expect error-status L7OKC rbinary ^01
`

// balancing gives a connection to the node that has the fewest, of a few random ones. With leastconn, HAProxy waits for a second before it
// tries another node in place of one that refuses.
const balancing = `
    balance random(4)
`

// service is a port of the nodes that is balanced.
type service struct {
	name    string
	bind    int
	address func(*Node) string // of a node; empty: it has none
	tls     string             // a certificate for it
	greeted bool
	proxy   bool
	follows bool // it uses the health check of the service amqp, where the node has that
}

// Config returns the configuration.
func (h *HAProxy) Config() (string, error) {
	if len(h.Nodes) == 0 {
		return "", errors.New("the cluster has no running node that clients could be sent to")
	}
	if h.Zone != "" && !slices.ContainsFunc(h.Nodes, func(n Node) bool { return n.Zone == h.Zone }) {
		return "", fmt.Errorf("no running node is in the zone %q", h.Zone)
	}
	amqps := service{name: "amqps", bind: 5671, address: func(n *Node) string { return n.AMQPS }, proxy: h.Proxy, follows: true}
	if h.Certificate != "" {
		amqps.address, amqps.tls = func(n *Node) string { return n.AMQP }, h.Certificate
	}
	services := []service{
		{name: "amqp", bind: 5672, address: func(n *Node) string { return n.AMQP }, greeted: true, proxy: h.Proxy}, amqps,
		{name: "management", bind: 15672, address: func(n *Node) string { return n.HTTP }},
		{name: "management-tls", bind: 15671, address: func(n *Node) string { return n.HTTPS }},
	}
	services = slices.DeleteFunc(services, func(s service) bool {
		return !slices.ContainsFunc(h.Nodes, func(n Node) bool { return s.address(&n) != "" })
	})
	if len(services) == 0 {
		return "", errors.New("no node of the cluster listens for clients")
	}
	var out strings.Builder
	fmt.Fprintf(&out, proxyHead, quoted(h.Cluster), HealthPort, services[0].name)
	for i := range services {
		h.listen(&out, &services[i])
	}
	return out.String(), nil
}

// quoted quotes a name that a user gave, for use in a comment.
func quoted(name string) string { return fmt.Sprintf("%.200q", name) }

// listen writes a service. Nodes outside the preferred zone are its backup servers.
func (h *HAProxy) listen(out *strings.Builder, s *service) {
	var servers strings.Builder
	reserve := false
	for i := range h.Nodes {
		n := &h.Nodes[i]
		address := s.address(n)
		if address == "" {
			continue
		}
		fmt.Fprintf(&servers, "    server %s %s", safeName(n.Name), address)
		if h.Zone != "" && n.Zone != h.Zone {
			servers.WriteString(" backup")
			reserve = true
		}
		if s.follows && n.AMQP != "" {
			servers.WriteString(" no-check track amqp/" + safeName(n.Name))
		}
		servers.WriteString("\n")
	}
	fmt.Fprintf(out, "\nlisten %s%s", s.name, h.binds(s))
	out.WriteString(balancing)
	if reserve {
		fmt.Fprintf(out, "    # Nodes outside the zone %s serve only if none inside does.\n    option allbackups\n", quoted(h.Zone))
	}
	if s.greeted {
		out.WriteString(greeting)
	}
	out.WriteString("    default-server weight 100 check inter 1s fastinter 200ms fall 2 rise 2 observe layer4 error-limit 1 on-error fastinter on-marked-down shutdown-sessions")
	if s.proxy {
		out.WriteString(" send-proxy-v2 check-send-proxy")
	}
	out.WriteString("\n" + servers.String())
}

// binds returns the lines that open a service's port. HAProxy does not start with one for IPv6 on a machine that lacks it.
func (h *HAProxy) binds(s *service) string {
	options := ""
	if s.tls != "" {
		options = " ssl crt " + oneWord(s.tls)
	}
	lines := fmt.Sprintf("\n    bind :%d%s", s.bind, options)
	if h.IPv6 || slices.ContainsFunc(h.Nodes, func(n Node) bool { return strings.HasPrefix(s.address(&n), "[") }) {
		lines += fmt.Sprintf("\n    bind :::%d v6only%s", s.bind, options)
	}
	return lines
}

// special matches the characters that end a word of the configuration, or mean something within one.
var special = regexp.MustCompile(`[\x00-\x20#"'\\]`)

// oneWord escapes a text, so that HAProxy reads it as it is.
func oneWord(text string) string {
	return special.ReplaceAllStringFunc(text, func(c string) string { return fmt.Sprintf(`\x%02x`, c) })
}
