package truststore

import (
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"math/big"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// certificate makes one that nobody else has signed, and its text.
func certificate(t *testing.T, serial int64) (*x509.Certificate, string) {
	t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	template := &x509.Certificate{SerialNumber: big.NewInt(serial)}
	der, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	if err != nil {
		t.Fatal(err)
	}
	c, err := x509.ParseCertificate(der)
	if err != nil {
		t.Fatal(err)
	}
	return c, string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}))
}

// TestADirectory is trusted as it is now: what is new is, what is gone is not, and what is none is said once.
func TestADirectory(t *testing.T) {
	dir := t.TempDir()
	if err := os.Mkdir(filepath.Join(dir, "..data"), 0o700); err != nil { // nothing is said of it
		t.Fatal(err)
	}
	one, text := certificate(t, 1)
	two, other := certificate(t, 2)
	var said []string
	s := &Store{Sources: []Source{Directory(dir)}, Every: time.Nanosecond, Failed: func(err error) { said = append(said, err.Error()) }}
	files := func(want map[string]string) {
		t.Helper()
		for _, name := range []string{"one.pem", "two.pem", "notes"} {
			path := filepath.Join(dir, name)
			if err := os.Remove(path); err != nil && !errors.Is(err, os.ErrNotExist) {
				t.Fatal(err)
			}
			if want[name] != "" {
				if err := os.WriteFile(path, []byte(want[name]), 0o600); err != nil {
					t.Fatal(err)
				}
			}
		}
	}
	for i, c := range []struct {
		files    map[string]string
		one, two bool
	}{
		{nil, false, false},
		{map[string]string{"one.pem": text}, true, false},
		{map[string]string{"one.pem": "\uFEFF" + strings.ReplaceAll(text, "\n", "\r\n")}, true, false},
		{map[string]string{"one.pem": text, "two.pem": other, "notes": "none"}, true, true},
		{map[string]string{"two.pem": other, "notes": "none"}, false, true},
		{map[string]string{"one.pem": text + other, "notes": "none"}, false, false},
	} {
		files(c.files)
		if s.Trusts(one) != c.one || s.Trusts(two) != c.two {
			t.Errorf("%d: one %v, two %v", i, s.Trusts(one), s.Trusts(two))
		}
	}
	if len(said) != 2 || !strings.Contains(said[0], "notes") || !strings.Contains(said[1], "one.pem") {
		t.Errorf("it is said: %q", said)
	}
	if files(map[string]string{"one.pem": text}); !s.Trusts(one) {
		t.Error("it is back, and not trusted")
	}
	if err := os.RemoveAll(dir); err != nil {
		t.Fatal(err)
	}
	if s.Trusts(one) {
		t.Error("it is gone with its directory, and trusted")
	}
	if len(said) != 3 {
		t.Errorf("nobody says that the directory is gone: %q", said)
	}
}

// TestOnce: without an interval the sources are read at the start, and when somebody wants it.
func TestOnce(t *testing.T) {
	dir := t.TempDir()
	one, text := certificate(t, 1)
	s := &Store{Sources: []Source{Directory(dir)}}
	if s.Trusts(one) {
		t.Error("it is not there yet")
	}
	if err := os.WriteFile(filepath.Join(dir, "one"), []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	if s.Trusts(one) {
		t.Error("nobody has read the directory again")
	}
	if s.Refresh(); !s.Trusts(one) || s.Certificates()["one"] == nil {
		t.Error("it is not trusted")
	}
}

// TestAServer is asked as RabbitMQ asks it. While it fails, what it said before holds.
func TestAServer(t *testing.T) {
	one, text := certificate(t, 1)
	two, other := certificate(t, 2)
	texts, list, broken, fetched := map[string]string{"/trusted/1.pem": text, "/trusted/2.pem": other}, "", false, map[string]int{}
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		fetched[r.URL.Path]++
		switch {
		case broken:
			w.WriteHeader(http.StatusInternalServerError)
		case r.URL.Path != "/trusted":
			fmt.Fprint(w, texts[r.URL.Path])
		case r.Header.Get("If-Modified-Since") == list:
			w.WriteHeader(http.StatusNotModified)
		default:
			w.Header().Set("Last-Modified", list)
			fmt.Fprintf(w, `{"certificates": [%s]}`, list)
		}
	}))
	defer server.Close()
	s := &Store{Sources: []Source{&Server{URL: server.URL + "/trusted", Client: server.Client(), Timeout: 20 * time.Second}}}
	const first, second = `{"id": "1", "path": "/1.pem"}`, `{"id": "2", "path": "2.pem"}`
	for i, c := range []struct {
		list     string
		broken   bool
		one, two bool
	}{
		{first, false, true, false}, {first, false, true, false}, {first + "," + second, false, true, true}, {second, true, true, true}, {second, false, false, true},
	} {
		list, broken = c.list, c.broken
		if s.Refresh(); s.Trusts(one) != c.one || s.Trusts(two) != c.two {
			t.Errorf("%d: one %v, two %v", i, s.Trusts(one), s.Trusts(two))
		}
	}
	if fetched["/trusted/1.pem"] != 1 || fetched["/trusted/2.pem"] != 1 {
		t.Errorf("certificates were fetched so often: %v", fetched)
	}
}

// silent is a source that answers when it is let go.
type silent chan struct{}

func (s silent) String() string { return "silent" }

func (s silent) List(context.Context, map[string]*x509.Certificate, func(error)) (map[string]*x509.Certificate, error) {
	<-s
	return nil, nil
}

