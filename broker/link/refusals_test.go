package link

import (
	"context"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/warrenmq/warren/broker/queue"
	"github.com/warrenmq/warren/broker/topology"
)

// limited has every queue refuse what would be more than so many messages.
func (w *world) limited(most int) {
	w.t.Helper()
	definition := map[string]any{"max-length": json.Number(fmt.Sprint(most)), "overflow": "reject-publish"}
	_, err := w.editor.PutPolicy(context.Background(), "/", "limit", false, topology.PolicyWish{Pattern: ".*", Definition: definition})
	w.must(err)
}

// TestRefusalsWhateverBreaks: queues come late and are full soon, leaders change, some of them with old metadata, and connections break.
// What a queue has room for is confirmed and there, in order, and everything else is refused and not there.
func TestRefusalsWhateverBreaks(t *testing.T) {
	for n := *seed; n < *seed+*seeds; n++ {
		t.Run(fmt.Sprint(n), func(t *testing.T) { refuse(t, rand.New(rand.NewPCG(n, 4))) })
	}
}

func refuse(t *testing.T, random *rand.Rand) {
	const messages, most = 300, 3
	w := newWorld(t)
	w.hushed = true
	w.limited(most)
	producer := w.session(1+random.Uint64N(4), 100)
	queues, want, turned := []queue.ID{w.declare("q0")}, make([][]string, 1), 0
	held := false
	for sent := uint64(0); sent < messages; {
		switch random.IntN(24) {
		case 0:
			w.log.lead(1+random.Uint64N(3), random.IntN(3))
		case 1:
			a := 1 + random.Uint64N(4)
			w.network.cut(a, 1+(a+random.Uint64N(3))%4)
		case 2, 3, 4, 5:
			queues, want = append(queues, w.declare(fmt.Sprint("q", len(queues)))), append(want, nil)
		case 6:
			w.tell()
		case 7, 8, 9:
			held = !held
			w.log.hold(held)
		case 10:
			w.behind[1+random.Uint64N(3)].CompareAndSwap(nil, w.editor.Catalog())
		case 11, 12:
			w.catchUp(1 + random.Uint64N(3))
		default:
			q := max(0, len(queues)-1-random.IntN(3))
			if from := producer.key.Node; w.catalog(from).QueueByID(uint64(queues[q])) == nil {
				w.catchUp(from) // nobody publishes to a queue that his node has not heard of
			}
			for range min(1+random.Uint64N(3), messages-sent) {
				sent++
				producer.publish(queues[q], sent, sent)
				if len(want[q]) < most {
					want[q] = append(want[q], fmt.Sprint(sent))
				} else {
					turned++
				}
			}
		}
	}
	for node := range uint64(3) {
		w.catchUp(node + 1)
	}
	w.log.lead(1+random.Uint64N(3), 0)
	w.log.hold(false)
	producer.until("all answers", func() bool { return len(producer.confirmed) == messages })
	if producer.refused != turned {
		t.Errorf("%d messages were refused, should be %d", producer.refused, turned)
	}
	w.tell()
	for q, id := range queues {
		if got := w.content(id, uint64(300+q), len(want[q])); !slices.Equal(got, want[q]) {
			t.Errorf("queue %d has %v, published were %v", q, got, want[q])
		}
	}
}

// TestARefusalBehindLaterAnswers: messages wait for their queue, which has no room for all of them when it comes, and later ones are answered
// for first. That the session has heard of these does not mean that it has heard of the refusal.
func TestARefusalBehindLaterAnswers(t *testing.T) {
	w := newWorld(t)
	w.limited(1)
	full, other := w.declare("full"), w.declare("other")
	w.behind[1].Store(w.editor.Catalog())
	late := w.declare("late")
	s := w.session(4, 100)
	s.publish(full, 1, 2)
	for s.isWaiting(1) { // for the leader's metadata, as long as it is given
		w.clocks.pass()
	}
	s.publish(late, 3, 4)
	s.publish(other, 5, 6)
	for s.isWaiting(6) {
		w.clocks.pass()
	}
	w.network.silence(1, 4, true)
	w.catchUp(1)
	w.eventually("the queue to be there", func() bool { return w.ready(1, late) == 1 })
	s.publish(other, 7, 7)
	w.eventually("everything to be applied", func() bool { return w.applied(1, s.key) == 4 })
	w.network.silence(1, 4, false)
	w.network.cut(1, 4)
	s.until("all answers", func() bool { return len(s.confirmed) == 7 })
	for number, refused := range map[uint64]bool{1: false, 2: true, 3: false, 4: true, 5: false, 6: true, 7: true} {
		if s.turned[number] != refused {
			t.Errorf("message %d was refused: %v", number, s.turned[number])
		}
	}
}

// applied gives the number of the last batch of a session that a member has applied.
func (w *world) applied(node uint64, key queue.SessionKey) uint64 {
	w.t.Helper()
	last := make(chan uint64, 1)
	w.must(w.groups[node].Do(func(s *queue.Set) { last <- s.Last(key) }))
	return <-last
}
