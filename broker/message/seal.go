package message

import (
	"encoding/binary"
	"errors"
)

// A sealed record says in clear what routing and queues need. Its properties and its body are unreadable, as long as they were, and behind
// them stands the tag by which a change of any byte is noticed, also of a readable one.

const (
	// MarkSize is how many bytes of a seal say what sealed the record.
	MarkSize = 20
	// QueuesMax is how many queues a record names at most that it is sealed for. One that goes to more names none.
	QueuesMax = 64
	// SealSize is how long a seal is at most.
	SealSize = MarkSize + 1 + 8*QueuesMax
	// TagSize is the length of the tag.
	TagSize = 16
)

// ErrSealed is returned by Parse for a record that can only be read with the keys of its vhost.
var ErrSealed = errors.New("message: the record is sealed")

// Sealer seals records for one who publishes. It has one owner.
type Sealer interface {
	// Next begins the seal of a record: MarkSize bytes, with room for SealSize. They are borrowed until the next call.
	Next() []byte
	// Seal seals a record where it lies: its last bytes, so many and those for the tag.
	Seal(record []byte, bytes int)
}

// AppendRecord appends the record of m to dst, sealed for some queues if m has a Sealer. Its length is m.Length() after Bind.
func AppendRecord(dst []byte, m *Message) []byte {
	if m.Sealer == nil {
		return Append(dst, m)
	}
	at := len(dst)
	dst = append(Append(dst, m), make([]byte, TagSize)...)
	m.Sealer.Seal(dst[at:], len(m.Props)+len(m.Body))
	return dst
}

// Bind says which queues the record of m is for, if it is to be sealed.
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

// ParseSealed reads what is clear of a sealed record, and gives its two parts, borrowed: what is clear, and what is sealed with the tag behind it.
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
