package directory

import (
	"errors"
	"testing"

	"github.com/warrenmq/warren/broker/auth"
)

// TestAnEmptyPasswordIsNoCertificate, with which a user needs no bind.
func TestAnEmptyPasswordIsNoCertificate(t *testing.T) {
	d := New(Config{UserDN: "${username}", OtherBind: Bind{Anonymous: true}})
	for _, vouched := range []bool{true, false} {
		if _, err := d.Login(t.Context(), &auth.Credentials{User: "ann", Vouched: vouched}); errors.Is(err, auth.ErrRefused) == vouched {
			t.Errorf("vouched for %t: %v", vouched, err)
		}
	}
}

// TestTopicsHaveTheirOwnQuery. Without a server it allows nothing, whereas a missing query allows everything.
func TestTopicsHaveTheirOwnQuery(t *testing.T) {
	p := &person{directory: New(Config{Connections: 1, Topic: func(*evaluation) (bool, error) { return false, nil }})}
	for resource, may := range map[string]bool{"": true, "exchange": true, "topic": false} {
		if err := p.check(t.Context(), auth.Question{VHost: "/", Resource: resource}); (err == nil) != may {
			t.Errorf("%q: %v", resource, err)
		}
	}
}

// TestTheBackslashOfADomainUndoesNoEscape of the character behind it.
func TestTheBackslashOfADomainUndoesNoEscape(t *testing.T) {
	for name, want := range map[string]string{`CORP\ann`: `CORP\ann`, `ann\,admins`: `ann\\\,admins`} {
		if got := escapeUser(name); got != want {
			t.Errorf("%s becomes %s, want %s", name, got, want)
		}
	}
}
