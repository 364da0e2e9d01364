package session

import (
	"bytes"
	"io"
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/warrenmq/warren/broker/topology"
	"github.com/warrenmq/warren/protocol"
)

// TestASilentClientIsGivenUp after three intervals, whatever it has asked for last; one that sends heartbeats is not.
func TestASilentClientIsGivenUp(t *testing.T) {
	const interval = 2 * time.Second
	for what, last := range map[string]protocol.Method{
		"nothing": nil, "basic.qos": &protocol.BasicQos{}, "queue.declare": &protocol.QueueDeclare{Queue: "q"},
		"basic.consume": &protocol.BasicConsume{Queue: "q"}, "basic.get": &protocol.BasicGet{Queue: "q"},
		"queue.purge": &protocol.QueuePurge{Queue: "q"}, "queue.delete": &protocol.QueueDelete{Queue: "q"},
	} {
		synctest.Test(t, func(t *testing.T) {
			n := newSilentNode(t)
			p := n.pipe(uint16(interval / time.Second))
			p.send(1, &protocol.QueueDeclare{Queue: "q", Exclusive: true})
			want[*protocol.QueueDeclareOk](p)
			go func() { // the client reads whatever comes
				for _, open := p.frame(); open; _, open = p.frame() {
				}
			}()
			for range 20 {
				time.Sleep(interval + interval/2)
				p.write(protocol.AppendHeartbeat(nil))
			}
			if last != nil {
				p.send(1, last)
			}
			silent := time.Now()
			for n.connections() > 0 {
				time.Sleep(interval / 20)
			}
			if after := time.Since(silent); after != silentIntervals*interval && after != silentIntervals*interval+interval/20 {
				t.Errorf("behind %s: given up after %v", what, after)
			}
		})
	}
}

// TestASessionThatCannotEndIsIdle: its client is gone, and its group has no leader. If it turned in a circle the clock, which only
// moves when everybody waits, would stand still.
func TestASessionThatCannotEndIsIdle(t *testing.T) {
	watch := time.AfterFunc(patience, func() { panic("somebody is busy though nothing happens") })
	defer watch.Stop()
	for _, end := range []string{"cut", "closed", "silent"} {
		synctest.Test(t, func(t *testing.T) {
			n := newSilentNode(t)
			p := n.pipe(10)
			p.send(1, &protocol.QueueDeclare{Queue: "q", Exclusive: true}, &protocol.BasicConsume{Queue: "q"})
			want[*protocol.QueueDeclareOk](p)
			want[*protocol.BasicConsumeOk](p)
			n.hold()
			switch end {
			case "cut":
				p.conn.Close()
			case "closed":
				p.send(0, &protocol.ConnectionClose{ReplyCode: 200})
				want[*protocol.ConnectionCloseOk](p)
				p.conn.Close()
			}
			time.Sleep(time.Hour)
			if n.connections() != 1 {
				t.Error("it has ended: this shows nothing")
			}
			n.lift()
			synctest.Wait()
			if n.connections() != 0 {
				t.Error("it does not end when it can")
			}
		})
	}
}

// TestAFrozenClientIsGivenUpWhileItsRequestsWait for the writer, which waits for that client. One that still sends or reads is not.
func TestAFrozenClientIsGivenUpWhileItsRequestsWait(t *testing.T) {
	times := func(n int, m protocol.Method) []byte { return bytes.Repeat(protocol.AppendMethodFrame(nil, 1, m), n) }
	for what, frames := range map[string][]byte{
		"a declaration": append(times(1, &protocol.BasicReject{DeliveryTag: 1, Requeue: true}), times(1, &protocol.QueueDeclare{Queue: "q", Passive: true})...),
		"many requests": times(20*ordersMax, &protocol.ChannelFlow{Active: true}),
		"much behind basic.get": append(times(1, &protocol.BasicGet{Queue: "q"}),
			times(bufferedMax/100, &protocol.BasicCancel{ConsumerTag: strings.Repeat("x", 200), NoWait: true})...),
	} {
		for _, client := range []string{"is frozen", "is frozen, long after a limit has held it back", "sends", "reads"} {
			t.Run(what+" and the client "+client, func(t *testing.T) { holdUpTheWriter(t, client, frames) })
		}
	}
}

// holdUpTheWriter is a consumer that leaves its long delivery unread, sends frames, and then does one thing for five heartbeat intervals.
func holdUpTheWriter(t *testing.T, does string, frames []byte) {
	t.Helper()
	const interval = 2 * time.Second
	synctest.Test(t, func(t *testing.T) {
		n := newSilentNode(t)
		var unread atomic.Int64
		n.env.Unread = func(net.Conn) int { return int(unread.Load()) }
		if strings.Contains(does, "limit") {
			n.env.ConnectionRates[topology.PublishBytesRate] = 2 << 20
		}
		p := n.pipe(uint16(interval / time.Second))
		p.fill("q", 0)
		p.write(publishesTo("q", 1, 1, 4<<20))
		p.send(1, &protocol.BasicConsume{Queue: "q"})
		want[*protocol.BasicConsumeOk](p)
		synctest.Wait()
		go func() { _, _ = p.conn.Write(frames) }() // it ends with the connection
		for range 5 {
			time.Sleep(interval)
			switch does {
			case "sends":
				unread.Add(int64(len(protocol.AppendHeartbeat(nil))))
			case "reads":
				_, _ = io.CopyN(io.Discard, p.conn, 200<<10) // if it is cut, that shows below
			}
		}
		synctest.Wait()
		wantOpen, wantReady := 1, 0
		if strings.HasPrefix(does, "is frozen") {
			wantOpen, wantReady = 0, 1
		}
		if open, ready := n.connections(), n.ready("q"); open != wantOpen || ready != wantReady {
			t.Errorf("%d connections are open, and %d messages ready", open, ready)
		}
	})
}

func TestPartsOfATLSRecordCountAsHeartbeats(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, last := newSilentNode(t), time.Now().Add(time.Minute)
		n.env.Heard = func(net.Conn) time.Time { return time.Now().Add(min(0, time.Until(last))) }
		p := n.pipe(1)
		go func() { _, _ = io.Copy(io.Discard, p.conn) }()
		if time.Sleep(time.Minute); n.connections() != 1 {
			t.Error("it is closed while bytes arrive")
		}
		if time.Sleep((silentIntervals + 1) * time.Second); n.connections() != 0 {
			t.Error("it stays open after the last byte")
		}
	})
}

func TestHeartbeatsOfIdleConnectionsShareTheirMoments(t *testing.T) {
	for _, interval := range []time.Duration{time.Second / 2, 30 * time.Second, 65535 * time.Second / 2} {
		const connections = 5000
		began, moments := time.Now(), map[time.Duration]bool{}
		for i := range connections {
			wrote := began.Add(interval / connections * time.Duration(i))
			due := heartbeatDue(wrote, interval)
			if wait := due.Sub(wrote); wait > interval || wait < interval*99/100 {
				t.Fatalf("with an interval of %v a heartbeat follows a write after %v", interval, wait)
			}
			moments[due.Sub(began)] = true
		}
		if len(moments) < 100 || len(moments) > 130 {
			t.Errorf("with an interval of %v, %d connections wake at %d moments", interval, connections, len(moments))
		}
	}
}
