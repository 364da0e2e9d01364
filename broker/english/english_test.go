package english

import "testing"

func TestWordsAgreeWithTheirNumber(t *testing.T) {
	for _, c := range [][2]string{
		{Count(0, "node"), "0 nodes"},
		{Count(1, "node"), "1 node"},
		{Count(1001, "node"), "1001 nodes"},
		{Count(1, "entry is", "entries are"), "1 entry is"},
		{Count(2, "entry is", "entries are"), "2 entries are"},
	} {
		if c[0] != c[1] {
			t.Errorf("got %q, want %q", c[0], c[1])
		}
	}
}
