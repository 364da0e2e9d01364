package main

import (
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"math/big"
	"net/http"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/warrenmq/warren/broker/listen"
	"github.com/warrenmq/warren/broker/settings"
)

// joined writes the files into one, and gives its path.
func (s *signer) joined(files ...string) string {
	s.t.Helper()
	var all []byte
	for _, file := range files {
		text, err := os.ReadFile(file)
		s.must(err)
		all = append(all, text...)
	}
	return write(s.t, s.t.TempDir(), "joined.pem", string(all))
}

// TestWhichCertificatesLogInOverHTTP when the API's listener accepts more of them than AMQP's.
func TestWhichCertificatesLogInOverHTTP(t *testing.T) {
	s, other := newSigner(t), newSigner(t)
	s.server()
	app := func(by *signer) tls.Certificate {
		return by.sign("app", &x509.Certificate{Subject: pkix.Name{CommonName: "app"}})
	}
	shown := map[string]tls.Certificate{"good": app(s), "revoked": app(s), "foreign": app(other)}
	list, err := x509.CreateRevocationList(rand.Reader, &x509.RevocationList{
		Number: big.NewInt(1), ThisUpdate: time.Now().Add(-time.Minute), NextUpdate: time.Now().Add(time.Hour),
		RevokedCertificateEntries: []x509.RevocationListEntry{{SerialNumber: shown["revoked"].Leaf.SerialNumber, RevocationTime: time.Now()}},
	}, s.certificate, s.key)
	s.must(err)
	lists := t.TempDir()
	write(t, lists, "list.crl", string(list))
	lines := s.secure() + strings.NewReplacer("LISTS", lists, "BOTH", s.joined(s.file("ca.pem"), other.file("ca.pem")),
		"PAIR", s.joined(s.file("server.pem"), s.file("server.key"))).Replace(`auth_mechanisms.1 = EXTERNAL
ssl_cert_login_from = common_name
ssl_options.crl_check = peer
ssl_options.crl_sources.1 = dir
ssl_options.crl_sources.1.path = LISTS
management.ssl.certfile = PAIR
management.ssl.cacertfile = BOTH
management.ssl.verify = verify_peer
`)
	const unchecked = "ssl_options.verify = verify_none\nssl_options.crl_check = false" // so AMQP takes no certificate for a login
	for line, admitted := range map[string]string{
		"": "good", "management.certificate_login = any": "good revoked foreign", "management.certificate_login = none": "", unchecked: "",
	} {
		e := enter(t, lines+line)
		for name, certificate := range shown {
			client := &http.Client{Transport: &http.Transport{TLSClientConfig: s.trusting(certificate)}}
			at, want := "https://"+e.address("https")+"/api/whoami", http.StatusUnauthorized
			if strings.Contains(admitted, name) {
				want = http.StatusOK
			}
			if status, _ := e.get(client, "GET", at, "", nil); status != want {
				t.Errorf("with %q, a %s certificate gets %d", line, name, status)
			}
			if status, _ := e.get(client, "GET", at, "", func(r *http.Request) { r.SetBasicAuth("app", "app") }); status != http.StatusOK {
				t.Errorf("with %q, a %s certificate and a password get %d", line, name, status)
			}
		}
	}
}

// TestACertificateAloneMakesAWebListenerSecure, on RabbitMQ's port. Ciphers of AMQP that contradict its versions are not inherited.
func TestACertificateAloneMakesAWebListenerSecure(t *testing.T) {
	s := newSigner(t)
	s.server()
	lines := strings.ReplaceAll(`ssl_options.ciphers.1 = ECDHE-ECDSA-AES256-GCM-SHA384
management.ssl.certfile = PAIR
management.ssl.versions.1 = tlsv1.3
prometheus.ssl.certfile = PAIR
`, "PAIR", s.joined(s.file("server.key"), s.file("server.pem")))
	c := configured(t, settings.Sources{}, lines)
	for address, list := range map[string][]listen.Spec{":15671": c.Management, ":15691": c.Metrics} {
		if len(list) != 1 || list[0].TLS == nil || list[0].Address != address {
			t.Errorf("%+v, and not TLS on %s", list, address)
		}
	}
	if list := configured(t, settings.Sources{}, lines+"management_listen_tls = 127.0.0.1:1").Management; len(list) != 2 || list[1].Address != "127.0.0.1:1" {
		t.Errorf("an address for TLS does not add to the plain one: %+v", list)
	}
	for address, want := range map[string]int{"127.0.0.1:1": 1, "": 0} {
		if list := configured(t, settings.Sources{Flags: map[string]string{"management_listen": address}}, lines).Management; len(list) != want {
			t.Errorf("a certificate opens a port beside management_listen = %q: %+v", address, list)
		}
	}
	for more, want := range map[string]string{
		"management.tcp.ip = 127.0.0.1\nprometheus.tcp.ip = ::1": "127.0.0.1:15672 127.0.0.1:15671 [::1]:15692 [::1]:15691",
		"prometheus.tcp.listener = 127.0.0.1":                    ":15671 127.0.0.1:15692 127.0.0.1:15691",
		"listen = 127.0.0.1:0":                                   "127.0.0.1:0 127.0.0.1:0",
		`management.ssl.certfile = ""`:                           "127.0.0.1:15672 :15691",
	} {
		c, got := configured(t, settings.Sources{}, lines+more), []string{}
		for _, spec := range slices.Concat(c.Management, c.Metrics) {
			got = append(got, spec.Address)
		}
		if strings.Join(got, " ") != want {
			t.Errorf("with %q the addresses are %v", more, got)
		}
	}
}

// TestToolsShowACertificate that the address names.
func TestToolsShowACertificate(t *testing.T) {
	s := newSigner(t)
	s.server()
	s.sign("tool", &x509.Certificate{Subject: pkix.Name{CommonName: "app"}})
	e := enter(t, s.secure()+"ssl_options.fail_if_no_peer_cert = true\nauth_mechanisms.1 = EXTERNAL\nssl_cert_login_from = common_name")
	at, shown := e.address("https")+"?cacertfile="+s.file("ca.pem"), "&certfile="+s.file("tool.pem")+"&keyfile="+s.file("tool.key")
	for address, want := range map[string]int{"app:app@" + at: 69, "app:app@" + at + shown: 0, at + shown: 0} {
		if out, code := newImage(t).exec("rabbitmqctl list_vhosts --url", "https://"+address); code != want {
			t.Errorf("with %q it exits with %d: %s", address, code, out)
		}
	}
}
