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

// TestAnAddressThatWasSeen is tried after those of the DNS, however that is wrong, and only until it is forgotten.
func TestAnAddressThatWasSeen(t *testing.T) {
	for name, c := range map[string]struct {
		dns  answer
		want string
	}{
		"the DNS is right":          {answer{addresses: "named"}, "named:1"},
		"the old address is silent": {answer{addresses: "silent"}, "seen:1"},
		"it refuses":                {answer{addresses: "refusing"}, "seen:1"},
		"the name is unknown":       {answer{err: errNoHost}, "seen:1"},
		"the DNS is away":           {answer{takes: time.Hour}, "seen:1"},
	} {
		synctest.Test(t, func(t *testing.T) {
			b, tell := dns()
			tell(c.dns)
			b.dial = dialByName(new(atomic.Int64))
			reached := func(address string) string {
				ctx, cancel := context.WithTimeout(t.Context(), time.Second)
				defer cancel()
				if conn, err := b.connect(ctx, "tcp", address); err == nil {
					return conn.(counted).address
				}
				return ""
			}
			first, second := b.see("node:2", "seen"), b.see("node:2", "seen")
			first()
			if got := reached("node:1"); got != c.want || reached("other:1") == "seen:1" {
				t.Errorf("%s: %q is reached, want %q; for another host, %q", name, got, c.want, reached("other:1"))
			}
			if second(); reached("node:1") == "seen:1" {
				t.Errorf("%s: the address is not forgotten", name)
			}
			synctest.Sleep(lookupTime)
		})
	}
}

func TestTheOnlyAddressIsForgottenDuringALookup(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, tell := dns()
		tell(answer{takes: time.Hour})
		time.AfterFunc(freshTime/2, b.see("node:1", "seen"))
		if conn, err := b.connect(t.Context(), "tcp", "node:1"); err == nil {
			t.Errorf("no error, and the connection %v", conn)
		}
		synctest.Sleep(lookupTime)
	})
}
