package session

import (
	"fmt"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/warrenmq/warren/broker/topology"
	"github.com/warrenmq/warren/protocol"
)

// TestRefusedNumbersComeAgain: a producer that numbers its messages sends again what was refused, behind messages that were taken
// meanwhile. Whoever refused them, they are in the queue then, and what is in it already is not taken twice.
func TestRefusedNumbersComeAgain(t *testing.T) {
	for name, refusing := range map[string]func(*node) *atomic.Bool{
		"a node whose metadata may be old": func(n *node) *atomic.Bool {
			old := &atomic.Bool{}
			n.env.MayRoute = func(<-chan struct{}) bool { return !old.Load() }
			return old
		},
		"a group that takes nothing": func(n *node) *atomic.Bool { return &n.refuses },
		"a group whose node is gone": func(n *node) *atomic.Bool { return &n.dead },
		"a test that wants refusals": func(n *node) *atomic.Bool {
			wanted := &atomic.Bool{}
			n.env.Nack = wanted.Load
			return wanted
		},
	} {
		t.Run(name, func(t *testing.T) {
			n := newNode(t)
			refuses := refusing(n)
			p := newNumbered(t, n)
			p.send(true, 1)
			refuses.Store(true)
			p.send(false, 2, 3, 5)
			refuses.Store(false)
			p.send(true, 4, 6)
			refuses.Store(true)
			p.send(false, 7)
			refuses.Store(false)
			p.send(true, 8, 3, 2, 7, 5)
			p.send(true, 1, 2, 3, 4, 5, 6, 7, 8) // all are copies
			p.holds("1 4 6 8 3 2 7 5")
		})
	}
}

// numbered is a producer that numbers its messages, and its queue.
type numbered struct {
	t    *testing.T
	conn *amqp.Connection
	ch   *amqp.Channel
	name string
}

func newNumbered(t *testing.T, n *node) *numbered {
	t.Helper()
	conn, err := amqp.DialConfig("amqp://guest:guest@"+n.listener.Addr().String(), amqp.Config{Properties: amqp.Table{"x-producer-id": "p"}})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close() })
	p := &numbered{t: t, conn: conn}
	if p.ch, err = conn.Channel(); err != nil {
		t.Fatal(err)
	}
	q, err := p.ch.QueueDeclare("", true, false, false, false, nil) // an exclusive one is taken in by the node itself
	if err != nil {
		t.Fatal(err)
	}
	if err := p.ch.Confirm(false); err != nil {
		t.Fatal(err)
	}
	p.name = q.Name
	return p
}

// send publishes messages, one after another, and wants them to be taken or refused.
func (p *numbered) send(taken bool, numbers ...int64) {
	p.t.Helper()
	for _, n := range numbers {
		answer, err := p.ch.PublishWithDeferredConfirm("", p.name, false, false, amqp.Publishing{
			Headers: amqp.Table{"x-producer-seq": n}, Body: fmt.Append(nil, n),
		})
		if err != nil {
			p.t.Fatal(err)
		}
		if answer.Wait() != taken {
			p.t.Errorf("message %d: taken is %v", n, !taken)
		}
	}
}

// holds empties the queue, and compares.
func (p *numbered) holds(want string) {
	p.t.Helper()
	got := ""
	for {
		d, ok, err := p.ch.Get(p.name, true)
		if err != nil {
			p.t.Fatal(err)
		}
		if !ok {
			break
		}
		got += " " + string(d.Body)
	}
	if got != " "+want {
		p.t.Errorf("the queue holds%s, not %s", got, want)
	}
}

// TestAReturnedNumberComesAgain, once its queue is bound and has taken later ones.
func TestAReturnedNumberComesAgain(t *testing.T) {
	p := newNumbered(t, newNode(t))
	returned := p.ch.NotifyReturn(make(chan amqp.Return, 1))
	p.sendThrough("amq.fanout", 1)
	<-returned
	if err := p.ch.QueueBind(p.name, "", "amq.fanout", false, nil); err != nil {
		t.Fatal(err)
	}
	p.sendThrough("amq.fanout", 2, 1, 1, 2)
	p.holds("2 1")
}

