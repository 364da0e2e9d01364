package session

import (
	"crypto/tls"
	"fmt"
	"strings"
	"time"

	"github.com/warrenmq/warren/broker/auth"
	"github.com/warrenmq/warren/protocol"
)

// TLSFields describes a connection's TLS and its client's certificate, for the API and for events. What it does not have is "". state may be nil.
func TLSFields(state *tls.ConnectionState) protocol.Table {
	var version, exchange, cipher, hash, subject, issuer, validity, serial string
	if state != nil {
		version = strings.ToLower(strings.ReplaceAll(tls.VersionName(state.Version), " ", "v"))
		exchange, cipher, hash = suiteParts(state.CipherSuite)
	}
	if state != nil && len(state.PeerCertificates) > 0 {
		cert := state.PeerCertificates[0]
		subject, _ = auth.DistinguishedName(cert) // the form that EXTERNAL uses as the user name
		issuer, _ = auth.IssuerName(cert)
		validity = cert.NotBefore.UTC().Format(time.RFC3339) + " - " + cert.NotAfter.UTC().Format(time.RFC3339)
		serial = fmt.Sprintf("%X", cert.SerialNumber)
	}
	return protocol.Table{
		field("ssl_protocol", version), field("ssl_key_exchange", exchange), field("ssl_cipher", cipher), field("ssl_hash", hash),
		field("peer_cert_subject", subject), field("peer_cert_issuer", issuer), field("peer_cert_validity", validity), field("peer_cert_serial_number", serial),
	}
}

// suiteParts splits a cipher suite as RabbitMQ shows it: ecdhe_rsa, aes_256_gcm, aead. TLS 1.3 suites do not specify a key exchange.
func suiteParts(id uint16) (exchange, cipher, hash string) {
	name := strings.ToLower(strings.TrimPrefix(tls.CipherSuiteName(id), "TLS_"))
	exchange, cipher, both := strings.Cut(name, "_with_")
	if !both {
		exchange, cipher = "any", name
	}
	if i := strings.LastIndex(cipher, "_sha"); i >= 0 {
		cipher, hash = cipher[:i], cipher[i+1:]
	}
	if strings.HasSuffix(cipher, "_gcm") || strings.HasSuffix(cipher, "_poly1305") {
		hash = "aead"
	}
	return exchange, cipher, hash
}
