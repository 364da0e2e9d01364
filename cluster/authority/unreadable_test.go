package authority

import (
	"errors"
	"os"
	"path/filepath"
	"syscall"
	"testing"
)

// makeUnreadable replaces a file by a loop of links, which stands in for a failing disk.
func makeUnreadable(t *testing.T, file string) {
	t.Helper()
	if err := errors.Join(os.RemoveAll(file), os.Symlink(file, file)); err != nil {
		t.Skip(err)
	}
}

func TestAnUnreadableFileIsNotAbsent(t *testing.T) {
	other := newSigner(t)
	for name, c := range map[string]struct {
		files []string
		do    func(Dir) error
	}{
		"join":    {[]string{"authority.pem"}, func(d Dir) error { return d.Join(t.Context(), other.token(t), other.address, here, other.time()) }},
		"compare": {[]string{"node.pem", "ca.pem"}, func(d Dir) error { _, err := d.Foreign(other.token(t)); return err }},
		"sign":    {[]string{"node.pem", "ca.pem"}, func(d Dir) error { _, err := d.Signer(); return err }},
	} {
		d := newSigner(t).Dir
		for _, file := range c.files {
			makeUnreadable(t, filepath.Join(string(d), file))
		}
		if err := c.do(d); !errors.Is(err, syscall.ELOOP) {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestAnUnreadableTokenStaysUntilItIsRevoked(t *testing.T) {
	s := newSigner(t)
	s.token(t)
	file := filepath.Join(s.Dir.tokens(), "0123456789abcdef")
	makeUnreadable(t, file)
	s.token(t)
	if _, err := os.Lstat(file); err != nil {
		t.Error(err)
	}
	if err := s.Dir.Revoke(); err != nil {
		t.Fatal(err)
	}
	if _, err := os.Lstat(file); err == nil {
		t.Error("it is not revoked")
	}
}

// TestTheSharedKeyIsStoredBeforeTheMarkOfJoining: a node that has joined.json does not ask again.
func TestTheSharedKeyIsStoredBeforeTheMarkOfJoining(t *testing.T) {
	s, d := newSigner(t), newDir(t)
	key, err := readFile(s.Dir.authorityFile())
	if err := errors.Join(err, os.MkdirAll(d.joinedFile(), 0o700)); err != nil {
		t.Fatal(err)
	}
	if d.join(t.Context(), s.token(t), s.address, here, s.time(), key) == nil {
		t.Fatal("joined.json has replaced a directory")
	}
	if _, err := d.Signer(); err != nil {
		t.Error(err)
	}
}
