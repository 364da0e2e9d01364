package main

import (
	"bytes"
	"cmp"
	"context"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"
)

// turn is one load on one broker.
type turn struct {
	*options
	load  *load
	peer  peer
	ctx   context.Context // ends when the turn has taken too long
	dir   string          // for Warren's data
	name  string          // of its exchange, and the prefix of its queue names
	nodes []*exec.Cmd     // of Warren
}

// A turn fails if it takes spareTime longer than its load, or if its broker does not answer within answerTime.
const spareTime, answerTime = 40 * time.Second, 10 * time.Second

// probeTime bounds the time that a hung broker costs for each load of a round.
const probeTime = 3 * time.Second

// run measures, and leaves nothing behind.
func (t *turn) run(ctx context.Context) (f figures, err error) {
	var cancel func()
	t.ctx, cancel = context.WithTimeout(ctx, 2*(t.warmup+t.lasts)+spareTime)
	defer cancel()
	if t.dir, err = os.MkdirTemp("", "peers"); err != nil {
		return f, err
	}
	defer syscall.Sync() // its dirty pages would slow the syncs of the next turn
	defer os.RemoveAll(t.dir)
	t.name = filepath.Base(t.dir)
	switch t.peer.name {
	case disk:
		return t.writeToDisk()
	case warren:
		defer t.stopWarren(os.Kill)
		if err := t.startWarren(t.ctx); err != nil {
			return f, err
		}
	default:
		probe, err := t.open(probeTime)
		if err != nil {
			return f, err
		}
		probe.end()
		defer t.deleteQueues()
	}
	if t.load.measure != nil {
		return t.load.measure(t)
	}
	if t.load.prepare != nil {
		ch, err := t.open(t.warmup + t.lasts + spareTime)
		if err != nil {
			return f, err
		}
		defer ch.end()
		if err := t.load.prepare(ch, t.name); err != nil {
			return f, err
		}
	}
	return t.perf(t.load.flags)
}

// link is a channel and its connection.
type link struct {
	*amqp.Channel
	conn *amqp.Connection
}

func (l link) end() { _ = l.conn.CloseDeadline(time.Now().Add(time.Second)) } // nothing depends on the answer

// open returns a link that is closed after limit.
func (t *turn) open(limit time.Duration) (l link, err error) {
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM([]byte(read(t.cert)))
	if l.conn, err = amqp.DialConfig(t.peer.uri, amqp.Config{Dial: amqp.DefaultDial(limit), TLSClientConfig: &tls.Config{RootCAs: roots}}); err != nil {
		return l, err
	}
	time.AfterFunc(limit, l.end)
	l.Channel, err = l.conn.Channel()
	return l, err
}

// deleteQueues removes any backlog, which the broker would work on during the turns of the others.
func (t *turn) deleteQueues() {
	ch, err := t.open(answerTime)
	if err == nil {
		defer ch.end()
		err = ch.ExchangeDelete(t.name, false, false)
	}
	for n := 0; n <= t.load.value("-qpt") && err == nil; n++ {
		_, err = ch.QueueDelete(fmt.Sprint(t.name, "-", n), false, false, false)
	}
	if err != nil {
		fmt.Fprintf(os.Stderr, "%s may still have queues named %s-*: %v\n", t.peer.name, t.name, err)
	}
}

