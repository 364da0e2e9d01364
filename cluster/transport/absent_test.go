package transport

import (
	"context"
	"net"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/rs/zerolog"
	"google.golang.org/grpc/test/bufconn"
)

// absence is node 1, for which node 2 is absent, on a network in memory.
type absence struct {
	*node
	own                    *bufconn.Listener
	other                  atomic.Pointer[bufconn.Listener] // at the address of node 2
	dials, lines, warnings atomic.Int64
}

func newAbsence(t *testing.T) *absence {
	a, h := &absence{own: bufconn.Listen(window)}, &handler{t: t, heard: make(chan noted, 64)}
	a.node = &node{handler: h, Transport: New(Options{Node: 1, Handler: h, Logger: zerolog.New(nil).Hook(a), Dial: a.connect})}
	t.Cleanup(a.Close)
	a.Listen(a.own)
	a.Peer(2, "", "other")
	a.Absent(2, true)
	return a
}

func (a *absence) Run(_ *zerolog.Event, level zerolog.Level, _ string) {
	if a.lines.Add(1); level >= zerolog.WarnLevel {
		a.warnings.Add(1)
	}
}

func (a *absence) connect(ctx context.Context, _, _ string) (net.Conn, error) {
	a.dials.Add(1)
	if l := a.other.Load(); l != nil {
		return l.DialContext(ctx)
	}
	return nil, syscall.ECONNREFUSED
}

// start runs a node at the address of node 2.
func (a *absence) start(id uint64) *Transport {
	other := New(Options{Node: id, Handler: &handler{heard: make(chan noted, 64)}, Logger: zerolog.Nop(),
		Dial: func(ctx context.Context, _, _ string) (net.Conn, error) { return a.own.DialContext(ctx) }})
	a.t.Cleanup(other.Close)
	a.other.Store(bufconn.Listen(window))
	other.Listen(a.other.Load())
	return other
}

// TestAnAbsentPeerIsRarelyTried, whether its address is free or another node's.
func TestAnAbsentPeerIsRarelyTried(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := newAbsence(t)
		time.Sleep(time.Minute)
		if dials := a.dials.Load(); dials > 8 {
			t.Errorf("%d dials in a minute", dials)
		}
		a.lines.Store(0)
		a.warnings.Store(0)
		a.start(3)
		time.Sleep(time.Minute)
		if refused, warnings := a.lines.Load(), a.warnings.Load(); refused > 8*int64(lanes) || warnings > 0 {
			t.Errorf("%d refused lanes and %d warnings in a minute", refused, warnings)
		}
	})
}

func TestAnAbsentPeerThatReturnsIsFound(t *testing.T) {
	for name, c := range map[string]struct {
		sign   func(a *absence, other *Transport)
		within time.Duration
	}{
		"it is no longer absent": {func(a *absence, _ *Transport) { a.Absent(2, false) }, 2 * retryPause},
		"it connects":            {func(_ *absence, other *Transport) { other.Peer(1, "", "own") }, 2 * retryPause},
		"there is no sign":       {func(*absence, *Transport) {}, absentPause},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				a := newAbsence(t)
				time.Sleep(absentPause * 5 / 2)
				began := time.Now()
				c.sign(a, a.start(2))
				for lane := range lanes {
					a.wait("found", lane)
				}
				if took := time.Since(began); took > c.within {
					t.Errorf("it is found after %v", took)
				}
			})
		})
	}
}
