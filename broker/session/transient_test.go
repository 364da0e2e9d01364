package session

import (
	"encoding/json"
	"io"
	"testing"
	"testing/synctest"

	"github.com/warrenmq/warren/broker/topology"
	"github.com/warrenmq/warren/protocol"
)

// persistentTo returns the frames of a persistent message.
func persistentTo(queue string) []byte {
	frames := protocol.AppendMethodFrame(nil, 1, &protocol.BasicPublish{RoutingKey: []byte(queue)})
	return protocol.AppendContent(frames, 1, []byte{0x10, 0, 2}, nil, 131072)
}

// TestWhichMessagesGoAheadOfTheDisk: only transient ones of which their publisher is told nothing.
func TestWhichMessagesGoAheadOfTheDisk(t *testing.T) {
	transient := func() []byte { return publishesTo("q", 1, 1, 0) }
	frame := func(before []byte, m protocol.Method) []byte { return protocol.AppendMethodFrame(before, 1, m) }
	for name, c := range map[string]struct {
		key     string
		value   any
		prepare func(*Env)
		frames  []byte
		early   bool
	}{
		"transient":               {frames: transient(), early: true},
		"with a time to live":     {key: "x-message-ttl", value: int32(1000), frames: transient(), early: true},
		"persistent":              {frames: persistentTo("q")},
		"before a persistent one": {frames: append(transient(), persistentTo("q")...)},
		"behind a persistent one": {frames: append(persistentTo("q"), transient()...)},
		"confirmed":               {frames: append(frame(nil, &protocol.ConfirmSelect{NoWait: true}), transient()...)},
		"committed":               {frames: frame(append(frame(nil, &protocol.TxSelect{}), transient()...), &protocol.TxCommit{})},
		"counted":                 {frames: frame(transient(), &protocol.QueueDeclare{Queue: "q", Passive: true})},
		"a quorum queue":          {key: "x-queue-type", value: "quorum", frames: transient()},
		"a stream":                {key: "x-queue-type", value: "stream", frames: transient()},
		"a limit on bytes":        {key: "x-max-length-bytes", value: int32(1000), frames: transient()},
		"a cluster":               {prepare: func(e *Env) { e.Replicated = true }, frames: transient()},
		"an upgrade pending":      {prepare: func(e *Env) { e.Old = func() bool { return true } }, frames: transient()},
	} {
		synctest.Test(t, func(t *testing.T) {
			n := newSilentNode(t)
			if c.prepare != nil {
				c.prepare(n.env)
			}
			p := n.pipe(0)
			p.send(1, &protocol.QueueDeclare{Queue: "q", Durable: true, Arguments: protocol.AppendField(nil, c.key, c.value)})
			want[*protocol.QueueDeclareOk](p)
			go func() { _, _ = io.Copy(io.Discard, p.conn) }()
			p.write(c.frames)
			if synctest.Wait(); n.early.Load() != c.early || n.ready("q") == 0 {
				t.Errorf("%s: early is %v, and %d messages have arrived", name, n.early.Load(), n.ready("q"))
			}
		})
	}
}

// TestAPolicyWithALengthLimitEndsEarlyPublishes of a connection that has its route cached.
func TestAPolicyWithALengthLimitEndsEarlyPublishes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newSilentNode(t)
		p := n.pipe(0)
		p.fill("q", 1)
		limit := topology.PolicyWish{Pattern: "q", Definition: map[string]any{"max-length": json.Number("5")}}
		if _, err := n.editor.PutPolicy(t.Context(), "/", "limit", false, limit); err != nil {
			t.Fatal(err)
		}
		p.write(publishesTo("q", 1, 1, 0))
		if synctest.Wait(); n.early.Load() {
			t.Error("it is early")
		}
	})
}

// TestAcksOfTransientMessagesHoldUpNoOthers, although their consumer never waits for them. Those of persistent ones stay exact.
func TestAcksOfTransientMessagesHoldUpNoOthers(t *testing.T) {
	for early, frames := range map[bool][]byte{true: publishesTo("q", 1, 1, 0), false: persistentTo("q")} {
		synctest.Test(t, func(t *testing.T) {
			n := newSilentNode(t)
			p := n.pipe(0)
			p.fill("q", 0)
			p.send(1, &protocol.BasicConsume{Queue: "q"})
			want[*protocol.BasicConsumeOk](p)
			for range earlyFrom + 1 {
				p.write(frames)
				tag := want[*protocol.BasicDeliver](p).DeliveryTag
				p.frame() // the header
				p.send(1, &protocol.BasicAck{DeliveryTag: tag})
				synctest.Wait()
			}
			if n.early.Load() != early {
				t.Errorf("transient: %v; early: %v", early, !early)
			}
		})
	}
}
