package cluster

import (
	"context"
	"fmt"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/rs/zerolog"

	"github.com/warrenmq/warren/broker/topology"
	"github.com/warrenmq/warren/store/meta"
)

// ofQueue asks for the messages of a queue.
type ofQueue uint64

func (q ofQueue) OfQueue() uint64 { return uint64(q) }

// TestALargeMessageFitsIntoAnAnswer, although a list of that size does not.
func TestALargeMessageFitsIntoAnAnswer(t *testing.T) {
	ctx := t.Context()
	editor, err := topology.Open(ctx, meta.NewMemory(nil, 0), topology.Options{Node: 1, Place: func(*topology.Catalog, *topology.Queue) uint64 { return 1 }})
	if err != nil {
		t.Fatal(err)
	}
	if _, err := editor.PutVHost(ctx, "/", nil); err != nil {
		t.Fatal(err)
	}
	q, err := editor.DeclareQueue(ctx, topology.QueueDeclaration{VHost: "/", Name: "q", Durable: true}, topology.Unlimited("anybody"), nil)
	if err != nil {
		t.Fatal(err)
	}
	s, body := NewSelf(Broker{Logger: zerolog.Nop(), Editor: editor}), make([]byte, 50<<20)
	NewQuestion(s, "message", 0, func(context.Context, ofQueue) ([]byte, error) { return body, nil })
	NewQuestion(s, "list", 0, func(context.Context, uint64) ([]byte, error) { return body, nil })
	for name, want := range map[string]bool{"message": true, "list": false} {
		if _, ok := s.Answer(ctx, fmt.Appendf(nil, `{"ask":%q,"args":%d}`, name, q.ID)); ok != want {
			t.Errorf("%s: answered is %v, want %v", name, ok, want)
		}
	}
}

// TestABurstOfQuestionsIsAnswered by a node that takes only so many at a time. If it hangs, the whole burst waits for one timeout.
func TestABurstOfQuestionsIsAnswered(t *testing.T) {
	const burst = 300
	for takes, want := range map[time.Duration]int32{time.Millisecond: burst, time.Hour: 0} {
		synctest.Test(t, func(t *testing.T) {
			var open, answered atomic.Int32
			s := NewSelf(Broker{Logger: zerolog.Nop()})
			s.Nodes.Ask = func(ctx context.Context, _ uint64, _ []byte) ([]byte, error) {
				defer open.Add(-1)
				if open.Add(1) > 32 {
					return nil, ErrNoAnswer
				}
				select {
				case <-time.After(takes):
					return []byte("1"), nil
				case <-ctx.Done():
					return nil, ErrNoAnswer
				}
			}
			began := time.Now()
			var asking TaskGroup
			for range burst {
				asking.Go(func() {
					if _, err := s.askEntry.Of(t.Context(), 2, 1); err == nil {
						answered.Add(1)
					}
				})
			}
			asking.Wait()
			if answered.Load() != want || time.Since(began) > NodeTime {
				t.Errorf("%d answers after %v, want %d", answered.Load(), time.Since(began), want)
			}
		})
	}
}