// sendThrough publishes mandatory messages to an exchange, and returns those that were refused.
func (p *numbered) sendThrough(exchange string, numbers ...int64) (refused []int64) {
	p.t.Helper()
	for _, n := range numbers {
		answer, err := p.ch.PublishWithDeferredConfirm(exchange, "", true, false, amqp.Publishing{
			Headers: amqp.Table{"x-producer-seq": n}, Body: fmt.Append(nil, n),
		})
		if err != nil {
			p.t.Fatal(err)
		}
		if !answer.Wait() {
			refused = append(refused, n)
		}
	}
	return refused
}

// TestNumbersOfAFailedTransactionComeAgain behind later ones, on the same connection.
func TestNumbersOfAFailedTransactionComeAgain(t *testing.T) {
	for name, fail := range map[string]func(n *node, p *numbered, ch *amqp.Channel) (failed bool){
		"rolled back": func(_ *node, p *numbered, ch *amqp.Channel) bool { return p.stage(ch, "", 2, 3).TxRollback() == nil },
		"closed":      func(_ *node, p *numbered, ch *amqp.Channel) bool { return p.stage(ch, "", 2, 3).Close() == nil },
		"returned": func(_ *node, p *numbered, ch *amqp.Channel) bool {
			return p.stage(ch, "amq.fanout", 2, 3).TxCommit() == nil
		},
		"no such exchange": func(_ *node, p *numbered, ch *amqp.Channel) bool {
			return p.stage(p.stage(ch, "", 2), "nowhere", 3).TxCommit() != nil
		},
		"refused by its group": func(n *node, p *numbered, ch *amqp.Channel) bool {
			n.refuses.Store(true)
			defer n.refuses.Store(false)
			return p.stage(ch, "", 2, 3).TxCommit() != nil
		},
	} {
		for _, confirms := range []bool{false, true} {
			t.Run(fmt.Sprint(name, ", then confirms ", confirms), func(t *testing.T) {
				n := newNode(t)
				p := newNumbered(t, n)
				p.send(true, 1)
				if !fail(n, p, p.transactional()) {
					t.Fatal("the transaction did not end as planned")
				}
				if later := []int64{4, 3, 2, 1, 2, 3, 4}; confirms {
					p.send(true, later...)
				} else if err := p.stage(p.transactional(), "", later...).TxCommit(); err != nil {
					t.Fatal(err)
				}
				p.holds("1 4 3 2")
			})
		}
	}
}

// transactional opens a further channel, for transactions.
func (p *numbered) transactional() *amqp.Channel {
	p.t.Helper()
	ch, err := p.conn.Channel()
	if err == nil {
		err = ch.Tx()
	}
	if err != nil {
		p.t.Fatal(err)
	}
	return ch
}

// stage publishes mandatory messages in a transaction.
func (p *numbered) stage(ch *amqp.Channel, exchange string, numbers ...int64) *amqp.Channel {
	p.t.Helper()
	for _, n := range numbers {
		if err := ch.Publish(exchange, p.name, true, false, amqp.Publishing{Headers: amqp.Table{"x-producer-seq": n}, Body: fmt.Append(nil, n)}); err != nil {
			p.t.Fatal(err)
		}
	}
	return ch
}

// TestNumbersThatWaitOnAChannelAreNoCopies, though the producer's later ones overtake them on another channel. Sent again, they are.
func TestNumbersThatWaitOnAChannelAreNoCopies(t *testing.T) {
	for name, hold := range map[string]func(*node) (frames []byte){
		"a rate": func(n *node) []byte { n.limitUser(topology.PublishRate, 2); return nil },
		"a request": func(*node) []byte {
			return protocol.AppendMethodFrame(nil, 1, &protocol.BasicCancel{ConsumerTag: "c", NoWait: true})
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				n := newSilentNode(t)
				p := n.pipe(0, field("x-producer-id", "p"))
				p.fill("q", 0)
				p.send(2, &protocol.ChannelOpen{})
				go p.deliveries(new(atomic.Int64))
				out := hold(n)
				for i := range int64(20) {
					out = appendNumbered(out, uint16(1+i/5%2), i+1)
				}
				for round := range 2 {
					p.write(out)
					time.Sleep(time.Minute)
					if ready := n.ready("q"); ready != 20 {
						t.Errorf("round %d: the queue has %d of 20 messages", round, ready)
					}
				}
			})
		})
	}
}

