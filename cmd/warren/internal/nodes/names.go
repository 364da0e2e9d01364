package nodes

import (
	"cmp"
	"net"
	"os"
	"strings"
)

// usualPort is where RabbitMQ's nodes listen for each other.
const usualPort = "25672"

// Host returns the host of NAME@HOST, "" if there is none.
func Host(node string) string {
	_, host, _ := strings.Cut(node, "@")
	return host
}

// Called reports whether a name, NAME[@HOST], refers to a node on this machine. As in RabbitMQ, a name without a host means this machine.
func Called(node, wanted string) bool {
	name, host, _ := strings.Cut(node, "@")
	wantedName, wantedHost, _ := strings.Cut(wanted, "@")
	return name == wantedName && (wantedHost == "" || wantedHost == host || isHere(host) && isHere(wantedHost))
}

// OnThisMachine reports whether HOST:PORT is obviously an address of this machine.
func OnThisMachine(address string) bool {
	host, _, _ := net.SplitHostPort(address) // an invalid address yields no host
	return isHere(host) || net.ParseIP(host).IsLoopback()
}

func isHere(host string) bool {
	own, _ := os.Hostname() // on failure, localhost still matches
	short, _, _ := strings.Cut(own, ".")
	return host == "" || host == "localhost" || host == own || host == short
}

// Address parses [NAME@]HOST[:PORT]. The port defaults to that of own, this node's address. The name is "" if there is none.
func Address(node, own string) (name, address string) {
	before, address, named := strings.Cut(node, "@")
	if !named {
		address = node
	}
	host, port, err := net.SplitHostPort(address)
	if err != nil {
		host = strings.Trim(address, "[]")
		_, port, _ = net.SplitHostPort(own) // a tool may have no address
	}
	if named {
		name = before + "@" + host
	}
	return name, net.JoinHostPort(host, cmp.Or(port, usualPort))
}
