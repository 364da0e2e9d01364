package peers

import (
	"testing"
	"testing/synctest"
	"time"
)

// TestTheClustersClockIsThatOfMostNodes, whichever node asks.
func TestTheClustersClockIsThatOfMostNodes(t *testing.T) {
	const hour, silent = 3_600_000, -1
	for name, c := range map[string]struct {
		ahead [4]int64
		want  int64
		ok    bool
	}{
		"all have jumped":     {[4]int64{hour + 20, hour, hour + 10, hour}, hour, true},
		"one is ahead":        {[4]int64{hour, 0, 0, 0}, 0, true},
		"one is behind":       {[4]int64{hour, -hour, hour, hour}, hour, true},
		"one does not answer": {[4]int64{hour, silent, hour, hour}, hour, true},
		"half are ahead":      {ahead: [4]int64{hour, 0, hour, 0}},
		"half do not answer":  {ahead: [4]int64{hour, silent, hour, silent}},
	} {
		synctest.Test(t, func(t *testing.T) {
			w, clock := newTown(t, nil, nil), func() int64 { return time.Now().UnixMilli() }
			for node, b := range w.brokers {
				b.Answers = map[Kind]Answerer{Clock: TellClock(func() int64 { return clock() + c.ahead[node-1] })}
				if c.ahead[node-1] == silent {
					b.Answers[Clock] = Answerer{Answer: func(Request, func([]byte, bool)) {}}
				}
			}
			for node, b := range w.brokers {
				if got, ok := b.ClockOffset(t.Context(), clock); got != c.want || ok != c.ok {
					t.Errorf("%s: node %d finds %d, %v; want %d, %v", name, node, got, ok, c.want, c.ok)
				}
			}
		})
	}
}
