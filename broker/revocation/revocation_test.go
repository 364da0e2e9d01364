package revocation

import (
	"bytes"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/asn1"
	"encoding/pem"
	"math/big"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// issuer makes lists. The certificate number bad is on each of them.
type issuer struct {
	t           *testing.T
	certificate *x509.Certificate
	key         ed25519.PrivateKey
	dir, url    string
}

const good, bad = 2, 3

func newIssuer(t *testing.T) *issuer {
	t.Helper()
	i := &issuer{t: t, dir: t.TempDir(), key: ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize))}
	template := &x509.Certificate{Subject: pkix.Name{CommonName: "issuer"}, IsCA: true, BasicConstraintsValid: true, KeyUsage: x509.KeyUsageCRLSign}
	der, err := x509.CreateCertificate(rand.Reader, template, template, i.key.Public(), i.key)
	i.must(err)
	i.certificate, err = x509.ParseCertificate(der)
	i.must(err)
	return i
}

func (i *issuer) must(err error) {
	i.t.Helper()
	if err != nil {
		i.t.Fatal(err)
	}
}

// list is current for so long from now.
func (i *issuer) list(lasts time.Duration, extensions ...pkix.Extension) []byte {
	der, err := x509.CreateRevocationList(rand.Reader, &x509.RevocationList{
		Number: big.NewInt(1), ThisUpdate: time.Now().Add(-48 * time.Hour), NextUpdate: time.Now().Add(lasts), ExtraExtensions: extensions,
		RevokedCertificateEntries: []x509.RevocationListEntry{{SerialNumber: big.NewInt(bad), RevocationTime: time.Now()}},
	}, i.certificate, i.key)
	i.must(err)
	return der
}

// firstVersion is a list as OpenSSL makes it for an authority that does not number its lists.
func (i *issuer) firstVersion() []byte {
	var list pkix.CertificateList
	_, err := asn1.Unmarshal(i.list(time.Hour), &list)
	i.must(err)
	list.TBSCertList.Raw, list.TBSCertList.Version, list.TBSCertList.Extensions = nil, 0, nil
	signed, err := asn1.Marshal(list.TBSCertList)
	i.must(err)
	list.SignatureValue.Bytes = ed25519.Sign(i.key, signed)
	der, err := asn1.Marshal(list)
	i.must(err)
	return der
}

func (i *issuer) write(text []byte) { i.must(os.WriteFile(filepath.Join(i.dir, "list"), text, 0o600)) }

func (i *issuer) serve(answer http.HandlerFunc) {
	server := httptest.NewServer(answer)
	i.t.Cleanup(server.Close)
	i.url = server.URL
}

// verdicts gives what becomes of the certificates good and bad: in, revoked or unknown.
func (i *issuer) verdicts(c *Checker) string {
	var list []string
	for _, serial := range []int64{good, bad} {
		switch err := c.Check([]*x509.Certificate{{SerialNumber: big.NewInt(serial), CRLDistributionPoints: []string{i.url}}, i.certificate}); {
		case err == nil:
			list = append(list, "in")
		case strings.HasSuffix(err.Error(), "was revoked"):
			list = append(list, "revoked")
		default:
			list = append(list, "unknown")
		}
	}
	return strings.Join(list, " ")
}

// age has everything read anew.
func age(c *Checker) {
	for _, k := range c.lists {
		k.at = k.at.Add(-2 * time.Hour)
	}
}

func TestWhatAListSays(t *testing.T) {
	i := newIssuer(t)
	forged := i.list(time.Hour)
	forged[len(forged)-1]++
	text := func(der []byte) string { return string(pem.EncodeToMemory(&pem.Block{Type: "X509 CRL", Bytes: der})) }
	own, others := text(i.list(time.Hour)), text(forged)
	for _, c := range []struct {
		what               string
		list               []byte
		strict, bestEffort string
	}{
		{"current", i.list(time.Hour), "in revoked", "in revoked"},
		{"of version 1", i.firstVersion(), "in revoked", "in revoked"},
		{"joined from files with byte order marks", []byte("\uFEFF" + others + "\uFEFF" + own + others), "in revoked", "in revoked"},
		{"out of date", i.list(-time.Hour), "unknown revoked", "in revoked"},
		{"only what has changed", i.list(time.Hour, pkix.Extension{Id: asn1.ObjectIdentifier{2, 5, 29, 27}, Critical: true, Value: []byte{2, 1, 1}}), "unknown revoked", "in revoked"},
		{"forged", forged, "unknown unknown", "in in"},
		{"empty", nil, "unknown unknown", "in in"},
	} {
		i.write(c.list)
		strict, bestEffort := i.verdicts(&Checker{Directories: []string{i.dir}}), i.verdicts(&Checker{Directories: []string{i.dir}, BestEffort: true})
		if strict != c.strict || bestEffort != c.bestEffort {
			t.Errorf("%s: %s; with best effort: %s", c.what, strict, bestEffort)
		}
	}
}

// TestAMissingListIsReportedOnce for many checks: each request of the HTTP API is one.
func TestAMissingListIsReportedOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		i, warnings := newIssuer(t), 0
		c := &Checker{Directories: []string{i.dir}, BestEffort: true, Failed: func(error) { warnings++ }}
		for round := 1; round <= 2; round++ {
			if i.verdicts(c); warnings != round {
				t.Errorf("%d warnings in %d rounds", warnings, round)
			}
			time.Sleep(failedTime)
		}
	})
}

