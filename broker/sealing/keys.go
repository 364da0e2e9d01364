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
	// Patience is how long a reader waits for a key that this node's metadata do not have yet, but another node may already use. Default: no wait.
	Patience time.Duration
	// Closed is called when an open vhost has been closed. It may be nil.
	Closed func(vhost string)
	// Waits is called for a vhost that is closed or slow to open, and repeatedly while that lasts, each time within again. It may be nil.
	Waits  func(v *topology.VHost, again time.Duration)
	Logger zerolog.Logger
}

// Keys holds the keys of the encrypted vhosts on this node. It is safe for concurrent use. A nil Keys has no encrypted vhosts.
type Keys struct {
	Env
	changed chan struct{} // signals Watch to run a check
	refused atomic.Uint64

	mu     sync.Mutex // guards what follows
	vhosts map[identity]*VHost
}

// identity distinguishes an encrypted vhost from earlier and later ones of the same name.
type identity struct {
	name  string
	first uint32 // the number of its first key
}

func identityOf(record *topology.VHost) identity { return identity{record.Name, record.Keys[0].Number} }

// New returns the Keys of a node.
func New(env Env) *Keys {
	return &Keys{Env: env, vhosts: map[identity]*VHost{}, changed: make(chan struct{}, 1)}
}

// VHost returns the keys of a vhost, nil if it is not encrypted or does not exist. It may have to call the service.
func (k *Keys) VHost(ctx context.Context, name string) (*VHost, error) {
	if record := k.ifEncrypted(name); record != nil {
		if v := k.vhost(record); v.has(record.Keys) || v.lags() { // Watch tries again: clients do not wait for a service that hangs
			return v, nil
		}
	}
	return k.refresh(ctx, name)
}

// Of is VHost for a vhost from any Catalog, or nil. It fails if an encrypted one has been deleted since: its messages must not pass for plain ones.
func (k *Keys) Of(ctx context.Context, record *topology.VHost) (*VHost, error) {
	if record == nil || !record.Encrypted() {
		return nil, nil
	}
	v, err := k.VHost(ctx, record.Name)
	if err == nil && !v.Fits(record) {
		return nil, fmt.Errorf("vhost %q is deleted", record.Name)
	}
	return v, err
}

// refresh is VHost for a caller that needs the newest keys.
func (k *Keys) refresh(ctx context.Context, name string) (*VHost, error) {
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

// Follow applies a change of the metadata. It does not block.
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

// Look makes Watch check all vhosts now.
func (k *Keys) Look() {
	select {
	case k.changed <- struct{}{}:
	default: // already signalled
	}
}

const (
	lookPause   = 5 * time.Second  // between two checks of all vhosts when nothing changes
	lookTime    = 15 * time.Second // timeout of a whole check: an unresponsive service is not called again in it
	logInterval = time.Minute      // between two identical log lines

	slowTime  = 200 * time.Millisecond // into a check, vhosts that are not open yet count as closed
	waitsTime = 2*lookPause + lookTime // the longest gap between two calls of Env.Waits, with a margin
)

// Watch opens the encrypted vhosts, picks up new keys, and logs which vhosts are closed and why, until the context ends.
func (k *Keys) Watch(ctx context.Context) {
	said := map[string]time.Time{} // when a vhost was last logged as closed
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
		k.tellWaits(record, v) // before Closed removes its consumers
		if wasOpen && err != nil && k.Closed != nil {
			k.Closed(record.Name)
		}
		k.logLack(record.Name, v)
		last, closed := said[record.Name]
		switch {
		case err == nil && closed:
			delete(said, record.Name)
			k.Logger.Info().Str("vhost", record.Name).Msg("the encrypted vhost is open")
		case err != nil && time.Since(last) > logInterval:
			said[record.Name] = time.Now()
			k.Logger.Error().Err(err).Str("vhost", record.Name).Msg("the encrypted vhost is closed")
		}
	})
}

// logLack logs once that another node has wrapped the keys of an open vhost with a master key that this one lacks.
func (k *Keys) logLack(name string, v *VHost) {
	open := v.isOpen()
	v.mu.Lock()
	lack, said := v.lacks(), v.lackSaid
	v.lackSaid = lack != nil
	v.mu.Unlock()
	if open && lack != nil && !said {
		k.Logger.Error().Err(lack).Str("vhost", name).Msg("the master key does not fit: the vhost cannot be opened after a restart")
	}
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

// State is the state of an encrypted vhost on this node.
type State struct {
	VHost   string
	Err     error // why it is closed. nil: it is open
	Unfit   error // why it would be closed after a restart: see NoteFit
	Closing error // when and why it will be closed, unless the service confirms its key
}

// NoteFit records why the master key does not fit a vhost; nil if it fits.
func (k *Keys) NoteFit(record *topology.VHost, unfit error) {
	v := k.vhost(record)
	v.mu.Lock()
	defer v.mu.Unlock()
	v.unfit = unfit
}

// States returns the state of all encrypted vhosts, without calling the service.
func (k *Keys) States() (list []State) {
	if k != nil {
		k.encrypted(func(_ *topology.VHost, v *VHost) { list = append(list, v.state()) })
	}
	return list
}

// IsClosed reports whether a vhost is encrypted, and closed on this node.
func (k *Keys) IsClosed(record *topology.VHost) bool {
	return k != nil && record != nil && record.Encrypted() && k.vhost(record).state().Err != nil
}

// ClosedVHosts returns the names of the vhosts that are closed on this node.
func (k *Keys) ClosedVHosts() (vhosts []string) {
	for _, s := range k.States() {
		if s.Err != nil {
			vhosts = append(vhosts, s.VHost)
		}
	}
	return vhosts
}

// OwnMaster returns the name of the master key that this node wraps with; "" if it has none, or a key service holds it.
func (k *Keys) OwnMaster() string {
	if k != nil {
		if m, own := k.Service.(*Master); own {
			return m.first().name
		}
	}
	return ""
}

// Refused returns how many messages were not delivered because they failed authentication (ErrChanged).
func (k *Keys) Refused() uint64 {
	if k == nil {
		return 0
	}
	return k.refused.Load()
}

// errClosed is the reason for closing a vhost that was open.
var errClosed = errors.New("its key was not confirmed for too long")
