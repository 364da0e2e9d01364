package talk

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"sync"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/warrenmq/warren/broker/english"
	"github.com/warrenmq/warren/broker/plaintext"
	"github.com/warrenmq/warren/cmd/warren/internal/interrupt"
)

// window is how many messages may be unconfirmed at a time.
const window = 1000

// Send puts messages into a queue, and returns when the broker has confirmed them.
func Send(args []string) error {
	o := newOptions("send", "warren send [--url URL] QUEUE [BODY]; without BODY each line of the standard input is a message")
	rest, err := o.parse(args, 2)
	if err != nil {
		return err
	}
	s, err := o.dial()
	if err != nil {
		return err
	}
	var telling sync.WaitGroup
	defer telling.Wait()
	defer s.Close()
	blocks := s.NotifyBlocked(make(chan amqp.Blocking, 1))
	telling.Go(func() { tellBlocks(blocks) })
	if err := s.open(rest[0], true); err != nil {
		return err
	}
	p, err := s.publisher(rest[0])
	if err != nil {
		return err
	}
	ctx, stop := interrupt.Context()
	defer stop()
	context.AfterFunc(ctx, func() { time.AfterFunc(patience, s.hangUp) })
	if len(rest) == 2 {
		err = p.send([]byte(rest[1]))
	} else {
		err = p.lines(ctx, input(ctx))
	}
	if err := cmp.Or(p.wait(0), err); err != nil {
		if ctx.Err() != nil {
			err = errors.New("interrupted")
		}
		return fmt.Errorf("%d of %s confirmed for queue %q: %w", p.confirmed, english.Count(p.answered, "message"), rest[0], err)
	}
	fmt.Printf("%s in queue %q\n", english.Count(p.confirmed, "message"), rest[0])
	return nil
}

// hangUp ends the connection, and every wait for the broker. The error would only say that the broker had no time to answer.
func (s *session) hangUp() { _ = s.CloseDeadline(time.Now()) }

// input returns the standard input, which fails once ctx has ended. Its goroutine may end only with the process.
func input(ctx context.Context) io.Reader {
	r, w := io.Pipe()
	context.AfterFunc(ctx, func() { w.CloseWithError(ctx.Err()) })
	go func() {
		_, err := io.Copy(w, os.Stdin)
		w.CloseWithError(err)
	}()
	return r
}

// tellBlocks says why nothing moves while the broker has an alarm. It returns when the connection has ended.
func tellBlocks(blocks <-chan amqp.Blocking) {
	for b := range blocks {
		if b.Active {
			fmt.Fprintf(os.Stderr, "waiting: the broker blocks publishers: %s\n", b.Reason)
		}
	}
}

// publisher sends to one queue.
type publisher struct {
	*session
	queue     string
	returned  chan amqp.Return
	open      []*amqp.DeferredConfirmation // in the order in which they were sent
	answered  int
	confirmed int   // and not returned
	failure   error // the first
}

func (s *session) publisher(queue string) (*publisher, error) {
	p := &publisher{session: s, queue: queue, returned: s.channel.NotifyReturn(make(chan amqp.Return, window+1))}
	return p, s.channel.Confirm(false)
}

// signalTime is how long a last line without a line feed waits for an interruption. Ctrl-C also ends the writer of a pipe, in mid-line.
const signalTime = 100 * time.Millisecond

func (p *publisher) lines(ctx context.Context, from io.Reader) error {
	if isTerminal(os.Stdin) {
		fmt.Fprintln(os.Stderr, "each line is a message; Ctrl-D ends")
	}
	for r := bufio.NewReader(plaintext.Reader(from)); ; {
		line, err := r.ReadString('\n')
		if errors.Is(err, io.EOF) && line == "" {
			return nil
		}
		if errors.Is(err, io.EOF) {
			err = nil
			<-time.After(signalTime)
		}
		if err := cmp.Or(err, ctx.Err()); err != nil {
			return err
		}
		if err := p.send([]byte(strings.TrimSuffix(strings.TrimSuffix(line, "\n"), "\r"))); err != nil {
			return err
		}
	}
}

func (p *publisher) send(body []byte) error {
	if err := p.wait(window - 1); err != nil {
		return err
	}
	c, err := p.channel.PublishWithDeferredConfirmWithContext(context.Background(), "", p.queue, true, false,
		amqp.Publishing{DeliveryMode: amqp.Persistent, Body: body})
	if err != nil {
		return p.lost(err)
	}
	p.open = append(p.open, c)
	return nil
}

// wait counts the confirms that have arrived, and returns when no more than most messages are unconfirmed. After a failure it always
// returns the first one.
func (p *publisher) wait(most int) error {
	for ; len(p.open) > most || len(p.open) > 0 && isAnswered(p.open[0]); p.open = p.open[1:] {
		if p.answered++; p.open[0].Wait() {
			p.confirmed++
		} else if p.failure == nil {
			p.failure = fmt.Errorf("message %d: %w", p.answered, p.lost(errors.New("the broker refused it: the queue is full, or its nodes do not answer")))
		}
	}
	for len(p.returned) > 0 { // a return arrives before its confirm
		r := <-p.returned
		p.confirmed--
		p.failure = cmp.Or(p.failure, fmt.Errorf("the broker gave a message back: %d %s", r.ReplyCode, r.ReplyText))
	}
	return p.failure
}

func isAnswered(c *amqp.DeferredConfirmation) bool {
	select {
	case <-c.Done():
		return true
	default:
		return false
	}
}
