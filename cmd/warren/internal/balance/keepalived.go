package balance

import (
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
)

// keepalivedHead begins a configuration. Its argument is HealthPort.
const keepalivedHead = `# keepalived beside HAProxy, made by warren lb config keepalived: the addresses below are where a balancer is that can serve.

global_defs {
    vrrp_version 3
    enable_script_security
    script_user root
}

# Where HAProxy has ended, this fails at once. One that is busy has time to answer.
vrrp_script serves {
    script "/usr/bin/curl -fs -m 3 -o /dev/null http://127.0.0.1:%d/"
    interval 1
    timeout 4
    fall 1
    rise 2
}
`

// Keepalived holds the parameters of a configuration of keepalived.
type Keepalived struct {
	Interface string
	Number    int      // of this balancer: 1 or 2
	Addresses []string // virtual addresses, assigned to the two balancers in turn
	Peers     []string // the other balancers; empty: they find each other by multicast
}

// Config returns the configuration.
func (k *Keepalived) Config() (string, error) {
	if len(k.Addresses) == 0 {
		return "", errors.New("which addresses shall move? Such as --address 192.168.1.100/24")
	}
	if len(k.Addresses) > mostRouters {
		return "", fmt.Errorf("--address: no more than %d addresses can move in a network", mostRouters)
	}
	if k.Number != 1 && k.Number != 2 {
		return "", errors.New("--number: two balancers are partners, this one is 1 or 2")
	}
	var out strings.Builder
	fmt.Fprintf(&out, keepalivedHead, HealthPort)
	routers := map[int]bool{}
	for i, address := range k.Addresses {
		ip, _, err := net.ParseCIDR(address)
		if err != nil {
			return "", fmt.Errorf("--address %q: it is an address with the length of its network, such as 192.168.1.100/24", address)
		}
		if err := k.checkAddress(i, ip); err != nil {
			return "", err
		}
		priority := 100
		if i%2 == k.Number-1 {
			priority = 150
		}
		k.instance(&out, i+1, router(ip, routers), priority, address)
	}
	return out.String(), nil
}

// checkAddress fails if the i-th address repeats an earlier one, or if keepalived would ignore a peer for it: both balancers would then take it.
func (k *Keepalived) checkAddress(i int, ip net.IP) error {
	if slices.Contains(k.Addresses[:i], k.Addresses[i]) {
		return fmt.Errorf("--address: %s is there twice", k.Addresses[i])
	}
	for _, text := range k.Peers {
		switch peer := net.ParseIP(text); {
		case peer == nil:
			return fmt.Errorf("--peers %q: it is the address of the other balancer", text)
		case (peer.To4() == nil) != (ip.To4() == nil):
			return fmt.Errorf("--peers %s and --address %s: both have to be IPv4, or both IPv6", text, k.Addresses[i])
		}
	}
	return nil
}

// instance writes the VRRP instance of a virtual address.
func (k *Keepalived) instance(out *strings.Builder, number, router, priority int, address string) {
	peers := ""
	if len(k.Peers) > 0 {
		peers = "    unicast_peer {\n        " + strings.Join(k.Peers, "\n        ") + "\n    }\n"
	}
	fmt.Fprintf(out, `
vrrp_instance clients%d {
    state BACKUP
    interface %s
    virtual_router_id %d
    priority %d
    advert_int 0.3
%s    virtual_ipaddress {
        %s
    }
    track_script {
        serves
    }
}
`, number, safeName(k.Interface), router, priority, peers, address)
}

// mostRouters is the highest VRRP router ID. The lowest is 1.
const mostRouters = 255

// router chooses a router ID: the last octet of the address, so that each pair of balancers has IDs of its own, or the next one that the
// pair has not used.
func router(ip net.IP, taken map[int]bool) int {
	n := int(ip[len(ip)-1])
	for n == 0 || taken[n] {
		n = n%mostRouters + 1
	}
	taken[n] = true
	return n
}
