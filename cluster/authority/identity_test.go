package authority

import (
	"os"
	"testing"
	"time"
)

// TestACertificateThatOthersWouldRefuseIsNotShown while the old one is valid; it is told once.
func TestACertificateThatOthersWouldRefuseIsNotShown(t *testing.T) {
	s := newSigner(t)
	identity, err := Open(s.Dir.Files())
	if err != nil {
		t.Fatal(err)
	}
	said, first := 0, identity.Certificate()
	identity.Failed = func(error) { said++ }
	issue := func(after time.Duration) func() error {
		return func() error {
			_, err := s.Dir.Issue(s.authority, here, time.Now().Add(after), 10*time.Minute)
			return err
		}
	}
	for i, spoil := range []func() error{func() error { return os.Truncate(s.Dir.NodeFile(), 100) }, issue(-30 * time.Minute), issue(48 * time.Hour)} {
		if err := spoil(); err != nil {
			t.Fatal(err)
		}
		identity.Certificate()
		if identity.Certificate() != first || said != i+1 {
			t.Fatalf("case %d: the certificate is valid from %v; said %d times", i, identity.Certificate().Leaf.NotBefore, said)
		}
	}
	if err := issue(0)(); err != nil || identity.Certificate() == first {
		t.Errorf("a good certificate is not taken: %v", err)
	}
}
