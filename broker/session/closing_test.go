package session

import (
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/warrenmq/warren/protocol"
)

func (n *node) connections() (open int) {
	n.env.Registry.Each(func(*Session) { open++ })
	return open
}

// TestCloseOkWaitsForWhatIsGivenBack, but not for ever.
func TestCloseOkWaitsForWhatIsGivenBack(t *testing.T) {
	for _, c := range []struct{ takes, wait time.Duration }{{0, 0}, {5 * time.Second, 5 * time.Second}, {time.Hour, returnTime}} {
		synctest.Test(t, func(t *testing.T) {
			n := newSilentNode(t)
			p := n.pipe(0)
			p.send(1, &protocol.QueueDeclare{Queue: "q", Exclusive: true}, &protocol.BasicConsume{Queue: "q"})
			want[*protocol.QueueDeclareOk](p)
			want[*protocol.BasicConsumeOk](p)
			if c.takes > 0 {
				n.hold()
				time.AfterFunc(c.takes, n.lift)
			}
			began := time.Now()
			p.send(0, &protocol.ConnectionClose{ReplyCode: 200})
			want[*protocol.ConnectionCloseOk](p)
			if waited := time.Since(began); waited != c.wait {
				t.Errorf("giving back takes %v, and close-ok %v", c.takes, waited)
			}
			if c.takes == c.wait && (n.connections() > 0 || n.editor.Catalog().VHost("/").Queue("q") != nil) {
				t.Error("close-ok came before all was given back")
			}
			n.lift()
		})
	}
}

// TestWhatWasSentBeforeAClosingTakesEffect, also behind a request that is not answered yet; but close-ok does not wait for that for ever.
func TestWhatWasSentBeforeAClosingTakesEffect(t *testing.T) {
	requests := []protocol.Method{
		&protocol.BasicGet{Queue: "other"}, &protocol.BasicConsume{Queue: "other", NoWait: true}, &protocol.BasicCancel{ConsumerTag: "mine", NoWait: true},
		&protocol.QueuePurge{Queue: "other", NoWait: true}, &protocol.QueueDelete{Queue: "other", IfEmpty: true, NoWait: true},
	}
	for _, request := range requests {
		for _, c := range []struct {
			leaving
			takes, stays time.Duration
			ready        int
		}{
			{closesLater, time.Second, time.Second, 2}, {closesAtOnce, time.Second, time.Second, 2}, {cuts, time.Second, 0, 2},
			{closesLater, time.Hour, bufferedTimeout + returnTime, 1},
		} {
			synctest.Test(t, func(t *testing.T) {
				n := newSilentNode(t)
				p := n.pipe(0)
				p.send(1, &protocol.QueueDeclare{Queue: "q", Durable: true}, &protocol.QueueDeclare{Queue: "other", Durable: true},
					&protocol.BasicConsume{Queue: "other", ConsumerTag: "mine"})
				want[*protocol.QueueDeclareOk](p)
				want[*protocol.QueueDeclareOk](p)
				want[*protocol.BasicConsumeOk](p)
				p.flood(1, 1, 0)
				synctest.Wait()
				p.send(1, &protocol.BasicGet{Queue: "q"})
				want[*protocol.BasicGetOk](p)
				p.frame() // the header
				n.hold()
				time.AfterFunc(c.takes, n.lift)
				last := protocol.AppendMethodFrame(protocol.AppendMethodFrame(nil, 1, request), 1, &protocol.BasicAck{DeliveryTag: 1})
				if took := p.leave(append(last, publishesTo("q", 1, 2, 0)...), c.leaving); took != c.stays {
					t.Errorf("%v takes %v, and close-ok %v", request.ID(), c.takes, took)
				}
				n.lift()
				synctest.Wait()
				if request.ID() == protocol.BasicCancelID && c.takes > bufferedTimeout {
					c.ready-- // an ack does not wait for a cancel
				}
				if ready := n.ready("q"); ready != c.ready {
					t.Errorf("behind %v, %+v: %d messages, of which one was acknowledged and two were published", request.ID(), c, ready)
				}
			})
		}
	}
}

// leaving is how a client ends its connection.
type leaving int

const (
	closesLater  leaving = iota // when the broker has done what it can
	closesAtOnce                // in one write with what it has to say
	cuts
)

// leave sends the last frames, ends the connection, and tells how long close-ok took.
func (p *piped) leave(last []byte, how leaving) time.Duration {
	began := time.Now()
	if how != closesAtOnce {
		p.write(last)
		synctest.Wait()
		last = nil
	}
	if how == cuts {
		p.conn.Close()
		synctest.Wait()
		return 0
	}
	p.write(protocol.AppendMethodFrame(last, 0, &protocol.ConnectionClose{ReplyCode: 200}))
	for f, ok := p.frame(); ok && f.Channel != 0; {
		f, ok = p.frame()
	}
	return time.Since(began)
}

