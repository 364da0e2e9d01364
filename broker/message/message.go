// Package message owns the stored form of a message: the record.
//
// A record is what a session writes into a publish command, what the log keeps, and what a delivery is encoded from; it
// is never re-encoded on the way. All integers are little endian.
//
//	0  flags        2 bytes, see the Flag constants
//	2  priority     1 byte, NoPriority if the property is absent
//	3  exchange     1 byte, length
//	4  routing key  1 byte, length
//	5  properties   4 bytes, length
//	9  body         4 bytes, length
//	13 extras, each only if its flag is set, in the order of the flags:
//	     expiration 8 bytes (milliseconds), delay 8 bytes (milliseconds), counts 2 x 4 bytes,
//	     deduplication key 1 byte length + bytes, producer 2 x 8 bytes,
//	     hidden keys 1 byte count, each 1 byte length + bytes, filter value 1 byte length + bytes,
//	     letter 3 x 8 bytes (source, number, floor),
//	     seal 20 bytes (key 4 bytes, salt 12 bytes, number 4 bytes), 1 byte count, 8 bytes for each queue it is for
//	   exchange, routing key, properties (AMQP's flag words and values, as they came), body,
//	   tag 16 bytes, if it is sealed
//
// The package never interprets properties; that is protocol's business.
//
// In use:
//  1. a session fills a Message with borrowed slices and appends it with Append;
//  2. the queue machine reads the head alone, with ParseHead;
//  3. a session that delivers reads everything, with Parse.
package message

import (
	"encoding/binary"
	"errors"

	"github.com/warrenmq/warren/store/scratch"
)

// Flags of a record.
const (
	FlagPersistent  = 1 << iota // delivery-mode 2
	FlagExpiration              // carries its own expiration
	FlagDelay                   // must be delayed before it is routed
	FlagCounts                  // was dead-lettered: carries its earlier delivery counts, and Warren's own x-death
	FlagDedup                   // carries a deduplication key
	FlagProducer                // carries a producer identity and sequence number
	FlagRedelivered             // is marked redelivered on its first delivery
	FlagHidden                  // carries routing keys that clients never see (BCC)
	FlagFilter                  // carries a value that stream consumers may filter by
	FlagLetter                  // comes from a queue's outbox: carries the source queue and the letter's number
	FlagHighest                 // has priority 255, which otherwise means none; from format.V3 on
	FlagSealed                  // can only be read with the keys of its vhost; from format.V3 on
	FlagRekeyed                 // got another routing key by dead-lettering or a job, so its CC header is not routed by; from format.V3 on
	FlagDelayOnly               // its Delay is for a delaying exchange, and not the TTL of its deduplication key; from format.V3 on
	FlagManyHidden              // the number of its hidden keys takes eight bytes instead of one; from format.V3 on
)

// NoPriority represents an absent priority property, unless FlagHighest is set.
const NoPriority = 255

// FixedSize is the size of the fixed header of every record.
const FixedSize = 13

// ErrTruncated is returned for an incomplete record.
var ErrTruncated = errors.New("message: truncated record")

// Head is the part of a record that the queue machine reads.
type Head struct {
	Flags      uint16
	Priority   uint8
	Size       uint32 // body bytes
	Properties uint32 // property bytes
	Expiration uint64 // milliseconds, if FlagExpiration
	Delay      uint64 // milliseconds, if FlagDelay
	Deliveries uint32 // failed deliveries before it was dead-lettered, if FlagCounts
	Acquired   uint32 // acquisitions before it was dead-lettered, if FlagCounts
	Dedup      []byte // borrowed, if FlagDedup
	Producer   uint64 // identity, if FlagProducer
	Sequence   uint64 // the producer's sequence number, if FlagProducer
	Hidden     []byte // encoded hidden keys, if FlagHidden; see HiddenKeys
	Filter     []byte // borrowed, if FlagFilter; at most 255 bytes
	Letter     Letter // if FlagLetter
	Seal       []byte // borrowed, if FlagSealed; see Sealer
}

// Letter identifies a message that was forwarded from an outbox.
type Letter struct {
	Source uint64 // the queue it comes from
	Number uint64 // in that queue's outbox
	Floor  uint64 // the source's letters with lower numbers are settled and will not be sent again
}

// Message is a parsed record. All slices are borrowed.
type Message struct {
	Head
	Exchange   []byte
	RoutingKey []byte
	Props      []byte // raw content properties: flag words, then values
	Body       []byte
	Sealer     Sealer // encrypts the record as it is written. nil: it stays in plaintext
}

// Hold delays the message by ms milliseconds. It does nothing if ms is 0.
func (m *Message) Hold(ms uint64) {
	if ms > 0 {
		m.Flags, m.Delay = m.Flags|FlagDelay, ms
	}
}

