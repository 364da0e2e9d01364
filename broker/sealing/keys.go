package sealing

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"sync"
	"sync/atomic"
	"time"

	"github.com/rs/zerolog"

	"github.com/warrenmq/warren/broker/topology"
)

// Env is what Keys need of the broker.
type Env struct {
	Service Service // nil: there is none
	Catalog func() *topology.Catalog
	// Patience is how long a reader waits for a key that the metadata do not have yet: another node may know it already. Default: not at all.
	Patience time.Duration
	// Closed is told of a vhost that was open, and is closed now. Nil: nobody wants to know.
	Closed func(vhost string)
	// Waits is told of a vhost that is closed or slow to open, and again within the time that it is told. Nil: the same.
	Waits  func(v *topology.VHost, again time.Duration)
	Logger zerolog.Logger
}

// Keys are the keys of all vhosts, as far as somebody on this node needs them. It is safe for concurrent use. Those that are nil know no encrypted vhosts.
type Keys struct {
	Env
	changed chan struct{} // holds a token when there is something to look at
	refused atomic.Uint64

	mu     sync.Mutex // guards what follows
	vhosts map[identity]*VHost
}

// identity tells an encrypted vhost from others that had its name, or will have it.
type identity struct {
	name  string
	first uint32 // the number of its first key
}

func identityOf(record *topology.VHost) identity { return identity{record.Name, record.Keys[0].Number} }

// New makes the keys of a node.
func New(env Env) *Keys {
	return &Keys{Env: env, vhosts: map[identity]*VHost{}, changed: make(chan struct{}, 1)}
}

// VHost returns the keys of a vhost, nil if it is not encrypted, or not there. It may have to ask the service.
func (k *Keys) VHost(ctx context.Context, name string) (*VHost, error) {
	record := k.ifEncrypted(name)
	if record == nil {
		return nil, nil
	}
	v := k.vhost(record)
	if err := v.open(ctx, k.Service, record.Keys); err != nil {
		return nil, fmt.Errorf("vhost %q is encrypted, and closed: %w", name, err)
	}
	return v, nil
}

// ifEncrypted finds a vhost if it is encrypted.
func (k *Keys) ifEncrypted(name string) *topology.VHost {
	if k == nil {
		return nil
	}
	if record := k.Catalog().VHost(name); record != nil && record.Encrypted() {
		return record
	}
	return nil
}

func (k *Keys) vhost(record *topology.VHost) *VHost {
	k.mu.Lock()
	defer k.mu.Unlock()
	v := k.vhosts[identityOf(record)]
	if v == nil {
		v = newVHost(record.Name, k)
		k.vhosts[identityOf(record)] = v
	}
	return v
}

// Follow takes over what has changed in the metadata. It does not wait.
func (k *Keys) Follow(change topology.Change) {
	if len(change.VHosts) > 0 {
		k.mu.Lock()
		maps.DeleteFunc(k.vhosts, func(id identity, _ *VHost) bool {
			record := change.Catalog.VHost(id.name)
			return record == nil || !record.Encrypted() || identityOf(record) != id
		})
		k.mu.Unlock()
	}
	k.Look()
}

// Look has Watch look at all vhosts now.
func (k *Keys) Look() {
	select {
	case k.changed <- struct{}{}:
	default: // it is about to
	}
}

const (
	lookPause = 5 * time.Second  // between two looks at all vhosts when nothing changes
	lookTime  = 15 * time.Second // for one: a service that is silent is asked no more in it
	sayPause  = time.Minute      // between two lines of the log that say the same

	slowTime  = 200 * time.Millisecond // of a look, after which vhosts that are not open yet count as closed
	waitsTime = 2*lookPause + lookTime // between two words to Env.Waits, at most, and some to spare
)

// Watch opens the encrypted vhosts, takes over new keys, and tells the log what is closed and why, until the context ends.
func (k *Keys) Watch(ctx context.Context) {
	said := map[string]time.Time{} // when a vhost was last said to be closed
	for ctx.Err() == nil {
		k.look(ctx, said)
		select {
		case <-k.changed:
		case <-time.After(lookPause):
		case <-ctx.Done():
		}
	}
}

func (k *Keys) look(ctx context.Context, said map[string]time.Time) {
	ctx, cancel := context.WithTimeout(ctx, lookTime)
	defer cancel()
	slow := time.AfterFunc(slowTime, func() { k.encrypted(k.tellWaits) })
	defer slow.Stop()
	k.encrypted(func(record *topology.VHost, v *VHost) {
		err := v.open(ctx, k.Service, record.Keys)
		wasOpen := err == nil
		if wasOpen {
			err = v.confirm(ctx, k.Service, record.Keys)
		}
		k.tellWaits(record, v) // before its consumers go
		if wasOpen && err != nil && k.Closed != nil {
			k.Closed(record.Name)
		}
		last, closed := said[record.Name]
		switch {
		case err == nil && closed:
			delete(said, record.Name)
			k.Logger.Info().Str("vhost", record.Name).Msg("the encrypted vhost is open")
		case err != nil && time.Since(last) > sayPause:
			said[record.Name] = time.Now()
			k.Logger.Error().Err(err).Str("vhost", record.Name).Msg("the encrypted vhost is closed")
		}
	})
}

func (k *Keys) tellWaits(record *topology.VHost, v *VHost) {
	if k.Waits != nil && !v.isOpen() {
		k.Waits(record, waitsTime)
	}
}

// encrypted visits all encrypted vhosts.
func (k *Keys) encrypted(visit func(*topology.VHost, *VHost)) {
	for record := range k.Catalog().VHosts {
		if record.Encrypted() {
			visit(record, k.vhost(record))
		}
	}
}

// State is how an encrypted vhost is on this node.
type State struct {
	VHost string
	Err   error // why it is closed. nil: it is open
	Unfit error // why it would be closed after a restart: see NoteFit
}

// NoteFit notes why the master key does not fit a vhost any more, nil if it does.
func (k *Keys) NoteFit(record *topology.VHost, unfit error) {
	v := k.vhost(record)
	v.mu.Lock()
	defer v.mu.Unlock()
	v.unfit = unfit
}

// States tells how all encrypted vhosts are. Nobody is asked for that.
func (k *Keys) States() (list []State) {
	if k != nil {
		k.encrypted(func(_ *topology.VHost, v *VHost) { list = append(list, v.state()) })
	}
	return list
}

// Refused is how many messages were not delivered because they were not what was sealed.
func (k *Keys) Refused() uint64 {
	if k == nil {
		return 0
	}
	return k.refused.Load()
}

// errClosed is why a vhost is closed that was open.
var errClosed = errors.New("its key was not confirmed for too long")
