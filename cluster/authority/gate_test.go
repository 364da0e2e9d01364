package authority

import (
	"crypto/tls"
	"io"
	"strings"
	"testing"

	"github.com/rs/zerolog"
)

// behindGate listens, and tells a secret to who is admitted. A nil admits stands for the gate's own.
func behindGate(t *testing.T, cookie Cookie, admits func(*tls.Conn) bool) (address string) {
	gate, err := NewGate(cookie, zerolog.Nop())
	if err != nil {
		t.Fatal(err)
	}
	l, err := tls.Listen("tcp", "127.0.0.1:0", gate.TLS())
	if err != nil {
		t.Fatal(err)
	}
	if admits == nil {
		admits = gate.Admits
	}
	done := make(chan struct{})
	t.Cleanup(func() { l.Close(); <-done })
	go func() {
		defer close(done)
		for conn, err := l.Accept(); err == nil; conn, err = l.Accept() {
			if admits(conn.(*tls.Conn)) {
				_, _ = io.WriteString(conn, "inside")
			}
			conn.Close()
		}
	}()
	return l.Addr().String()
}

// TestAGateAdmitsByTheCookie, and a tool talks to nobody who cannot prove it too.
func TestAGateAdmitsByTheCookie(t *testing.T) {
	address := behindGate(t, testCookie, nil)
	conn, err := testCookie.Dial(t.Context(), address)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	if said, _ := io.ReadAll(conn); string(said) != "inside" {
		t.Errorf("behind the gate: %q", said)
	}
	echoes := func(conn *tls.Conn) bool {
		var q question
		return readMessage(conn, &q) == nil && writeMessage(conn, reply{Proof: q.Proof}) == nil
	}
	for _, c := range []struct {
		cookie        Cookie
		address, says string
	}{
		{testCookie + "X", address, "another cookie"},
		{testCookie, behindGate(t, "secret", nil), "another cookie"},
		{"secret", behindGate(t, "secret", nil), "can be guessed"},
		{testCookie, behindGate(t, testCookie, echoes), "does not have the cookie"},
	} {
		if _, err := c.cookie.Dial(t.Context(), c.address); err == nil || !strings.Contains(err.Error(), c.says) {
			t.Errorf("%+v: %v", c, err)
		}
	}
}

// TestWhoIsRefusedAtAGateGetsNoFurther, also if they stay on the line.
func TestWhoIsRefusedAtAGateGetsNoFurther(t *testing.T) {
	conn, err := tls.Dial("tcp", behindGate(t, testCookie, nil), &tls.Config{InsecureSkipVerify: true, NextProtos: []string{OperatorProtocol}})
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	if err := writeMessage(conn, question{}); err != nil {
		t.Fatal(err)
	}
	if said, _ := io.ReadAll(conn); strings.Contains(string(said), "inside") || strings.Contains(string(said), "proof") {
		t.Errorf("without a proof: %q", said)
	}
}
