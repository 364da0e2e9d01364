package perf

import (
	"encoding/binary"
	"fmt"
	"time"

	"github.com/warrenmq/warren/broker/english"
	"github.com/warrenmq/warren/protocol"
)

// listen reads what the broker sends to a producer.
func (p *producer) listen() {
	var err error
	for err == nil {
		if err = p.receive(); err == nil {
			err = p.frames(p.hear)
		}
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.ended = err
	p.room.Broadcast()
}

func (p *producer) hear(f protocol.Frame) error {
	if f.Type != protocol.FrameMethod { // content of a returned message
		return nil
	}
	id, args := protocol.SplitMethod(f.Payload)
	switch id {
	case protocol.BasicAckID, protocol.BasicNackID:
		if len(args) >= 9 {
			p.answered(binary.BigEndian.Uint64(args), args[8]&1 != 0, id == protocol.BasicAckID)
		}
	case protocol.BasicReturnID:
		p.meter.returned.Add(1)
	case protocol.ConnectionCloseOkID:
		return errOver
	case protocol.ChannelCloseID, protocol.ConnectionCloseID:
		return ended(f.Payload)
	}
	return nil
}

// answered records an ack or nack for a message; with multiple, also for all before it.
func (p *producer) answered(number uint64, multiple, taken bool) {
	now, n := time.Now().UnixNano(), uint64(0)
	p.mu.Lock()
	defer p.mu.Unlock()
	if number >= p.next || p.times == nil {
		return
	}
	from := number
	if multiple {
		from = p.lowest
	}
	p.meter.mu.Lock()
	for tag := max(from, p.lowest); tag <= number; tag++ {
		if sent := &p.times[tag%uint64(len(p.times))]; *sent != 0 {
			record(p.meter.confirm, now-*sent)
			*sent = 0
			n++
		}
	}
	p.meter.mu.Unlock()
	for p.lowest < p.next && p.times[p.lowest%uint64(len(p.times))] == 0 {
		p.lowest++
	}
	if taken {
		p.meter.confirmed.Add(n)
	} else {
		p.meter.nacked.Add(n)
	}
	p.room.Broadcast()
}

// settleTime is how long a producer that is done waits for the next confirm, and a consumer for close-ok.
const settleTime = 5 * time.Second

// settle waits until everything that was sent is confirmed, or confirms stop arriving.
func (p *producer) settle() {
	over := time.AfterFunc(settleTime, func() {
		p.mu.Lock()
		defer p.mu.Unlock()
		p.lowest = p.next // gives up on the remaining confirms
		p.room.Broadcast()
	})
	defer over.Stop()
	p.mu.Lock()
	defer p.mu.Unlock()
	for p.times != nil && p.lowest < p.next && p.ended == nil {
		p.room.Wait()
		over.Reset(settleTime)
	}
}

// unconfirmed returns an error if the load is over and the broker has answered some messages with neither an ack nor a nack.
func (t *test) unconfirmed() error {
	c := t.counted()
	if n := c.Sent - c.Confirmed - c.Nacked; t.confirm > 0 && n > 0 {
		return fmt.Errorf("%d of %s not confirmed", n, english.Count(c.Sent, "message was", "messages were"))
	}
	return nil
}