// TestAClosedSocketIsTheClients to close; if it does not, the broker does after a while.
func TestAClosedSocketIsTheClients(t *testing.T) {
	for heartbeat, most := range map[uint16]time.Duration{0: closePatience, 60: closePatience, 5: 5 * time.Second} {
		synctest.Test(t, func(t *testing.T) {
			n := newSilentNode(t)
			p := n.pipe(heartbeat)
			p.send(0, &protocol.ConnectionClose{ReplyCode: 200})
			want[*protocol.ConnectionCloseOk](p)
			closed := time.Now()
			p.send(1, &protocol.BasicQos{}, &protocol.BasicQos{}) // nobody minds
			p.wantEnd()
			if open := time.Since(closed); open != most {
				t.Errorf("with a heartbeat of %d s the socket is closed after %v", heartbeat, open)
			}
		})
	}
}

// TestAClientThatDoesNotAnswer connection.close is cut off after a while; until then it holds nothing.
func TestAClientThatDoesNotAnswer(t *testing.T) {
	for _, who := range []string{"shutdown", "client"} {
		synctest.Test(t, func(t *testing.T) {
			n := newSilentNode(t)
			p := n.pipe(0)
			if who == "client" {
				p.send(1, &protocol.ChannelFlow{})
			} else {
				n.env.Registry.Close(protocol.Errorf(protocol.CodeConnectionForced, "shutdown"))
			}
			want[*protocol.ConnectionClose](p)
			closed := time.Now()
			synctest.Wait()
			if n.connections() > 0 {
				t.Errorf("%s: the connection still counts", who)
			}
			p.send(1, &protocol.BasicQos{})
			p.send(0, &protocol.ConnectionClose{ReplyCode: 200}) // both close at the same time
			want[*protocol.ConnectionCloseOk](p)
			p.wantEnd()
			if open := time.Since(closed); open != closePatience {
				t.Errorf("%s: the socket is closed after %v", who, open)
			}
		})
	}
}

// TestAConnectionGivesBackItsBudgets, however it ends: what it kept would be missing to all others for good.
func TestAConnectionGivesBackItsBudgets(t *testing.T) {
	for name, end := range map[string]func(*piped){
		"closed in order": func(p *piped) {
			p.send(0, &protocol.ConnectionClose{ReplyCode: 200})
			want[*protocol.ConnectionCloseOk](p)
		},
		"cut":     func(*piped) {},
		"garbage": func(p *piped) { p.write([]byte("\x09\xff\xff\xff\xff\xff\xff\xff")) },
		"refused": func(p *piped) { p.send(7, &protocol.TxSelect{}) },
		"within a body": func(p *piped) {
			p.send(1, &protocol.BasicPublish{RoutingKey: []byte("q")})
			p.write(protocol.AppendContent(nil, 1, nil, make([]byte, 1<<20), 131072)[:500_000])
		},
		"within a transaction": func(p *piped) {
			p.send(1, &protocol.TxSelect{}, &protocol.BasicPublish{RoutingKey: []byte("q")})
			p.write(protocol.AppendContent(nil, 1, nil, make([]byte, 1<<20), 131072))
		},
	} {
		synctest.Test(t, func(t *testing.T) {
			const memory = 256 << 20
			n := newSilentNode(t)
			b := n.env.Budgets
			b.Resize(memory)
			left := func() [3]int { return [3]int{b.Buffers.Left(), b.Deliveries.Left(), b.Transactions.Left()} }
			before := left()
			p := n.pipe(0)
			p.receiveOwn(0, 2, make([]byte, 300_000))
			end(p)
			synctest.Wait()
			p.conn.Close()
			synctest.Wait()
			if after, bodies := left(), b.Bodies.Try(memory/8); after != before || !bodies {
				t.Errorf("%s: of %v there is %v left; all memory for bodies is free: %v", name, before, after, bodies)
			}
		})
	}
}

// TestAChannelsNumberServesAgainAtOnce, also if its closing and the next opening had to wait behind a request.
func TestAChannelsNumberServesAgainAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newSilentNode(t)
		p := n.pipe(0)
		p.send(1, &protocol.QueueDeclare{Queue: "q", Exclusive: true})
		want[*protocol.QueueDeclareOk](p)
		n.hold()
		p.send(1, &protocol.QueuePurge{Queue: "q"}, &protocol.QueuePurge{Queue: "none"})
		p.send(1, &protocol.ChannelCloseOk{}, &protocol.ChannelOpen{}, &protocol.TxSelect{})
		synctest.Wait()
		n.lift()
		want[*protocol.QueuePurgeOk](p)
		want[*protocol.ChannelClose](p)
		want[*protocol.ChannelOpenOk](p)
		want[*protocol.TxSelectOk](p)
	})
}

