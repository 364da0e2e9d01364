package queue

import (
	"fmt"
	"slices"
	"testing"

	"github.com/warrenmq/warren/broker/message"
	"github.com/warrenmq/warren/store/format"
)

// singly splits the deliveries among effects into one for each message.
func singly(effects []Effect) (list []Effect) {
	for _, e := range effects {
		count := e.Count
		for e.Count = 1; e.Kind == Deliver && count > 0; count-- {
			list = append(list, e)
			if e.Number, e.Offset = e.Number+1, e.Offset+e.Stride; e.Stream {
				e.Ready++
			}
		}
	}
	return list
}

// TestANewLeaderDeliversTheSame, when it resends and when it goes on from a snapshot. Entries fill many blocks, runs many chunks of
// unacked messages, and requeued messages many pages.
func TestANewLeaderDeliversTheSame(t *testing.T) {
	for name, change := range map[string]func(*Config){
		"classic":    func(*Config) {},
		"priorities": func(c *Config) { c.MaxPriority = 255 },
		"quorum":     func(c *Config) { c.Type = Quorum },
		"retries":    func(c *Config) { c.Type, c.Retry, c.RetryMinMs, c.RetryMaxMs = Quorum, RetryAll, 500, 2000 },
		"stream":     func(c *Config) { c.Type = Stream },
		"retention":  func(c *Config) { c.Type, c.SegmentBytes, c.MaxLengthBytes = Stream, 10_000, 40_000 },
	} {
		for seed := range uint64(max(*seeds/200, 1)) {
			t.Run(fmt.Sprint(name, " ", seed), func(t *testing.T) {
				l := &leaderChanges{world: newWorld(t), generator: newGenerator(seed)}
				l.do(reading, declare(1, change), &Attach{Queue: 1, Consumer: 1, Window: 1 << 30, Prefetch: 1500})
				for round := range 24 {
					if round == 12 {
						l.held = slices.DeleteFunc(l.held, l.dropped)
						l.held = append(l.held, singly(l.do(reading, &Raise{Format: format.V3}))...)
					}
					l.round()
				}
			})
		}
	}
}

// leaderChanges has one consumer of one queue, and restores a second machine before each entry.
type leaderChanges struct {
	*world
	*generator
	held []Effect // the unacked messages, as they were delivered
}

// dropped reports whether a message cannot be resent: see Set.Keeps.
func (l *leaderChanges) dropped(e Effect) bool { return !l.set.Keeps(&e) }

func (l *leaderChanges) round() {
	next := restored(l.t, snapshot(l.t, l.set), func(uint64, int64) {})
	if len(l.held) > 0 {
		from := l.rng.IntN(len(l.held))
		again := singly(next.Resume(reading, []Seen{{Consumer: 1, Number: l.held[from].Number - 1}}, nil))
		l.same("resent", slices.DeleteFunc(again, l.dropped), slices.DeleteFunc(slices.Clone(l.held[from:]), l.dropped))
	}
	l.now += 10 * l.pass()
	e := l.entry(batchOf(reading, 0, l.commands()))
	var effects [2][]Effect
	for i, s := range []*Set{l.set, next} {
		var err error
		if effects[i], err = s.Apply(e, nil); err != nil {
			l.t.Fatal(err)
		}
	}
	l.same("after a snapshot", effects[1], effects[0])
	l.held = append(l.held, singly(effects[0])...)
}

// commands publishes, and settles or requeues some of what is held.
func (l *leaderChanges) commands() *Batch {
	var b Batch
	b.Add(&Adjust{Consumer: 1, Prefetch: pick[uint32](l.generator, 1, 1500, 1500)})
	var m message.Message
	for n, alike := 0, l.chance(30); n < 600; n++ {
		if n == 0 || !alike {
			m = l.message()
		}
		b.Publish(1, 0, []ID{1}, &m)
	}
	percent := pick(l.generator, 0, 5, 60)
	l.held = slices.DeleteFunc(l.held, func(e Effect) bool {
		if !l.chance(percent) {
			return false
		}
		back := &Return{Consumer: 1, From: e.Number, To: e.Number, Cause: Cause(1 + l.rng.IntN(int(CauseLost)))}
		b.Add(pick[Command](l.generator, back, &Settle{Consumer: 1, From: e.Number, To: e.Number}))
		return true
	})
	return &b
}

func (l *leaderChanges) same(what string, got, want []Effect) {
	for i := range min(len(got), len(want)) {
		if got[i] != want[i] {
			l.t.Fatalf("entry %d, %s:\n got  %+v\n want %+v", l.index, what, got[i], want[i])
		}
	}
	if len(got) != len(want) {
		l.t.Fatalf("entry %d, %s: %d effects, want %d", l.index, what, len(got), len(want))
	}
}
