package oplog

import (
	"bytes"
	"testing"
)

// TestAnExcerptReadsAsItsEntry within its span, and has nothing else.
func TestAnExcerptReadsAsItsEntry(t *testing.T) {
	data := []byte("abcdefghij")
	for _, entry := range []Bytes{Whole(data), Packed(data, []Stretch{{Offset: 2}, {Offset: 7, At: 3}, {Offset: 13, At: 8}})} {
		for _, cut := range spansUpTo(17) {
			excerpt := entry.Excerpt(cut.Offset, cut.Length)
			for _, s := range spansUpTo(17) {
				wanted, _ := entry.Read(s.Offset, s.Length)
				if s.Offset < cut.Offset || s.Offset+s.Length > cut.Offset+cut.Length {
					wanted = nil
				}
				if got, err := excerpt.Read(s.Offset, s.Length); !bytes.Equal(got, wanted) || (err != nil) != (wanted == nil) {
					t.Fatalf("%+v of the excerpt %+v is %q, %v; wanted %q", s, cut, got, err, wanted)
				}
			}
		}
	}
}

func spansUpTo(end uint32) (all []Span) {
	for offset := range end {
		for length := uint32(1); offset+length <= end; length++ {
			all = append(all, Span{Offset: offset, Length: length})
		}
	}
	return all
}
