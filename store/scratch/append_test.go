package scratch

import (
	"bytes"
	"math/rand/v2"
	"testing"
)

func TestAppendGivesWhatTheBuiltInGives(t *testing.T) {
	source := make([]byte, 3*uncachedFrom)
	_, _ = rand.NewChaCha8([32]byte{}).Read(source)
	const head = 7
	for _, n := range []int{0, uncachedFrom - 1, uncachedFrom, uncachedFrom + 1, 2*uncachedFrom - head} {
		for _, room := range []int{0, n / 2, max(n-1, 0), n, n + 1} {
			dst := append(make([]byte, 0, head+room), "a head."...)
			got := Append(dst, source[:n])
			want := append(append(make([]byte, 0, cap(dst)), dst...), source[:n]...)
			if !bytes.Equal(got, want) || cap(got) != cap(want) {
				t.Errorf("%d bytes into room for %d: equal: %t, capacity %d, want %d", n, room, bytes.Equal(got, want), cap(got), cap(want))
			}
			if inPlace := &got[0] == &dst[0]; inPlace != (n <= room) {
				t.Errorf("%d bytes into room for %d: in place: %t", n, room, inPlace)
			}
		}
	}
}
