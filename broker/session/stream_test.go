package session

import (
	"encoding/binary"
	"math"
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
