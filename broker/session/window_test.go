package session

import (
	"cmp"
	"testing"
	"time"
)

// TestAWindowHoldsWhatTheClientTakes gives what a consumer's window becomes after messages of one size have left it.
func TestAWindowHoldsWhatTheClientTakes(t *testing.T) {
	const kib, mib = 1 << 10, 1 << 20
	for name, c := range map[string]struct {
		consumers int
		size      int64
		prefetch  int
		limit     uint16 // of the channel
		noAck     bool
		paced     bool
		took      time.Duration // for half of the window to leave; 0: an hour
		before    uint32
		want      uint32
	}{
		"small messages":                       {consumers: 1, size: 100, prefetch: 1000, paced: true, before: mib, want: mib},
		"twice the prefetch of large ones":     {consumers: 1, size: 100 * kib, prefetch: 50, paced: true, before: mib, want: 10000 * kib},
		"the channel's limit":                  {consumers: 1, size: 100 * kib, limit: 25, before: mib, want: 5000 * kib},
		"the lower of both limits":             {consumers: 1, size: 100 * kib, prefetch: 10, limit: 25, before: mib, want: 2000 * kib},
		"no prefetch":                          {consumers: 1, size: 4 * kib, before: mib, want: 4000 * kib},
		"no acknowledgements":                  {consumers: 1, size: 4 * kib, prefetch: 1, noAck: true, before: mib, want: 4000 * kib},
		"a fast client, step by step":          {consumers: 1, size: 128, noAck: true, took: time.Millisecond, before: mib, want: mib + mib/8},
		"a fast client, as far as it needs":    {consumers: 1, size: 128, took: 50 * time.Millisecond, before: 4 * mib, want: 4 * mib},
		"a fast client with a prefetch":        {consumers: 1, size: 128, limit: 10, took: time.Millisecond, before: mib, want: mib},
		"a client that has become slow":        {consumers: 1, size: 128, noAck: true, before: 4 * mib, want: 2 * mib},
		"no more than the most":                {consumers: 1, size: mib, limit: 1000, before: mib, want: windowMost},
		"a share where there are many":         {consumers: 64, size: mib, prefetch: 1000, before: 64 * kib, want: mib},
		"back when messages are small again":   {consumers: 1, size: 100, limit: 1000, before: windowMost, want: windowMost / 2},
		"not back for messages a little small": {consumers: 1, size: 5 * kib, limit: 1000, before: windowMost, want: windowMost},
		"not back with a prefetch of its own":  {consumers: 1, size: 100, prefetch: 1000, before: windowMost, want: windowMost},
		"back when it is paced":                {consumers: 1, size: 100, prefetch: 1000, paced: true, before: windowMost, want: windowMost / 2},
		"back when many have come":             {consumers: 64, size: 100, prefetch: 1000, before: windowMost, want: windowMost / 2},
	} {
		w := &writer{consumers: map[uint32]*consumer{}}
		w.rates.any = c.paced
		for i := range c.consumers {
			w.consumers[uint32(i)] = nil
		}
		half := int64(c.before) / 2 // this much has left
		messages := max(half/c.size, 1)
		one := &consumer{onChannel: &writerChannel{limit: c.limit}, prefetch: c.prefetch, noAck: c.noAck, window: c.before, drained: messages * c.size, messages: messages}
		left := one.drained
		w.resizeWindow(one, one.granted.Add(cmp.Or(c.took, time.Hour)))
		if diff := int64(one.window) - int64(c.want); diff < -c.size || diff > c.size {
			t.Errorf("%s: the window is %d, and should be %d", name, one.window, c.want)
		}
		if granted := one.drained - left; granted != int64(one.window)-int64(c.before) {
			t.Errorf("%s: the window changed by %d, and what is granted by %d", name, int64(one.window)-int64(c.before), granted)
		}
	}
}
