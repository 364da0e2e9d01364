package matching

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/warrenmq/warren/protocol"
)

// drawnHeaders returns some headers. Many of their values are equal though their types differ.
func drawnHeaders(r *rand.Rand) (t protocol.Table) {
	values := []any{nil, true, "", "a", []byte("a"), int8(1), int64(1), int32(1000), protocol.Timestamp(1), float32(1), 1.0, protocol.Array{"a"}}
	for range []int{0, 1, 1, 2, 2, 3, filingsMax + 4}[r.IntN(7)] {
		t = append(t, protocol.Field{Key: []string{"a", "b", "c", "x-d"}[r.IntN(4)], Value: values[r.IntN(len(values))]})
	}
	return t
}

func TestAHeadersBindingMatchesAmongManyAsItDoesAlone(t *testing.T) {
	r, x := rand.New(rand.NewPCG(1, 2)), empty(t, "headers")
	var live []*Binding
	for step := range 900 {
		if at := r.IntN(200); at < len(live) {
			x = x.Without(live[at])
			live = slices.Delete(live, at, at+1)
		} else {
			mode := table("x-match", []string{"all", "any", "all-with-x", "any-with-x"}[r.IntN(4)])
			b := prepared(t, "headers", "", fmt.Sprintf("%04d", step), append(mode, drawnHeaders(r)...))
			x, live = x.With(b), append(live, b)
		}
		m := &Message{Headers: drawnHeaders(r).Raw()}
		var want []string
		for _, b := range live {
			if b.headers.matches(m.Headers) {
				want = append(want, b.Target.Name)
			}
		}
		if got := slices.Compact(names(x, m)); !slices.Equal(got, want) {
			t.Fatalf("step %d: %v selects\n%v, want\n%v", step, m.Headers.Decode(), got, want)
		}
	}
	for _, b := range live {
		x = x.Without(b)
	}
	if left := x.(*headers); left.scanned.count+left.filed.Len() > 0 {
		t.Errorf("without bindings, %d are scanned and %d hashes are filed", left.scanned.count, left.filed.Len())
	}
}

func BenchmarkHeaders(b *testing.B) {
	for _, bindings := range []int{10, 100, 10000} {
		x := empty(b, "headers")
		for i := range bindings {
			x = x.With(prepared(b, "headers", "", "q", table("kind", "order", "tenant", fmt.Sprint(i))))
		}
		m := &Message{Headers: table("kind", "order", "tenant", fmt.Sprint(bindings-1), "id", int64(1)).Raw()}
		b.Run(fmt.Sprint(bindings), func(b *testing.B) {
			for b.Loop() {
				x.Match(m, func(*Target) {})
			}
		})
	}
}
