package session

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/warrenmq/warren/protocol"
)

// TestAQueueThatItsGroupHasNotHeardOf was declared, and can be used: whoever does waits for the group, but not for ever.
func TestAQueueThatItsGroupHasNotHeardOf(t *testing.T) {
	const hears = 300 * time.Millisecond
	for name, use := range map[string]struct {
		ask    protocol.Method
		answer func(p *piped)
	}{
		"basic.consume": {&protocol.BasicConsume{Queue: "q"}, func(p *piped) { want[*protocol.BasicConsumeOk](p) }},
		"basic.get":     {&protocol.BasicGet{Queue: "q"}, func(p *piped) { want[*protocol.BasicGetEmpty](p) }},
		"queue.purge":   {&protocol.QueuePurge{Queue: "q"}, func(p *piped) { want[*protocol.QueuePurgeOk](p) }},
		"if-empty":      {&protocol.QueueDelete{Queue: "q", IfEmpty: true}, func(p *piped) { want[*protocol.QueueDeleteOk](p) }},
		"if-unused":     {&protocol.QueueDelete{Queue: "q", IfUnused: true}, func(p *piped) { want[*protocol.QueueDeleteOk](p) }},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				n := newSilentNode(t)
				p := n.pipe(0)
				for _, deaf := range []time.Duration{hears, retryTimeout * 2} {
					n.deaf = deaf
					p.send(1, &protocol.QueueDeclare{Queue: "q"})
					want[*protocol.QueueDeclareOk](p)
					began := time.Now()
					p.send(1, use.ask)
					if deaf > retryTimeout {
						if e := want[*protocol.ChannelClose](p); e.ReplyCode != protocol.CodeNotFound || !strings.Contains(e.ReplyText, "timeout") {
							t.Errorf("refused with %d %s", e.ReplyCode, e.ReplyText)
						}
						p.send(1, &protocol.ChannelCloseOk{}, &protocol.ChannelOpen{})
						want[*protocol.ChannelOpenOk](p)
					} else {
						use.answer(p)
					}
					if took := time.Since(began); took < min(deaf, retryTimeout) || took > min(deaf, retryTimeout)*5/4 {
						t.Errorf("the group heard of the queue after %v, and the answer took %v", deaf, took)
					}
					p.send(1, &protocol.QueueDelete{Queue: "q"})
					want[*protocol.QueueDeleteOk](p)
				}
			})
		})
	}
}

// TestAQueueThatItsGroupHasNotHeardOfIsNotTakenForEmpty while messages wait for it. The closing of the connection waits for the verdict.
func TestAQueueThatItsGroupHasNotHeardOfIsNotTakenForEmpty(t *testing.T) {
	for messages := range 3 {
		synctest.Test(t, func(t *testing.T) {
			n := newSilentNode(t)
			p := n.pipe(0)
			n.deaf = time.Second
			n.hold() // or the messages would tell it
			time.AfterFunc(n.deaf/2, n.lift)
			p.send(1, &protocol.QueueDeclare{Queue: "q", Durable: true})
			want[*protocol.QueueDeclareOk](p)
			if messages > 0 {
				p.flood(1, messages, 0)
			}
			synctest.Wait()
			p.leave(protocol.AppendMethodFrame(nil, 1, &protocol.QueueDelete{Queue: "q", IfEmpty: true, NoWait: true}), closesAtOnce)
			time.Sleep(n.deaf)
			switch there := n.editor.Catalog().VHost("/").Queue("q") != nil; {
			case there != (messages > 0):
				t.Errorf("with %d messages, the queue is there: %v", messages, there)
			case there && n.ready("q") != messages:
				t.Errorf("it has %d of %d messages", n.ready("q"), messages)
			}
		})
	}
}

// TestARetryBehindTheEndOfItsConnectionTakesNothing: nobody would give the message back.
func TestARetryBehindTheEndOfItsConnectionTakesNothing(t *testing.T) {
	for name, ask := range map[string]protocol.Method{"basic.consume": &protocol.BasicConsume{Queue: "q"}, "basic.get": &protocol.BasicGet{Queue: "q"}} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				n := newSilentNode(t)
				p := n.pipe(0)
				n.deaf = time.Second
				p.fill("q", 0)
				p.send(1, ask)
				synctest.Wait()
				n.hold()
				p.leave(nil, cuts)
				time.Sleep(2 * n.deaf)
				n.put("q", 1, nil)
				n.lift()
				synctest.Wait()
				if counts := n.countsOf("q"); counts.Ready != 1 || counts.Consumers != 0 {
					t.Errorf("%+v", counts)
				}
			})
		})
	}
}
