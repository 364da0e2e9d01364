package main

import (
	"bytes"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"fmt"
	"io"
	"math/big"
	"net"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"
	"github.com/rs/zerolog"

	"github.com/warrenmq/warren/broker"
	"github.com/warrenmq/warren/broker/settings"
	"github.com/warrenmq/warren/cmd/warren/internal/configure"
)

// entrance is a broker of a configuration file, in this process, with its log.
type entrance struct {
	t      *testing.T
	broker *broker.Broker
	values *settings.Values
	log    *logText
}

// logText is a log that is read while it is written.
type logText struct {
	mu   sync.Mutex
	text bytes.Buffer
}

// Write implements io.Writer.
func (l *logText) Write(b []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.Write(b)
}

// String is what was logged so far.
func (l *logText) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.String()
}

// enter starts a broker as the file says, on free ports. The user app with the password app may do everything.
func enter(t *testing.T, file string) *entrance {
	t.Helper()
	e := enterWarned(t, file)
	if len(e.values.Warnings) > 0 {
		t.Errorf("the file has warnings: %q", e.values.Warnings)
	}
	return e
}

// enterWarned is enter for a file that may have warnings.
func enterWarned(t *testing.T, file string) *entrance {
	t.Helper()
	e := &entrance{t: t, log: &logText{}}
	file = "default_user = app\ndefault_pass = app\nlog.console.level = debug\n" + file
	v, err := settings.Load(settings.Sources{
		Files: []string{write(t, t.TempDir(), "rabbitmq.conf", file)},
		Flags: map[string]string{"listen": "127.0.0.1:0", "management_listen": "127.0.0.1:0", "metrics_listen": "", "ephemeral": "true"},
	})
	if err != nil {
		t.Fatal(err)
	}
	e.values = v
	logger := zerolog.New(e.log)
	c, err := configure.Broker(v, func(err error) { logger.Warn().Msg(err.Error()) })
	if err != nil {
		t.Fatal(err)
	}
	c.Logger, c.Session.RefusalDelay = &logger, time.Millisecond
	if e.broker, err = broker.Start(t.Context(), c); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := e.broker.Close(); err != nil {
			t.Error(err)
		}
		if t.Failed() {
			t.Log(e.log)
		}
	})
	return e
}

// address gives where a protocol is spoken.
func (e *entrance) address(protocol string) string {
	for _, l := range e.broker.Listeners() {
		if l.Protocol == protocol {
			return l.Addr.String()
		}
	}
	e.t.Fatalf("nobody speaks %s", protocol)
	return ""
}

// dial logs in with a name and a password.
func (e *entrance) dial(user, password, vhost string) (*amqp.Connection, error) {
	conn, err := amqp.DialConfig("amqp://"+e.address("amqp"), amqp.Config{
		SASL: []amqp.Authentication{&amqp.PlainAuth{Username: user, Password: password}}, Vhost: vhost,
	})
	if err == nil {
		e.t.Cleanup(func() { _ = conn.Close() })
	}
	return conn, err
}

// mustDial is dial for whom it has to work.
func (e *entrance) mustDial(user, password, vhost string) *amqp.Connection {
	e.t.Helper()
	conn, err := e.dial(user, password, vhost)
	if err != nil {
		e.t.Fatalf("%s in %s: %v", user, vhost, err)
	}
	return conn
}

// logs waits for a line of the log that holds all of the words.
func (e *entrance) logs(words ...string) {
	e.t.Helper()
	eventually(e.t, fmt.Sprintf("the log says %q", words), func() bool {
		for line := range strings.Lines(e.log.String()) {
			if !slices.ContainsFunc(words, func(word string) bool { return !strings.Contains(line, word) }) {
				return true
			}
		}
		return false
	})
}

// get asks the HTTP API, and gives the status and the body. prepare may add credentials.
func (e *entrance) get(client *http.Client, method, at, body string, prepare func(*http.Request)) (int, string) {
	e.t.Helper()
	r, err := http.NewRequestWithContext(e.t.Context(), method, at, strings.NewReader(body))
	if err != nil {
		e.t.Fatal(err)
	}
	if prepare != nil {
		prepare(r)
	}
	answer, err := client.Do(r)
	if err != nil {
		e.t.Fatal(err)
	}
	defer func() { _ = answer.Body.Close() }()
	text, err := io.ReadAll(answer.Body)
	if err != nil {
		e.t.Fatal(err)
	}
	return answer.StatusCode, string(text)
}

