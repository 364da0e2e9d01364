package authority

import (
	"context"
	"crypto/tls"
	"errors"
	"net"
	"time"

	"github.com/rs/zerolog"
)

// Waiting is the reply of a node that is in no cluster yet to peers that have its cookie.
type Waiting struct {
	Node    string `json:"node"`
	Process string `json:"process"` // random: it tells two nodes of one name apart
	Seed    string `json:"seed"`    // the node that it expects to found the cluster
}

// Newcomer answers CookieProtocol for a node that is in no cluster yet. It is safe for concurrent use.
type Newcomer struct{ gate *Gate }

// NewNewcomer makes a Newcomer, with a certificate like that of a Gate.
func NewNewcomer(cookie Cookie, logger zerolog.Logger) (*Newcomer, error) {
	gate, err := newGate(cookie, CookieProtocol, logger)
	return &Newcomer{gate}, err
}

// Answer tells the client that this node is waiting, if the client proves the cookie.
func (n *Newcomer) Answer(conn net.Conn, w Waiting) {
	n.gate.respond(tls.Server(conn, n.gate.config), "a peer", reply{Node: w.Node, Waiting: &w})
}

// Meet asks the node at an address whether it waits; nil: it is in a cluster.
func (c Cookie) Meet(ctx context.Context, address string) (*Waiting, error) {
	r, err := c.ask(ctx, address, question{})
	return r.Waiting, err
}

// Enter joins the cluster of the node at an address by the cookie. If that cluster shares its authority's key, this node can sign
// afterwards.
func (d Dir) Enter(ctx context.Context, cookie Cookie, address string, names Names, now time.Time) error {
	r, signer, err := cookie.findSigner(ctx, address, "", question{Signs: true})
	if err != nil {
		return err
	}
	t, err := ParseToken(r.Token)
	if err != nil {
		return err
	}
	return d.join(ctx, t, signer, names, now, r.Authority)
}

// Belongs reports whether the node has founded or joined a cluster. The leftovers of a crash during either do not count; an unreadable file
// counts as present.
func (d Dir) Belongs() bool {
	has := func(file string) bool {
		_, err := readFile(file)
		return !errors.Is(err, ErrNone)
	}
	return has(d.joinedFile()) || has(d.authorityFile()) && has(d.NodeFile())
}
