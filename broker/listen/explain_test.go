package listen

import (
	"errors"
	"net"
	"strings"
	"syscall"
	"testing"
)

func TestEachCauseHasItsRemedy(t *testing.T) {
	spec := Spec{Address: "host:80", Purpose: "AMQP", Setting: "listen"}
	for cause, want := range map[error]string{
		syscall.EADDRINUSE:          "stop what uses the port, or choose another with listen",
		syscall.EACCES:              "a port above 1023 with listen",
		syscall.EADDRNOTAVAIL:       "an address of this machine with listen",
		&net.DNSError{Name: "host"}: "an address of this machine with listen",
		syscall.EAFNOSUPPORT:        "another address with listen",
	} {
		if err := spec.Explain(&net.OpError{Op: "listen", Err: cause}); !errors.Is(err, cause) || !strings.HasSuffix(err.Error(), want) {
			t.Errorf("%v, want %q", err, want)
		}
	}
}
