// Package perf is warren perf: it puts a load on any broker that speaks AMQP 0-9-1, and reports how it copes. Its flags and its output
// follow RabbitMQ's PerfTest.
//
//  1. options.go reads the flags; plan.go derives from them who publishes where and who consumes from where.
//  2. A producer sends on a schedule, whatever the broker does: a late message counts as late. A consumer receives and acknowledges.
//  3. Both count into meters, from which Run prints a line each interval; report.go writes the whole run as JSON, CSV and HTML.
package perf

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"sync"
	"time"

	"github.com/warrenmq/warren/cmd/warren/internal/interrupt"
)

// Run makes the load that the arguments describe, and prints how it went.
func Run(args []string) error {
	o, err := parse(args)
	if err != nil {
		return err
	}
	ctx, stop := interrupt.Expected()
	defer stop()
	return o.run(ctx, os.Stdout)
}

// test is a running load.
type test struct {
	*options
	plan      plan
	producers []*producer
	consumers []*consumer
	meters    []*meter
	began     time.Time
	quiet     time.Duration // how long nothing arrived before the load was ended
	sentAll   time.Duration // when the producers were done, if only their consumers had to finish then
	result    result
}

func (o *options) run(ctx context.Context, out io.Writer) (err error) {
	t := &test{options: o}
	if t.plan, err = o.plan(); err != nil {
		return err
	}
	if err := o.checkFiles(); err != nil {
		return err
	}
	defer t.close()
	if err := t.declare(); err != nil {
		return err
	}
	if err := t.connect(); err != nil {
		return errors.Join(err, t.clean())
	}
	err = errors.Join(t.load(ctx, out), t.clean())
	summary := bufio.NewWriter(out) // keeps the first error
	t.summarise(summary)
	return errors.Join(err, summary.Flush(), t.write(out))
}

// connect opens a connection for each consumer, and then one for each producer.
func (t *test) connect() (err error) {
	t.meters = newMeters(t.options.consumers + t.options.producers)
	if t.consumers, err = connectAll("consumer", t.options.consumers, t.newConsumer); err != nil {
		return err
	}
	t.producers, err = connectAll("producer", t.options.producers, t.newProducer)
	return err
}

// connectMost is how many connections are being opened at a time.
const connectMost = 16

// connectAll returns those that have connected before the first failure, and that failure.
func connectAll[T any](role string, count int, connect func(i int) (T, error)) (list []T, err error) {
	var mu sync.Mutex // guards list and err
	for from := 0; from < count && err == nil; from += connectMost {
		var wave sync.WaitGroup
		for i := from; i < min(from+connectMost, count); i++ {
			wave.Go(func() {
				one, failure := connect(i)
				mu.Lock()
				defer mu.Unlock()
				if failure == nil {
					list = append(list, one)
				} else if err == nil {
					err = fmt.Errorf("%s %d: %w", role, i+1, failure)
				}
			})
		}
		wave.Wait()
	}
	return list, err
}

// load runs until the time is over, everything is sent and received, a client fails, or ctx ends.
func (t *test) load(ctx context.Context, out io.Writer) error {
	ctx, stop := context.WithCancelCause(ctx)
	defer stop(nil)
	if t.lasts > 0 {
		over := time.AfterFunc(t.warmup+t.lasts, func() { stop(errOver) })
		defer over.Stop()
	}
	t.began = time.Now()
	var sending, receiving sync.WaitGroup
	fail := func(err error) {
		if err != nil {
			stop(err)
		}
	}
	for _, c := range t.consumers {
		receiving.Go(func() { fail(c.run(ctx)) })
	}
	for _, p := range t.producers {
		sending.Go(func() { fail(p.run(ctx)) })
	}
	done := make(chan struct{})
	go func() {
		defer close(done)
		if len(t.consumers) > 0 && t.cmessages > 0 && t.pmessages == 0 { // producers have no end of their own
			receiving.Wait()
			stop(errOver)
		}
		sending.Wait()
		if t.endsWithProducers() {
			t.sentAll = time.Since(t.began)
			t.drain(ctx)
			stop(errOver)
		}
		receiving.Wait()
	}()
	t.watch(out, done)
	if why := context.Cause(ctx); !errors.Is(why, errOver) && !errors.Is(why, context.Canceled) {
		return errors.Join(why, t.unconfirmed())
	}
	return t.unconfirmed()
}

// errOver ends a run normally.
var errOver = errors.New("the time is over")

// endsWithProducers reports whether consumers have nothing to wait for once the producers are done.
func (t *test) endsWithProducers() bool { return len(t.producers) > 0 && t.cmessages == 0 }

// drainPause is how long consumers keep waiting when no more messages arrive.
const drainPause = time.Second

// drain waits until consumers have received everything, or nothing more arrives. If a message may reach several of them, only the latter applies.
func (t *test) drain(ctx context.Context) {
	copies := t.stream && len(t.consumers) > 1 || t.exchange != "" && len(t.plan.queues) > 1
	pause := drainPause + t.latency
	if t.consumerRate > 0 {
		pause += duration(1 / t.consumerRate)
	}
	last, since := uint64(0), time.Now()
	for {
		c := t.counted()
		if c.Received >= c.Sent-c.Nacked-c.Returned && !copies || len(t.consumers) == 0 {
			return
		}
		if c.Received != last {
			last, since = c.Received, time.Now()
		} else if time.Since(since) > pause {
			t.quiet = time.Since(since)
			return
		}
		if !rest(ctx, time.Millisecond) {
			return
		}
	}
}

func (t *test) close() {
	for _, p := range t.producers {
		p.sendClose()
		_ = p.Close()
	}
	var leaving sync.WaitGroup
	for _, c := range t.consumers {
		leaving.Go(c.hangUp)
	}
	leaving.Wait()
}
