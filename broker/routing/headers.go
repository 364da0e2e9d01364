package routing

import (
	"crypto/sha256"
	"math"
	"strconv"

	"github.com/warrenmq/warren/broker/message"
	"github.com/warrenmq/warren/protocol"
)

// Note copies a header that affects queues and streams into the message's own fields, since they do not read headers.
func Note(m *message.Message, header []byte, value protocol.RawValue) {
	switch string(header) {
	case headerKey:
		if m.Dedup = dedupKey(value); m.Dedup != nil {
			m.Flags |= message.FlagDedup
		}
	case "x-stream-filter-value":
		if text, ok := value.Bytes(); ok && len(text) > 0 {
			m.Flags |= message.FlagFilter
			m.Filter = FilterValue(text)
		}
	}
}

// FilterValue returns the stored form of a filter value: the value itself, or a digest if it is too long for a record.
func FilterValue(text []byte) []byte {
	if len(text) <= math.MaxUint8 {
		return text
	}
	digest := sha256.Sum256(text)
	return digest[:]
}

// keyMax is the longest deduplication key that is stored unhashed.
const keyMax = 64

// dedupKey returns a message's deduplication key, nil if the value is unusable. Values of different types differ, but integers of all
// widths count as one type.
func dedupKey(value protocol.RawValue) []byte {
	var key []byte
	switch n, isInteger := value.Int(); {
	case isInteger:
		key = strconv.AppendInt([]byte{'l'}, n, 10)
	case value.Tag == 'A' || value.Tag == 'F':
		return nil
	default:
		key = append([]byte{value.Tag}, value.Data...)
	}
	if len(key) > keyMax {
		sum := sha256.Sum256(key)
		return append([]byte{'#'}, sum[:]...)
	}
	return key
}
