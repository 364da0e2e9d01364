package authority

import (
	"errors"
	"os"
	"testing"
)

// TestAJoinThatEndsAfterTheCertificate leaves no node that would found a second cluster with it, and can be repeated.
func TestAJoinThatEndsAfterTheCertificate(t *testing.T) {
	s, d := newSigner(t), newDir(t)
	if err := os.MkdirAll(d.joinedFile(), 0o700); err != nil {
		t.Fatal(err)
	}
	if err := d.Join(t.Context(), s.token(t), s.address, here, s.time()); err == nil {
		t.Fatal("joined.json has replaced a directory")
	}
	if err := os.Remove(d.joinedFile()); err != nil {
		t.Fatal(err)
	}
	if j, err := d.Joined(); err != nil || j.Prefix != "/p/" {
		t.Errorf("the node does not know its cluster: %v, %v", j, err)
	}
	if err := d.Join(t.Context(), s.token(t), s.address, here, s.time()); err != nil || !d.Belongs() {
		t.Errorf("a second join does not complete the first: %v", err)
	}
}

// TestAnUnreadableCertificateMayBeOfAJoin: the node must not be taken for the founder of a cluster.
func TestAnUnreadableCertificateMayBeOfAJoin(t *testing.T) {
	d := newDir(t)
	if _, err := d.Joined(); !errors.Is(err, ErrNone) {
		t.Errorf("without a certificate: %v", err)
	}
	if err := os.MkdirAll(d.NodeFile(), 0o700); err != nil {
		t.Fatal(err)
	}
	if _, err := d.Joined(); err == nil || errors.Is(err, ErrNone) {
		t.Errorf("with one that cannot be read: %v", err)
	}
}

// TestAnEntryThatEndsBeforeTheKey does not count, so that peer discovery and join_cluster repeat it.
func TestAnEntryThatEndsBeforeTheKey(t *testing.T) {
	s, d := newSigner(t), newDir(t)
	s.mu.Lock()
	s.Shares = true
	s.mu.Unlock()
	withCookie(s, testCookie)
	if err := os.MkdirAll(d.authorityFile(), 0o700); err != nil {
		t.Fatal(err)
	}
	if err := d.Enter(t.Context(), testCookie, s.address, here, s.time()); err == nil {
		t.Fatal("authority.pem has replaced a directory")
	}
	if err := os.Remove(d.authorityFile()); err != nil {
		t.Fatal(err)
	}
	if d.Belongs() {
		t.Error("the node belongs to the cluster without the key")
	}
	if err := d.Enter(t.Context(), testCookie, s.address, here, s.time()); err != nil {
		t.Fatal(err)
	}
	if _, err := d.Signer(); err != nil {
		t.Error(err)
	}
}
