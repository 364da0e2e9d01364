package sealing

import (
	"crypto/cipher"
	"encoding/binary"
	"errors"
	"fmt"
	"weak"

	"github.com/warrenmq/warren/broker/message"
)

// Sealer seals the records of one publisher. It implements message.Sealer.
type Sealer struct {
	vhost     *VHost
	period    *period
	next, end uint64 // its reserved range of nonces
	nonce     [12]byte
	seal      [message.SealSize]byte
}

// Sealer returns a new Sealer, nil for a vhost that is not encrypted.
func (v *VHost) Sealer() message.Sealer {
	if v == nil {
		return nil
	}
	return &Sealer{vhost: v}
}

// Next implements message.Sealer.
func (s *Sealer) Next() []byte {
	if s.next == s.end || s.period != s.vhost.period.Load() {
		s.take()
	}
	binary.LittleEndian.PutUint32(s.seal[len(s.period.name):], uint32(s.next)) // it is below periodMax
	binary.LittleEndian.PutUint32(s.nonce[:], uint32(s.next))
	s.next++
	return s.seal[:message.MarkSize]
}

// take reserves a block of nonces.
func (s *Sealer) take() {
	for {
		s.period = s.vhost.period.Load()
		s.end = s.period.next.Add(nonceBlock)
		if s.next = s.end - nonceBlock; s.end <= periodMax {
			copy(s.seal[:], s.period.name[:])
			return
		}
		s.vhost.mu.RLock()
		err := s.vhost.begin(s.period)
		s.vhost.mu.RUnlock()
		if err != nil {
			bug("no new period can begin: %v", err) // its key was there a moment ago
		}
	}
}

// Seal implements message.Sealer.
func (s *Sealer) Seal(record []byte, bytes int) {
	at := len(record) - bytes - message.TagSize
	s.period.aead.Seal(record[at:at], s.nonce[:], record[at:at+bytes], record[:at])
}

var (
	// ErrChanged is returned, wrapped, for a record that fails authentication.
	ErrChanged = errors.New("it is not what was sealed")
	errClear   = fmt.Errorf("%w: it is not sealed at all", ErrChanged)
	errOther   = fmt.Errorf("%w for this queue", ErrChanged)
)

// Damaged reports whether an error from Parse means that the record is permanently unreadable. Otherwise a key is missing, which may still arrive.
func Damaged(err error) bool {
	return errors.Is(err, ErrChanged) || errors.Is(err, message.ErrTruncated)
}

// KeyOf returns the number of the key that has sealed a record.
func KeyOf(sealed *message.Head) uint32 { return binary.LittleEndian.Uint32(sealed.Seal) }

// Opener opens records for one reader. The Opener of an unencrypted vhost is nil, and parses plain records.
type Opener struct {
	vhost  *VHost
	period periodName
	aead   cipher.AEAD // of the period
	nonce  [12]byte
	opened []byte
	large  weak.Pointer[[]byte] // for records above openedKept
}

// Opener returns a new Opener.
func (v *VHost) Opener() *Opener {
	if v == nil {
		return nil
	}
	return &Opener{vhost: v}
}

// openedKept is the largest buffer that an Opener keeps while it is idle, in bytes.
const openedKept = 64 << 10

// Parse opens a record stored in a queue; queue is 0 if unknown. Properties and body are borrowed until the next call, the other fields
// from the record. The error is ErrChanged if the record was altered, or put into this queue by anything but the broker.
func (o *Opener) Parse(record []byte, queue uint64, m *message.Message) error {
	if o == nil {
		return message.Parse(record, m)
	}
	err := o.parse(record, queue, m)
	if errors.Is(err, ErrChanged) {
		o.vhost.of.refused.Add(1)
	}
	return err
}

func (o *Opener) parse(record []byte, queue uint64, m *message.Message) error {
	clear, sealed, err := message.ParseSealed(record, m)
	if err != nil {
		if m.Flags&message.FlagSealed == 0 {
			return errClear
		}
		return err
	}
	if err := o.enter(periodName(m.Seal)); err != nil {
		return err
	}
	copy(o.nonce[:], m.Seal[len(o.period):message.MarkSize])
	buffer := o.buffer(len(sealed))
	opened, err := o.aead.Open((*buffer)[:0], o.nonce[:], sealed, clear)
	if err != nil {
		return ErrChanged
	}
	*buffer = opened
	if queue != 0 && !m.For(queue) {
		return errOther
	}
	m.Props, m.Body = opened[:m.Properties:m.Properties], opened[m.Properties:]
	m.Flags &^= message.FlagSealed
	m.Seal = nil
	return nil
}

// buffer returns the buffer for a record of this size. A large one is reused only until the next garbage collection.
func (o *Opener) buffer(size int) *[]byte {
	if size <= openedKept {
		return &o.opened
	}
	large := o.large.Value()
	if large == nil {
		large = new([]byte)
		o.large = weak.Make(large)
	}
	return large
}

// enter finds the key of a period.
func (o *Opener) enter(name periodName) error {
	if o.aead != nil && o.period == name {
		return nil
	}
	aead, known := o.vhost.known.Get(name)
	if !known {
		key, err := o.vhost.key(binary.LittleEndian.Uint32(name[:]))
		if err != nil {
			return err
		}
		if aead, err = o.vhost.derive(key, name); err != nil {
			return err
		}
		o.vhost.known.Add(name, aead)
	}
	o.period, o.aead = name, aead
	return nil
}

// Wrap seals data for another node that is not a record.
func (v *VHost) Wrap(data []byte) []byte {
	m := message.Message{Body: data, Sealer: v.Sealer()}
	message.Bind(&m, []uint64{})
	return message.AppendRecord(nil, &m)
}

// Unwrap opens the result of Wrap.
func (v *VHost) Unwrap(data []byte) ([]byte, error) {
	var m message.Message
	err := v.Opener().Parse(data, 0, &m)
	return m.Body, err
}
