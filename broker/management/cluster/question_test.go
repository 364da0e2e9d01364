package cluster

import (
	"context"
	"fmt"
	"testing"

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