// TestAChannelsErrorComesWhenAllIsGivenBack: who is told of it may at once declare, or consume, again. But it does not wait long for that.
func TestAChannelsErrorComesWhenAllIsGivenBack(t *testing.T) {
	for _, mistake := range []protocol.Method{&protocol.BasicAck{DeliveryTag: 9}, &protocol.QueuePurge{Queue: "none"}} {
		for _, takes := range []time.Duration{time.Second, time.Hour} {
			synctest.Test(t, func(t *testing.T) {
				n := newSilentNode(t)
				p := n.consumerOf("q")
				n.hold()
				time.AfterFunc(takes, n.lift)
				began := time.Now()
				p.send(1, mistake)
				want[*protocol.ChannelClose](p)
				if waited := time.Since(began); waited != min(takes, errorTime) {
					t.Errorf("%v: giving back takes %v, and channel.close %v", mistake.ID(), takes, waited)
				}
				n.lift()
				p.send(1, &protocol.ChannelCloseOk{}, &protocol.ChannelOpen{})
				want[*protocol.ChannelOpenOk](p)
			})
		}
	}
}

// TestBothSidesCloseAChannel: the client hears of its mistake before close-ok, answers, and has the channel's number for use.
func TestBothSidesCloseAChannel(t *testing.T) {
	for _, mistake := range []protocol.Method{&protocol.BasicAck{DeliveryTag: 9}, &protocol.QueuePurge{Queue: "none"}} {
		for _, takes := range []time.Duration{0, time.Second} {
			synctest.Test(t, func(t *testing.T) {
				n := newSilentNode(t)
				p := n.consumerOf("q")
				n.hold()
				time.AfterFunc(takes, n.lift)
				p.send(1, mistake, &protocol.ChannelClose{ReplyCode: 200})
				want[*protocol.ChannelClose](p)
				p.send(1, &protocol.ChannelCloseOk{})
				want[*protocol.ChannelCloseOk](p)
				p.send(1, &protocol.ChannelOpen{}, &protocol.TxSelect{})
				want[*protocol.ChannelOpenOk](p)
				want[*protocol.TxSelectOk](p)
			})
		}
	}
}

// consumerOf connects a client that declares a queue and consumes from it.
func (n *node) consumerOf(name string) *piped {
	p := n.pipe(0)
	p.send(1, &protocol.QueueDeclare{Queue: name, Durable: true}, &protocol.BasicConsume{Queue: name})
	want[*protocol.QueueDeclareOk](p)
	want[*protocol.BasicConsumeOk](p)
	return p
}

// TestARefusalOfAFrameThatWasKept ends the connection, however much is kept behind it.
func TestARefusalOfAFrameThatWasKept(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newSilentNode(t)
		p := n.pipe(0)
		p.fill("q", 0)
		n.hold()
		p.send(1, &protocol.QueuePurge{Queue: "q", NoWait: true}, &protocol.ChannelFlow{})
		p.flood(1, 4, bufferedMax/2)
		synctest.Wait()
		n.lift()
		want[*protocol.ConnectionClose](p)
		p.conn.Close()
		time.Sleep(time.Hour)
		if n.connections() > 0 {
			t.Error("the connection is still there")
		}
	})
}

// TestAClientThatReadsNothingIsClosed all the same: it publishes nothing from then on, and what it holds goes back.
func TestAClientThatReadsNothingIsClosed(t *testing.T) {
	closeAll := func(n *node, _ *piped) {
		n.env.Registry.Each(func(s *Session) { s.Close(protocol.Errorf(protocol.CodeConnectionForced, "credential expired")) })
	}
	ask := func(p *piped, times int) {
		p.send(1, slices.Repeat([]protocol.Method{&protocol.ChannelFlow{Active: true}}, times)...)
		synctest.Wait()
	}
	for name, end := range map[string]func(*node, *piped){
		"by the broker": closeAll,
		"with many answers to come": func(n *node, p *piped) {
			ask(p, ordersMax+1)
			closeAll(n, p)
		},
		"for a mistake behind them": func(_ *node, p *piped) {
			ask(p, ordersMax+1)
			p.send(1, &protocol.ChannelFlow{})
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				n := newSilentNode(t)
				p := n.pipe(0)
				p.fill("q", 1)
				p.send(1, &protocol.BasicConsume{Queue: "q"})
				synctest.Wait()
				end(n, p)
				p.flood(1, 1, 0)
				if strings.Contains(name, "mistake") {
					time.Sleep(2 * closePatience)
				}
				time.Sleep(stalledTime + time.Second)
				if open, ready := n.connections(), n.ready("q"); open != 0 || ready != 1 {
					t.Errorf("%d connections are open, and %d messages ready", open, ready)
				}
			})
		})
	}
}

