package nodes

import (
	"cmp"
	"net"
	"os"
	"strings"
)

// usualPort is where RabbitMQ's nodes listen for each other.
const usualPort = "25672"

// Host is that of NAME@HOST, "" if none is written.
func Host(node string) string {
	_, host, _ := strings.Cut(node, "@")
	return host
}

// Called reports whether a node on this machine is meant by a name, NAME[@HOST]. As in RabbitMQ, a name without a host is one of this machine.
func Called(node, wanted string) bool {
	name, host, _ := strings.Cut(node, "@")
	wantedName, wantedHost, _ := strings.Cut(wanted, "@")
	return name == wantedName && (wantedHost == "" || wantedHost == host || isHere(host) && isHere(wantedHost))
}

// OnThisMachine reports whether HOST:PORT is plainly an address of this machine.
func OnThisMachine(address string) bool {
	host, _, _ := net.SplitHostPort(address) // what is none has no host
	return isHere(host) || net.ParseIP(host).IsLoopback()
}

func isHere(host string) bool {
	own, _ := os.Hostname() // without one, there is localhost
	short, _, _ := strings.Cut(own, ".")
	return host == "" || host == "localhost" || host == own || host == short
}

// Address reads [NAME@]HOST[:PORT]. Without a port it is that of own, this node's address. The name is "" if none is written.
func Address(node, own string) (name, address string) {
	before, address, named := strings.Cut(node, "@")
	if !named {
		address = node
	}
	host, port, err := net.SplitHostPort(address)
	if err != nil {
		host = address
		_, port, _ = net.SplitHostPort(own) // a tool may have none
	}
	if named {
		name = before + "@" + host
	}
	return name, net.JoinHostPort(host, cmp.Or(port, usualPort))
}
