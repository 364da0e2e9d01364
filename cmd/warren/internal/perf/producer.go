package perf

import (
	"context"
	crand "crypto/rand"
	"encoding/binary"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/warrenmq/warren/broker/client"
	"github.com/warrenmq/warren/broker/property"
	"github.com/warrenmq/warren/protocol"
)

// producer publishes on a connection of its own.
type producer struct {
	*test
	*conn
	meter *meter
	props []byte

	methods [][]byte // a basic.publish for each queue that it publishes to
	method  int      // which is next
	size    int      // of the body that content is made for
	body    []byte   // at least that many random bytes
	content []byte   // its header and body frames
	stamp   int      // offset of the timestamp in content

	turn time.Duration // when the next message is due
	free bool          // it is due as soon as it can be sent
	same int           // this many more are due at the same moment

	mu     sync.Mutex // guards what follows
	room   sync.Cond
	times  []int64 // send times of unconfirmed messages, by number; 0: confirmed
	lowest uint64  // number of the first unconfirmed message
	next   uint64  // number of the next message to send
	ended  error   // why reading has ended
}

func (t *test) newProducer(i int) (*producer, error) {
	c, err := t.dial(i, func(c *client.Conn) error {
		if t.confirm <= 0 {
			return nil
		}
		return c.Send(channel, &protocol.ConfirmSelect{NoWait: true})
	})
	if err != nil {
		return nil, err
	}
	p := &producer{test: t, conn: c, meter: t.meterOf(t.options.consumers + i), size: -1, lowest: 1, next: 1}
	p.room.L = &p.mu
	p.turn = time.Duration(rand.Float64() * float64(t.startDelay))
	queues := []string{t.plan.queueOf(i)}
	if t.everyQueue {
		queues = t.plan.queues
	}
	for _, q := range queues {
		p.methods = append(p.methods, p.appendPublish(nil, t.keyOf(q)))
	}
	if p.props, err = t.properties(); err != nil {
		return nil, errors.Join(err, c.Close())
	}
	if t.confirm > 0 {
		p.times = make([]int64, t.confirm)
	}
	return p, nil
}

// burst is how many bytes are written at a time.
const burst = 64 << 10

// run publishes until it has sent its number of messages, or ctx ends, and then waits for the outstanding confirms.
func (p *producer) run(ctx context.Context) error {
	ctx, cancel := context.WithCancel(ctx)
	listening := make(chan struct{})
	go func() {
		defer close(listening)
		defer cancel() // a broker drops what arrives on a channel that it has closed
		p.listen()
	}()
	stop := context.AfterFunc(ctx, func() {
		_ = p.SetWriteDeadline(time.Now().Add(settleTime)) // a broker that stops reading must not keep the run from ending
		p.wake()
	})
	defer stop()
	err := p.publish(ctx)
	if err == nil {
		p.settle()
	}
	p.sendClose() // returned messages arrive before close-ok
	<-listening
	p.mu.Lock()
	defer p.mu.Unlock()
	if why := p.ended; !errors.Is(why, errOver) && !isTimeout(why) { // the broker's reason takes precedence
		return why
	}
	if isTimeout(err) {
		return nil
	}
	return err
}

func (p *producer) wake() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.room.Broadcast()
}

func isTimeout(err error) bool {
	n, is := errors.AsType[net.Error](err)
	return is && n.Timeout()
}

// publish sends messages on their schedule: one that is late keeps the time at which it should have been sent.
func (p *producer) publish(ctx context.Context) error {
	var out []byte
	for n := uint64(0); p.pmessages == 0 || n < p.pmessages; n++ {
		due, goesOn := p.due(ctx, &out)
		if !goesOn || !p.reserve(ctx, &due, &out) {
			break
		}
		p.meter.sent.Add(1)
		if err := p.send(&out, n, due); err != nil {
			return err
		}
		if len(out) == 0 { // it was written, which may have taken long
			p.same = 0
		}
	}
	return p.flush(&out)
}

// sameTime is how many further messages share one timestamp, for a producer without a rate limit.
const sameTime = 15

// idlePause is how often a producer whose rate is 0 checks it again.
const idlePause = 10 * time.Millisecond

// due waits until the next message is due, and returns its scheduled time. It flushes the buffered output before it waits.
func (p *producer) due(ctx context.Context, out *[]byte) (at time.Time, goesOn bool) {
	if p.rates.steps == nil && p.rate < 0 && p.same > 0 { // reading the clock for each would be a third of the work
		p.same--
		return p.began.Add(p.turn), true
	}
	for ctx.Err() == nil {
		now := time.Since(p.began)
		rate := p.rates.at(now, p.rate)
		if p.free = rate < 0; p.free {
			p.turn, p.same = now, sameTime
			return p.began.Add(now), true
		}
		if rate > 0 && p.turn <= now {
			at := p.turn
			p.turn += time.Duration(float64(time.Second) / rate)
			return p.began.Add(at), true
		}
		if rate == 0 {
			p.turn = now + idlePause
		}
		if p.flush(out) != nil || !rest(ctx, p.turn-now) {
			break
		}
	}
	return at, false
}

func rest(ctx context.Context, wait time.Duration) bool {
	select {
	case <-time.After(wait):
		return true
	case <-ctx.Done():
		return false
	}
}

