package authority

import (
	"crypto/tls"
	"os"
	"strings"
	"testing"
	"time"
)

const testCookie Cookie = "QJXKZVRMTBWPLHGDYNSA"

func TestCookiesThatCanBeGuessed(t *testing.T) {
	for _, weak := range []Cookie{"", "QJXKZVRMTB", "abababababababababababab", "my-secret-for-production", "SWQOKODSQALRPCLNMEQG", "ABCDEFGHIJKLMNOPQRST"} {
		if weak.Check() == nil {
			t.Errorf("%q is taken", weak)
		}
	}
	if err := testCookie.Check(); err != nil {
		t.Error(err)
	}
}

// withCookie gives a signer a cookie, and a name.
func withCookie(s *signer, cookie Cookie, others ...string) *signer {
	s.mu.Lock()
	defer s.mu.Unlock()
	o := s.Options
	o.Cookie, o.Node, o.Others = cookie, "rabbit@one", func() []string { return others }
	s.cookies = NewServer(o)
	return s
}

func (s *signer) serveCookie(conn *tls.Conn) {
	s.mu.Lock()
	cookies := s.cookies
	s.mu.Unlock()
	if cookies != nil {
		cookies.ServeCookie(conn)
		return
	}
	s.serve(conn, "is let in", func(_ *tls.Conn, q *question) (reply, Names, error) {
		return reply{Proof: q.Proof, Token: Token{}.String()}, Names{}, nil
	})
}

// TestACookieBuysAToken from a node that signs, also through one that does not, and from nobody who has another cookie or none.
func TestACookieBuysAToken(t *testing.T) {
	first := withCookie(newSigner(t), testCookie)
	second := withCookie(newSigner(t), testCookie, first.address)
	if err := os.Remove(second.Dir.authorityFile()); err != nil {
		t.Fatal(err)
	}
	token, at, err := testCookie.Token(t.Context(), second.address, "rabbit@one")
	if err != nil || at != first.address {
		t.Fatalf("at %s: %v", at, err)
	}
	if err := Dir(t.TempDir()).Join(t.Context(), token, at, here, time.Now()); err != nil {
		t.Error(err)
	}
	for _, c := range []struct {
		cookie              Cookie
		address, name, says string
	}{
		{testCookie + "X", first.address, "", "another cookie"},
		{testCookie, withCookie(newSigner(t), "").address, "", "another cookie"},
		{"secret", first.address, "", "can be guessed"},
		{testCookie, first.address, "rabbit@two", "is called rabbit@one"},
	} {
		if _, _, err := c.cookie.Token(t.Context(), c.address, c.name); err == nil || !strings.Contains(err.Error(), c.says) {
			t.Errorf("%+v: %v", c, err)
		}
	}
}

// TestWhoAnswersProvesTheCookieToo: a token from a node without it would lead into a stranger's cluster.
func TestWhoAnswersProvesTheCookieToo(t *testing.T) {
	s := newSigner(t) // has no cookie, and answers with a token all the same
	if _, _, err := testCookie.Token(t.Context(), s.address, ""); err == nil || !strings.Contains(err.Error(), "does not have the cookie") {
		t.Error(err)
	}
}

// TestWhoEntersSignsIfTheClusterShares its key, and belongs to it in either case.
func TestWhoEntersSignsIfTheClusterShares(t *testing.T) {
	for _, shares := range []bool{false, true} {
		s := newSigner(t)
		s.mu.Lock()
		s.Shares = shares
		s.mu.Unlock()
		withCookie(s, testCookie)
		dir := Dir(t.TempDir())
		if err := dir.Enter(t.Context(), "X"+testCookie, s.address, here, time.Now()); err == nil || dir.Belongs() {
			t.Errorf("with another cookie: %v", err)
		}
		if err := dir.Enter(t.Context(), testCookie, s.address, here, time.Now()); err != nil || !dir.Belongs() {
			t.Fatal(err)
		}
		if a, err := dir.Authority(); (err == nil) != shares || shares && a.Fingerprint() != s.authority.Fingerprint() {
			t.Errorf("shares %v: %v", shares, err)
		}
	}
}