// Length is the number of bytes Append will write for m.
func (m *Message) Length() int {
	n := FixedSize + len(m.Exchange) + len(m.RoutingKey) + len(m.Props) + len(m.Body)
	if m.Flags&extraFlags == 0 {
		return n
	}
	if m.Flags&FlagExpiration != 0 {
		n += 8
	}
	if m.Flags&FlagDelay != 0 {
		n += 8
	}
	if m.Flags&FlagCounts != 0 {
		n += 8
	}
	if m.Flags&FlagDedup != 0 {
		n += 1 + len(m.Dedup)
	}
	if m.Flags&FlagProducer != 0 {
		n += 16
	}
	if m.Flags&FlagHidden != 0 {
		n += len(m.Hidden)
	}
	if m.Flags&FlagFilter != 0 {
		n += 1 + len(m.Filter)
	}
	if m.Flags&FlagLetter != 0 {
		n += 24
	}
	if m.Flags&FlagSealed != 0 {
		n += len(m.Seal) + TagSize
	}
	return n
}

// extraFlags are the flags that announce extras.
const extraFlags = FlagExpiration | FlagDelay | FlagCounts | FlagDedup | FlagProducer | FlagHidden | FlagFilter | FlagLetter |
	FlagSealed

// hiddenFew is how many hidden keys a record holds without FlagManyHidden.
const hiddenFew = 255

// Hide sets the hidden routing keys, of at most 255 bytes each.
func (h *Head) Hide(keys []string) {
	h.Flags, h.Hidden = h.Flags&^FlagManyHidden|FlagHidden, []byte{byte(len(keys))}
	if len(keys) > hiddenFew {
		h.Flags, h.Hidden = h.Flags|FlagManyHidden, binary.LittleEndian.AppendUint64(nil, uint64(len(keys)))
	}
	for _, key := range keys {
		h.Hidden = append(append(h.Hidden, byte(len(key))), key...)
	}
}

// HideFew drops the hidden keys that a record before format.V3 cannot hold.
func (h *Head) HideFew() {
	if h.Flags&FlagManyHidden != 0 {
		keys := h.HiddenKeys()
		h.Hide(keys[:min(len(keys), hiddenFew)])
	}
}

// HiddenKeys decodes Head.Hidden.
func (h *Head) HiddenKeys() []string {
	if len(h.Hidden) == 0 {
		return nil
	}
	keys, rest := make([]string, 0, h.Hidden[0]), h.Hidden[1:]
	if h.Flags&FlagManyHidden != 0 {
		rest = h.Hidden[8:]
	}
	for len(rest) > 0 {
		n := int(rest[0])
		keys = append(keys, string(rest[1:1+n]))
		rest = rest[1+n:]
	}
	return keys
}

// Append appends the record of m to dst. Exchange, routing key and deduplication key are at most 255 bytes.
func Append(dst []byte, m *Message) []byte {
	dst = append(dst, byte(m.Flags), byte(m.Flags>>8), m.Priority, byte(len(m.Exchange)), byte(len(m.RoutingKey)))
	dst = binary.LittleEndian.AppendUint32(dst, uint32(len(m.Props)))
	dst = binary.LittleEndian.AppendUint32(dst, uint32(len(m.Body)))
	if m.Flags&extraFlags != 0 {
		dst = appendExtras(dst, m)
	}
	dst = append(dst, m.Exchange...)
	dst = append(dst, m.RoutingKey...)
	dst = append(dst, m.Props...)
	return scratch.Append(dst, m.Body)
}

func appendExtras(dst []byte, m *Message) []byte {
	if m.Flags&FlagExpiration != 0 {
		dst = binary.LittleEndian.AppendUint64(dst, m.Expiration)
	}
	if m.Flags&FlagDelay != 0 {
		dst = binary.LittleEndian.AppendUint64(dst, m.Delay)
	}
	if m.Flags&FlagCounts != 0 {
		dst = binary.LittleEndian.AppendUint32(dst, m.Deliveries)
		dst = binary.LittleEndian.AppendUint32(dst, m.Acquired)
	}
	if m.Flags&FlagDedup != 0 {
		dst = append(dst, byte(len(m.Dedup)))
		dst = append(dst, m.Dedup...)
	}
	if m.Flags&FlagProducer != 0 {
		dst = binary.LittleEndian.AppendUint64(dst, m.Producer)
		dst = binary.LittleEndian.AppendUint64(dst, m.Sequence)
	}
	if m.Flags&FlagHidden != 0 {
		dst = append(dst, m.Hidden...)
	}
	if m.Flags&FlagFilter != 0 {
		dst = append(append(dst, byte(len(m.Filter))), m.Filter...)
	}
	if m.Flags&FlagLetter != 0 {
		dst = binary.LittleEndian.AppendUint64(dst, m.Letter.Source)
		dst = binary.LittleEndian.AppendUint64(dst, m.Letter.Number)
		dst = binary.LittleEndian.AppendUint64(dst, m.Letter.Floor)
	}
	if m.Flags&FlagSealed != 0 {
		dst = append(dst, m.Seal...)
	}
	return dst
}

