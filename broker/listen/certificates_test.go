package listen

import (
	"crypto/tls"
	"crypto/x509"
	"math/big"
	"os"
	"strings"
	"sync"
	"testing"
	"time"
)

// TestCertificatesThatCouldNotBeReadAreTriedAgain: the reason may go away without a new time or size of the files, as a lack of permissions or of
// file descriptors does. It is told once.
func TestCertificatesThatCouldNotBeReadAreTriedAgain(t *testing.T) {
	a := newAuthority(t)
	said := 0
	c, err := LoadCertificates(Identity{Pair: a.pair("server", "server.test", 2)}, func(error) { said++ })
	a.must(err)
	pair := a.pair("server", "server.test", 7)
	key, err := os.ReadFile(pair.Key)
	a.must(err)
	for _, text := range [][]byte{make([]byte, len(key)), make([]byte, len(key)), key} {
		a.must(os.WriteFile(pair.Key, text, 0o600))
		a.must(os.Chtimes(pair.Key, time.Time{}, time.Unix(1, 0)))
		c.looked = time.Time{}
		c.reloadIfChanged()
	}
	if serial := c.current.Load().Certificates[0].Leaf.SerialNumber.Int64(); serial != 7 || said != 1 {
		t.Errorf("certificate %d; said %d times", serial, said)
	}
}

// TestASlowListOfRevocations keeps nobody else from a handshake, and does not count as slowness of the client.
func TestASlowListOfRevocations(t *testing.T) {
	a := newAuthority(t)
	server := a.pair("server", "server.test", 2)
	mine, err := a.pair("client", "client.test", 3).Load("")
	a.must(err)
	const timeout = time.Second
	asked, answered := make(chan struct{}, cap(handshakeSlots)), make(chan struct{})
	l := echo(t, Spec{PrepareTimeout: timeout, TLS: certificates(t, Identity{
		Pair: server, Authorities: a.file("ca.pem"), Verify: true,
		Revoked: func([]*x509.Certificate) error {
			asked <- struct{}{}
			<-answered
			return nil
		},
	})})
	var clients sync.WaitGroup
	for range cap(handshakeSlots) {
		clients.Go(func() {
			config := a.client("server.test")
			config.Certificates, config.MaxVersion = []tls.Certificate{mine}, tls.VersionTLS12 // in which the server has the last word
			if answer, _ := ask(t, l, "", config); !strings.HasSuffix(answer, "ping") {
				t.Errorf("who had to wait is answered %q", answer)
			}
		})
		<-asked
	}
	if answer, _ := ask(t, l, "", a.client("server.test")); !strings.HasSuffix(answer, "ping") {
		t.Errorf("meanwhile another is answered %q", answer)
	}
	time.AfterFunc(timeout, func() { close(answered) })
	clients.Wait()
}

// TestWhatClientsWouldRefuseDoesNotReplaceACertificate, and is told once.
func TestWhatClientsWouldRefuseDoesNotReplaceACertificate(t *testing.T) {
	valid := func(from, until time.Duration) func(*authority) {
		return func(a *authority) {
			a.sign(&x509.Certificate{SerialNumber: big.NewInt(3), NotBefore: time.Now().Add(from), NotAfter: time.Now().Add(until)}, "server")
		}
	}
	cut := func(name string) func(*authority) {
		return func(a *authority) {
			a.pair("server", "server.test", 3)
			text, err := os.ReadFile(a.file(name))
			a.must(err)
			a.must(os.WriteFile(a.file(name), append(text, text[:100]...), 0o600))
		}
	}
	for name, spoil := range map[string]func(*authority){
		"expired": valid(-2*time.Hour, -time.Hour), "not valid yet": valid(time.Hour, 2*time.Hour), "chain": cut("server.pem"), "authorities": cut("ca.pem"),
	} {
		a, said := newAuthority(t), 0
		c, err := LoadCertificates(Identity{Pair: a.pair("server", "server.test", 2), Authorities: a.file("ca.pem")}, func(error) { said++ })
		a.must(err)
		spoil(a)
		if first, second := shown(c), shown(c); first != 2 || second != 2 || said != 1 {
			t.Errorf("%s: certificates %d and %d; said %d times", name, first, second, said)
		}
	}
}

// shown is the serial number of the certificate after a look at the files.
func shown(c *Certificates) int64 {
	c.looked = time.Time{}
	c.reloadIfChanged()
	return c.current.Load().Certificates[0].Leaf.SerialNumber.Int64()
}

func TestANewCertificateWithTheSizeAndTimeOfTheOldOneIsSeen(t *testing.T) {
	a := newAuthority(t)
	issue := func(serial int64) Pair {
		pair := a.pair("server", "server.test", serial)
		for _, file := range []string{pair.Cert, pair.Key} {
			a.must(os.Truncate(file, 4096))
			a.must(os.Chtimes(file, time.Time{}, time.Unix(1, 0)))
		}
		return pair
	}
	c, err := LoadCertificates(Identity{Pair: issue(2)}, nil)
	a.must(err)
	issue(3)
	if serial := shown(c); serial != 3 {
		t.Errorf("certificate %d", serial)
	}
}
