package listen

import (
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"errors"
	"math/big"
	"os"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"
)

// intermediate makes an authority below this one. Its files are called by its name.
func (a *authority) intermediate(name string, serial int64) *authority {
	a.t.Helper()
	cert, key := a.sign(&x509.Certificate{
		SerialNumber: big.NewInt(serial), Subject: pkix.Name{CommonName: name}, NotBefore: time.Now().Add(-time.Minute), NotAfter: time.Now().Add(time.Hour),
		IsCA: true, BasicConstraintsValid: true, KeyUsage: x509.KeyUsageCertSign,
	}, name)
	return &authority{t: a.t, dir: a.dir, cert: cert, key: key}
}

// bundle writes several files into one, and returns its path.
func (a *authority) bundle(names ...string) string {
	a.t.Helper()
	var all []byte
	for _, name := range names {
		text, err := os.ReadFile(a.file(name))
		a.must(err)
		all = append(all, text...)
	}
	a.must(os.WriteFile(a.file("bundle.pem"), all, 0o600))
	return a.file("bundle.pem")
}

// TestAnIntermediateInTheFileOfAuthoritiesCanBeRevoked: its clients are refused, though the file alone would vouch for them.
func TestAnIntermediateInTheFileOfAuthoritiesCanBeRevoked(t *testing.T) {
	root := newAuthority(t)
	server := root.pair("server", "server.test", 2)
	mine, err := root.intermediate("upper", 10).intermediate("lower", 11).pair("client", "client.test", 3).Load("")
	root.must(err)
	for _, trusts := range []func(*x509.Certificate) bool{nil, func(*x509.Certificate) bool { return false }} {
		for revoked, admitted := range map[string]bool{"nobody": true, "client.test": false, "lower": false, "upper": false} {
			l := echo(t, Spec{TLS: certificates(t, Identity{
				Pair: server, Authorities: root.bundle("lower.pem", "ca.pem", "upper.pem"), Verify: true, Require: true, Trusts: trusts,
				Revoked: func(chain []*x509.Certificate) error { // the last has no issuer to ask
					if slices.ContainsFunc(chain[:len(chain)-1], func(c *x509.Certificate) bool { return c.Subject.CommonName == revoked }) {
						return errors.New("revoked")
					}
					return nil
				},
			})})
			config := root.client("server.test")
			config.Certificates = []tls.Certificate{mine}
			if answer, _ := ask(t, l, "", config); (answer != "") != admitted {
				t.Errorf("%s is revoked, with a trust store %v: answer %q", revoked, trusts != nil, answer)
			}
		}
	}
}

// TestTheExpiryIsThatOfAnyCertificate, in the server's chain or among the authorities.
func TestTheExpiryIsThatOfAnyCertificate(t *testing.T) {
	root := newAuthority(t)
	server := root.pair("server", "server.test", 2)
	brief, _ := root.sign(&x509.Certificate{SerialNumber: big.NewInt(3), NotAfter: time.Now().Add(time.Minute), IsCA: true, BasicConstraintsValid: true}, "brief")
	for where, identity := range map[string]Identity{
		"the chain":       {Pair: Pair{root.bundle("server.pem", "brief.pem"), server.Key}},
		"the authorities": {Pair: server, Authorities: root.file("brief.pem")},
	} {
		if end := certificates(t, identity).Expiry(); !end.Equal(brief.NotAfter) {
			t.Errorf("one in %s ends at %v, and the expiry is %v", where, brief.NotAfter, end)
		}
	}
}

// reissue signs the name and key of another authority again, until end.
func (a *authority) reissue(file string, of *authority, end time.Time) {
	a.t.Helper()
	template := *of.cert
	template.NotAfter = end
	der, err := x509.CreateCertificate(rand.Reader, &template, a.cert, of.key.Public(), a.key)
	a.must(err)
	a.must(os.WriteFile(a.file(file), pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}), 0o600))
}

// TestIntermediatesInTheFileOfAuthoritiesCountForTheDepth, up to the nearest root.
func TestIntermediatesInTheFileOfAuthoritiesCountForTheDepth(t *testing.T) {
	root, former := newAuthority(t), &authority{t: t}
	former.dir = root.dir
	former.intermediate("former", 1).reissue("cross.pem", root, root.cert.NotAfter)
	mine, err := root.intermediate("upper", 10).intermediate("lower", 11).pair("client", "client.test", 3).Load("")
	root.must(err)
	identity := Identity{Pair: root.pair("server", "server.test", 2), Authorities: root.bundle("lower.pem", "upper.pem", "cross.pem", "former.pem", "ca.pem"), Verify: true}
	for depth := range 3 {
		identity.Depth = &depth
		if err := certificates(t, identity).Admits([]*x509.Certificate{mine.Leaf}); (err == nil) != (depth == 2) {
			t.Errorf("depth %d: %v", depth, err)
		}
	}
}