// api is get with a name and a password.
func (e *entrance) api(user, password, method, path, body string) (int, string) {
	e.t.Helper()
	return e.get(http.DefaultClient, method, "http://"+e.address("http")+"/api"+path, body, func(r *http.Request) { r.SetBasicAuth(user, password) })
}

// hold takes a free port of an address until the test ends, without listening: a server of the test may listen there, and while it
// does not, whoever connects is refused, and is with nobody else.
func hold(t *testing.T, host [4]byte, port int) int {
	t.Helper()
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	socket, err := syscall.Socket(syscall.AF_INET, syscall.SOCK_STREAM, 0)
	must(err)
	syscall.CloseOnExec(socket)
	t.Cleanup(func() { _ = syscall.Close(socket) })
	must(syscall.SetsockoptInt(socket, syscall.SOL_SOCKET, syscall.SO_REUSEADDR, 1))
	must(syscall.Bind(socket, &syscall.SockaddrInet4{Addr: host, Port: port}))
	bound, err := syscall.Getsockname(socket)
	must(err)
	return bound.(*syscall.SockaddrInet4).Port
}

// here is this machine.
var here = [4]byte{127, 0, 0, 1}

// ownListener listens where nobody else will before the test ends.
func ownListener(t *testing.T) net.Listener {
	t.Helper()
	l, err := net.Listen("tcp", fmt.Sprintf("127.0.0.1:%d", hold(t, here, 0))) //nolint:noctx // it is there at once
	if err != nil {
		t.Fatal(err)
	}
	return l
}

// signer is an authority for certificates, whose files are in a directory.
type signer struct {
	t           *testing.T
	dir         string
	certificate *x509.Certificate
	key         *ecdsa.PrivateKey
	serial      int64
}

func newSigner(t *testing.T) *signer {
	t.Helper()
	s := &signer{t: t, dir: t.TempDir()}
	s.sign("ca", &x509.Certificate{
		Subject: pkix.Name{CommonName: "authority"}, IsCA: true, BasicConstraintsValid: true, KeyUsage: x509.KeyUsageCertSign | x509.KeyUsageCRLSign,
	})
	return s
}

// sign writes NAME.pem and NAME.key, and gives the certificate for a client or a server.
func (s *signer) sign(name string, template *x509.Certificate) tls.Certificate {
	s.t.Helper()
	s.serial++
	template.SerialNumber = big.NewInt(s.serial)
	template.NotBefore, template.NotAfter = time.Now().Add(-time.Hour), time.Now().Add(time.Hour)
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	s.must(err)
	parent, by := s.certificate, s.key
	if parent == nil {
		parent, by = template, key
	}
	der, err := x509.CreateCertificate(rand.Reader, template, parent, key.Public(), by)
	s.must(err)
	private, err := x509.MarshalPKCS8PrivateKey(key)
	s.must(err)
	s.must(os.WriteFile(s.file(name+".pem"), pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}), 0o600))
	s.must(os.WriteFile(s.file(name+".key"), pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: private}), 0o600))
	leaf, err := x509.ParseCertificate(der)
	s.must(err)
	if s.certificate == nil {
		s.certificate, s.key = leaf, key
	}
	return tls.Certificate{Certificate: [][]byte{der}, PrivateKey: key, Leaf: leaf}
}

// server signs a certificate for this machine.
func (s *signer) server() tls.Certificate {
	return s.sign("server", &x509.Certificate{
		Subject: pkix.Name{CommonName: "server"}, DNSNames: []string{"localhost"}, IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1)},
	})
}

func (s *signer) file(name string) string { return filepath.Join(s.dir, name) }

func (s *signer) must(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatal(err)
	}
}

// trusting is how a client speaks to a server of this authority.
func (s *signer) trusting(shown ...tls.Certificate) *tls.Config {
	roots := x509.NewCertPool()
	roots.AddCert(s.certificate)
	return &tls.Config{RootCAs: roots, Certificates: shown, MinVersion: tls.VersionTLS12}
}

