package session

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/warrenmq/warren/protocol"
)

// TestADeadLetterIsWaitedFor: a client that rejects a message and at once looks for the letter gets it, though it comes a little later. Where none comes,
// or nothing was rejected, it hears soon that there is nothing.
func TestADeadLetterIsWaitedFor(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newSilentNode(t)
		p, letters := n.pipe(0), n.pipe(0)
		p.send(1, &protocol.QueueDeclare{Queue: "dead"})
		want[*protocol.QueueDeclareOk](p)
		p.send(1, &protocol.QueueDeclare{Queue: "q", Arguments: protocol.Table{{Key: "x-dead-letter-exchange", Value: ""}, {Key: "x-dead-letter-routing-key", Value: "dead"}}.Raw()})
		want[*protocol.QueueDeclareOk](p)
		empty := func() time.Duration {
			began := time.Now()
			p.send(1, &protocol.BasicGet{Queue: "dead", NoAck: true})
			want[*protocol.BasicGetEmpty](p)
			return time.Since(began)
		}
		if took := empty(); took != 0 {
			t.Errorf("nothing was rejected, and the answer took %v", took)
		}
		reject := func() {
			p.floodTo("q", 1, 1, 1)
			synctest.Wait()
			p.send(1, &protocol.BasicGet{Queue: "q"})
			tag := want[*protocol.BasicGetOk](p).DeliveryTag
			p.frame()
			p.frame()
			p.send(1, &protocol.BasicReject{DeliveryTag: tag})
		}
		reject()
		if took := empty(); took == 0 || took > 2*letterTime {
			t.Errorf("no letter comes, and the answer took %v", took)
		}
		reject()
		time.AfterFunc(letterTime/2, func() { letters.floodTo("dead", 1, 1, 1) })
		p.send(1, &protocol.BasicGet{Queue: "dead", NoAck: true})
		want[*protocol.BasicGetOk](p)
		p.frame()
		p.frame()
		synctest.Wait()
		time.Sleep(letterTime)
		if took := empty(); took != 0 {
			t.Errorf("later the answer took %v", took)
		}
	})
}

// TestADeduplicatedMessageIsWaitedFor by its publisher's next basic.get, and by no later one.
func TestADeduplicatedMessageIsWaitedFor(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newSilentNode(t)
		p, forwarder := n.pipe(0), n.pipe(0)
		p.send(1, &protocol.ExchangeDeclare{Exchange: "once", Type: "x-message-deduplication", Arguments: protocol.Table{{Key: "x-cache-size", Value: int32(1)}}.Raw()})
		want[*protocol.ExchangeDeclareOk](p)
		p.send(1, &protocol.QueueDeclare{Queue: "q"})
		want[*protocol.QueueDeclareOk](p)
		p.send(1, &protocol.QueueBind{Queue: "q", Exchange: "once"})
		want[*protocol.QueueBindOk](p)
		publish := protocol.AppendMethodFrame(nil, 1, &protocol.BasicPublish{Exchange: []byte("once")})
		p.write(protocol.AppendContent(publish, 1, []byte{0, 0}, []byte("m"), 4096))
		time.AfterFunc(letterTime/2, func() { forwarder.floodTo("q", 1, 1, 1) })
		p.send(1, &protocol.BasicGet{Queue: "q", NoAck: true})
		want[*protocol.BasicGetOk](p)
		p.frame()
		p.frame()
		time.Sleep(letterTime)
		began := time.Now()
		p.send(1, &protocol.BasicGet{Queue: "q", NoAck: true})
		if want[*protocol.BasicGetEmpty](p); time.Since(began) != 0 {
			t.Errorf("later the answer took %v", time.Since(began))
		}
	})
}

// TestAPollerFindsItsDeadLetterOnASlowDisk: the sync of its acks does not use up the time in which the get is retried.
func TestAPollerFindsItsDeadLetterOnASlowDisk(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newSilentNode(t)
		p, letters := n.pipe(0), n.pipe(0)
		p.fill("dead", 0)
		p.send(1, &protocol.QueueDeclare{Queue: "q", Durable: true, Arguments: protocol.AppendField(nil, "x-dead-letter-exchange", "")})
		want[*protocol.QueueDeclareOk](p)
		p.write(publishesTo("q", 1, 2, 0))
		for range earlyFrom + 1 {
			p.send(1, &protocol.BasicGet{Queue: "dead"})
			want[*protocol.BasicGetEmpty](p)
		}
		for range 2 {
			p.send(1, &protocol.BasicGet{Queue: "q"})
			want[*protocol.BasicGetOk](p)
			p.frame() // the header
		}
		n.hold()
		p.send(1, &protocol.BasicAck{DeliveryTag: 1}, &protocol.BasicReject{DeliveryTag: 2}, &protocol.BasicGet{Queue: "dead"})
		time.Sleep(letterTime * 2 / 3)
		n.step()
		letters.write(publishesTo("dead", 1, 1, 0))
		time.Sleep(letterTime * 2 / 3)
		n.lift()
		want[*protocol.BasicGetOk](p)
	})
}