// reserve waits until one more message may be unconfirmed. A message without a schedule is due when the wait is over. It returns false if
// the connection or the run has ended.
func (p *producer) reserve(ctx context.Context, due *time.Time, out *[]byte) bool {
	if p.times == nil {
		return true
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	for p.next-p.lowest >= uint64(len(p.times)) {
		if p.ended != nil || ctx.Err() != nil {
			return false
		}
		if len(*out) > 0 { // unsent messages would never be confirmed
			p.mu.Unlock()
			err := p.flush(out)
			p.mu.Lock()
			if err != nil {
				return false
			}
			continue
		}
		if p.room.Wait(); p.free {
			*due, p.same = time.Now(), 0
		}
	}
	p.times[p.next%uint64(len(p.times))] = due.UnixNano()
	p.next++
	return true
}

// send adds message number n to the buffered output, and flushes that if it is large enough. A large body is written without copying.
func (p *producer) send(out *[]byte, n uint64, due time.Time) error {
	size := p.sizeAt(due)
	if size != p.size {
		p.make(size)
	}
	if p.randomKey {
		*out = p.appendPublish(*out, strconv.FormatUint(rand.Uint64(), 36))
	} else {
		*out = append(*out, p.methods[p.method]...)
		if p.method++; p.method == len(p.methods) {
			p.method = 0
		}
	}
	if size >= burst {
		binary.BigEndian.PutUint64(p.content[p.stamp:], uint64(due.UnixNano()))
		both := net.Buffers{*out, p.content}
		*out = (*out)[:0]
		_, err := both.WriteTo(p.conn.Conn)
		return err
	}
	body := len(*out) + p.stamp
	*out = append(*out, p.content...)
	if size >= variedLeast { // varies the body, so that a broker cannot compress repeats
		copy((*out)[body:body+min(size, int(p.max)-protocol.FrameOverhead)], noise()[n*uint64(size)%(noiseSize-burst):])
	}
	binary.BigEndian.PutUint64((*out)[body:], uint64(due.UnixNano()))
	if len(*out) < burst {
		return nil
	}
	return p.flush(out)
}

// sizeAt returns the size of a body that is due at that time.
func (p *producer) sizeAt(due time.Time) int {
	size := p.test.size
	if p.sizes.steps != nil {
		size = int(p.sizes.at(due.Sub(p.began), 0))
	}
	if size = max(size, sizeLeast); p.sizeSpread > 0 {
		size = min(size+rand.IntN(p.sizeSpread+1), sizeMost)
	}
	return size
}

func (p *producer) appendPublish(out []byte, key string) []byte {
	return protocol.AppendMethodFrame(out, channel, &protocol.BasicPublish{Exchange: []byte(p.exchange), RoutingKey: []byte(key), Mandatory: p.mandatory()})
}

// make builds the header and body frames for messages of this size.
func (p *producer) make(size int) {
	p.size = size
	if len(p.body) < size {
		p.body = random(size + p.sizeSpread)
	}
	p.stamp = len(protocol.AppendContentHeaderFrame(p.content[:0], channel, uint64(size), p.props)) + protocol.FrameOverhead - 1
	p.content = protocol.AppendContent(p.content[:0], channel, p.props, p.body[:size], p.max)
}

// Bodies of variedLeast bytes and more are cut from noise, one after the other.
const variedLeast, noiseSize = 64, 1 << 20

var noise = sync.OnceValue(func() []byte { return random(noiseSize) })

func random(size int) []byte {
	b := make([]byte, size)
	_, _ = crand.Read(b) // it never fails
	return b
}

// A body begins with the time at which it was due, in stampSize bytes, and has at least sizeLeast bytes, as in PerfTest.
const (
	stampSize = 8
	sizeLeast = 12
)

// properties encodes the properties of the messages.
func (o *options) properties() ([]byte, error) {
	var l protocol.PropertyList
	if o.persistent() {
		l.Present, l.DeliveryMode = protocol.FlagDeliveryMode, 2
	}
	var headers protocol.Table
	typed := table(o.props)
	for key, value := range o.props {
		known, err := setProperty(&l, key, value)
		if err != nil {
			return nil, fmt.Errorf("--message-properties %s=%s: %w", key, value, err)
		}
		if !known {
			headers = append(headers, protocol.Field{Key: key, Value: typed[key]})
		}
	}
	if headers != nil {
		l.Present, l.Headers = l.Present|protocol.FlagHeaders, headers.Raw()
	}
	return l.Append(nil), nil
}

// setProperty sets a property by PerfTest's name for it, such as contentType, if there is one of that name.
func setProperty(l *protocol.PropertyList, name, value string) (known bool, err error) {
	i := slices.IndexFunc(property.All, func(p property.Property) bool { return camel.Replace(p.Name) == name })
	if i < 0 || name == "headers" {
		return false, nil
	}
	l.Present |= property.All[i].Flag
	switch into := property.All[i].In(l).(type) {
	case *string:
		*into = value
	case *uint8:
		n, err := strconv.ParseUint(value, 10, 8)
		if err != nil {
			return true, errors.New("it is a number up to 255")
		}
		*into = uint8(n)
	case *uint64:
		at, err := time.Parse(time.RFC3339, value)
		if err != nil {
			return true, errors.New("it is a time such as 2026-12-31T23:00:00Z")
		}
		*into = uint64(at.Unix())
	}
	return true, nil
}

// camel converts the names that properties have elsewhere to PerfTest's.
var camel = strings.NewReplacer("_e", "E", "_i", "I", "_m", "M", "_t", "T")
