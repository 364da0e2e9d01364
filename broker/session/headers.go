package session

import (
	"encoding/binary"
	"hash/maphash"
	"slices"

	"github.com/warrenmq/warren/protocol"
)

// addedHeaders is about how many bytes the broker adds to a message's headers.
const addedHeaders = 64

// roomFor returns an empty table for a changed copy of headers.
func roomFor(headers protocol.RawTable) protocol.RawTable {
	return make(protocol.RawTable, 0, len(headers)+addedHeaders)
}

// appendHeader appends a field of another table. Most are strings, which are not decoded for that.
func appendHeader(dst, key []byte, value protocol.RawValue) []byte {
	if value.Tag != 'S' {
		return protocol.AppendField(dst, string(key), value.Decode())
	}
	dst = append(append(dst, byte(len(key))), key...)
	dst = binary.BigEndian.AppendUint32(append(dst, value.Tag), uint32(len(value.Data)))
	return append(dst, value.Data...)
}

var headerSeed = maphash.MakeSeed()

// mayHaveDuplicates reports whether two header names have the same hash.
func mayHaveDuplicates(headers protocol.RawTable) bool {
	hashes := make([]uint64, 0, 64)
	for key := range headers.Each {
		hashes = append(hashes, maphash.Bytes(headerSeed, key))
	}
	slices.Sort(hashes)
	return len(slices.Compact(hashes)) < len(hashes)
}

// dropDuplicates keeps only the first header of each name.
func dropDuplicates(headers protocol.RawTable) protocol.RawTable {
	kept := roomFor(headers)
	seen := map[string]bool{}
	for key, value := range headers.Each {
		if !seen[string(key)] {
			seen[string(key)] = true
			kept = appendHeader(kept, key, value)
		}
	}
	return kept
}

// without returns a copy of headers without the given names.
func without(headers protocol.RawTable, names ...string) protocol.RawTable {
	kept := roomFor(headers)
	for key, value := range headers.Each {
		if !slices.Contains(names, string(key)) {
			kept = appendHeader(kept, key, value)
		}
	}
	return kept
}
