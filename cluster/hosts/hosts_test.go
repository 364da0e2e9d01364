package hosts

import (
	"context"
	"errors"
	"net"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

// answer is what the DNS does with a question.
type answer struct {
	takes     time.Duration
	addresses string
	err       error
}

var (
	errNoHost  = &net.DNSError{Err: "no such host", IsNotFound: true}
	errFailing = &net.DNSError{Err: "server misbehaving", IsTemporary: true}
)

// dialled is a connection that knows where it leads.
type dialled struct {
	net.Conn
	address string
}

// dns gives a book whose DNS answers as it was told last.
func dns() (b *dnsCache, tell func(answer)) {
	var mu sync.Mutex
	var now answer
	b = &dnsCache{hosts: map[string]*entry{}}
	b.lookup = func(ctx context.Context, _ string) ([]string, error) {
		mu.Lock()
		a := now
		mu.Unlock()
		select {
		case <-time.After(a.takes):
			return strings.Fields(a.addresses), a.err
		case <-ctx.Done():
			return nil, &net.DNSError{Err: "i/o timeout", IsTimeout: true}
		}
	}
	b.dial = func(ctx context.Context, _, address string) (net.Conn, error) {
		return dialled{address: address}, ctx.Err()
	}
	return b, func(a answer) {
		mu.Lock()
		defer mu.Unlock()
		now = a
	}
}

// attempt connects in the time that a node has for it, and tells where to, or why not.
func attempt(t *testing.T, b *dnsCache, address string) (string, error) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Second)
	defer cancel()
	conn, err := b.connect(ctx, "tcp", address)
	if err != nil {
		return "", err
	}
	return conn.(dialled).address, nil
}

// TestWhereANameLeads: each step is an attempt to connect, a while after the one before.
func TestWhereANameLeads(t *testing.T) {
	type step struct {
		dns  answer
		want string
		err  error
	}
	known, away := step{dns: answer{addresses: "10.0.0.1"}, want: "10.0.0.1:1"}, answer{takes: time.Hour}
	slow := answer{takes: 5 * time.Second, addresses: "10.0.0.2"}
	for name, steps := range map[string][]step{
		"a new address counts at once":    {known, {dns: answer{takes: 10 * time.Millisecond, addresses: "10.0.0.2"}, want: "10.0.0.2:1"}},
		"a slow DNS":                      {{dns: slow, err: context.DeadlineExceeded}, {dns: slow, want: "10.0.0.2:1"}},
		"a new address from a slow DNS":   {known, {dns: slow, want: "10.0.0.1:1"}, {dns: slow, want: "10.0.0.2:1"}},
		"the DNS is away, and comes back": {known, {dns: away, want: "10.0.0.1:1"}, {dns: away, want: "10.0.0.1:1"}, {dns: answer{addresses: "10.0.0.2"}, want: "10.0.0.2:1"}},
		"the DNS fails":                   {{dns: answer{err: errFailing}, err: errFailing}, known, {dns: answer{err: errFailing}, want: "10.0.0.1:1"}},
		"a host that is gone":             {known, {dns: answer{err: errNoHost}, err: errNoHost}, {dns: answer{err: errFailing}, err: errFailing}},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				b, tell := dns()
				for i, s := range steps {
					tell(s.dns)
					if got, err := attempt(t, b, "node:1"); got != s.want || !errors.Is(err, s.err) {
						t.Errorf("attempt %d: %q, %v; want %q, %v", i+1, got, err, s.want, s.err)
					}
					time.Sleep(2 * lookupTime)
				}
			})
		})
	}
}

func TestAnAddressNeedsNoDNS(t *testing.T) {
	b, tell := dns()
	tell(answer{err: errFailing})
	for _, address := range []string{"10.0.0.1:1", "[::1]:1", "[fe80::1%eth0]:1", ":1"} {
		if got, err := attempt(t, b, address); got != address {
			t.Errorf("%s leads to %q: %v", address, got, err)
		}
	}
}

// TestALookupFailsLikeADial: callers tell by that a host that is not there from one that gives a wrong answer.
func TestALookupFailsLikeADial(t *testing.T) {
	for _, a := range []answer{{err: errNoHost}, {err: errFailing}, {takes: time.Hour}} {
		synctest.Test(t, func(t *testing.T) {
			b, tell := dns()
			tell(a)
			_, err := attempt(t, b, "node:1")
			if op, is := errors.AsType[*net.OpError](err); !is || op.Op != "dial" {
				t.Errorf("%+v: %#v", a, err)
			}
			synctest.Sleep(lookupTime)
		})
	}
}