// TestASlowServer keeps a client waiting for a moment only, and others not at all.
func TestASlowServer(t *testing.T) {
	one, _ := certificate(t, 1)
	synctest.Test(t, func(t *testing.T) {
		source := make(silent)
		defer close(source)
		s := &Store{Sources: []Source{source}}
		for i, want := range []time.Duration{patience, 0, 0} {
			began := time.Now()
			if s.Trusts(one) || time.Since(began) != want {
				t.Errorf("%d: it took %v", i, time.Since(began))
			}
		}
	})
}

// lagging is a source that tells what was there when it was asked.
type lagging struct {
	silent
	now atomic.Pointer[x509.Certificate]
}

func (l *lagging) List(context.Context, map[string]*x509.Certificate, func(error)) (map[string]*x509.Certificate, error) {
	list := map[string]*x509.Certificate{}
	if c := l.now.Load(); c != nil {
		list["one"] = c
	}
	<-l.silent
	return list, nil
}

// TestWhatIsTakenOutMeanwhile is trusted no more when Refresh is done, also if the sources were being read.
func TestWhatIsTakenOutMeanwhile(t *testing.T) {
	one, _ := certificate(t, 1)
	synctest.Test(t, func(t *testing.T) {
		source := &lagging{silent: make(silent)}
		source.now.Store(one)
		s := &Store{Sources: []Source{source}}
		go s.Refresh()
		synctest.Wait()
		source.now.Store(nil)
		go close(source.silent)
		if s.Refresh(); s.Trusts(one) {
			t.Error("it is still trusted")
		}
	})
}

// TestThePasswordOfAServer is in no message.
func TestThePasswordOfAServer(t *testing.T) {
	if said := (&Server{URL: "https://warren:canary@certificates.test/trusted"}).String(); strings.Contains(said, "canary") || !strings.Contains(said, "certificates.test") {
		t.Error(said)
	}
}

// TestARemovalIsSeenWithoutClients, so that it holds when the source stops answering.
func TestARemovalIsSeenWithoutClients(t *testing.T) {
	one, _ := certificate(t, 1)
	synctest.Test(t, func(t *testing.T) {
		source := &lagging{silent: make(silent, 2)}
		defer close(source.silent)
		source.silent <- struct{}{}
		source.silent <- struct{}{}
		source.now.Store(one)
		s := &Store{Sources: []Source{source}, Every: time.Minute}
		go s.Follow(t.Context())
		if synctest.Wait(); !s.Trusts(one) {
			t.Fatal("it is not trusted")
		}
		source.now.Store(nil)
		time.Sleep(time.Hour)
		if len(s.Certificates()) > 0 || s.Trusts(one) {
			t.Error("it is still listed, or trusted")
		}
	})
}

func TestAServerMayNumberItsCertificates(t *testing.T) {
	one, text := certificate(t, 1)
	answers := map[string]string{"/": `{"certificates": [{"id": 9007199254740993, "path": "1.pem"}]}`, "/1.pem": text}
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { fmt.Fprint(w, answers[r.URL.Path]) }))
	defer server.Close()
	s := &Store{Sources: []Source{&Server{URL: server.URL, Client: server.Client(), Timeout: 20 * time.Second}}, Failed: func(err error) { t.Error(err) }}
	if s.Refresh(); !s.Trusts(one) || s.Certificates()["9007199254740993"] == nil {
		t.Error("it is not trusted")
	}
}

func TestADirectoryCountsWhileTheServerHangs(t *testing.T) {
	dir := t.TempDir()
	one, text := certificate(t, 1)
	if err := os.WriteFile(filepath.Join(dir, "one"), []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	synctest.Test(t, func(t *testing.T) {
		server := make(silent)
		defer close(server)
		if s := (&Store{Sources: []Source{Directory(dir), server}}); !s.Trusts(one) {
			t.Error("it is not trusted")
		}
	})
}

// TestAListThatChangesTwiceInASecond has one Last-Modified for both versions.
func TestAListThatChangesTwiceInASecond(t *testing.T) {
	one, text := certificate(t, 1)
	changed := time.Now()
	answers := map[string]string{"/": `{"certificates": [{"id": "1", "path": "1.pem"}]}`, "/1.pem": text}
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Date", changed.UTC().Format(http.TimeFormat))
		http.ServeContent(w, r, "", changed, strings.NewReader(answers[r.URL.Path]))
	}))
	defer server.Close()
	s := &Store{Sources: []Source{&Server{URL: server.URL, Client: server.Client(), Timeout: 20 * time.Second}}}
	if s.Refresh(); !s.Trusts(one) {
		t.Fatal("it is not trusted")
	}
	answers["/"] = `{"certificates": []}`
	if s.Refresh(); s.Trusts(one) {
		t.Error("it is still trusted")
	}
}

// TestCertificatesWithoutIDsAreNotTakenForEachOther, or the one that was replaced would stay trusted.
func TestCertificatesWithoutIDsAreNotTakenForEachOther(t *testing.T) {
	one, text := certificate(t, 1)
	two, other := certificate(t, 2)
	answers := map[string]string{"/": `{"certificates": [{"path": "1.pem"}]}`, "/1.pem": text}
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { fmt.Fprint(w, answers[r.URL.Path]) }))
	defer server.Close()
	s := &Store{Sources: []Source{&Server{URL: server.URL, Client: server.Client(), Timeout: 20 * time.Second}}}
	s.Refresh()
	answers["/"], answers["/2.pem"] = `{"certificates": [{"path": "2.pem"}]}`, other
	if s.Refresh(); s.Trusts(one) || !s.Trusts(two) {
		t.Errorf("one %v, two %v", s.Trusts(one), s.Trusts(two))
	}
}
