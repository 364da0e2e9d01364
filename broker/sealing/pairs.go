package sealing

import (
	"context"
	"maps"
	"time"

	"github.com/warrenmq/warren/broker/message"
)

// Pair reads and seals messages of one vhost. Both are nil if it is not encrypted.
type Pair struct {
	*Opener
	message.Sealer
	keys *VHost
}

// Pairs are for one owner who has to do with several vhosts.
type Pairs struct {
	keys  *Keys
	known map[string]Pair
}

// askTime is how long such an owner waits for keys: he has others to serve.
const askTime = 2 * time.Second

// Pairs makes Pairs without any in it.
func (k *Keys) Pairs() *Pairs { return &Pairs{keys: k, known: map[string]Pair{}} }

// Of returns what reads and seals messages of a vhost. An error means that its keys cannot be had now.
func (p *Pairs) Of(vhost string) (Pair, error) {
	if p.keys.ifEncrypted(vhost) == nil { // it is asked for each message, and a timer is not for free
		return Pair{}, nil
	}
	ctx, cancel := context.WithTimeout(context.Background(), askTime)
	defer cancel()
	keys, err := p.keys.VHost(ctx, vhost)
	if err != nil || keys == nil {
		return Pair{}, err
	}
	known := p.known[vhost]
	if known.keys != keys {
		maps.DeleteFunc(p.known, func(name string, _ Pair) bool { return p.keys.ifEncrypted(name) == nil }) // vhosts that are gone
		known = Pair{keys.Opener(), keys.Sealer(), keys}
		p.known[vhost] = known
	}
	return known, nil
}
