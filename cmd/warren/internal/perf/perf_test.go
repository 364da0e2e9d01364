package perf

import (
	"bytes"
	"io"
	"net"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/warrenmq/warren/protocol"
)

// piped returns a load whose one producer or consumer has the returned socket for a broker.
func piped(t *testing.T, args string) (*test, net.Conn) {
	t.Helper()
	o, err := parse(strings.Fields(args))
	if err != nil {
		t.Fatal(err)
	}
	near, far := net.Pipe()
	load, c := &test{options: o, meters: newMeters(1)}, &conn{Conn: near, max: 131072}
	if o.producers == 0 {
		load.consumers = []*consumer{{test: load, conn: c, meter: load.meters[0]}}
		return load, far
	}
	p := &producer{test: load, conn: c, meter: load.meters[0], methods: [][]byte{nil}, props: []byte{0, 0}, times: make([]int64, o.confirm), lowest: 1, next: 1}
	p.room.L = &p.mu
	load.producers = []*producer{p}
	return load, far
}

func TestMessagesThatAreNeverConfirmedFailTheRun(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for _, args := range []string{"-y 0 -C 5 -c 10", "-y 0 -z 1 -c 5"} {
			load, far := piped(t, args)
			go func() { _, _ = io.Copy(io.Discard, far) }()
			if err := load.load(t.Context(), io.Discard); err == nil || err.Error() != "5 of 5 messages were not confirmed" {
				t.Errorf("%s ends with %v", args, err)
			}
			load.close()
		}
	})
}

// TestConfirmsAreAwaitedWhileTheyArrive, even long after the time is over.
func TestConfirmsAreAwaitedWhileTheyArrive(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		load, far := piped(t, "-y 0 -c 3 -z 1")
		defer load.close()
		go func() { _, _ = io.Copy(io.Discard, far) }()
		go func() {
			for tag := range uint64(3) {
				time.Sleep(settleTime - time.Second)
				_, _ = far.Write(protocol.AppendMethodFrame(nil, channel, &protocol.BasicAck{DeliveryTag: tag + 1}))
			}
		}()
		if err := load.load(t.Context(), io.Discard); err != nil || load.counted().Confirmed != 3 {
			t.Errorf("%v, %+v", err, load.counted())
		}
	})
}

// TestAConsumerReadsUntilItsCloseIsAnswered: a socket that is closed before that is reset, and the broker may miss acknowledgements.
func TestAConsumerReadsUntilItsCloseIsAnswered(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		load, far := piped(t, "-x 0")
		go load.close()
		go func() { _, _ = io.Copy(io.Discard, far) }()
		for _, m := range []protocol.Method{&protocol.BasicDeliver{}, &protocol.ConnectionCloseOk{}} {
			synctest.Wait()
			if _, err := far.Write(protocol.AppendMethodFrame(nil, 0, m)); err != nil {
				t.Errorf("%T: %v", m, err)
			}
		}
	})
}

func TestAnIdleConsumerSavesOneSecondOfItsRate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		load, far := piped(t, "-x 0 -a -R 100 -D 500")
		message := protocol.AppendContentHeaderFrame(nil, channel, 0, []byte{0, 0})
		time.AfterFunc(10*time.Second, func() { _, _ = far.Write(bytes.Repeat(message, 500)) })
		if err := load.load(t.Context(), io.Discard); err != nil || load.result.Seconds != 10+4 {
			t.Errorf("%v after %v s", err, load.result.Seconds)
		}
	})
}

func TestTheSendingRateLeavesOutTheWaitForConsumers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		load, far := piped(t, "-C 101 -r 100 -c 101")
		slow, feed := piped(t, "-x 0 -a -R 10")
		load.consumers, load.meters = slow.consumers, append(load.meters, slow.meters...)
		go func() { _, _ = io.Copy(io.Discard, far) }()
		go func() {
			_, _ = feed.Write(bytes.Repeat(protocol.AppendContentHeaderFrame(nil, channel, 0, []byte{0, 0}), 101))
		}()
		time.AfterFunc(1010*time.Millisecond, func() {
			_, _ = far.Write(protocol.AppendMethodFrame(nil, channel, &protocol.BasicAck{DeliveryTag: 101, Multiple: true}))
			_, _ = far.Write(protocol.AppendMethodFrame(nil, 0, &protocol.ConnectionCloseOk{}))
		})
		defer load.close()
		if err := load.load(t.Context(), io.Discard); err != nil || load.result.SendRate != 100 || load.result.Seconds < 9 {
			t.Errorf("%v: %v a second, in %v s", err, load.result.SendRate, load.result.Seconds)
		}
	})
}