// secure are the lines of a broker that speaks TLS and checks clients' certificates.
func (s *signer) secure() string {
	return strings.ReplaceAll(`listeners.ssl.1 = 127.0.0.1:0
ssl_options.cacertfile = DIR/ca.pem
ssl_options.certfile = DIR/server.pem
ssl_options.keyfile = DIR/server.key
ssl_options.verify = verify_peer
management_listen_tls = 127.0.0.1:0
`, "DIR", s.dir)
}

// show logs in with a certificate alone.
func (e *entrance) show(config *tls.Config) (*amqp.Connection, error) {
	conn, err := amqp.DialConfig("amqps://"+e.address("amqp/ssl"), amqp.Config{SASL: []amqp.Authentication{&amqp.ExternalAuth{}}, TLSClientConfig: config})
	if err == nil {
		e.t.Cleanup(func() { _ = conn.Close() })
	}
	return conn, err
}

// TestCertificatesLogIn over AMQP and HTTP: the user is whom the certificate names.
func TestCertificatesLogIn(t *testing.T) {
	s := newSigner(t)
	s.server()
	e := enter(t, s.secure()+"auth_mechanisms.1 = EXTERNAL\nauth_mechanisms.2 = PLAIN\nssl_cert_login_from = common_name\n")
	app := s.sign("app", &x509.Certificate{Subject: pkix.Name{CommonName: "app"}})
	conn, err := e.show(s.trusting(app))
	if err != nil {
		t.Fatal(err)
	}
	if _, err := conn.Channel(); err != nil {
		t.Fatal(err)
	}
	if _, err := e.show(s.trusting(s.sign("other", &x509.Certificate{Subject: pkix.Name{CommonName: "stranger"}}))); err == nil {
		t.Error("somebody whom the broker does not know is in")
	}
	if _, err := e.show(s.trusting()); err == nil {
		t.Error("somebody without a certificate is in")
	}
	e.logs("login refused", "no certificate")
	other := newSigner(t)
	if _, err := e.show(s.trusting(other.sign("app", &x509.Certificate{Subject: pkix.Name{CommonName: "app"}}))); err == nil {
		t.Error("a certificate of another authority counts")
	}
	client := func(config *tls.Config) *http.Client {
		return &http.Client{Transport: &http.Transport{TLSClientConfig: config}}
	}
	at := "https://" + e.address("https") + "/api/whoami"
	if status, body := e.get(client(s.trusting(app)), "GET", at, "", nil); status != 200 || !strings.Contains(body, `"name":"app"`) {
		t.Errorf("the API says %d %s", status, body)
	}
	if status, _ := e.get(client(s.trusting()), "GET", at, "", nil); status != 401 {
		t.Errorf("without a certificate the API says %d", status)
	}
	queue := "https://" + e.address("https") + "/api/queues/%2F/q"
	if status, body := e.get(client(s.trusting(app)), "PUT", queue, "{}", nil); status != 201 {
		t.Errorf("declaring a queue: %d %s", status, body)
	}
	if status, body := e.get(client(s.trusting(app)), "DELETE", queue+"/contents", "", nil); status != 204 {
		t.Errorf("purging a queue, which goes over AMQP: %d %s", status, body)
	}
}