// HeadOf returns the bytes that ParseHead reads of a record, borrowed.
func HeadOf(rec []byte) ([]byte, error) {
	var h Head
	at, err := parseHead(rec, &h)
	return rec[:at:at], err
}

// ParseHead reads the head and extras of a record. h.Dedup is borrowed from rec.
func ParseHead(rec []byte, h *Head) error {
	_, err := parseHead(rec, h)
	return err
}

// parseHead is ParseHead that also returns the offset of the exchange name.
func parseHead(rec []byte, h *Head) (at int, err error) {
	if len(rec) < FixedSize {
		return 0, ErrTruncated
	}
	*h = Head{
		Flags:      binary.LittleEndian.Uint16(rec),
		Priority:   rec[2],
		Properties: binary.LittleEndian.Uint32(rec[5:]),
		Size:       binary.LittleEndian.Uint32(rec[9:]),
	}
	if h.Flags&extraFlags == 0 {
		return FixedSize, nil
	}
	return parseExtras(rec, h)
}

func parseExtras(rec []byte, h *Head) (at int, err error) {
	r := extras{rec: rec, at: FixedSize}
	if h.Flags&FlagExpiration != 0 {
		h.Expiration = r.uint64()
	}
	if h.Flags&FlagDelay != 0 {
		h.Delay = r.uint64()
	}
	if h.Flags&FlagCounts != 0 {
		both := r.uint64()
		h.Deliveries, h.Acquired = uint32(both), uint32(both>>32)
	}
	if h.Flags&FlagDedup != 0 {
		h.Dedup = r.short()
	}
	if h.Flags&FlagProducer != 0 {
		h.Producer = r.uint64()
		h.Sequence = r.uint64()
	}
	if h.Flags&FlagHidden != 0 {
		h.Hidden = r.keys(h.Flags&FlagManyHidden != 0)
	}
	if h.Flags&FlagFilter != 0 {
		h.Filter = r.short()
	}
	if h.Flags&FlagLetter != 0 {
		h.Letter = Letter{Source: r.uint64(), Number: r.uint64(), Floor: r.uint64()}
	}
	if h.Flags&FlagSealed != 0 {
		h.Seal = r.seal()
	}
	if r.missing {
		return 0, ErrTruncated
	}
	return r.at, nil
}

// extras reads the optional fields one after another; missing is set once bytes were missing.
type extras struct {
	rec     []byte
	at      int
	missing bool
}

func (r *extras) take(n int) []byte {
	if r.missing || len(r.rec)-r.at < n {
		r.missing = true
		return nil
	}
	b := r.rec[r.at : r.at+n]
	r.at += n
	return b
}

func (r *extras) uint64() uint64 {
	if b := r.take(8); b != nil {
		return binary.LittleEndian.Uint64(b)
	}
	return 0
}

// keys reads a list of keys and returns it still encoded.
func (r *extras) keys(many bool) []byte {
	from, count := r.at, uint64(0)
	if many {
		count = r.uint64()
	} else if b := r.take(1); b != nil {
		count = uint64(b[0])
	}
	for ; count > 0 && !r.missing; count-- {
		r.short()
	}
	if r.missing {
		return nil
	}
	return r.rec[from:r.at:r.at]
}

// seal reads a seal and returns it still encoded.
func (r *extras) seal() []byte {
	from := r.at
	if mark := r.take(MarkSize + 1); mark != nil {
		r.take(8 * int(mark[MarkSize]))
	}
	if r.missing {
		return nil
	}
	return r.rec[from:r.at:r.at]
}

func (r *extras) short() []byte {
	if b := r.take(1); b != nil {
		return r.take(int(b[0]))
	}
	return nil
}

// Parse parses a record. The slices of m are borrowed from rec.
func Parse(rec []byte, m *Message) error {
	rest, err := parseClear(rec, m)
	if err != nil {
		return err
	}
	if m.Flags&FlagSealed != 0 {
		return ErrSealed
	}
	plen, blen := uint64(m.Properties), uint64(m.Size)
	if uint64(len(rest)) < plen+blen {
		return ErrTruncated
	}
	m.Props, rest = rest[:plen:plen], rest[plen:]
	m.Body = rest[:blen:blen]
	return nil
}

// parseClear reads everything before the properties and returns the rest.
func parseClear(rec []byte, m *Message) (rest []byte, err error) {
	at, err := parseHead(rec, &m.Head)
	if err != nil {
		return nil, err
	}
	xlen, klen := int(rec[3]), int(rec[4])
	rest = rec[at:]
	if len(rest) < xlen+klen {
		return nil, ErrTruncated
	}
	m.Exchange, rest = rest[:xlen:xlen], rest[xlen:]
	m.RoutingKey, rest = rest[:klen:klen], rest[klen:]
	return rest, nil
}
