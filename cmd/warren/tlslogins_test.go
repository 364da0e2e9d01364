package main

import (
	"crypto/ecdsa"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/asn1"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/url"
	"strings"
	"sync"
	"testing"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/warrenmq/warren/broker"
	"github.com/warrenmq/warren/broker/listen"
	"github.com/warrenmq/warren/broker/settings"
	"github.com/warrenmq/warren/cmd/warren/internal/configure"
)

// below is an authority whose certificate another one has signed.
func (s *signer) below(name string) *signer {
	s.t.Helper()
	c := s.sign(name, &x509.Certificate{Subject: pkix.Name{CommonName: name}, IsCA: true, BasicConstraintsValid: true, KeyUsage: x509.KeyUsageCertSign})
	return &signer{t: s.t, dir: s.t.TempDir(), certificate: c.Leaf, key: c.PrivateKey.(*ecdsa.PrivateKey)}
}

// TestChainsOfCertificates may be as long as ssl_options.depth says, and no longer.
func TestChainsOfCertificates(t *testing.T) {
	s := newSigner(t)
	s.server()
	one := s.below("one")
	two := one.below("two")
	app := func(by *signer, above ...*signer) tls.Certificate {
		c := by.sign("app", &x509.Certificate{Subject: pkix.Name{CommonName: "app"}})
		for _, a := range above {
			c.Certificate = append(c.Certificate, a.certificate.Raw)
		}
		return c
	}
	shown := []tls.Certificate{app(s), app(one, one), app(two, two, one)}
	for _, depth := range []int{0, 1, 2, -1} {
		line := ""
		if depth >= 0 {
			line = fmt.Sprintf("ssl_options.depth = %d", depth)
		}
		e := enter(t, s.secure()+"auth_mechanisms.1 = EXTERNAL\nssl_cert_login_from = common_name\n"+line)
		for between, c := range shown {
			if _, err := e.show(s.trusting(c)); (err == nil) != (depth < 0 || between <= depth) {
				t.Errorf("%q, %d between: %v", line, between, err)
			}
		}
	}
}

// TestSessionsOfTLS are resumed, with the certificate that was checked, unless ssl_options.reuse_sessions = false.
func TestSessionsOfTLS(t *testing.T) {
	s := newSigner(t)
	s.server()
	app := s.sign("app", &x509.Certificate{Subject: pkix.Name{CommonName: "app"}})
	for line, reused := range map[string]bool{"": true, "ssl_options.reuse_sessions = false": false} {
		e := enter(t, s.secure()+line)
		for _, version := range []uint16{tls.VersionTLS12, tls.VersionTLS13} {
			config := s.trusting(app)
			config.MaxVersion, config.ClientSessionCache = version, tls.NewLRUClientSessionCache(1)
			for again := range 2 {
				conn, err := tls.Dial("tcp", e.address("amqp/ssl"), config) //nolint:noctx // it is there
				s.must(err)
				_, err = io.WriteString(conn, "AMQP\x00\x00\x09\x01")
				s.must(err)
				_, err = io.ReadFull(conn, make([]byte, 8)) // with TLS 1.3 what resumes the session comes after the handshake
				s.must(err)
				if resumed := conn.ConnectionState().DidResume; resumed != (reused && again == 1) {
					t.Errorf("%q, TLS %x, connection %d: resumed %v", line, version, again, resumed)
				}
				s.must(conn.Close())
			}
		}
	}
}

// TestEventsNameTheCertificate of a client, as the list of connections does.
func TestEventsNameTheCertificate(t *testing.T) {
	s := newSigner(t)
	s.server()
	e := enter(t, s.secure())
	ch := e.channel("/")
	_, err := ch.QueueDeclare("events", false, false, true, false, nil)
	s.must(errors.Join(err, ch.QueueBind("events", "#", "amq.rabbitmq.event", false, nil)))
	shown := s.sign("app", &x509.Certificate{Subject: pkix.Name{CommonName: "app"}})
	conn, err := amqp.DialConfig("amqps://app:app@"+e.address("amqp/ssl"), amqp.Config{TLSClientConfig: s.trusting(shown)})
	s.must(err)
	defer conn.Close()
	leaf := s.trusting(shown).Certificates[0].Leaf
	for _, key := range []string{"user.authentication.success", "connection.created"} {
		var d amqp.Delivery
		eventually(t, key, func() bool {
			d, _, _ = ch.Get("events", true)
			return d.RoutingKey == key && d.Headers["ssl"] == true
		})
		for name, want := range map[string]string{
			"ssl_protocol": "tlsv1.3", "peer_cert_subject": "CN=app", "peer_cert_issuer": "CN=authority",
			"peer_cert_serial_number": strings.ToUpper(leaf.SerialNumber.Text(16)),
		} {
			if d.Headers[name] != want {
				t.Errorf("%s: %s is %v, want %s", key, name, d.Headers[name], want)
			}
		}
	}
}

