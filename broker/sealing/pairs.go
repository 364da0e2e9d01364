package sealing

import (
	"context"
	"maps"
	"time"

	"github.com/warrenmq/warren/broker/message"
	"github.com/warrenmq/warren/broker/topology"
)

// Pair opens and seals the messages of one vhost. Opener and Sealer are nil if it is not encrypted.
type Pair struct {
	*Opener
	message.Sealer
	keys *VHost
}

// Pairs caches a Pair per vhost, for a single owner that serves several vhosts.
type Pairs struct {
	keys  *Keys
	known map[string]Pair
}

// askTime is how long the owner waits for keys: it has other vhosts to serve.
const askTime = 2 * time.Second

// Pairs returns an empty Pairs.
func (k *Keys) Pairs() *Pairs { return &Pairs{keys: k, known: map[string]Pair{}} }

// Of returns the Pair of a vhost, from the Catalog that the caller routes by. An error means that its keys are unavailable: see Keys.Of.
func (p *Pairs) Of(vhost *topology.VHost) (Pair, error) {
	if vhost == nil || !vhost.Encrypted() { // fast path without a timer: Of is called for every message
		return Pair{}, nil
	}
	ctx, cancel := context.WithTimeout(context.Background(), askTime)
	defer cancel()
	keys, err := p.keys.Of(ctx, vhost)
	if err != nil {
		return Pair{}, err
	}
	known := p.known[vhost.Name]
	if known.keys != keys {
		maps.DeleteFunc(p.known, func(name string, _ Pair) bool { return p.keys.ifEncrypted(name) == nil }) // vhosts that are gone
		known = Pair{keys.Opener(), keys.Sealer(), keys}
		p.known[vhost.Name] = known
	}
	return known, nil
}
