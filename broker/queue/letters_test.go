package queue

import (
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/warrenmq/warren/broker/message"
	"github.com/warrenmq/warren/broker/queue/codec"
	"github.com/warrenmq/warren/store/format"
)

// TestLettersAsASet compares with a map of all that have come.
func TestLettersAsASet(t *testing.T) {
	for seed := range uint64(50) {
		random := rand.New(rand.NewPCG(seed, 1))
		q, have, floor := &queue{extras: &noExtras}, map[uint64]bool{}, uint64(1)
		for step := range 2000 {
			if random.IntN(20) == 0 {
				floor += random.Uint64N(20)
			}
			l := message.Letter{Source: 1, Number: floor + random.Uint64N(50), Floor: floor}
			if random.IntN(10) == 0 { // one that was held up
				l.Floor = 1 + random.Uint64N(floor)
				l.Number = l.Floor + random.Uint64N(50)
			}
			want := l.Number < floor || have[l.Number]
			if q.letters != nil && l.Floor == floor && q.letters.have(&l) != want {
				t.Fatalf("seed %d, step %d: have(%+v) is not %v", seed, step, l, want)
			}
			if fresh := q.recordLetter(&l, uint64(step), format.V2); l.Floor == floor && fresh == want {
				t.Fatalf("seed %d, step %d: %+v is new: %v; spans %v", seed, step, l, fresh, q.letters[1].spans)
			}
			have[l.Number] = true
			spans := q.letters[1].spans
			for i := 1; i < len(spans); i++ {
				if spans[i].first <= spans[i-1].last+1 {
					t.Fatalf("seed %d: spans %v", seed, spans)
				}
			}
		}
	}
}

// TestLettersAreBounded in their sources and in the spans of one.
func TestLettersAreBounded(t *testing.T) {
	q := &queue{extras: &noExtras}
	for n := range uint64(3 * spansMax) {
		q.recordLetter(&message.Letter{Source: 1, Number: 10 + 2*n, Floor: 1}, n, format.V2)
	}
	if n := len(q.letters[1].spans); n != spansMax {
		t.Errorf("%d spans", n)
	}
	if newest := (message.Letter{Source: 1, Number: 10 + 2*(3*spansMax-1)}); !q.letters.have(&newest) {
		t.Error("the newest is forgotten")
	}
	for n := range uint64(2 * sourcesMax) {
		q.recordLetter(&message.Letter{Source: 100 + n, Number: 1, Floor: 1}, 1e6+n, format.V2)
	}
	if n := len(q.letters); n > sourcesMax || n < sourcesMax/2 {
		t.Errorf("%d sources", n)
	}
	if newest := (message.Letter{Source: 100 + 2*sourcesMax - 1, Number: 1}); !q.letters.have(&newest) {
		t.Error("the newest source is forgotten")
	}
	written := codec.Writer(nil)
	q.letters.code(written)
	var again letters
	again.code(codec.Reader(written.Data))
	for id, a := range q.letters {
		if b := again[id]; b == nil || b.used != a.used || !slices.Equal(a.spans, b.spans) {
			t.Fatalf("source %d is not the same after a snapshot", id)
		}
	}
}

// TestALetterThatMayBeForgottenIsDoubted, also after the gaps of all pending letters have been filled. A new one is not.
func TestALetterThatMayBeForgottenIsDoubted(t *testing.T) {
	q := &queue{extras: &noExtras}
	letter := func(n uint64) *message.Letter { return &message.Letter{Source: 1, Number: n, Floor: 1} }
	const last = 4 * spansMax
	for n := uint64(2); n <= last; n += 2 {
		if q.letters.mayHaveForgotten(letter(n)) {
			t.Fatalf("%d is new", n)
		}
		q.recordLetter(letter(n), n, format.V2)
	}
	for i := range uint64(spansMax / 2) {
		q.recordLetter(letter(last-1-2*i), last+i, format.V2)
	}
	for n := uint64(2); n <= last; n += 2 {
		if !q.letters.have(letter(n)) && !q.letters.mayHaveForgotten(letter(n)) {
			t.Fatalf("%d would come again without a flag", n)
		}
	}
}

