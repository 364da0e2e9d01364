package hosts

import (
	"context"
	"errors"
	"net"
	"syscall"
	"testing"
	"testing/synctest"
	"time"
)

// TestAProbeSeesThroughAProxy, and takes a server that is frozen, or greets first, for one that is there.
func TestAProbeSeesThroughAProxy(t *testing.T) {
	defer func(before *dnsCache) { system = before }(system)
	for name, c := range map[string]struct {
		serve func(net.Conn)
		want  error
	}{
		"silent":        {serve: func(net.Conn) {}},
		"greeting":      {serve: func(c net.Conn) { _, _ = c.Write([]byte("x")) }},
		"hangs up":      {serve: func(c net.Conn) { _ = c.Close() }, want: syscall.ECONNREFUSED},
		"hangs up soon": {serve: func(c net.Conn) { time.AfterFunc(hangUpTime/2, func() { _ = c.Close() }) }, want: syscall.ECONNREFUSED},
	} {
		synctest.Test(t, func(t *testing.T) {
			system = &dnsCache{dial: func(context.Context, string, string) (net.Conn, error) {
				ours, theirs := net.Pipe()
				go c.serve(theirs)
				return ours, nil
			}}
			if err := Probe(t.Context(), "10.0.0.1:1", time.Second); !errors.Is(err, c.want) {
				t.Errorf("%s: %v", name, err)
			}
			if !Listens("10.0.0.1:1") {
				t.Errorf("%s: nothing listens", name)
			}
			synctest.Sleep(hangUpTime)
		})
	}
}
