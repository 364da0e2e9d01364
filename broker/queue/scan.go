package queue

import (
	"slices"

	"github.com/warrenmq/warren/broker/message"
	"github.com/warrenmq/warren/broker/queue/codec"
)

// each visits the commands of a batch as they are encoded, each with its head.
func each(data []byte, visit func(op Op, command []byte) error) error {
	for len(data) > 0 {
		n := commandLength(data)
		if n == 0 {
			return ErrCommand
		}
		if err := visit(Op(data[0]), data[:n]); err != nil {
			return err
		}
		data = data[n:]
	}
	return nil
}

// commandLength returns the length of the first command, including its head; 0 if it is truncated or of an unknown version.
func commandLength(data []byte) uint32 {
	if len(data) < commandHead || data[1] != commandVersion || uint64(len(data)) < commandHead+uint64(le.Uint32(data[2:])) {
		return 0
	}
	return commandHead + le.Uint32(data[2:])
}

// open decodes any command other than a publish.
func (s *Set) open(op Op, command []byte) (Command, error) {
	c := s.newCommand(op)
	if c == nil {
		return nil, ErrCommand
	}
	s.reader = *codec.Reader(command[commandHead:])
	if c.code(&s.reader); s.reader.Bad {
		return nil, ErrCommand
	}
	return c, nil
}

// Commands visits the commands of a batch, except publishes and settlements.
func Commands(data []byte, visit func(c Command)) error {
	var s Set
	return each(data, func(op Op, command []byte) error {
		if op == OpPublish || op == OpSettle || op == OpSettleEarly {
			return nil
		}
		c, err := s.open(op, command)
		if err == nil {
			visit(c)
		}
		return err
	})
}

// Publishes visits the messages of a batch that are to be confirmed, those of one command together.
func Publishes(data []byte, visit func(channel uint16, number uint64, count uint32)) error {
	return each(data, func(op Op, command []byte) error {
		if op != OpPublish {
			return nil
		}
		var p publish
		err := p.decode(command[commandHead:], commandHead)
		if err == nil && p.confirm {
			visit(p.channel, p.number, p.count)
		}
		return err
	})
}

// Check verifies that a machine could apply a batch from another node. Once the batch is in the log, it is too late to reject it.
func Check(data []byte) error {
	var s Set
	return each(data, func(op Op, command []byte) error {
		if op != OpPublish {
			c, err := s.open(op, command)
			if raise, ok := c.(*Raise); ok {
				return s.raise(raise.Format)
			}
			return err
		}
		if err := s.publish.decode(command[commandHead:], commandHead); err != nil {
			return err
		}
		return s.publish.check()
	})
}

// check verifies that the records of a publish match its count and stride.
func (p *publish) check() error {
	var h message.Head
	if p.stride != 0 {
		stride, err := readHead(p.records, &h)
		if err != nil || stride != p.stride || uint64(len(p.records)) != uint64(p.stride)*uint64(p.count) {
			return ErrCommand
		}
		return nil
	}
	count := uint32(0)
	for rest := p.records; len(rest) > 0; count++ {
		stride, err := readHead(rest, &h)
		if err != nil {
			return err
		}
		rest = rest[stride:]
	}
	if count != p.count {
		return ErrCommand
	}
	return nil
}

// RejectedParts counts what was removed from a batch.
type RejectedParts struct {
	Messages uint64 // publishes
	Silent   uint64 // those among them that need no confirm
	Queue    ID     // a target of one of them
	Requests uint64
}

// Sequences visits the producer sequence numbers of the messages in a batch.
func Sequences(data []byte, visit func(sequence uint64)) error {
	return each(data, func(op Op, command []byte) error {
		if op != OpPublish {
			return nil
		}
		var p publish
		if err := p.decode(command[commandHead:], commandHead); err != nil || p.stride != 0 { // numbered records are never alike
			return err
		}
		var h message.Head
		for rest := p.records; len(rest) > 0; {
			stride, err := readHead(rest, &h)
			if err != nil {
				return err
			}
			if h.Flags&message.FlagProducer != 0 {
				visit(h.Sequence)
			}
			rest = rest[stride:]
		}
		return nil
	})
}

