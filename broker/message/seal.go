package message

import (
	"encoding/binary"
	"errors"
)

// A sealed record keeps in plaintext what routing and queues need. Its properties and body are encrypted and keep their length. They are
// followed by an authentication tag that covers every byte, including the plaintext.

const (
	// MarkSize is the number of bytes in a seal that identify what sealed the record.
	MarkSize = 20
	// QueuesMax is the maximum number of queues that a seal lists. The seal of a record with more target queues lists none.
	QueuesMax = 64
	// SealSize is the maximum length of a seal.
	SealSize = MarkSize + 1 + 8*QueuesMax
	// TagSize is the length of the tag.
	TagSize = 16
)

// ErrSealed is returned by Parse for a record that can only be read with the keys of its vhost.
var ErrSealed = errors.New("message: the record is sealed")

// Sealer seals records for one publisher. It has a single owner.
type Sealer interface {
	// Next starts the seal of a record. It returns MarkSize bytes with capacity for SealSize, borrowed until the next call.
	Next() []byte
	// Seal encrypts a record in place. The record ends with the given number of bytes to encrypt, followed by space for the tag.
	Seal(record []byte, bytes int)
}

// AppendRecord appends the record of m to dst, sealed for its target queues if m has a Sealer. Its length is m.Length() after Bind.
func AppendRecord(dst []byte, m *Message) []byte {
	if m.Sealer == nil {
		return Append(dst, m)
	}
	at := len(dst)
	dst = append(Append(dst, m), make([]byte, TagSize)...)
	m.Sealer.Seal(dst[at:], len(m.Props)+len(m.Body))
	return dst
}

// Bind sets the queues that the record of m is for, if it is to be sealed.
func Bind[ID ~uint64](m *Message, queues []ID) {
	if m.Sealer == nil {
		m.Flags &^= FlagSealed
		return
	}
	if len(queues) > QueuesMax {
		queues = nil
	}
	seal := append(m.Sealer.Next(), byte(len(queues)))
	for _, id := range queues {
		seal = binary.LittleEndian.AppendUint64(seal, uint64(id))
	}
	m.Flags |= FlagSealed
	m.Seal = seal
}

// For reports whether a sealed record is for a queue.
func (h *Head) For(queue uint64) bool {
	names := h.Seal[MarkSize+1:]
	if len(names) == 0 {
		return true
	}
	for ; len(names) > 0; names = names[8:] {
		if binary.LittleEndian.Uint64(names) == queue {
			return true
		}
	}
	return false
}

// ParseSealed parses the plaintext part of a sealed record. It returns both parts, borrowed: the plaintext, and the ciphertext followed by the tag.
func ParseSealed(rec []byte, m *Message) (clear, sealed []byte, err error) {
	rest, err := parseClear(rec, m)
	if err != nil {
		return nil, nil, err
	}
	m.Props, m.Body = nil, nil
	length := uint64(m.Properties) + uint64(m.Size) + TagSize
	if m.Flags&FlagSealed == 0 || uint64(len(rest)) < length {
		return nil, nil, ErrTruncated
	}
	at := len(rec) - len(rest)
	return rec[:at:at], rest[:length:length], nil
}