// TestTheNameOfACertificateIsShown as the mechanism EXTERNAL takes it: whoever makes a user of what a list of connections shows can log in.
func TestTheNameOfACertificateIsShown(t *testing.T) {
	s := newSigner(t)
	s.server()
	e := enter(t, s.secure()+"auth_mechanisms.1 = EXTERNAL\nauth_mechanisms.2 = PLAIN\n")
	shown := s.sign("app", &x509.Certificate{Subject: pkix.Name{CommonName: "Müller", ExtraNames: []pkix.AttributeTypeAndValue{
		{Type: asn1.ObjectIdentifier{0, 9, 2342, 19200300, 100, 1, 1}, Value: "app"},
	}}})
	conn, err := amqp.DialConfig("amqps://"+e.address("amqp/ssl"), amqp.Config{
		SASL: []amqp.Authentication{&amqp.PlainAuth{Username: "app", Password: "app"}}, TLSClientConfig: s.trusting(shown),
	})
	s.must(err)
	defer conn.Close()
	var list []map[string]any
	eventually(t, "the connection is in the list", func() bool {
		_, body := e.api("app", "app", "GET", "/connections", "")
		return json.Unmarshal([]byte(body), &list) == nil && len(list) == 1 && list[0]["peer_cert_subject"] != nil
	})
	name, _ := list[0]["peer_cert_subject"].(string)
	if list[0]["peer_cert_issuer"] != "CN=authority" || list[0]["ssl_hash"] != "aead" || list[0]["ssl_key_exchange"] != "any" {
		t.Errorf("the connection is shown as %v", list[0])
	}
	if _, err := e.show(s.trusting(shown)); err == nil {
		t.Fatal("nobody knows the certificate, and it is in")
	}
	for _, path := range []string{"/users/", "/permissions/%2F/"} {
		if status, body := e.api("app", "app", "PUT", path+url.PathEscape(name), `{"tags":"","configure":"","write":"","read":""}`); status != 201 {
			t.Fatalf("%s%s: %d %s", path, name, status, body)
		}
	}
	if _, err := e.show(s.trusting(shown)); err != nil {
		t.Errorf("%s: %v", name, err)
	}
}

// TestTheTLSOfWebListeners is as their own settings say, whether they have a certificate of their own or not.
func TestTheTLSOfWebListeners(t *testing.T) {
	s := newSigner(t)
	s.server()
	one := s.below("one")
	near, far := s.sign("app", &x509.Certificate{}), one.sign("app", &x509.Certificate{})
	far.Certificate = append(far.Certificate, one.certificate.Raw)
	old := s.trusting(near)
	old.MaxVersion = tls.VersionTLS12
	clients := map[string]*tls.Config{"good": s.trusting(near), "too deep": s.trusting(far), "without a certificate": s.trusting(), "old": old}
	for _, owner := range []string{"KIND.ssl", "ssl_options"} {
		for kind, pick := range map[string]func(broker.Config) []listen.Spec{
			"management": func(c broker.Config) []listen.Spec { return c.Management },
			"prometheus": func(c broker.Config) []listen.Spec { return c.Metrics },
		} {
			lines := strings.NewReplacer("KIND", kind, "DIR", s.dir).Replace(owner + ".certfile = DIR/server.pem\n" + owner + `.keyfile = DIR/server.key
KIND.ssl.ip = 127.0.0.1
KIND.ssl.port = 0
KIND.ssl.cacertfile = DIR/ca.pem
KIND.ssl.verify = verify_peer
KIND.ssl.fail_if_no_peer_cert = true
KIND.ssl.depth = 0
KIND.ssl.versions.1 = tlsv1.3`)
			l, err := listen.Open(t.Context(), pick(configured(t, settings.Sources{}, lines))[0])
			s.must(err)
			for who, config := range clients {
				if err := shakeHands(s, l, config); (err == nil) != (who == "good") {
					t.Errorf("%s with the certificate of %s, a client that is %s: %v", kind, owner, who, err)
				}
			}
			s.must(l.Close())
		}
	}
}

// TestAWebListenerWithItsOwnCertificateReadsNoOther: it may not even have the password for their keys.
func TestAWebListenerWithItsOwnCertificateReadsNoOther(t *testing.T) {
	s := newSigner(t)
	s.server()
	c := configured(t, settings.Sources{}, strings.ReplaceAll(`management.ssl.port = 0
management.ssl.certfile = DIR/server.pem
management.ssl.keyfile = DIR/server.key
ssl_options.sni.a.certfile = DIR/server.pem
ssl_options.sni.a.keyfile = DIR/ca.pem`, "DIR", s.dir))
	if len(c.Management) != 1 || c.Management[0].TLS == nil {
		t.Errorf("%+v", c.Management)
	}
}

// shakeHands gives what a listener makes of a client.
func shakeHands(s *signer, l *listen.Listener, config *tls.Config) error {
	var client sync.WaitGroup
	defer client.Wait()
	client.Go(func() {
		if conn, err := (&tls.Dialer{Config: config}).DialContext(s.t.Context(), "tcp", l.Addr().String()); err == nil {
			_, _ = io.Copy(io.Discard, conn) // until the listener has decided
			_ = conn.Close()
		}
	})
	conn, err := l.Accept()
	s.must(err)
	defer conn.Close()
	_, err = l.Prepare(s.t.Context(), conn)
	return err
}

// TestChecksOfCertificatesThatCannotHold prevent the start.
func TestChecksOfCertificatesThatCannotHold(t *testing.T) {
	s := newSigner(t)
	s.server()
	unchecked := strings.Replace(s.secure(), "verify_peer", "verify_none", 1)
	for lines, why := range map[string]string{
		unchecked + "ssl_options.fail_if_no_peer_cert = true":                             "ssl_options.verify = verify_peer",
		unchecked + "ssl_options.crl_check = peer":                                        "ssl_options.verify = verify_peer",
		unchecked + "management.ssl.fail_if_no_peer_cert = true":                          "management.ssl.verify = verify_peer",
		s.secure() + "ssl_options.crl_check = true\nssl_options.crl_sources.1 = dir":      "go together",
		s.secure() + "ssl_options.crl_check = true\nssl_options.crl_sources.1.path = crl": "go together",
	} {
		v, err := settings.Load(settings.Sources{Files: []string{write(t, t.TempDir(), "c.conf", lines)}})
		s.must(err)
		if _, err = configure.Broker(v, nil); err == nil || !strings.Contains(err.Error(), why) {
			t.Errorf("%s: %v", lines[len(unchecked):], err)
		}
	}
}