// RejectNew removes new work from a batch: publishes if messages is set, and requests if requests is set. It keeps acks, credit and closes,
// which concern earlier work, and returns them as rest. It passes the nacks and answers for the removed commands to say. data is borrowed.
// A settlement after a rejected publish belongs to the same transaction, so it is turned into a requeue.
func RejectNew(data []byte, messages, requests bool, say func(Effect)) (rest []byte, turned RejectedParts, err error) {
	var s Set
	err = each(data, func(op Op, command []byte) error {
		switch {
		case op == OpPublish && messages:
			return turned.publish(command, say)
		case op == OpUnsent && messages: // the session sends it again after the nack
			return nil
		case turned.Messages > 0 && (op == OpSettle || op == OpSettleEarly || op == OpReject):
			c, err := s.open(op, command)
			if err == nil {
				rest = append(rest, Encode(returning(c))...)
			}
			return err
		case op != OpAttach && op != OpDetach && op != OpGet && op != OpPurge && op != OpDelete || !requests:
			rest = append(rest, command...)
			return nil
		}
		c, err := s.open(op, command)
		if err == nil {
			turned.Requests++
			say(Effect{Kind: Answer, Request: RequestOf(c), Outcome: Unavailable})
		}
		return err
	})
	return rest, turned, err
}

// returning returns the command that requeues what a Settle, SettleEarly or Reject would have removed from its queue.
func returning(c Command) *Return {
	var a Settle
	switch c := c.(type) {
	case *Settle:
		a = *c
	case *SettleEarly:
		a = Settle(*c)
	case *Reject:
		a = Settle{Consumer: c.Consumer, From: c.From, To: c.To}
	}
	return &Return{Consumer: a.Consumer, From: a.From, To: a.To, Cause: CauseClosed}
}

func (t *RejectedParts) publish(command []byte, say func(Effect)) error {
	var p publish
	if err := p.decode(command[commandHead:], commandHead); err != nil {
		return err
	}
	t.Messages += uint64(p.count)
	if len(p.targets) > 0 {
		t.Queue = p.target(0)
	}
	if !p.confirm {
		t.Silent += uint64(p.count)
		return nil
	}
	say(Effect{Kind: Refuse, Channel: p.channel, Number: p.number, Count: p.count})
	return nil
}

// WithoutDeletion returns a batch without the Delete of a request. data is borrowed.
func WithoutDeletion(data []byte, request uint32) (rest []byte, err error) {
	var s Set
	err = each(data, func(op Op, command []byte) error {
		if op == OpDelete {
			if c, err := s.open(op, command); err != nil || RequestOf(c) == request {
				return err
			}
		}
		rest = append(rest, command...)
		return nil
	})
	return rest, err
}

// WidenUnsent returns a batch in which every Unsent also has the numbers up to last. data is not modified.
func WidenUnsent(data []byte, last uint64) (wider []byte, err error) {
	wider, behind := data, len(data)
	err = each(data, func(op Op, command []byte) error {
		if behind -= len(command); op != OpUnsent {
			return nil
		}
		return Commands(command, func(c Command) {
			c.(*Unsent).Numbers.AddSpan(1, last)
			end := len(wider) - behind
			wider = slices.Concat(wider[:end-len(command)], Encode(c), wider[end:])
		})
	})
	return wider, err
}

// RequestOf returns a command's request number, 0 if it expects no answer.
func RequestOf(c Command) uint32 {
	switch c := c.(type) {
	case *Declare:
		return c.Request
	case *Delete:
		return c.Request
	case *Purge:
		return c.Request
	case *Attach:
		return c.Request
	case *Detach:
		return c.Request
	case *Get:
		return c.Request
	case *Down:
		return c.Request
	case *DownEarly:
		return c.Request
	case *Leave:
		return c.Request
	}
	return 0
}
