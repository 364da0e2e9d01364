package session

import (
	"bytes"
	"encoding/binary"
	"math"
	"strings"
	"testing"

	"github.com/warrenmq/warren/protocol"
)

// TestAnOffsetInTheFarFuture stays in the future, such as a timestamp in nanoseconds.
func TestAnOffsetInTheFarFuture(t *testing.T) {
	for _, seconds := range []uint64{1_798_718_528e9, math.MaxInt64, math.MaxUint64} {
		from, ok := streamOffset(protocol.RawValue{Tag: 'T', Data: binary.BigEndian.AppendUint64(nil, seconds)})
		if !ok || from.Value < 1<<60 {
			t.Errorf("%d s are %d ms", seconds, from.Value)
		}
	}
}

// TestAStreamDeliveryHasNothingOfTheOneBefore, whose buffers it uses. The record, which other readers share, stays as it is.
func TestAStreamDeliveryHasNothingOfTheOneBefore(t *testing.T) {
	var buffers streamBuffers
	for offset, length := range []int{300, 0, 10, 1000, 10} {
		var list protocol.PropertyList
		if length > 0 {
			list.Present, list.Headers = protocol.FlagHeaders, protocol.AppendField(nil, "h", strings.Repeat("x", length))
		}
		props := list.Append(make([]byte, 0, 2000))
		want := new(streamBuffers).streamed(list.Append(nil), uint64(offset), false)
		if got := buffers.streamed(props, uint64(offset), false); !bytes.Equal(got, want) {
			t.Errorf("offset %d has the properties %q, want %q", offset, got, want)
		}
		if !bytes.Equal(props, list.Append(nil)) {
			t.Errorf("the record at offset %d has changed", offset)
		}
	}
}