// TestAListHoldsWhileTheNextCannotBeRead, and no longer than its file is there.
func TestAListHoldsWhileTheNextCannotBeRead(t *testing.T) {
	i := newIssuer(t)
	var down atomic.Bool
	der := i.list(24 * time.Hour)
	i.serve(func(w http.ResponseWriter, _ *http.Request) {
		if down.Load() {
			w.WriteHeader(http.StatusBadGateway)
		}
		_, _ = w.Write(der)
	})
	text := slices.Concat(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: i.certificate.Raw}), pem.EncodeToMemory(&pem.Block{Type: "X509 CRL", Bytes: der}))
	files, server := &Checker{Directories: []string{i.dir}}, &Checker{Fetch: true}
	cut := text[:len(text)-40]
	for _, written := range [][]byte{text, nil, cut, slices.Concat(cut, []byte("\n"), text[:bytes.LastIndex(text, []byte("-----BEGIN"))])} {
		i.write(written)
		for _, c := range []*Checker{files, server} {
			if got := i.verdicts(c); got != "in revoked" {
				t.Errorf("fetched %v, %d bytes written: %s", c.Fetch, len(written), got)
			}
			age(c)
		}
		down.Store(true)
	}
	i.must(os.Remove(filepath.Join(i.dir, "list")))
	if got := i.verdicts(files); got != "unknown unknown" {
		t.Errorf("without the file: %s", got)
	}
}

func TestClientsThatComeTogetherShareARequest(t *testing.T) {
	i := newIssuer(t)
	var requests atomic.Int64
	i.serve(func(_ http.ResponseWriter, r *http.Request) {
		requests.Add(1)
		<-r.Context().Done()
	})
	c := &Checker{Fetch: true, Timeout: 200 * time.Millisecond}
	var clients sync.WaitGroup
	for range 10 {
		clients.Go(func() { i.verdicts(c) })
	}
	if clients.Wait(); requests.Load() > 1 {
		t.Errorf("%d requests", requests.Load())
	}
}

// TestAListHoldsWhileItsSourceHasOnlyACertificate, as a file of both has while it is written.
func TestAListHoldsWhileItsSourceHasOnlyACertificate(t *testing.T) {
	i := newIssuer(t)
	i.serve(func(w http.ResponseWriter, r *http.Request) { http.ServeFile(w, r, filepath.Join(i.dir, "list")) })
	for _, c := range []*Checker{{Directories: []string{i.dir}, BestEffort: true}, {Fetch: true, BestEffort: true}, {Fetch: true}} {
		for _, written := range [][]byte{i.list(24 * time.Hour), pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: i.certificate.Raw})} {
			i.write(written)
			if got := i.verdicts(c); got != "in revoked" {
				t.Errorf("fetched %v, best effort %v: %s", c.Fetch, c.BestEffort, got)
			}
			age(c)
		}
	}
}

// TestAServerThatHangsHoldsUpLoginsOnce, as long as its last list is current.
func TestAServerThatHangsHoldsUpLoginsOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const timeout = 5 * time.Second
		var c Checker
		list := &x509.RevocationList{NextUpdate: time.Now().Add(90 * time.Minute)}
		c.remembered("url", fetchTime, func(string, files) (files, error) { return files{"url": {list}}, nil })
		hang := func(_ string, before files) (files, error) {
			time.Sleep(timeout)
			return before, os.ErrDeadlineExceeded
		}
		for i, step := range []struct{ after, waits time.Duration }{
			{time.Hour, timeout}, {time.Second, 0}, {time.Minute, time.Second}, {time.Minute, time.Second}, {30 * time.Minute, timeout},
		} {
			time.Sleep(step.after)
			began := time.Now()
			if got := c.remembered("url", fetchTime, hang).files.all(); time.Since(began) != step.waits || !slices.Contains(got, list) {
				t.Errorf("step %d: %d lists after %v, want the last one after %v", i, len(got), time.Since(began), step.waits)
			}
		}
	})
}

// TestAListOfAnIssuerThatMayNotSignLists does not count, and the error tells it from a missing one.
func TestAListOfAnIssuerThatMayNotSignLists(t *testing.T) {
	i := newIssuer(t)
	i.write(i.list(time.Hour))
	i.certificate.KeyUsage = x509.KeyUsageCertSign
	err := (&Checker{Directories: []string{i.dir}}).Check([]*x509.Certificate{{SerialNumber: big.NewInt(good)}, i.certificate})
	if err == nil || !strings.Contains(err.Error(), "cRLSign") {
		t.Error(err)
	}
}

// TestOnlyAHoldEndsWithItsList: a current list that lacks a certificate may be older than the one that has revoked it, or be for other certificates.
func TestOnlyAHoldEndsWithItsList(t *testing.T) {
	i := newIssuer(t)
	text := func(lasts time.Duration, entries ...x509.RevocationListEntry) []byte {
		list := &x509.RevocationList{Number: big.NewInt(1), ThisUpdate: time.Now().Add(-48 * time.Hour), NextUpdate: time.Now().Add(lasts), RevokedCertificateEntries: entries}
		der, err := x509.CreateRevocationList(rand.Reader, list, i.certificate, i.key)
		i.must(err)
		return pem.EncodeToMemory(&pem.Block{Type: "X509 CRL", Bytes: der})
	}
	const unspecified, keyCompromise = 0, 1
	for reason, want := range map[int]string{unspecified: "in revoked", keyCompromise: "in revoked", certificateHold: "in in", removeFromCRL: "in in"} {
		entry := x509.RevocationListEntry{SerialNumber: big.NewInt(bad), RevocationTime: time.Now(), ReasonCode: reason}
		i.write(slices.Concat(text(time.Hour), text(-time.Hour, entry)))
		if got := i.verdicts(&Checker{Directories: []string{i.dir}}); got != want {
			t.Errorf("reason %d: %s", reason, got)
		}
	}
}