// TestNumbersOfAnOpenTransactionAreNoCopies, though later ones of other channels arrive before its commit.
func TestNumbersOfAnOpenTransactionAreNoCopies(t *testing.T) {
	p := newNumbered(t, newNode(t))
	first := p.stage(p.transactional(), "", 1)
	p.send(true, 2)
	second := p.stage(p.transactional(), "", 3)
	for _, ch := range []*amqp.Channel{p.stage(p.transactional(), "", 4), second, first} {
		if err := ch.TxCommit(); err != nil {
			t.Fatal(err)
		}
	}
	p.send(true, 1, 2, 3, 4)
	p.holds("2 4 3 1")
}

// TestOvertakingCostsLittleLog, however often it has happened on the connection.
func TestOvertakingCostsLittleLog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newSilentNode(t)
		p := n.pipe(0, field("x-producer-id", "p"))
		p.fill("q", 0)
		p.send(2, &protocol.ChannelOpen{}, &protocol.TxSelect{})
		go p.deliveries(new(atomic.Int64))
		synctest.Wait()
		n.hold()
		defer n.lift()
		var sizes []int64
		for i := range int64(10) {
			p.write(appendNumbered(appendNumbered(nil, 2, 2*i+1), 1, 2*i+2))
			synctest.Wait()
			sizes = append(sizes, n.waiting.Swap(0))
		}
		if sizes[9] == 0 || sizes[9] > sizes[0] {
			t.Errorf("bytes for each message: %v", sizes)
		}
	})
}

// appendNumbered appends the frames of a numbered message for the queue q.
func appendNumbered(out []byte, channel uint16, n int64) []byte {
	out = protocol.AppendMethodFrame(out, channel, &protocol.BasicPublish{RoutingKey: []byte("q")})
	return protocol.AppendContent(out, channel, numberedProperties(n), nil, 4096)
}

func numberedProperties(n int64) []byte {
	return protocol.AppendWithHeaders(nil, (&protocol.PropertyList{}).Append(nil), protocol.AppendField(nil, "x-producer-seq", n))
}

// TestRefusedNumbersComeToAQueueThatIsDeclaredAnew, though only the old one knew that they were refused.
func TestRefusedNumbersComeToAQueueThatIsDeclaredAnew(t *testing.T) {
	for want, numbers := range map[string][]int64{"4 1 2 3": {4, 1, 2, 3}, "1 4 2 3": {1, 4, 2, 3}} {
		for _, confirms := range []bool{false, true} {
			t.Run(fmt.Sprint(want, ", confirms ", confirms), func(t *testing.T) {
				p := newNumbered(t, newNode(t))
				p.declareAnew(amqp.Table{"x-max-length": int32(0), "x-overflow": "reject-publish"})
				p.send(false, 1, 2, 3)
				p.declareAnew(nil)
				if confirms {
					p.send(true, numbers...)
				} else if err := p.stage(p.transactional(), "", numbers...).TxCommit(); err != nil {
					t.Fatal(err)
				}
				p.send(true, 1, 2, 3, 4)
				p.holds(want)
			})
		}
	}
}

// declareAnew replaces the queue q, and makes it the producer's.
func (p *numbered) declareAnew(arguments amqp.Table) {
	p.t.Helper()
	p.name = "q"
	_, err := p.ch.QueueDelete(p.name, false, false, false)
	if err == nil {
		_, err = p.ch.QueueDeclare(p.name, true, false, false, false, arguments)
	}
	if err != nil {
		p.t.Fatal(err)
	}
}

