package main

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"
)

// cycles is how often TestTorture kills the broker; `make torture` asks for 100.
var cycles = flag.Int("cycles", 3, "how often TestTorture kills the broker")

const (
	tortureQueues   = 8
	tortureWindow   = 200 // messages in flight
	torturePrefetch = 100
)

// fate is what is known of a message.
type fate uint8

const (
	published fate = iota // nobody has said anything
	confirmed             // it must be there, until it is settled
	delivered             // it was handed out, and may come again with the flag
	acked                 // its acknowledgement was sent: it may be gone or come again
	settled               // and the broker has told of something later: it must not come again
)

// victim is one queue with its producer and its consumer, over all lives of the broker.
type victim struct {
	name                                   string
	mu                                     sync.Mutex
	fate                                   map[uint64]fate
	next                                   uint64            // number of the next message; the upper half is of the producer's connection
	high                                   map[uint64]uint64 // by connection of the producer: the highest number that came, but for those that came again
	pace                                   <-chan time.Time  // a message for each tick; nil: as fast as confirms allow
	patience                               time.Duration     // how long it waits for a confirm
	lost, back, unflagged, repeated, total int
	disorder                               int
	habits
}

// habits are those of a consumer.
type habits struct {
	prefetch int
	ackEvery int    // messages
	askEvery int    // messages: the answer to a question says that the acknowledgements before it are kept
	taken    func() // is called for each message; may be nil
}

func newVictim(name string) *victim {
	return &victim{name: name, fate: map[uint64]fate{}, high: map[uint64]uint64{}, patience: patience, prefetch: torturePrefetch, ackEvery: 7, askEvery: 70}
}

// add sums up what went wrong.
func (v *victim) add(other *victim) {
	v.lost, v.back, v.unflagged = v.lost+other.lost, v.back+other.back, v.unflagged+other.unflagged
	v.total, v.repeated, v.disorder = v.total+other.total, v.repeated+other.repeated, v.disorder+other.disorder
}

// judge fails the test if anything did.
func (v *victim) judge(t *testing.T, after string) {
	t.Helper()
	t.Logf("%s, %d messages confirmed: %d lost, %d settled ones back; %d came again, of these %d without the flag; %d not in order",
		after, v.total, v.lost, v.back, v.repeated, v.unflagged, v.disorder)
	if v.lost+v.back+v.unflagged+v.disorder > 0 || v.total == 0 {
		t.Error("see above")
	}
}

// TestTorture publishes with confirms from 8 connections to 8 queues and consumes with acknowledgements, while the broker is
// killed at random moments. What was confirmed is there, what was settled does not come back, and what comes again says so.
func TestTorture(t *testing.T) {
	if testing.Short() {
		t.Skip("long")
	}
	dir := filepath.Join(t.TempDir(), "data")
	random := rand.New(rand.NewPCG(uint64(*cycles), 7))
	victims := make([]*victim, tortureQueues)
	for i := range victims {
		victims[i] = newVictim(fmt.Sprint("torture", i))
	}
	for range *cycles {
		p := run(t, filepath.Dir(dir), "--data-dir", dir)
		var confirms atomic.Int64
		enough := int64(1000 + random.IntN(20_000))
		killed := make(chan struct{})
		var all sync.WaitGroup
		for _, v := range victims {
			producer, consumer := p.channel(), p.channel()
			all.Go(func() {
				v.produce(t, producer, func() {
					if confirms.Add(1) == enough {
						close(killed)
					}
				})
			})
			all.Go(func() { v.consume(t, consumer) })
		}
		select {
		case <-killed:
		case <-time.After(patience):
			t.Fatalf("%d of %d confirms: %s", confirms.Load(), enough, p.stdout.String())
		}
		p.kill()
		all.Wait()
	}
	p := run(t, filepath.Dir(dir), "--data-dir", dir)
	sum := victim{}
	for _, v := range victims {
		v.empty(t, p)
		sum.add(v)
	}
	p.stop()
	sum.judge(t, fmt.Sprint(*cycles, " kills"))
}

// TestKillsWhileABacklogIsWorkedOff, by consumers with a small prefetch. Their acknowledgements run ahead of the disk, and so do the deliveries
// that follow from them.
func TestKillsWhileABacklogIsWorkedOff(t *testing.T) { killsInABacklog(t, (*victim).consume) }

// TestKillsWhileABacklogIsPolled with basic.get, whose answers run ahead of the disk.
func TestKillsWhileABacklogIsPolled(t *testing.T) { killsInABacklog(t, (*victim).poll) }

