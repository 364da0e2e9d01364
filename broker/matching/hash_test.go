package matching

import (
	"slices"
	"strconv"
	"testing"

	"github.com/warrenmq/warren/protocol"
)

// TestANumberIsOneKeyInEveryWidth: client libraries choose the width, and RabbitMQ hashes the number.
func TestANumberIsOneKeyInEveryWidth(t *testing.T) {
	x, refusal := kind(t, "x-consistent-hash").New(protocol.Table{{Key: argHashHeader, Value: "customer"}}.Raw())
	if refusal != nil {
		t.Fatal(refusal)
	}
	for i := range 16 {
		x = x.With(prepared(t, "x-consistent-hash", "1", strconv.Itoa(i), nil))
	}
	with := func(customer any) *Message {
		return &Message{Headers: protocol.Table{{Key: "customer", Value: customer}}.Raw()}
	}
	var chosen []string
	for n := range int32(100) {
		want := names(x, with(n))
		for _, same := range []any{int8(n), uint8(n), int16(n), uint16(n), uint32(n), int64(n)} {
			wantNames(t, x, with(same), want...)
		}
		wantNames(t, x, with(int8(-n)), names(x, with(int64(-n)))...)
		wantNames(t, x, with(uint32(1<<31)+uint32(n)), names(x, with(int64(1<<31)+int64(n)))...)
		chosen = append(chosen, names(x, with(int64(n)<<32))...)
	}
	seven := with(int16(7))
	if n := testing.AllocsPerRun(10, func() { x.Match(seven, func(*Target) {}) }); n > 0 {
		t.Errorf("%v allocations for a message", n)
	}
	if slices.Sort(chosen); len(slices.Compact(chosen)) < 12 {
		t.Errorf("large numbers go only to %v", slices.Compact(chosen))
	}
}
