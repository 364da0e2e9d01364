//go:build !noetcd

package etcdmeta

import (
	"errors"
	"io"
	"net"
	"os"
	"testing"
	"testing/synctest"
	"time"
)

// TestALargeEntryCrossesASlowLink: a write to another member fails only when that stops reading.
func TestALargeEntryCrossesASlowLink(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const perSecond, seconds = 50_000, 20
		here, there := net.Pipe()
		defer here.Close()
		go func() {
			for range seconds {
				if _, err := io.CopyN(io.Discard, there, perSecond); err != nil {
					return
				}
				time.Sleep(time.Second)
			}
		}()
		n, err := timeoutConn{here}.Write(make([]byte, 2*perSecond*seconds))
		if n != perSecond*seconds || !errors.Is(err, os.ErrDeadlineExceeded) {
			t.Errorf("%d bytes were written, want %d and a timeout: %v", n, perSecond*seconds, err)
		}
	})
}
