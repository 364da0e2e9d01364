package listen

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"os"
	"syscall"
)

// Windows has numbers of its own for EADDRINUSE and EADDRNOTAVAIL.
const winsockInUse, winsockNotAvailable syscall.Errno = 10048, 10049

// Explain turns an error of net.Listen into one that says what the address is for, and what to do. Without a Setting it returns err.
func (s *Spec) Explain(err error) error {
	if s.Setting == "" {
		return err
	}
	if op, ok := errors.AsType[*net.OpError](err); ok {
		err = op.Err // without the address
	}
	return fmt.Errorf("cannot listen for %s on %s: %w; %s", s.Purpose, s.Address, err, remedy(err, s.Setting))
}

func remedy(err error, setting string) string {
	var lookup *net.DNSError
	switch {
	case errors.Is(err, syscall.EADDRINUSE), errors.Is(err, winsockInUse):
		return "stop what uses the port, or choose another with " + setting
	case errors.Is(err, os.ErrPermission):
		return "give the broker the capability CAP_NET_BIND_SERVICE, or choose a port above 1023 with " + setting
	case errors.Is(err, syscall.EADDRNOTAVAIL), errors.Is(err, winsockNotAvailable), errors.As(err, &lookup):
		return "choose an address of this machine with " + setting
	}
	return "choose another address with " + setting
}

// explainCertificate adds to a handshake's error which certificate was refused, and what to do. The names are the client's, so they are cut.
func explainCertificate(err error) error {
	refused, is := errors.AsType[*tls.CertificateVerificationError](err)
	if !is {
		return err
	}
	advice := ""
	if invalid, is := errors.AsType[x509.CertificateInvalidError](err); is && invalid.Reason == x509.IncompatibleUsage {
		advice = "; an extendedKeyUsage in it or in its authorities has to include clientAuth"
	} else if errors.As(err, new(x509.UnknownAuthorityError)) {
		advice = "; it needs a chain to an authority in cacertfile that has CA:TRUE, signed with SHA-256 or better"
	}
	shown := refused.UnverifiedCertificates[0]
	return fmt.Errorf("the certificate of %.200q from %.200q is refused: %w%s", shown.Subject, shown.Issuer, refused.Err, advice)
}
