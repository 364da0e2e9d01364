package sealing

import (
	"cmp"
	"context"
	"crypto/aes"
	"crypto/cipher"
	"crypto/hkdf"
	"crypto/rand"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	lru "github.com/hashicorp/golang-lru/v2"

	"github.com/warrenmq/warren/broker/topology"
)

// VHost is the keys of an encrypted vhost. It is safe for concurrent use.
type VHost struct {
	name   string
	of     *Keys
	period atomic.Pointer[period]              // the current period for sealing
	known  *lru.Cache[periodName, cipher.AEAD] // ciphers of the periods of recently opened records

	turn chan struct{} // full while the service is called

	mu        sync.RWMutex // guards what follows
	keys      map[uint32]dataKey
	newest    uint32
	missed    map[uint32]int64 // keys waited for in vain, with the vhost's revision at the time
	failed    error            // error of the last call to the service
	asked     time.Time        // time of that call
	confirmed time.Time        // time of the last success
	closed    bool             // the key has not been confirmed for too long, or is lost
	closing   error            // see State.Closing
	unfit     error            // see Keys.NoteFit
	lackSaid  bool             // see Keys.logLack
}

// dataKey is an unwrapped key of the vhost, with its wrapped form.
type dataKey struct {
	topology.VHostKey
	key []byte
}

// periodName identifies a period in a record: the number of the vhost's key, and a salt.
type periodName [4 + saltSize]byte

const saltSize = 12

// period is a span in which one node seals a vhost's records with one derived key. The key is unique to the period, and a counter supplies the nonces.
type period struct {
	name periodName
	aead cipher.AEAD
	next atomic.Uint64
}

const (
	// periodMax is the most records in a period. Even with the largest messages, AES-GCM stays far from its limits.
	periodMax = 1 << 28
	// nonceBlock is how many nonces a Sealer reserves at a time.
	nonceBlock = 1 << 10
	// periodsKnown is how many period keys are cached. Deriving another costs a few microseconds.
	periodsKnown = 256
)

func newVHost(name string, of *Keys) *VHost {
	known, _ := lru.New[periodName, cipher.AEAD](periodsKnown) // the size is valid
	return &VHost{name: name, of: of, known: known, turn: make(chan struct{}, 1), keys: map[uint32]dataKey{}, missed: map[uint32]int64{}}
}

// Fits reports whether these are the keys of a vhost, and not of an earlier one with its name. A nil VHost fits every unencrypted one.
func (v *VHost) Fits(record *topology.VHost) bool {
	if v == nil || !record.Encrypted() {
		return v == nil && !record.Encrypted()
	}
	v.mu.RLock()
	defer v.mu.RUnlock()
	_, known := v.keys[record.Keys[0].Number]
	return known
}

// retryPause is the delay before a service that failed is called again.
const retryPause = time.Second

// open unwraps the keys in the metadata that are new. If that fails, an open vhost stays open with the keys it has.
func (v *VHost) open(ctx context.Context, s Service, keys []topology.VHostKey) error {
	if v.has(keys) {
		return nil
	}
	if !v.takeTurn(ctx) {
		if v.isOpen() {
			return nil
		}
		return fmt.Errorf("its key is still being unwrapped: %w", ctx.Err())
	}
	defer func() { <-v.turn }()
	if now := v.of.ifEncrypted(v.name); now != nil && now.Keys[0].Number == keys[0].Number {
		keys = now.Keys // the caller's may be older than those already unwrapped
	}
	if v.has(keys) { // another goroutine was faster
		return nil
	}
	v.mu.RLock()
	failed, asked, goes := v.failed, v.asked, v.period.Load() != nil && !v.closed
	v.mu.RUnlock()
	if failed == nil || time.Since(asked) > retryPause {
		failed = v.unwrap(ctx, s, keys)
	}
	if goes {
		return nil
	}
	return failed
}

// takeTurn reports whether the caller may call the service. It waits for another caller only until the context ends.
func (v *VHost) takeTurn(ctx context.Context) bool {
	select {
	case v.turn <- struct{}{}:
		return true
	default:
	}
	select {
	case v.turn <- struct{}{}:
		return true
	case <-ctx.Done():
		return false
	}
}

// lags reports whether the vhost is open, but the service timed out on a change of its keys.
func (v *VHost) lags() bool {
	v.mu.RLock()
	defer v.mu.RUnlock()
	return v.period.Load() != nil && !v.closed && errors.Is(v.failed, context.DeadlineExceeded)
}

// isOpen reports whether the vhost has been opened, and not closed since.
func (v *VHost) isOpen() bool {
	v.mu.RLock()
	defer v.mu.RUnlock()
	return v.period.Load() != nil && !v.closed
}

// state returns the vhost's State. Err is nil if it is open or about to be.
func (v *VHost) state() State {
	v.mu.RLock()
	defer v.mu.RUnlock()
	if v.period.Load() != nil && !v.closed {
		return State{VHost: v.name, Unfit: cmp.Or(v.unfit, v.lacks()), Closing: v.closing}
	}
	return State{VHost: v.name, Err: v.failed}
}

// lacks returns why the keys in the metadata could not be unwrapped, unless the service only failed to answer. The caller holds mu.
func (v *VHost) lacks() error {
	if errors.Is(v.failed, ErrLost) || errors.Is(v.failed, ErrChanged) {
		return v.failed
	}
	return nil
}