// TestANumberThatIsRefusedJustBeforeACommitComesAgain: the group is back in time for the transaction of another channel.
func TestANumberThatIsRefusedJustBeforeACommitComesAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newSilentNode(t)
		n.pipe(0).fill("q", 0)
		p := n.pipe(0, field("x-producer-id", "p"))
		go p.deliveries(new(atomic.Int64))
		p.send(2, &protocol.ChannelOpen{}, &protocol.TxSelect{})
		p.send(3, &protocol.ChannelOpen{}, &protocol.ConfirmSelect{})
		p.write(appendNumbered(nil, 3, 1))
		synctest.Wait()
		n.refuses.Store(true)
		n.onHandle.Store(new(func() { n.refuses.Store(false) }))
		p.write(protocol.AppendMethodFrame(appendNumbered(appendNumbered(nil, 3, 2), 2, 3), 2, &protocol.TxCommit{}))
		synctest.Wait()
		before := n.ready("q")
		p.write(appendNumbered(nil, 3, 2))
		synctest.Wait()
		if after := n.ready("q"); before != 2 || after != 3 {
			t.Errorf("the queue has %d messages, and %d when the refused one was sent again", before, after)
		}
	})
}

// TestNumbersOfABrokenChannelComeAgain: the producer's other channels go on before it hears of the error.
func TestNumbersOfABrokenChannelComeAgain(t *testing.T) {
	start := func(exchange string, size int) []byte {
		out := protocol.AppendMethodFrame(nil, 2, &protocol.BasicPublish{Exchange: []byte(exchange), RoutingKey: []byte("q")})
		return protocol.AppendContent(out, 2, numberedProperties(2), make([]byte, size), 4096)
	}
	short, ack := start("", 1), protocol.AppendMethodFrame(nil, 2, &protocol.BasicAck{DeliveryTag: 9})
	body := len(short) - 1 - protocol.FrameOverhead
	for name, writes := range map[string][][]byte{
		"no such exchange": {start("nowhere", 1)},
		"too large":        {start("", 101)},
		"before its body":  {append(ack, short[:body]...), short[body:]},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				n := newSilentNode(t)
				n.env.MaxMessageSize = 100
				p := n.pipe(0, field("x-producer-id", "p"))
				p.fill("q", 0)
				p.send(2, &protocol.ChannelOpen{})
				go p.deliveries(new(atomic.Int64))
				p.write(appendNumbered(nil, 1, 1))
				for _, frames := range append(writes, appendNumbered(nil, 2, 3), appendNumbered(nil, 1, 4)) {
					p.write(frames)
					synctest.Wait()
				}
				before := n.ready("q")
				for i := range int64(4) {
					p.write(appendNumbered(nil, 1, i+1))
				}
				synctest.Wait()
				if after := n.ready("q"); before != 2 || after != 4 {
					t.Errorf("the queue has %d messages, and %d when all 4 were sent again", before, after)
				}
			})
		})
	}
}

// TestAReturnedNumberComesAgainThoughAHistoryHasIt, also to a queue that is not new to the connection.
func TestAReturnedNumberComesAgainThoughAHistoryHasIt(t *testing.T) {
	p := newNumbered(t, newNode(t))
	if err := p.ch.ExchangeDeclare("history", "x-recent-history", false, false, false, false, nil); err != nil {
		t.Fatal(err)
	}
	if err := p.ch.ExchangeBind("history", "", "amq.fanout", false, nil); err != nil {
		t.Fatal(err)
	}
	p.send(true, 1)
	returned := p.ch.NotifyReturn(make(chan amqp.Return, 1))
	p.sendThrough("amq.fanout", 2)
	<-returned
	if err := p.ch.QueueBind(p.name, "", "amq.fanout", false, nil); err != nil {
		t.Fatal(err)
	}
	p.sendThrough("amq.fanout", 3, 2, 2, 3)
	p.holds("1 3 2")
}
