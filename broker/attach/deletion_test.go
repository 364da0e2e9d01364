package attach

import (
	"slices"
	"testing"

	"github.com/warrenmq/warren/broker/group"
	"github.com/warrenmq/warren/broker/queue"
)

// TestARefusedDeletionStaysRefused though its batch is handed in again: the answer to a basic.get, in front of it or in the same batch, has
// waited for room and was lost. The queue is unused by then.
func TestARefusedDeletionStaysRefused(t *testing.T) {
	get, deletion := queue.Encode(&queue.Get{Queue: 1, Consumer: 1, Request: 1}), queue.Encode(&queue.Delete{Queue: 1, Request: 2, IfUnused: true})
	for name, batches := range map[string][][]byte{"two batches": {get, deletion}, "one batch": {slices.Concat(get, deletion)}} {
		t.Run(name, func(t *testing.T) {
			inEachFormat(t, func(p *pair) {
				p.propose(messages(1, 1, 1, 1))
				p.hear(p.applyHandedIn())
				p.own(&queue.Attach{Queue: 1, Consumer: 1})
				for _, data := range batches {
					p.propose(data)
				}
				p.hear(slices.DeleteFunc(p.applyHandedIn(), func(e group.Event) bool { return e.Kind == queue.Got }))
				if !slices.ContainsFunc(p.heard, func(e group.Event) bool { return e.Request == 2 && e.Outcome == queue.InUse }) {
					t.Fatalf("the deletion is not refused: %+v", p.heard)
				}
				p.own(&queue.Detach{Consumer: 1})
				p.attach()
				p.hear(p.applyHandedIn())
				if c, there := p.set.Counts(1); !there || c.Messages() != 3 {
					t.Errorf("format %d: the queue is there: %v, with %d messages of 3", p.set.Format(), there, c.Messages())
				}
				p.wantConfirmed(3)
			})
		})
	}
}

// TestADeletionWhoseAnswerIsLostIsAnswered when it comes again.
func TestADeletionWhoseAnswerIsLostIsAnswered(t *testing.T) {
	inEachFormat(t, func(p *pair) {
		p.propose(queue.Encode(&queue.Delete{Queue: 1, Request: 2, IfUnused: true}))
		p.applyHandedIn()
		p.attach()
		p.hear(p.applyHandedIn())
		if !slices.ContainsFunc(p.heard, func(e group.Event) bool { return e.Request == 2 && e.Outcome == queue.Done }) {
			t.Errorf("format %d: %+v", p.set.Format(), p.heard)
		}
	})
}
