package sealing

import (
	"encoding/binary"

	"github.com/warrenmq/warren/broker/message"
	"github.com/warrenmq/warren/broker/topology"
)

// Renewer reseals, in place, records that were sealed with an older key of their vhost. It has one owner.
type Renewer struct {
	// Renewed counts the resealed records, Left the unreadable ones, which stay as they are.
	Renewed, Left uint64
	// Newest maps the vhosts it covers to the number of the key that it seals with.
	Newest map[string]uint32
	old    map[uint32]*renewed // by the numbers of keys that are not the newest of their vhost
}

// renewed is what a vhost's records are opened and sealed with.
type renewed struct {
	opener *Opener
	sealer message.Sealer
}

// lengthPrefix is the size of the length field before each record in a log.
const lengthPrefix = 4

// Renewer returns a Renewer for all open vhosts that have more than one key, nil if there are none.
func (k *Keys) Renewer() *Renewer {
	r := &Renewer{Newest: map[string]uint32{}, old: map[uint32]*renewed{}}
	k.encrypted(func(record *topology.VHost, v *VHost) {
		if len(record.Keys) < 2 || !v.has(record.Keys) {
			return
		}
		r.Newest[record.Name] = record.Keys[len(record.Keys)-1].Number
		of := &renewed{v.Opener(), v.Sealer()}
		for _, key := range record.Keys[:len(record.Keys)-1] {
			r.old[key.Number] = of
		}
	})
	if len(r.old) == 0 {
		return nil
	}
	return r
}

// Records reseals those of a sequence of length-prefixed records that need it, and reports whether there were any.
func (r *Renewer) Records(data []byte) (changed bool) {
	for len(data) >= lengthPrefix {
		end := lengthPrefix + uint64(binary.LittleEndian.Uint32(data))
		if end > uint64(len(data)) {
			return changed
		}
		changed = r.record(data[lengthPrefix:end:end]) || changed
		data = data[end:]
	}
	return changed
}

func (r *Renewer) record(record []byte) bool {
	var m message.Message
	if message.ParseHead(record, &m.Head) != nil || m.Flags&message.FlagSealed == 0 {
		return false
	}
	of := r.old[KeyOf(&m.Head)]
	if of == nil {
		return false
	}
	seal := m.Seal // aliases the record
	if err := of.opener.Parse(record, 0, &m); err != nil {
		r.Left++
		return false
	}
	clear := len(record) - message.TagSize - len(m.Props) - len(m.Body)
	copy(seal, of.sealer.Next())
	copy(record[clear+copy(record[clear:], m.Props):], m.Body)
	of.sealer.Seal(record, len(m.Props)+len(m.Body))
	r.Renewed++
	return true
}
