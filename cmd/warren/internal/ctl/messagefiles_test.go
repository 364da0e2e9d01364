package ctl

import (
	"io"
	"strings"
	"testing"
)

// TestAnImportEndsBetweenTwoLines, wherever it is interrupted.
func TestAnImportEndsBetweenTwoLines(t *testing.T) {
	const text = "one\ntwo\nthree"
	for before, want := range map[int]string{0: "", 1: "one\n", 4: "one\n", 7: "one\ntwo\n", 9: text} {
		l, head := &wholeLines{from: strings.NewReader(text)}, make([]byte, before)
		if _, err := io.ReadFull(l, head); err != nil {
			t.Fatal(err)
		}
		l.ending.Store(true)
		rest, err := io.ReadAll(l)
		if got := string(head) + string(rest); err != nil || got != want || l.cut.Load() != (want != text) || int(l.passed.Load()) != strings.Count(want, "\n") {
			t.Errorf("after %d bytes: %q in %d lines, cut %v, %v", before, got, l.passed.Load(), l.cut.Load(), err)
		}
	}
}