// unwrap installs the keys from the metadata and starts sealing with the last. Both happen under one lock, so a key that is known is also in use.
func (v *VHost) unwrap(ctx context.Context, s Service, keys []topology.VHostKey) error {
	unwrapped, err := v.unwrapAll(ctx, s, keys)
	v.mu.Lock()
	defer v.mu.Unlock()
	v.failed, v.asked = err, time.Now()
	if err != nil {
		return err
	}
	if !slices.ContainsFunc(keys, func(k topology.VHostKey) bool { return v.keys[k.Number].VHostKey == k }) {
		v.unfit = nil // the service has just unwrapped them all
	}
	v.keys, v.newest, v.confirmed, v.closed = unwrapped, keys[len(keys)-1].Number, v.asked, false
	v.closing = nil
	clear(v.missed)
	v.known.Purge()
	return v.begin(v.period.Load())
}

func (v *VHost) unwrapAll(ctx context.Context, s Service, keys []topology.VHostKey) (map[uint32]dataKey, error) {
	if s == nil {
		return nil, ErrNone
	}
	unwrapped := map[uint32]dataKey{}
	for _, k := range keys {
		v.mu.RLock()
		old, known := v.keys[k.Number]
		again := v.closed
		v.mu.RUnlock()
		if !known || again || old.VHostKey != k {
			key, err := unwrapKey(ctx, s, v.name, k)
			if err != nil {
				return nil, err
			}
			old = dataKey{k, key}
		}
		unwrapped[k.Number] = old
	}
	return unwrapped, nil
}

// confirmShare is how many times a key is confirmed within Service.Lasts.
const confirmShare = 10

// confirm periodically checks that the service can still unwrap the newest key. It closes the vhost if the master key is lost, or the
// service has not answered for too long.
func (v *VHost) confirm(ctx context.Context, s Service, keys []topology.VHostKey) error {
	lasts := s.Lasts()
	v.mu.RLock()
	last := v.confirmed
	v.mu.RUnlock()
	if lasts == 0 || time.Since(last) < lasts/confirmShare {
		return nil
	}
	_, err := unwrapKey(ctx, s, v.name, keys[len(keys)-1])
	v.mu.Lock()
	defer v.mu.Unlock()
	if err == nil {
		v.confirmed, v.closing = time.Now(), nil
		return nil
	}
	if !errors.Is(err, ErrLost) && time.Since(last) < lasts {
		if v.closing == nil && !errors.Is(err, context.Canceled) {
			v.of.Logger.Warn().Err(err).Str("vhost", v.name).Time("at", last.Add(lasts)).Msg("the encrypted vhost will be closed unless the key service answers")
		}
		v.closing = fmt.Errorf("at %s, because %w", last.Add(lasts).UTC().Format(time.RFC3339), err)
		return nil
	}
	v.closed, v.failed, v.asked = true, fmt.Errorf("%w: %w", errClosed, err), time.Now()
	return v.failed
}

// has reports whether the vhost is open with exactly these keys.
func (v *VHost) has(keys []topology.VHostKey) bool {
	v.mu.RLock()
	defer v.mu.RUnlock()
	if len(keys) != len(v.keys) || v.closed || v.period.Load() == nil {
		return false
	}
	for _, k := range keys {
		if v.keys[k.Number].VHostKey != k {
			return false
		}
	}
	return true
}

// begin starts a new period, unless another goroutine has already replaced over. The caller holds mu, at least for reading.
func (v *VHost) begin(over *period) error {
	next := &period{}
	binary.LittleEndian.PutUint32(next.name[:], v.newest)
	rand.Read(next.name[4:])
	var err error
	if next.aead, err = v.derive(v.keys[v.newest].key, next.name); err != nil {
		return err
	}
	v.period.CompareAndSwap(over, next)
	return nil
}

// derive derives the key of a period from a key of the vhost.
func (v *VHost) derive(of []byte, name periodName) (cipher.AEAD, error) {
	key, err := hkdf.Key(sha256.New, of, name[4:], "warren record "+v.name, keySize)
	if err != nil {
		return nil, err
	}
	return newAEAD(key)
}

// keyPollInterval is how often a reader checks whether a missing key has arrived.
const keyPollInterval = 10 * time.Millisecond

// key returns a key of the vhost. One just created on another node may not have arrived yet. It is waited for once, and again only after
// the vhost has changed: the caller has other work, and may have many records with that key.
func (v *VHost) key(number uint32) ([]byte, error) {
	ctx, cancel := context.WithTimeout(context.Background(), v.of.Patience)
	defer cancel()
	for {
		v.mu.RLock()
		k, known := v.keys[number]
		at, missed := v.missed[number]
		v.mu.RUnlock()
		if known {
			return k.key, nil
		}
		revision := cmp.Or(v.of.ifEncrypted(v.name), &topology.VHost{}).Revision
		if missed && at == revision || ctx.Err() != nil {
			v.mu.Lock()
			v.missed[number] = revision
			failed := v.failed
			v.mu.Unlock()
			if failed != nil { // not wrapped: this says nothing of the message
				return nil, fmt.Errorf("the vhost has no key %d on this node: %s", number, failed.Error())
			}
			return nil, fmt.Errorf("the vhost has no key %d", number)
		}
		if _, err := v.of.refresh(ctx, v.name); err != nil {
			return nil, err
		}
		select {
		case <-time.After(keyPollInterval):
		case <-ctx.Done():
		}
	}
}

func newAEAD(key []byte) (cipher.AEAD, error) {
	block, err := aes.NewCipher(key)
	if err != nil {
		return nil, err
	}
	return cipher.NewGCM(block)
}

func bug(format string, values ...any) { panic("sealing: " + fmt.Sprintf(format, values...)) }
