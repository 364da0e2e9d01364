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
	period atomic.Pointer[period]              // in which records are sealed now
	known  *lru.Cache[periodName, cipher.AEAD] // periods of which records were opened

	turn sync.Mutex // held while the service is asked

	mu        sync.RWMutex // guards what follows
	keys      map[uint32]dataKey
	newest    uint32
	missed    map[uint32]int64 // keys that were waited for in vain, with the revision that the vhost had
	failed    error            // why the service did not help
	asked     time.Time        // when it was asked
	confirmed time.Time        // when it last helped
	closed    bool             // that is too long ago
	unfit     error            // see Keys.NoteFit
}

// dataKey is a key of the vhost, unwrapped, and what it was unwrapped from.
type dataKey struct {
	topology.VHostKey
	key []byte
}

// periodName is what a record says of its period: the number of the vhost's key, and a salt.
type periodName [4 + saltSize]byte

const saltSize = 12

// period is a time in which one node seals records of a vhost. Its key is nobody else's, and numbers its records.
type period struct {
	name periodName
	aead cipher.AEAD
	next atomic.Uint64
}

const (
	// periodMax is how many records a period has at most: with the largest messages there are, AES-GCM is still far from its bounds.
	periodMax = 1 << 28
	// stretch is how many numbers a Sealer takes at once.
	stretch = 1 << 10
	// periodsKnown is of how many periods the keys are remembered. Another one costs some microseconds.
	periodsKnown = 256
)

func newVHost(name string, of *Keys) *VHost {
	known, _ := lru.New[periodName, cipher.AEAD](periodsKnown) // the size is right
	return &VHost{name: name, of: of, known: known, keys: map[uint32]dataKey{}, missed: map[uint32]int64{}}
}

// retryPause is how long a service is left alone that did not help.
const retryPause = time.Second

// open unwraps what is new among the keys that the metadata have. An open vhost stays open with those that it has.
func (v *VHost) open(ctx context.Context, s Service, keys []topology.VHostKey) error {
	if v.has(keys) {
		return nil
	}
	v.turn.Lock()
	defer v.turn.Unlock()
	if now := v.of.ifEncrypted(v.name); now != nil && now.Keys[0].Number == keys[0].Number {
		keys = now.Keys // the caller's may be older than those that are known
	}
	if v.has(keys) { // somebody else was faster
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

// isOpen reports whether the vhost has been opened, and not closed since.
func (v *VHost) isOpen() bool {
	v.mu.RLock()
	defer v.mu.RUnlock()
	return v.period.Load() != nil && !v.closed
}

// state tells why the vhost is closed, nil if it is open, or about to be.
func (v *VHost) state() State {
	v.mu.RLock()
	defer v.mu.RUnlock()
	if v.period.Load() != nil && !v.closed {
		return State{VHost: v.name, Unfit: v.unfit}
	}
	return State{VHost: v.name, Err: v.failed}
}

// unwrap takes over the keys that the metadata have, and seals with the last of them: whoever finds it known finds it in use.
func (v *VHost) unwrap(ctx context.Context, s Service, keys []topology.VHostKey) error {
	unwrapped, err := v.unwrapAll(ctx, s, keys)
	v.mu.Lock()
	defer v.mu.Unlock()
	v.failed, v.asked = err, time.Now()
	if err != nil {
		return err
	}
	v.keys, v.newest, v.confirmed, v.closed = unwrapped, keys[len(keys)-1].Number, v.asked, false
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

// confirmShare: a key is confirmed so many times in the time that it lasts.
const confirmShare = 10

// confirm asks the service now and then whether it still has what the newest key was wrapped with. The vhost is closed if it says no, or nothing for too long.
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
		v.confirmed = time.Now()
		return nil
	}
	if !errors.Is(err, ErrLost) && time.Since(last) < lasts {
		return nil
	}
	v.closed, v.failed, v.asked = true, fmt.Errorf("%w: %w", errClosed, err), time.Now()
	return v.failed
}

// has reports whether all keys are those that are known.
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

// begin begins a new period, unless somebody has done so since over was in force. The caller holds mu, if only for reading.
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

// derive makes the key of a period from one of the vhost.
func (v *VHost) derive(of []byte, name periodName) (cipher.AEAD, error) {
	key, err := hkdf.Key(sha256.New, of, name[4:], "warren record "+v.name, keySize)
	if err != nil {
		return nil, err
	}
	return newAEAD(key)
}

// newsPause is how often it is looked whether a key has come.
const newsPause = 10 * time.Millisecond

// key returns a key of the vhost. One that was made on another node a moment ago may still have to come. It is waited for once, and again only when
// the vhost's keys have changed: who asks has others to serve, and may have many records of that key.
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
			v.mu.Unlock()
			return nil, fmt.Errorf("the vhost has no key %d", number)
		}
		if _, err := v.of.VHost(ctx, v.name); err != nil {
			return nil, err
		}
		select {
		case <-time.After(newsPause):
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