// perf runs warren perf. flags override those that all loads share.
func (t *turn) perf(flags string) (f figures, err error) {
	flags = fmt.Sprintf("-z %v --warmup %v -ad false -qp @-%%d -qpt 1 %s", t.lasts.Seconds(), t.warmup.Seconds(), flags)
	args := append([]string{"perf", "--json", "-", "-h", t.peer.uri}, strings.Fields(strings.ReplaceAll(flags, "@", t.name))...)
	c := exec.CommandContext(t.ctx, t.warren, args...) //nolint:gosec // whoever calls this says what is run
	var out, complaint bytes.Buffer
	c.Stdout, c.Stderr, c.Env = &out, &complaint, append(os.Environ(), "SSL_CERT_FILE="+t.cert)
	if err := c.Start(); err != nil {
		return f, err
	}
	stop := watch(t.peer.pids, c.Process.Pid)
	err = c.Wait()
	seen := stop()
	if err != nil {
		return f, fmt.Errorf("%w: %s", cmp.Or(t.ctx.Err(), err), strings.TrimSpace(complaint.String()))
	}
	type latency struct{ Median, P99 float64 }
	var said struct {
		Began    time.Time
		Seconds  float64
		Counts   struct{ Confirmed, Received float64 }
		Delivery latency `json:"delivery_latency_us"`
		Confirm  latency `json:"confirm_latency_us"`
	}
	if err := json.Unmarshal(out.Bytes(), &said); err != nil {
		return f, err
	}
	n := said.Counts.Received
	if strings.Contains(flags, "-y 0") {
		n = said.Counts.Confirmed
	}
	if n == 0 {
		return f, errors.New("no message came through")
	}
	f = seen.cost(said.Began, said.Seconds, n)
	f.Written /= float64(t.load.value("-s"))
	f.Delivery50, f.Delivery99, f.Confirm50, f.Confirm99 = said.Delivery.Median/1000, said.Delivery.P99/1000, said.Confirm.Median/1000, said.Confirm.P99/1000
	return f, nil
}

// drain returns a measurement of how fast queues are emptied that were filled evenly by these flags.
func drain(fill string) func(*turn) (figures, error) {
	return func(t *turn) (figures, error) {
		filled, err := t.perf(fill + " --warmup 0")
		if err != nil {
			return filled, err
		}
		f, err := t.perf(fmt.Sprintf("%s --warmup 0 -D %d", t.load.flags, int(filled.Count)/t.load.value("-qpt")))
		f.Delivery50, f.Delivery99 = 0, 0 // they are the age of the backlog
		return f, err
	}
}

// together runs do count times concurrently, and returns the first error.
func together(count int, do func(n int) error) error {
	var all sync.WaitGroup
	failures := make([]error, count)
	for n := range count {
		all.Go(func() { failures[n] = do(n) })
	}
	all.Wait()
	return cmp.Or(failures...)
}

// idle measures a broker without clients. Its processor time is per second.
func (t *turn) idle() (figures, error) {
	time.Sleep(t.lasts / 2)
	stop, began := watch(t.peer.pids, os.Getpid()), time.Now()
	time.Sleep(t.lasts)
	return stop().cost(began, t.lasts.Seconds(), t.lasts.Seconds()), visit(t.peer.uri)
}

// start measures how long it takes until Warren has served a connection, in an empty directory or in one that the load has filled.
func (t *turn) start() (f figures, err error) {
	if t.load.flags != "" {
		if f, err = t.perf(t.load.flags + " --warmup 0"); err != nil || f.Count < float64(t.load.value("-C")) {
			return f, cmp.Or(err, errors.New("it takes too long to fill"))
		}
	}
	t.stopWarren(os.Interrupt)
	if t.load.flags == "" {
		t.dir, err = os.MkdirTemp(t.dir, "")
	}
	began := time.Now()
	err = cmp.Or(err, t.startWarren(t.ctx))
	return figures{Start: time.Since(began).Seconds() * 1000, Memory: takeSample(t.peer.pids, os.Getpid()).memory}, err
}

// diskTime is how long each way of writing is measured.
const diskTime = 150 * time.Millisecond

// writeToDisk repeatedly writes and syncs as many bodies as the load has in flight: first to a new file, then overwriting it. The faster rate counts.
func (t *turn) writeToDisk() (f figures, err error) {
	file, err := os.OpenFile(filepath.Join(t.dir, "bodies"), os.O_WRONLY|os.O_CREATE|syscall.O_DSYNC, 0o600)
	if err != nil {
		return f, err
	}
	defer file.Close()
	count, copies := t.load.value("-c")*t.load.value("-x"), 1
	if t.load.is(threeNodes) {
		copies = 3
	}
	bodies := make([]byte, count*t.load.value("-s"))
	_, _ = rand.Read(bodies) // it never fails
	for range 2 {
		began, writes := time.Now(), 0
		for ; time.Since(began) < diskTime; writes++ {
			if _, err := file.WriteAt(bodies, int64(writes*len(bodies))); err != nil {
				return f, err
			}
		}
		f.Rate = max(f.Rate, float64(writes*count)/float64(copies)/time.Since(began).Seconds())
	}
	return f, nil
}