// TestOthersAreServedUntilTheyAreClosed while CloseAll waits for a no-ack consumer that does not read.
func TestOthersAreServedUntilTheyAreClosed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newSilentNode(t)
		stalled, other := n.pipe(0), n.pipe(0)
		stalled.fill("q", 1)
		stalled.send(1, &protocol.BasicConsume{Queue: "q", NoAck: true})
		synctest.Wait()
		began := time.Now()
		go n.env.Registry.CloseAll(protocol.Errorf(protocol.CodeConnectionForced, "drained"))
		time.Sleep(stalledTime / 2)
		other.send(1, &protocol.BasicQos{})
		want[*protocol.BasicQosOk](other)
		if want[*protocol.ConnectionClose](other); time.Since(began) != stalledTime {
			t.Errorf("it is closed after %v", time.Since(began))
		}
	})
}

// TestASlowConsumerWithoutAcksLosesNothingToADrain if it reads what it was given within stalledTime.
func TestASlowConsumerWithoutAcksLosesNothingToADrain(t *testing.T) {
	const messages, size = 400, 20 << 10
	for _, early := range []int{0, 100} { // read before the drain: that widens the window
		synctest.Test(t, func(t *testing.T) {
			n := newSilentNode(t)
			p := n.pipe(0)
			p.fill("q", 0)
			p.send(1, &protocol.BasicConsume{Queue: "q", NoAck: true})
			want[*protocol.BasicConsumeOk](p)
			for range messages {
				p.write(publishesTo("q", 1, 1, size))
				synctest.Wait()
			}
			for range 3 * early { // method, header and body
				p.frame()
			}
			synctest.Wait()
			got, unread := early, messages-early-n.ready("q")
			go n.env.Registry.CloseAll(protocol.Errorf(protocol.CodeConnectionForced, "drained"))
			for f, ok := p.frame(); ok && f.Channel != 0; f, ok = p.frame() {
				if f.Type == protocol.FrameBody {
					got++
					time.Sleep(stalledTime * 9 / 10 / time.Duration(unread))
				}
			}
			synctest.Wait()
			if ready := n.ready("q"); got+ready != messages {
				t.Errorf("of %d messages %d were received, %d before the drain, and %d are in the queue", messages, got, early, ready)
			}
		})
	}
}

// TestWhichClosesNeedNoSync: only those that give nothing back, and follow no acks or messages that are still to be synced.
func TestWhichClosesNeedNoSync(t *testing.T) {
	get := func(p *piped) {
		p.send(1, &protocol.BasicGet{Queue: "q"})
		want[*protocol.BasicGetOk](p)
		p.frame() // the header
	}
	getAndAck := func(p *piped, times uint64) {
		for tag := range times {
			get(p)
			p.send(1, &protocol.BasicAck{DeliveryTag: tag + 1})
		}
	}
	for name, c := range map[string]struct {
		before func(*node, *piped)
		syncs  bool
	}{
		"its messages are synced": {func(*node, *piped) {}, false},
		"its acks are synced":     {func(_ *node, p *piped) { getAndAck(p, 1); p.send(1, &protocol.BasicQos{}); p.frame() }, false},
		"an early message":        {func(_ *node, p *piped) { p.write(publishesTo("q", 1, 1, 0)) }, true},
		"early acks":              {func(_ *node, p *piped) { getAndAck(p, earlyFrom+5) }, true},
		"it holds a message":      {func(_ *node, p *piped) { get(p) }, true},
		"it has a consumer":       {func(_ *node, p *piped) { p.fill("e", 0); p.send(1, &protocol.BasicConsume{Queue: "e", NoWait: true}) }, true},
		"a cluster":               {func(n *node, _ *piped) { n.env.Replicated = true }, true},
		"an upgrade pending":      {func(n *node, _ *piped) { n.env.Old = func() bool { return true } }, true},
	} {
		synctest.Test(t, func(t *testing.T) {
			n := newSilentNode(t)
			p := n.pipe(0)
			p.fill("q", 2*earlyFrom)
			p.write(persistentTo("q"))
			synctest.Wait()
			c.before(n, p)
			synctest.Wait()
			synced := n.synced.Load()
			p.send(0, &protocol.ConnectionClose{})
			if want[*protocol.ConnectionCloseOk](p); (n.synced.Load() > synced) != c.syncs {
				t.Errorf("%s: %d batches wait for the disk", name, n.synced.Load()-synced)
			}
		})
	}
}