// TestARenewedIntermediateIsShown, though the expired one is still before it in the file of authorities.
func TestARenewedIntermediateIsShown(t *testing.T) {
	root := newAuthority(t)
	renewed := root.intermediate("renewed", 10)
	root.reissue("expired.pem", renewed, time.Now().Add(-time.Second))
	loaded, err := LoadCertificates(Identity{Pair: renewed.pair("server", "server.test", 2), Authorities: root.bundle("ca.pem", "expired.pem", "renewed.pem")}, nil)
	root.must(err)
	if answer, _ := ask(t, echo(t, Spec{TLS: loaded}), "", root.client("server.test")); answer == "" {
		t.Error("the client refuses the chain")
	}
}

// TestARefusedCertificateIsNamed with what to do about it, also beside a trust store.
func TestARefusedCertificateIsNamed(t *testing.T) {
	root, stranger := newAuthority(t), newAuthority(t)
	name, end := pkix.Name{CommonName: "app"}, root.cert.NotAfter
	root.sign(&x509.Certificate{Subject: name, NotAfter: end, ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth}}, "app")
	stranger.sign(&x509.Certificate{Subject: name, NotAfter: end}, "app")
	for _, trusts := range []func(*x509.Certificate) bool{nil, func(*x509.Certificate) bool { return false }} {
		l, err := Open(t.Context(), Spec{Address: "127.0.0.1:0", TLS: certificates(t, Identity{Pair: root.pair("server", "server.test", 2), Authorities: root.file("ca.pem"), Verify: true, Trusts: trusts})})
		root.must(err)
		defer l.Close()
		for want, by := range map[string]*authority{"clientAuth": root, "cacertfile": stranger} {
			mine, err := Pair{by.file("app.pem"), by.file("app.key")}.Load("")
			root.must(err)
			config := root.client("server.test")
			config.Certificates = []tls.Certificate{mine}
			if err := refusal(t, l, config); err == nil || !strings.Contains(err.Error(), `"CN=app" from "CN=authority"`) || !strings.Contains(err.Error(), want) {
				t.Errorf("%s, with a trust store %v: %v", want, trusts != nil, err)
			}
		}
	}
}

// refusal returns the listener's error for a client's handshake.
func refusal(t *testing.T, l *Listener, config *tls.Config) error {
	t.Helper()
	go func() {
		if conn, err := (&tls.Dialer{Config: config}).DialContext(t.Context(), "tcp", l.Addr().String()); err == nil {
			_, _ = conn.Read(make([]byte, 1))
			_ = conn.Close()
		}
	}()
	conn, err := l.Accept()
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	_, err = l.Prepare(t.Context(), conn)
	return err
}

// TestAResumedSessionIsCheckedAgain, when its authority has left the file and when its certificate was revoked.
func TestAResumedSessionIsCheckedAgain(t *testing.T) {
	root := newAuthority(t)
	mine, err := root.intermediate("signer", 10).pair("client", "client.test", 3).Load("")
	root.must(err)
	root.intermediate("other", 11)
	var revoked atomic.Bool
	check := func([]*x509.Certificate) error { return map[bool]error{true: errors.New("revoked")}[revoked.Load()] }
	remove, revoke := func() { root.bundle("other.pem") }, func() { revoked.Store(true) }
	none := func(*x509.Certificate) bool { return false }
	for name, c := range map[string]struct {
		Identity
		end func()
	}{
		"removed":                       {Identity{}, remove},
		"removed, beside a trust store": {Identity{Trusts: none}, remove},
		"revoked":                       {Identity{Revoked: check}, revoke},
		"revoked, beside a trust store": {Identity{Revoked: check, Trusts: none}, revoke},
	} {
		for _, version := range []uint16{tls.VersionTLS12, tls.VersionTLS13} {
			revoked.Store(false)
			c.Pair, c.Authorities, c.Verify, c.Require = root.pair("server", "server.test", 2), root.bundle("signer.pem"), true, true
			loaded, config := certificates(t, c.Identity), root.client("server.test")
			config.Certificates, config.MaxVersion, config.ClientSessionCache = []tls.Certificate{mine}, version, tls.NewLRUClientSessionCache(1)
			l := echo(t, Spec{TLS: loaded})
			ask(t, l, "", config)
			if answer, state := ask(t, l, "", config); answer == "" || !state.DidResume {
				t.Fatalf("%s, %s: the session is not resumed", name, tls.VersionName(version))
			}
			c.end()
			root.must(loaded.Reload())
			if answer, _ := ask(t, l, "", config); answer != "" {
				t.Errorf("%s, %s: it is admitted", name, tls.VersionName(version))
			}
		}
	}
}
