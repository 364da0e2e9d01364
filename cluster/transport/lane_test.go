package transport

import (
	"bytes"
	"errors"
	"runtime"
	"sync"
	"testing"
)

// TestAFullLaneTakesNothingUntilItsNextConnection: its sender may be stuck for long, and whatever it took would follow a gap.
func TestAFullLaneTakesNothingUntilItsNextConnection(t *testing.T) {
	var l laneOut
	l.init(0)
	l.set(true)
	message := [][]byte{make([]byte, 1<<20)}
	for range laneMax>>20 + 2 {
		_ = l.push(message)
	}
	if err := l.push(nil); !errors.Is(err, ErrDropped) {
		t.Errorf("on a full lane: %v", err)
	}
	l.set(false)
	l.set(true)
	if err := l.push(nil); err != nil || len(l.take()) != 1 {
		t.Errorf("on the next connection: %v", err)
	}
}

// TestAfterIsCalledWhileTheConnectionLasts: groups hold their deliveries back until then.
func TestAfterIsCalledWhileTheConnectionLasts(t *testing.T) {
	p := newPair(t, Options{})
	p.refuse.Store(true)
	release, left := make(chan struct{}), make(chan struct{})
	p.first.Load().stall.Store(&release)
	message := make([]byte, sendMax)
	for range 4 { // more than gRPC takes without writing
		if err := p.from.Send(2, Calls, message); err != nil {
			t.Fatal(err)
		}
	}
	p.from.After(2, Calls, func() { close(left) })
	close(release)
	within(t, left, "the messages have not left")
	p.nothingLost()
}

// TestAPeerThatIsReplacedBeforeItsTurnEnds, although its successor keeps the lane.
func TestAPeerThatIsReplacedBeforeItsTurnEnds(t *testing.T) {
	p := newPair(t, Options{})
	replaced, ended := newPeer(p.from.Transport, 2, "", p.to.address), make(chan struct{})
	replaced.close()
	go func() {
		replaced.run(Calls)
		close(ended)
	}()
	within(t, ended, "its goroutine stays")
}

// TestAHandlerMayKeepWhatALaneBringsOnItsStream, although gRPC reads into pooled memory.
func TestAHandlerMayKeepWhatALaneBringsOnItsStream(t *testing.T) {
	p := newPair(t, Options{})
	message := func(i int) []byte { return bytes.Repeat([]byte{byte(i)}, bulkFrom/2) }
	kept := make([][]byte, 50)
	for i := range kept {
		if err := p.from.Send(2, Calls, message(i)); err != nil {
			t.Fatal(err)
		}
		kept[i] = p.to.wait("received", Calls).data
	}
	for i := range kept {
		if !bytes.Equal(kept[i], message(i)) {
			t.Fatalf("message %d has changed", i)
		}
	}
}

// receiving is a handler that passes messages to a function.
type receiving struct {
	Handler
	take func(data []byte)
}

func (h receiving) Receive(_ uint64, _ Lane, data []byte) { h.take(data) }

// TestTheNextConnectionWaitsForABatchOfTheOldOne. The handler also appends to each message, which must not reach the one behind it.
func TestTheNextConnectionWaitsForABatchOfTheOldOne(t *testing.T) {
	var to Transport
	var next sync.WaitGroup
	var heard []byte
	hear := func(messages ...[][]byte) {
		if err := to.takeOver(1, Calls)(bytes.Join(framed(messages), nil)); err != nil {
			t.Error(err)
		}
	}
	to.Handler = receiving{take: func(data []byte) {
		if heard = append(heard, append(data, ' ')...); data[0] == 'a' {
			next.Go(func() { hear([][]byte{{'c'}}) })
			for range 1000 {
				runtime.Gosched()
			}
		}
	}}
	hear([][]byte{{'a'}}, [][]byte{{'b'}})
	if next.Wait(); string(heard) != "a b c " {
		t.Errorf("%q", heard)
	}
}
