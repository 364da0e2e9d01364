package matching

import (
	"hash/maphash"
	"slices"

	"github.com/benbjohnson/immutable"

	"github.com/warrenmq/warren/protocol"
)

// headers selects the bindings whose arguments agree with the message's headers (spec 3.1.3.4). Beyond the first few, a binding is
// tested only if the message has a header under whose hash it is filed.
type headers struct {
	scanned list // tested for every message
	filed   *immutable.Map[uint64, list]
}

const (
	scannedFew = 16 // testing so many bindings costs about as much as looking up a message's headers
	filingsMax = 8  // of one binding, which may be tested once for each
)

func newHeaders() Index { return &headers{filed: immutable.NewMap[uint64, list](nil)} }

func (x *headers) ByKey() bool { return false }

func (x *headers) With(b *Binding) Index {
	hashes := b.headers.hashes()
	switch {
	case x.scanned.count < scannedFew || len(hashes) == 0:
	case b.headers.all: // it needs every header, so the rarest will do
		rarest := slices.MinFunc(hashes, func(a, b uint64) int { return x.under(a).count - x.under(b).count })
		return x.changed(list.with, b, rarest)
	case b.headers.any && len(hashes) <= filingsMax:
		return x.changed(list.with, b, hashes...)
	}
	return &headers{x.scanned.with(b), x.filed}
}

func (x *headers) Without(b *Binding) Index {
	next := x.changed(list.without, b, b.headers.hashes()...)
	next.scanned = x.scanned.without(b)
	return next
}

// changed returns a copy with change applied to the lists under some hashes.
func (x *headers) changed(change func(list, *Binding) list, b *Binding, hashes ...uint64) *headers {
	next := *x
	for _, hash := range hashes {
		if same := change(next.under(hash), b); same.count > 0 {
			next.filed = next.filed.Set(hash, same)
		} else {
			next.filed = next.filed.Delete(hash)
		}
	}
	return &next
}

func (x *headers) under(hash uint64) list {
	same, _ := x.filed.Get(hash)
	return same
}

func (x *headers) Match(m *Message, visit func(*Target)) {
	x.scanned.eachMatching(m.Headers, visit)
	if x.filed.Len() == 0 {
		return
	}
	for key, value := range m.Headers.Each {
		name := maphash.Bytes(headerSeed, key)
		x.under(name).eachMatching(m.Headers, visit)
		if hash := valueHash(value, millisecondsPerSecond); hash != 0 {
			x.under(name+hash).eachMatching(m.Headers, visit)
		}
	}
}

func (l list) eachMatching(headers protocol.RawTable, visit func(*Target)) {
	for _, chunk := range l.chunks {
		for _, b := range chunk {
			if b.headers.matches(headers) {
				visit(b.Target)
			}
		}
	}
}

var headerSeed = maphash.MakeSeed()

// hashes returns the hashes of the wanted headers.
func (h *headerMatch) hashes() (hashes []uint64) {
	for _, w := range h.wanted {
		hashes = append(hashes, maphash.String(headerSeed, w.key)+valueHash(w.value, 1))
	}
	return hashes
}

// valueHash is equal for values that sameValue takes for equal. It is 0 for all but integers and strings: their headers are found by name.
func valueHash(v protocol.RawValue, parts int64) uint64 {
	if n, ok := integerValue(v, parts); ok {
		return maphash.Comparable(headerSeed, n)
	}
	if text, ok := v.Bytes(); ok {
		return maphash.Bytes(headerSeed, text)
	}
	return 0
}
