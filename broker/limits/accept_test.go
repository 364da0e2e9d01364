package limits

import (
	"errors"
	"net"
	"os"
	"syscall"
	"testing"
	"testing/synctest"
)

// scripted is a listener that gives errors in turn; nil stands for a connection.
type scripted struct {
	net.Listener
	errs []error
}

func (l *scripted) Accept() (net.Conn, error) {
	err := l.errs[0]
	if l.errs = l.errs[1:]; err != nil {
		return nil, &net.OpError{Op: "accept", Err: err}
	}
	return &net.TCPConn{}, nil
}

func TestAListenerEndsOnlyWhenItIsClosed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := &scripted{errs: []error{os.NewSyscallError("accept4", syscall.ENOMEM), syscall.ENOBUFS, syscall.EPROTO, syscall.ENOSPC, syscall.EMFILE, nil, net.ErrClosed}}
		if conn, err := Accept(l); conn == nil {
			t.Fatal(err)
		}
		if _, err := Accept(l); !errors.Is(err, net.ErrClosed) {
			t.Fatal(err)
		}
	})
}
