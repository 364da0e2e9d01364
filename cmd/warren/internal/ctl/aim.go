package ctl

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/url"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/warrenmq/warren/cluster/authority"
	"github.com/warrenmq/warren/cmd/warren/internal/nodes"
)

// aim returns a client for the node that -n names, and replaces the option with the node's real name. It tries the local node, the other
// nodes on this machine, the local node's cluster, the cookie, and the local node's alias. If no node is found, the client returns that
// error when it is used.
func (c *call) aim(home *client, timeout time.Duration) *client {
	wanted := c.options.node
	here, _ := home.name() // there may be no local node
	if nodes.Called(here, wanted) {
		c.options.node = here
		return home
	}
	member := home.member(wanted)
	near, err := c.Nearby.Find(cmp.Or(member.Name, wanted), member.Address)
	switch {
	case err != nil:
		return lostClient(wanted, fmt.Errorf("%w; say which with --data-dir", err))
	case near != nil:
		c.options.node = near.Name
		return socketClient(near.Socket, timeout)
	case !member.Running || c.cmd.direct:
		far, err := c.byCookie(member, timeout)
		if err == nil {
			return far
		}
		if member.Name == "" && home.isAlias(wanted, here) {
			c.options.node = here
			return home
		}
		if member.Name == "" {
			return lostClient(wanted, fmt.Errorf("%s, %w, and %w", whoIsHere(here), errNotNearby, err))
		}
		home.notDirect = err
	}
	home.relayTo, c.options.node = member.Name, member.Name
	return home
}

// needDirect fails if the node is reached only through another one.
func (c *call) needDirect() error {
	if c.client.relayTo == "" {
		return nil
	}
	return failPlain(exitUnavailable, "Error: unable to perform an operation on node '%s': %v.\n\nRun the command on the node itself",
		c.client.relayTo, c.client.notDirect)
}

// checkCluster keeps a destructive command from a URL whose cluster does not have the node that -n names.
func (c *call) checkCluster() error {
	wanted := c.options.node
	if wanted == "" || c.cmd.offline || !c.client.typed || !destructive.MatchString(c.cmd.name) {
		return nil
	}
	if c.client.member(wanted).Name != "" || c.client.resolve(wanted) != "" {
		return nil
	}
	if here, _ := c.client.name(); nodes.Called(here, wanted) { // answering reports a failure
		return nil
	}
	return answering(c)
}

// remoteHost returns the host of the target node, or "" if that is on this machine.
func (c *call) remoteHost() string {
	host := nodes.Host(c.client.relayTo)
	if u, err := url.Parse(c.client.base); host == "" && !c.client.local && err == nil {
		host = u.Hostname()
	}
	own, _ := os.Hostname() // on failure only localhost is recognised
	if isLoopback(host) || host == own || strings.HasPrefix(own, host+".") {
		return ""
	}
	return host
}

func isLoopback(host string) bool { return host == "localhost" || net.ParseIP(host).IsLoopback() }

// needThisMachine is for commands that open the node's files. On machines that are set up alike, they would show those of the wrong node.
func (c *call) needThisMachine() error {
	if host := c.remoteHost(); host != "" {
		return fail(exitUnavailable, "%s reads the node's files: run it on %s", c.cmd.name, host)
	}
	return nil
}

// name returns the name of the node that answers, even if its broker is stopped.
func (cl *client) name() (string, error) {
	var o struct{ Node string }
	err := cl.get(api("overview"), &o)
	if s := asStopped(err); s != nil {
		return s.Node, nil
	}
	return o.Node, err
}

// isOtherThan reports whether a node answers, and has another name.
func (cl *client) isOtherThan(wanted string) bool {
	here, _ := cl.name() // the command reports a failure
	return here != "" && !nodes.Called(here, wanted)
}

// member returns the cluster's node with a name, or the zero value if there is none, if several have it, or if the request fails.
func (cl *client) member(wanted string) nodeOf {
	var all []nodeOf
	_ = cl.get(api("nodes"), &all)
	if at := slices.IndexFunc(all, func(n nodeOf) bool { return n.Name == wanted }); at >= 0 {
		return all[at]
	}
	if all = slices.DeleteFunc(all, func(n nodeOf) bool { return !called(n.Name, wanted) }); len(all) == 1 {
		return all[0]
	}
	return nodeOf{}
}

// resolve returns the real name of the node that the API resolves a name to, or "" if there is none. A name without a host means localhost.
func (cl *client) resolve(wanted string) string {
	if !strings.Contains(wanted, "@") {
		wanted += "@localhost"
	}
	var n nodeOf
	_ = cl.get(api("nodes", wanted), &n)
	return n.Name
}

// isAlias reports whether the API resolves wanted to a node. No name resolves to an unknown node, which is "".
func (cl *client) isAlias(wanted, node string) bool { return node != "" && cl.resolve(wanted) == node }

// called reports whether wanted is a node's full name or the part before the @.
func called(node, wanted string) bool { return node == wanted || strings.HasPrefix(node, wanted+"@") }

// byCookie connects to the wanted node's inter-node listener. The address comes from the cluster, or else from the node's name.
func (c *call) byCookie(member nodeOf, timeout time.Duration) (*client, error) {
	name, address := member.Name, member.Address
	if name == "" {
		if !strings.ContainsAny(c.options.node, "@:") {
			return nil, errors.New("one on another machine is written NAME@HOST")
		}
		name, address = nodes.Address(c.options.node, c.ClusterAddress)
	}
	cookie, err := c.cookie()
	if err != nil {
		return nil, err
	}
	far := dialingClient(func(ctx context.Context) (net.Conn, error) { return cookie.Dial(ctx, address) }, timeout)
	far.base = "http://" + address
	there, err := far.name()
	switch {
	case err != nil:
		return nil, fmt.Errorf("the cookie does not reach it: %w. It needs the same cookie, and listens where it does for AMQP; another port is written NAME@HOST:PORT",
			cmp.Or(errors.Unwrap(err), err))
	case name != "" && there != name && there+"@"+nodes.Host(name) != name:
		return nil, fmt.Errorf("the node at %s is called %s", address, there)
	}
	c.options.node = there
	return far, nil
}

// cookie returns the cookie from the command line, or else from the settings.
func (c *call) cookie() (cookie authority.Cookie, err error) {
	if cookie = authority.Cookie(c.more["erlang-cookie"]); cookie == "" && c.Cookie != nil {
		cookie, err = c.Cookie()
	}
	if cookie == "" && err == nil {
		err = errors.New("there is no cookie to reach it by (--erlang-cookie, RABBITMQ_ERLANG_COOKIE)")
	}
	return cookie, cmp.Or(err, cookie.Check())
}

func whoIsHere(here string) string {
	if here == "" {
		return "no node answers here"
	}
	return fmt.Sprintf("the node here is '%s'", here)
}

var errNotNearby = errors.New("this user runs no node of that name on this machine")

// lostClient returns a client that fails every request with the reason why the node cannot be reached.
func lostClient(wanted string, why error) *client {
	return &client{lost: &failure{code: exitUnavailable, plain: true, cause: why, text: fmt.Sprintf("Error: unable to perform an operation on node '%s': %v.\n\n"+
		"Run the command on that node, with --data-dir if its data is elsewhere; or reach its HTTP API with --url or %s", wanted, why, variableURL)}}
}