func killsInABacklog(t *testing.T, work func(*victim, *testing.T, *amqp.Channel)) {
	dir := filepath.Join(t.TempDir(), "data")
	random := rand.New(rand.NewPCG(uint64(*cycles), 8))
	sum := victim{}
	for cycle := range *cycles {
		v := newVictim(fmt.Sprint("backlog", cycle))
		v.prefetch, v.ackEvery, v.askEvery = 1+cycle%3*4, 1+cycle%3, 400
		p := run(t, filepath.Dir(dir), "--data-dir", dir)
		conn := p.dial()
		ch, err := conn.Channel()
		must(t, err)
		var count atomic.Int64
		v.produce(t, ch, func() {
			if count.Add(1) == 5000 {
				go conn.Close()
			}
		})
		last, enough := count.Load()+int64(1000+random.IntN(1000)), make(chan struct{})
		v.taken = func() {
			if count.Add(1) == last {
				close(enough)
			}
		}
		var all sync.WaitGroup
		for range 1 + cycle%2 {
			consumer := p.channel()
			all.Go(func() { work(v, t, consumer) })
		}
		select {
		case <-enough:
		case <-time.After(patience):
			t.Fatalf("the backlog is not worked off: %s", p.stdout.String())
		}
		p.kill()
		all.Wait()
		if cycle%2 == 1 {
			v.disorder = 0 // two consumers note their messages in any order
		}
		p = run(t, filepath.Dir(dir), "--data-dir", dir)
		v.empty(t, p)
		p.stop()
		sum.add(v)
	}
	sum.judge(t, fmt.Sprint(*cycles, " kills"))
}

// TestKillsAmongTransientMessages without confirms, which are delivered ahead of the disk and may be lost. Nothing comes twice unflagged or
// out of order, and the confirmed messages between them are kept.
func TestKillsAmongTransientMessages(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "data")
	random := rand.New(rand.NewPCG(uint64(*cycles), 9))
	v := newVictim("mixed")
	v.pace = time.Tick(3 * time.Millisecond)
	for cycle := range *cycles {
		v.prefetch, v.ackEvery, v.askEvery = []int{1, 100, 0}[cycle%3], 1, 400
		p := run(t, filepath.Dir(dir), "--data-dir", dir)
		confirming, transient, consumer := p.channel(), p.channel(), p.channel()
		declared(t, transient, v.name, nil)
		left, enough := 500+random.IntN(1000), make(chan struct{})
		v.taken = func() { // most deliveries cause a message, so the queue stays short
			if left%20 != 0 {
				v.publishTransient(transient)
			}
			if left--; left == 0 {
				close(enough)
			}
		}
		var all sync.WaitGroup
		all.Go(func() { v.produce(t, confirming, func() {}) })
		all.Go(func() { v.consume(t, consumer) })
		soon(t, "messages are consumed", enough)
		p.kill()
		all.Wait()
	}
	p := run(t, filepath.Dir(dir), "--data-dir", dir)
	v.empty(t, p)
	p.stop()
	v.judge(t, fmt.Sprint(*cycles, " kills"))
}

// firstTransient is where the numbers of transient messages begin.
const firstTransient = 1 << 62

func (v *victim) publishTransient(ch *amqp.Channel) {
	v.mu.Lock()
	n := firstTransient + uint64(len(v.fate))
	v.fate[n] = published
	v.mu.Unlock()
	_ = ch.Publish("", v.name, false, false, amqp.Publishing{Body: fmt.Appendf(nil, "%020d", n)}) // the broker may be gone
}

// TestAnOrderlyStopFlagsOnlyWhatWasDelivered, also of a consumer whose acknowledgements ran ahead of the disk.
func TestAnOrderlyStopFlagsOnlyWhatWasDelivered(t *testing.T) {
	const messages, acknowledged = 400, 200
	dir := filepath.Join(t.TempDir(), "data")
	p := run(t, filepath.Dir(dir), "--data-dir", dir)
	ch := p.channel()
	_, err := ch.QueueDeclare("q", true, false, false, false, nil)
	must(t, err)
	for range messages {
		must(t, ch.Publish("", "q", false, false, amqp.Publishing{DeliveryMode: amqp.Persistent}))
	}
	must(t, ch.Qos(1, 0, false))
	deliveries, err := ch.Consume("q", "", false, false, false, false, nil)
	must(t, err)
	for range acknowledged {
		must(t, (<-deliveries).Ack(false))
	}
	<-deliveries
	p.stop()
	p = run(t, filepath.Dir(dir), "--data-dir", dir)
	defer p.stop()
	ch = p.channel()
	for i := range 2 {
		d, _, err := ch.Get("q", false)
		must(t, err)
		if d.Redelivered != (i == 0) || int(d.MessageCount) != messages-acknowledged-1-i {
			t.Errorf("message %d: redelivered is %v, and %d are behind it", i, d.Redelivered, d.MessageCount)
		}
	}
}

