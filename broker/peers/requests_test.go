package peers

import (
	"context"
	"slices"
	"testing"

	"github.com/warrenmq/warren/store/format"
)

// wire is a Carrier that calls a function.
type wire func(data []byte)

// Send implements Carrier.
func (w wire) Send(_ uint64, parts ...[]byte) error {
	w(slices.Concat(parts...))
	return nil
}

// TestAnAnswerToAnEarlierLifeIsDropped: an answer may take a minute, in which the node that asked can restart and ask something else.
func TestAnAnswerToAnEarlierLifeIsDropped(t *testing.T) {
	for _, upgrade := range []format.Upgrade{old{}, format.Done{}} {
		var asker *Brokers
		var late func([]byte, bool)
		life, end := context.WithCancel(t.Context())
		asked := New(Env{Node: 2, Aside: wire(func(data []byte) { asker.Receive(2, data) }), Answers: map[Kind]Answerer{
			Relay: {Answer: func(_ Request, done func([]byte, bool)) { late = done; end() }},
			Waits: {Answer: func(_ Request, done func([]byte, bool)) { late([]byte("late"), true); done([]byte("right"), true) }},
		}})
		env := Env{Node: 1, Upgrade: upgrade, Aside: wire(func(data []byte) { asked.Receive(1, data) })}
		asker = New(env)
		if _, err := asker.Ask(life, 2, Request{Kind: Relay}); err == nil {
			t.Fatal("it is answered")
		}
		asker.Close()
		asker = New(env)
		if said, err := asker.Ask(t.Context(), 2, Request{Kind: Waits}); string(said) != "right" {
			t.Errorf("format %d: the answer is %q: %v", upgrade.Format(), said, err)
		}
	}
}
