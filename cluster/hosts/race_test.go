package hosts

import (
	"context"
	"errors"
	"net"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"
)

// counted is a connection that counts itself among the open ones.
type counted struct {
	dialled
	open *atomic.Int64
}

func (c counted) Close() error {
	c.open.Add(-1)
	return nil
}

// dialByName connects as an address's name says. One that is late succeeds even if it has been cancelled meanwhile.
func dialByName(open *atomic.Int64) func(context.Context, string, string) (net.Conn, error) {
	return func(ctx context.Context, _, address string) (net.Conn, error) {
		switch strings.TrimSuffix(address, ":1") {
		case "silent":
			<-ctx.Done()
			return nil, ctx.Err()
		case "refusing":
			return nil, syscall.ECONNREFUSED
		case "unreachable":
			return nil, syscall.ENETUNREACH
		case "late":
			select {
			case <-time.After(1500 * time.Millisecond):
			case <-ctx.Done():
			}
		}
		open.Add(1)
		return counted{dialled{address: address}, open}, nil
	}
}

func TestAHostWithSeveralAddresses(t *testing.T) {
	const limit = 2 * time.Second
	for addresses, want := range map[string]struct {
		address string
		err     error
		after   time.Duration
	}{
		"first second":                 {address: "first:1"},
		"refusing unreachable third":   {address: "third:1"},
		"silent second":                {address: "second:1", after: headStart},
		"silent silent refusing other": {address: "other:1", after: 2 * headStart},
		"late second":                  {address: "second:1", after: headStart},
		"late silent refusing":         {address: "late:1", after: 1500 * time.Millisecond},
		"unreachable refusing":         {err: syscall.ECONNREFUSED},
		"silent refusing":              {err: syscall.ECONNREFUSED, after: limit},
		"unreachable silent":           {err: syscall.ENETUNREACH, after: limit},
		"silent silent":                {err: context.DeadlineExceeded, after: limit},
	} {
		t.Run(addresses, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var open atomic.Int64
				b, tell := dns()
				b.dial = dialByName(&open)
				tell(answer{addresses: addresses})
				ctx, cancel := context.WithTimeout(t.Context(), limit)
				defer cancel()
				began, got := time.Now(), ""
				conn, err := b.connect(ctx, "tcp", "node:1")
				if err == nil {
					got, err = conn.(counted).address, conn.Close()
				}
				if took := time.Since(began); got != want.address || !errors.Is(err, want.err) || took != want.after {
					t.Errorf("%q, %v, after %v; want %+v", got, err, took, want)
				}
				if synctest.Wait(); open.Load() != 0 {
					t.Errorf("%d connections are left open", open.Load())
				}
			})
		})
	}
}
