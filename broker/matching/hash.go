package matching

import (
	"cmp"
	"encoding/binary"
	"errors"
	"hash/fnv"
	"slices"
	"sort"
	"strconv"
	"strings"
	"sync"

	"github.com/warrenmq/warren/protocol"
)

// weightMax is the largest weight of a binding to a consistent-hash exchange.
const weightMax = 10000

// hashSource is what a consistent-hash exchange hashes: the routing key, a header, or a property.
type hashSource struct {
	header   string
	property string
}

// Arguments of a consistent-hash exchange.
const (
	argHashHeader   = "hash-header"
	argHashProperty = "hash-property"
)

func newConsistentHash(arguments protocol.RawTable) (Index, *protocol.Error) {
	var s hashSource
	header, byHeader := arguments.Lookup(argHashHeader)
	property, byProperty := arguments.Lookup(argHashProperty)
	if byHeader && byProperty {
		return nil, protocol.PreconditionFailed("hash-header and hash-property are mutually exclusive")
	}
	if byHeader {
		name, ok := header.Bytes()
		if !ok {
			return nil, protocol.PreconditionFailed("hash-header must be a string, got %s", header.TypeName())
		}
		s.header = string(name)
	}
	if byProperty {
		name, ok := property.Bytes()
		if !ok {
			return nil, protocol.PreconditionFailed("hash-property must be a string, got %s", property.TypeName())
		}
		s.property = string(name)
		if !slices.Contains([]string{"correlation_id", "message_id", "timestamp"}, s.property) {
			return nil, protocol.PreconditionFailed("Unsupported property: %s", s.property)
		}
	}
	return s.index(list{}), nil
}

// bindWeight reads the binding key, which is the weight.
func bindWeight(b *Binding) *protocol.Error {
	n, err := strconv.ParseInt(b.Key, 10, 64)
	if errors.Is(err, strconv.ErrRange) { // n is clamped
		err = nil
	}
	switch {
	case err != nil:
		return protocol.PreconditionFailed("The binding key must be an integer: %s", protocol.ErlangBinary([]byte(b.Key)))
	case n <= 0:
		return protocol.PreconditionFailed("The binding key must be greater than 0")
	case n > weightMax:
		return protocol.PreconditionFailed("The binding key must not exceed %d", weightMax)
	}
	b.weight = int(n)
	return nil
}

// consistentHash assigns each destination as many buckets as the weight of its first binding, and selects one bucket by jump consistent
// hash. Bindings are ordered by rank, because every node must build the same ring in whatever order it learns of them.
type consistentHash struct {
	source hashSource
	all    list
	ring   func() []share // built lazily, since bindings may change by the thousand
}

// share is a destination's range of buckets, from the end of the previous share up to end.
type share struct {
	end    int
	target *Target
}

func (s *hashSource) index(all list) *consistentHash {
	return &consistentHash{*s, all, sync.OnceValue(all.shares)}
}

// With implements Index.
func (x *consistentHash) With(b *Binding) Index { return x.source.index(x.all.with(b)) }

// Without implements Index.
func (x *consistentHash) Without(b *Binding) Index { return x.source.index(x.all.without(b)) }

// shares returns the ring of a consistent-hash exchange with these bindings.
func (l list) shares() (ring []share) {
	bindings := slices.Concat(l.chunks...)
	slices.SortFunc(bindings, func(a, b *Binding) int {
		return cmp.Or(cmp.Compare(a.Rank, b.Rank), a.Target.compare(b.Target), strings.Compare(a.Key, b.Key))
	})
	seen := map[Target]bool{}
	end := 0
	for _, b := range bindings {
		if !seen[*b.Target] {
			seen[*b.Target] = true
			end += b.weight
			ring = append(ring, share{end: end, target: b.Target})
		}
	}
	return ring
}

// ByKey implements Index.
func (x *consistentHash) ByKey() bool { return x.source == hashSource{} }

// Match implements Index.
func (x *consistentHash) Match(m *Message, visit func(*Target)) {
	ring := x.ring()
	if len(ring) == 0 {
		return
	}
	var number [8]byte
	bucket := jump(hash64(x.source.of(m, number[:0])), ring[len(ring)-1].end)
	visit(ring[sort.Search(len(ring), func(i int) bool { return bucket < ring[i].end })].target)
}

// of returns the bytes to hash. All messages without the value hash alike. A number is appended to spare, which is empty.
func (s *hashSource) of(m *Message, spare []byte) []byte {
	switch {
	case s.header != "":
		value, _ := m.Headers.Lookup(s.header)
		if n, isInteger := value.Int(); isInteger {
			return integerKey(spare, n)
		}
		return value.Data
	case s.property == "correlation_id":
		value, _ := m.Properties.CorrelationID()
		return value
	case s.property == "message_id":
		value, _ := m.Properties.MessageID()
		return value
	case s.property == "timestamp":
		if t, ok := m.Properties.Timestamp(); ok {
			return binary.BigEndian.AppendUint64(spare, t)
		}
		return nil
	}
	return []byte(m.Key)
}

// integerKey encodes an integer in the width that most clients use for it, whatever width it arrived in.
func integerKey(spare []byte, n int64) []byte {
	key := binary.BigEndian.AppendUint64(spare, uint64(n))
	if n == int64(int32(n)) {
		return key[4:]
	}
	return key
}

func hash64(b []byte) uint64 {
	h := fnv.New64a()
	_, _ = h.Write(b) // it never fails
	n := h.Sum64()
	n ^= n >> 33 // spread out keys that differ only in their last character
	n *= 0xff51afd7ed558ccd
	n ^= n >> 33
	return n
}

// jump is the jump consistent hash of Lamping and Veach: when a bucket is added, only the keys that map to it move.
func jump(key uint64, buckets int) int {
	b, j := int64(-1), int64(0)
	for j < int64(buckets) {
		b = j
		key = key*2862933555777941757 + 1
		j = int64(float64(b+1) * (float64(int64(1)<<31) / float64((key>>33)+1)))
	}
	return int(b)
}

// modulusHash spreads messages over all destinations, ordered by name, by the hash of their routing key.
type modulusHash struct {
	all  list
	ring func() []*Target // built lazily
}

func newModulus(all list) *modulusHash { return &modulusHash{all, sync.OnceValue(all.targets)} }

// With implements Index.
func (x *modulusHash) With(b *Binding) Index { return newModulus(x.all.with(b)) }

// Without implements Index.
func (x *modulusHash) Without(b *Binding) Index { return newModulus(x.all.without(b)) }

// ByKey implements Index.
func (x *modulusHash) ByKey() bool { return true }

// targets returns the destinations, each once, ordered by name.
func (l list) targets() (all []*Target) {
	l.each(func(t *Target) { all = append(all, t) })
	slices.SortFunc(all, (*Target).compare)
	return slices.CompactFunc(all, func(a, b *Target) bool { return *a == *b })
}

// Match implements Index.
func (x *modulusHash) Match(m *Message, visit func(*Target)) {
	if ring := x.ring(); len(ring) > 0 {
		visit(ring[hash64([]byte(m.Key))%uint64(len(ring))])
	}
}