// TestNamesInCertificates are those that RabbitMQ takes.
func TestNamesInCertificates(t *testing.T) {
	s := newSigner(t)
	s.server()
	spiffe, err := url.Parse("spiffe://example.org/app")
	s.must(err)
	shown := s.sign("app", &x509.Certificate{
		Subject:  pkix.Name{CommonName: "a,b", Organization: []string{"Müller"}, Country: []string{"DE"}},
		DNSNames: []string{"one.example.org", "two.example.org"}, EmailAddresses: []string{"app@example.org"}, URIs: []*url.URL{spiffe}, IPAddresses: []net.IP{net.IPv4(192, 0, 2, 1)},
	})
	for lines, name := range map[string]string{
		"":                                `CN=a\,b,O=M\C3\BCller,C=DE`,
		"ssl_cert_login_from=common_name": "a,b",
		"ssl_cert_login_from=subject_alternative_name":                                                          "one.example.org",
		"ssl_cert_login_from=subject_alt_name\nssl_cert_login_san_index=1":                                      "two.example.org",
		"ssl_cert_login_from=subject_alternative_name\nssl_cert_login_san_type=email":                           "app@example.org",
		"ssl_cert_login_from=subject_alternative_name\nssl_cert_login_san_type=uri":                             "spiffe://example.org/app",
		"ssl_cert_login_from=subject_alternative_name\nssl_cert_login_san_type=ip\nssl_cert_login_san_index=0":  "192.0.2.1",
		"ssl_cert_login_from=subject_alternative_name\nssl_cert_login_san_type=dns\nssl_cert_login_san_index=2": "",
	} {
		v, err := settings.Load(settings.Sources{Files: []string{write(t, t.TempDir(), "c.conf", lines)}})
		s.must(err)
		c, err := configure.Logins(v, nil)
		s.must(err)
		if got, err := c.CertificateName(shown.Leaf); got != name || (err == nil) != (name != "") {
			t.Errorf("%s: %q, %v; %q is right", lines, got, err, name)
		}
	}
}

// TestRevokedCertificates are refused, wherever the list is.
func TestRevokedCertificates(t *testing.T) {
	s := newSigner(t)
	s.server()
	lists := http.NewServeMux()
	web := &http.Server{Handler: lists, ReadHeaderTimeout: time.Second}
	l := ownListener(t)
	go func() { _ = web.Serve(l) }()
	t.Cleanup(func() { _ = web.Close() })
	points := []string{"http://" + l.Addr().String() + "/list"}
	good := s.sign("good", &x509.Certificate{Subject: pkix.Name{CommonName: "app"}, CRLDistributionPoints: points})
	bad := s.sign("bad", &x509.Certificate{Subject: pkix.Name{CommonName: "app"}, CRLDistributionPoints: points})
	nowhere := s.sign("nowhere", &x509.Certificate{Subject: pkix.Name{CommonName: "app"}})
	list, err := x509.CreateRevocationList(rand.Reader, &x509.RevocationList{
		Number: big.NewInt(1), ThisUpdate: time.Now().Add(-time.Minute), NextUpdate: time.Now().Add(time.Hour),
		RevokedCertificateEntries: []x509.RevocationListEntry{{SerialNumber: bad.Leaf.SerialNumber, RevocationTime: time.Now()}},
	}, s.certificate, s.key)
	s.must(err)
	lists.HandleFunc("/list", func(w http.ResponseWriter, _ *http.Request) { _, _ = w.Write(list) })
	dir := filepath.Join(t.TempDir(), "lists [2026]") // which is no pattern
	s.must(os.Mkdir(dir, 0o700))
	s.must(os.WriteFile(filepath.Join(dir, "list.pem"), pem.EncodeToMemory(&pem.Block{Type: "X509 CRL", Bytes: list}), 0o600))
	for _, c := range []struct {
		lines       string
		unlistedMay bool
	}{
		{"ssl_options.crl_check = true", false},
		{"ssl_options.crl_check = peer\nssl_options.crl_sources.1 = dir\nssl_options.crl_sources.1.path = " + dir, true},
		{"ssl_options.crl_check = best_effort\nssl_options.crl_sources.1 = dir\nssl_options.crl_sources.1.path = " + dir +
			"\nssl_options.crl_sources.2 = dir\nssl_options.crl_sources.2.path = " + t.TempDir(), true},
		{"ssl_options.crl_check = best_effort\nssl_options.crl_sources.1 = http\nssl_options.crl_sources.1.timeout = 2000", true},
	} {
		e := enter(t, s.secure()+"auth_mechanisms.1 = EXTERNAL\nssl_cert_login_from = common_name\n"+c.lines)
		if _, err := e.show(s.trusting(good)); err != nil {
			t.Errorf("%s: a good certificate: %v", c.lines, err)
		}
		if _, err := e.show(s.trusting(bad)); err == nil {
			t.Errorf("%s: a revoked certificate counts", c.lines)
		}
		e.logs("was revoked")
		if _, err := e.show(s.trusting(nowhere)); (err == nil) != c.unlistedMay {
			t.Errorf("%s: a certificate without a list: %v", c.lines, err)
		}
	}
}
