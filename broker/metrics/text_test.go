package metrics

import "testing"

func TestLabelsOfOddNames(t *testing.T) {
	for name, want := range map[string]string{
		`a"b`: `a\"b`, `a\b`: `a\\b`, "a\nb": `a\nb`, "a\tü": "a\tü", "\uFFFD": "\uFFFD",
		"a\xff": "a\uFFFDFF", "a\xfe": "a\uFFFDFE", "\xc3\xff\"": "\uFFFDC3\uFFFDFF\\\"",
	} {
		if got := label("queue", name); got != `queue="`+want+`"` {
			t.Errorf("%q is written as %s, want %s", name, got, want)
		}
	}
}