// produce publishes until the connection breaks.
func (v *victim) produce(t *testing.T, ch *amqp.Channel, confirm func()) {
	if _, err := ch.QueueDeclare(v.name, true, false, false, false, nil); err != nil {
		return // killed already
	}
	if err := ch.Confirm(false); err != nil {
		return
	}
	confirms := ch.NotifyPublish(make(chan amqp.Confirmation, tortureWindow))
	room := make(chan struct{}, tortureWindow)
	var numbers sync.Map // of the confirm: of the message
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		for c := range confirms {
			if n, ok := numbers.LoadAndDelete(c.DeliveryTag); ok && c.Ack {
				v.mu.Lock()
				v.total++
				v.fate[n.(uint64)] = max(v.fate[n.(uint64)], confirmed)
				v.mu.Unlock()
				confirm()
			}
			<-room
		}
	}()
	v.mu.Lock()
	v.next = (v.next>>32 + 1) << 32
	v.mu.Unlock()
	for tag := uint64(1); ; tag++ {
		if v.pace != nil {
			<-v.pace
		}
		select {
		case room <- struct{}{}:
		case <-ended:
			return
		case <-time.After(v.patience):
			t.Errorf("%s: nothing is confirmed any more", v.name)
			return
		}
		v.mu.Lock()
		v.next++
		n := v.next
		v.fate[n] = published
		v.mu.Unlock()
		numbers.Store(tag, n)
		body := fmt.Appendf(nil, "%020d%*s", n, n%200, "")
		if ch.Publish("", v.name, false, false, amqp.Publishing{Body: body, DeliveryMode: amqp.Persistent}) != nil || ch.IsClosed() {
			break
		}
	}
	<-ended
}

// consume takes and acknowledges until the connection breaks.
func (v *victim) consume(t *testing.T, ch *amqp.Channel) {
	if _, err := ch.QueueDeclare(v.name, true, false, false, false, nil); err != nil {
		return
	}
	if err := ch.Qos(v.prefetch, 0, false); err != nil {
		return
	}
	deliveries, err := ch.Consume(v.name, "", false, false, false, false, nil)
	if err != nil {
		return
	}
	v.work(t, ch, func() (amqp.Delivery, bool) {
		d, ok := <-deliveries
		return d, ok
	})
}

// poll is consume with basic.get. It also ends when the queue is empty.
func (v *victim) poll(t *testing.T, ch *amqp.Channel) {
	v.work(t, ch, func() (amqp.Delivery, bool) {
		d, ok, err := ch.Get(v.name, false)
		return d, ok && err == nil
	})
}

func (v *victim) work(t *testing.T, ch *amqp.Channel, next func() (amqp.Delivery, bool)) {
	var open, sent []uint64
	for d, ok := next(); ok; d, ok = next() {
		if v.taken != nil {
			v.taken()
		}
		if open = append(open, v.take(t, &d)); len(open) < v.ackEvery {
			continue
		}
		v.mark(open, acked)
		if d.Ack(true) != nil {
			return
		}
		sent, open = append(sent, open...), open[:0]
		if len(sent) < v.askEvery {
			continue
		}
		if _, err := ch.QueueDeclarePassive(v.name, true, false, false, false, nil); err != nil {
			return
		}
		v.mark(sent, settled) // the count came behind the acknowledgements
		sent = sent[:0]
	}
}

// numberOf is the number at the front of a message.
func numberOf(d *amqp.Delivery) (n uint64) {
	_, _ = fmt.Sscanf(string(d.Body[:20]), "%d", &n) // 0 was never published
	return n
}

// take notes a delivery.
func (v *victim) take(t *testing.T, d *amqp.Delivery) uint64 {
	n := numberOf(d)
	v.mu.Lock()
	defer v.mu.Unlock()
	before, known := v.fate[n]
	switch {
	case !known:
		t.Errorf("%s: message %d was never published", v.name, n)
	case before == settled:
		v.back++
	case before >= delivered:
		v.repeated++
		if !d.Redelivered {
			v.unflagged++
		}
	}
	v.fate[n] = max(before, delivered)
	if high := v.high[n>>32]; !d.Redelivered && n <= high {
		v.disorder++
	} else if !d.Redelivered {
		v.high[n>>32] = n
	}
	return n
}

func (v *victim) mark(list []uint64, f fate) {
	v.mu.Lock()
	defer v.mu.Unlock()
	for _, n := range list {
		v.fate[n] = max(v.fate[n], f)
	}
}

// empty takes what is left, and judges: what was confirmed and never acknowledged must be there.
func (v *victim) empty(t *testing.T, p *process) {
	t.Helper()
	ch := p.channel()
	there := map[uint64]bool{}
	q, err := ch.QueueDeclare(v.name, true, false, false, false, nil)
	if err != nil {
		t.Fatal(err)
	}
	deliveries, err := ch.Consume(v.name, "", false, false, false, false, nil)
	if err != nil {
		t.Fatal(err)
	}
	late := time.After(patience)
	for i := range q.Messages {
		var d amqp.Delivery
		select {
		case d = <-deliveries:
		case <-late:
			t.Fatalf("%s: %d of %d messages come", v.name, i, q.Messages)
		}
		if err := d.Ack(false); err != nil {
			t.Fatal(err)
		}
		there[v.take(t, &d)] = true
	}
	for n, f := range v.fate {
		if (f == confirmed || f == delivered && n < firstTransient) && !there[n] {
			v.lost++
		}
	}
}
