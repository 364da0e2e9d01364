package talk

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"time"
	"unicode"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/warrenmq/warren/broker/english"
	"github.com/warrenmq/warren/cmd/warren/internal/interrupt"
)

// ErrEmpty is returned if there was no message.
var ErrEmpty = errors.New("the queue is empty")

// Receive takes messages out of a queue and prints their bodies, a line each. One is acknowledged when it is printed.
func Receive(args []string) error {
	o := newOptions("receive", "warren receive [--url URL] QUEUE [--count N] [--follow]")
	count := o.Int("count", 1, "how many messages are taken at most")
	follow := o.Bool("follow", false, "waits for messages, without --count until it is interrupted")
	rest, err := o.parse(args, 1)
	if err != nil {
		return err
	}
	if *count < 1 {
		return errors.New("--count is how many messages are taken: 1 or more")
	}
	if *follow && !o.Changed("count") {
		*count = 0
	}
	s, err := o.dial()
	if err != nil {
		return err
	}
	defer s.Close()
	if err := s.open(rest[0], false); err != nil {
		return err
	}
	receive := s.take
	if *follow {
		receive = s.follow
	}
	out := newPrinter(os.Stdout)
	if err := untilInterrupted(func(ctx context.Context) error { return s.lost(receive(ctx, rest[0], *count, out)) }); err != nil {
		return err
	}
	if err := s.Close(); err != nil { // only its answer shows that the last ack has arrived
		return fmt.Errorf("the last message may be delivered again: %w", err)
	}
	return nil
}

// take prints up to count messages that are ready.
func (s *session) take(ctx context.Context, queue string, count int, out *printer) error {
	for n := range count {
		if ctx.Err() != nil {
			return fmt.Errorf("interrupted after %s", english.Count(n, "message"))
		}
		m, there, err := s.channel.Get(queue, false)
		if err != nil {
			return err
		}
		if !there && n == 0 {
			return ErrEmpty
		}
		if !there {
			return nil
		}
		if err := out.print(&m); err != nil {
			return err
		}
	}
	return nil
}

// patience is how long a message may take to be printed, or confirmed, after an interruption.
const patience = time.Second

// untilInterrupted calls run with a context that ends on interruption. It does not wait longer than patience for a run that hangs in a write.
func untilInterrupted(run func(context.Context) error) error {
	ctx, stop := interrupt.Expected()
	defer stop()
	ctx, cancel := context.WithCancel(ctx)
	ended := make(chan error, 1)
	go func() {
		ended <- run(ctx)
		cancel()
	}()
	<-ctx.Done()
	select {
	case err := <-ended:
		return err
	case <-time.After(patience):
		return errors.New("interrupted before a message was written out: it stays in its queue")
	}
}

// consumerTag names the one consumer.
const consumerTag = "warren receive"

// follow prints messages as they arrive, up to count if that is not 0. It receives one at a time, and none after the last: a requeued
// message would count as delivered, and be dropped by a queue that limits deliveries.
func (s *session) follow(ctx context.Context, queue string, count int, out *printer) error {
	if err := s.channel.Qos(1, 0, false); err != nil {
		return err
	}
	messages, err := s.channel.Consume(queue, consumerTag, false, false, false, false, nil)
	if err != nil {
		return err
	}
	for n := 1; ; n++ {
		select {
		case <-ctx.Done():
			return s.finish(messages, out)
		case m, more := <-messages:
			if !more {
				return fmt.Errorf("the queue %q was deleted, or is not available", queue)
			}
			if n == count {
				if err := s.channel.Cancel(consumerTag, false); err != nil {
					return err
				}
			}
			if err := out.print(&m); err != nil || n == count {
				return err
			}
		}
	}
}

// finish cancels the consumer, and prints the message that may be on its way.
func (s *session) finish(messages <-chan amqp.Delivery, out *printer) error {
	if err := s.channel.Cancel(consumerTag, false); err != nil {
		return err
	}
	if m, more := <-messages; more {
		return out.print(&m)
	}
	return nil
}

// printer writes bodies. On a terminal it replaces control characters.
type printer struct {
	to     *os.File
	people bool
}

func newPrinter(f *os.File) *printer { return &printer{f, isTerminal(f)} }

func (p *printer) print(m *amqp.Delivery) error {
	body := string(m.Body)
	if p.people {
		body = strings.Map(visible, body)
	}
	if _, err := p.to.WriteString(body + "\n"); err != nil {
		return err
	}
	return m.Ack(false)
}

// visible replaces a character that a terminal would interpret.
func visible(r rune) rune {
	if r != '\n' && r != '\t' && !unicode.IsPrint(r) {
		return unicode.ReplacementChar
	}
	return r
}
