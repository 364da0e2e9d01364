package queue

import (
	"fmt"
	"strings"
	"testing"

	"github.com/warrenmq/warren/broker/queue/runs"
)

// look shows what Look gives, some at a time.
func (s *script) look(id ID, from runs.Place, most int) string {
	var out strings.Builder
	for more := true; more; {
		var list []Stretch
		list, more = s.set.Look(id, from, most)
		for i := range list {
			one := &list[i]
			fmt.Fprintf(&out, "%s: %s", strings.Join(s.names(one.Index, one.Offset, one.Stride, one.Count), " "), one.State)
			if one.State == StateUnacked {
				fmt.Fprintf(&out, " by s%d.c%d", one.Holder.Session.Session, one.Holder.Consumer)
			}
			if one.Redelivered {
				out.WriteString(", redelivered")
			}
			out.WriteString("\n")
			from = one.End()
		}
	}
	return orNothing(out.String())
}

// TestLookAtALongQueue whose runs are packed: every message is seen once, in order, however few are asked for at a time.
func TestLookAtALongQueue(t *testing.T) {
	w := newWorld(t)
	w.do(SessionKey{}, &Declare{Queue: 1, Config: DefaultConfig()})
	const entries, each = 50, 100
	for range entries {
		var b Batch
		for i := range each {
			m := plain(strings.Repeat("x", i%3+1))
			b.Publish(0, 0, []ID{1}, &m)
		}
		w.apply(batchOf(SessionKey{}, 0, &b))
	}
	for _, most := range []int{1, 7, 1000} {
		seen, from := 0, runs.Place{}
		for more := true; more; {
			var list []Stretch
			if list, more = w.set.Look(1, from, most); len(list) > most || len(list) == 0 {
				t.Fatalf("%d stretches, of at most %d", len(list), most)
			}
			for i := range list {
				if list[i].Compare(from) < 0 {
					t.Fatalf("%v comes behind %v", list[i].Place, from)
				}
				seen, from = seen+int(list[i].Count), list[i].End()
			}
		}
		if seen != entries*each {
			t.Errorf("%d of %d messages are seen, %d at a time", seen, entries*each, most)
		}
	}
}