// TestBusySourcesAreRemembered, up to a limit. Idle ones make room as before.
func TestBusySourcesAreRemembered(t *testing.T) {
	for _, c := range []struct{ sources, entriesApart, least, most uint64 }{
		{5 * sourcesMax, 1, 5 * sourcesMax, 5 * sourcesMax},
		{5 * sourcesMax, 100, sourcesMax / 2, sourcesMax},
		{sourcesBusyMax + 1, 0, sourcesBusyMax / 2, sourcesBusyMax},
	} {
		q := &queue{extras: &noExtras}
		for n := range c.sources {
			q.recordLetter(&message.Letter{Source: n, Number: 1, Floor: 1}, n*c.entriesApart, format.V3)
		}
		if n := uint64(len(q.letters)); n < c.least || n > c.most {
			t.Errorf("%+v: %d are remembered", c, n)
		}
	}
}

// TestALetterThatIsDoubtedIsFlagged when it is delivered.
func TestALetterThatIsDoubtedIsFlagged(t *testing.T) {
	w, key, m := newWorld(t), SessionKey{1, 1}, plain("")
	w.do(key, &Raise{Format: format.V3}, declare(1, nil))
	send := func(first, last uint64) {
		var b Batch
		for n := first; n <= last; n += 2 {
			m.Flags, m.Letter = message.FlagLetter, message.Letter{Source: 9, Number: n, Floor: 1}
			b.Publish(1, 0, []ID{1}, &m)
		}
		w.apply(batchOf(key, 0, &b))
	}
	send(2, 4*spansMax)
	w.do(key, &Purge{Queue: 1})
	send(4, 4)
	if got := w.do(key, &Get{Queue: 1, Consumer: 1, Request: 1}); got[0].Kind != Got || !got[0].Redelivered {
		t.Errorf("%+v", got)
	}
}

// TestAGroupThatBeginsEmptyIsANewSource: targets may remember the letters of a log that was lost.
func TestAGroupThatBeginsEmptyIsANewSource(t *testing.T) {
	var sources [2]uint64
	for i := range sources {
		w := newWorld(t)
		w.now += int64(i)
		w.do(SessionKey{}, &TakeOver{}, declare(1, nil))
		before, _ := w.set.Origin(1)
		w.set = restored(t, snapshot(t, w.set), w.account)
		w.now += 5
		w.do(SessionKey{}, &TakeOver{})
		if after, _ := w.set.Origin(1); after.Source != before.Source {
			t.Errorf("the source %d is %d under the next leader", before.Source, after.Source)
		}
		sources[i] = before.Source
	}
	if sources[0] == sources[1] {
		t.Error("two logs have the same source")
	}
}

// TestTheLettersOfAQueueThatBeginsAnewKeepTheirExchange, though the queue has none now.
func TestTheLettersOfAQueueThatBeginsAnewKeepTheirExchange(t *testing.T) {
	w := newWorld(t)
	var b Batch
	b.Add(&Raise{Format: format.V3})
	b.Add(declare(1, func(c *Config) { c.MaxLength, c.DeadLetter, c.DeadLetterExchange = 0, true, "x" }))
	b.Publish(1, 0, []ID{1}, new(plain("")))
	b.Add(&Delete{Queue: 1})
	b.Add(declare(1, nil))
	w.apply(batchOf(SessionKey{}, 0, &b))
	if o, _ := w.set.Origin(1); o.Config.DeadLetterExchange != "x" {
		t.Errorf("%+v", o)
	}
	if first, next := w.set.OutboxNumbers(1); next != first+1 {
		t.Errorf("the letter has the number %d, and the next gets %d", first, next)
	}
}
