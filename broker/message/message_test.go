package message

import (
	"bytes"
	"encoding/binary"
	"math"
	"reflect"
	"slices"
	"strconv"
	"testing"
)

func full() Message {
	return Message{
		Flags:      FlagPersistent | FlagExpiration | FlagDelay | FlagCounts | FlagDedup | FlagProducer | FlagRedelivered | FlagHidden | FlagFilter | FlagLetter,
		Priority:   7,
		Expiration: 60000, Delay: 5000, Deliveries: 3, Acquired: 4, Dedup: []byte("once"), Producer: 11, Sequence: 12,
		Hidden: []byte("\x02\x03bcc\x00"), Filter: []byte("eu"),
		Letter:   Letter{Source: 13, Number: 14, Floor: 15},
		Exchange: []byte("orders"), RoutingKey: []byte("eu.new"), Props: []byte{0x90, 0}, Body: []byte("body"),
	}
}

func TestRecordRoundTripsWithEveryCombinationOfExtras(t *testing.T) {
	for flags := range 1024 {
		in := full()
		in.Flags = uint16(flags)
		rec := Append(nil, &in)
		if len(rec) != in.Length() {
			t.Fatalf("flags %b: Length says %d, Append wrote %d", flags, in.Length(), len(rec))
		}
		var out Message
		if err := Parse(rec, &out); err != nil {
			t.Fatalf("flags %b: %v", flags, err)
		}
		again := Append(nil, &out)
		if !bytes.Equal(rec, again) {
			t.Fatalf("flags %b: record changed on its way", flags)
		}
		if out.Size != 4 || out.Properties != 2 || !bytes.Equal(out.Body, in.Body) || !bytes.Equal(out.Exchange, in.Exchange) {
			t.Fatalf("flags %b: %+v", flags, out)
		}
		var h Head
		if err := ParseHead(rec, &h); err != nil || !reflect.DeepEqual(h, out.Head) {
			t.Fatalf("flags %b: ParseHead %+v, Parse %+v (%v)", flags, h, out.Head, err)
		}
	}
}

func TestTruncatedRecordIsRefused(t *testing.T) {
	in := full()
	rec := Append(nil, &in)
	for n := range rec {
		var m Message
		if err := Parse(rec[:n], &m); err == nil {
			t.Fatalf("%d of %d bytes were taken for a record", n, len(rec))
		}
	}
}

// TestALengthOfGigabytesIsRefused, also where an int has 32 bits: make test-32.
func TestALengthOfGigabytesIsRefused(t *testing.T) {
	in := full()
	rec := Append(nil, &in)
	refused := 0
	for at := range len(rec) - 3 {
		for _, length := range []uint32{math.MaxInt32, math.MaxInt32 + 1, math.MaxUint32} {
			damaged := bytes.Clone(rec)
			binary.LittleEndian.PutUint32(damaged[at:], length)
			var m Message
			if err := Parse(damaged, &m); err != nil {
				refused++
			} else if uint32(len(m.Props)) != m.Properties || uint32(len(m.Body)) != m.Size {
				t.Errorf("%d at byte %d: %d and %d bytes were taken for %d and %d", length, at, len(m.Props), len(m.Body), m.Properties, m.Size)
			}
		}
	}
	if refused == 0 {
		t.Error("no length was hit")
	}
}

func TestPlainRecordDoesNotAllocate(t *testing.T) {
	in := Message{Priority: NoPriority, RoutingKey: []byte("q"), Body: make([]byte, 16)}
	buf := make([]byte, 0, 256)
	var out Message
	if n := testing.AllocsPerRun(100, func() {
		buf = Append(buf[:0], &in)
		if Parse(buf, &out) != nil {
			t.Fatal("not parsed")
		}
	}); n != 0 {
		t.Fatalf("%v allocations", n)
	}
}

func TestAnyNumberOfHiddenKeysRoundTrips(t *testing.T) {
	for _, n := range []int{0, 1, hiddenFew, hiddenFew + 1, 70_000} {
		keys := make([]string, n)
		for i := range keys {
			keys[i] = strconv.Itoa(i)
		}
		m, back := Message{Body: []byte("body")}, Message{}
		m.Hide(keys)
		if err := Parse(Append(nil, &m), &back); err != nil || !slices.Equal(back.HiddenKeys(), keys) || string(back.Body) != "body" {
			t.Errorf("of %d keys, %d come back: %v", n, len(back.HiddenKeys()), err)
		}
		if many := m.Flags&FlagManyHidden != 0; many != (n > hiddenFew) {
			t.Errorf("%d keys have the flags %b", n, m.Flags)
		}
		if m.HideFew(); m.Flags != FlagHidden || !slices.Equal(m.HiddenKeys(), keys[:min(n, hiddenFew)]) {
			t.Errorf("the older form has %d of %d keys, and the flags %b", len(m.HiddenKeys()), n, m.Flags)
		}
	}
}
