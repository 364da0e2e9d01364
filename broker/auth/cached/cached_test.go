package cached

import (
	"context"
	"errors"
	"net"
	"testing"
	"time"

	"github.com/warrenmq/warren/broker/auth"
)

// backend lets everybody log in, allows nothing, and does something meanwhile.
type backend func()

func (backend) Name() string { return "test" }

func (b backend) Login(context.Context, *auth.Credentials) (*auth.Account, error) {
	b()
	return &auth.Account{Name: "bob", Check: func(context.Context, auth.Question) error { return auth.ErrRefused }}, nil
}

// TestForgetWhileSomebodyAsks: what was asked before is not remembered.
func TestForgetWhileSomebodyAsks(t *testing.T) {
	asked := 0
	var b *Backend
	b = New(backend(func() {
		if asked++; asked == 1 {
			b.Forget()
		}
	}), time.Hour, false)
	for range 3 {
		if _, err := b.Login(t.Context(), &auth.Credentials{User: "bob"}); err != nil {
			t.Fatal(err)
		}
	}
	if asked != 2 {
		t.Errorf("it was asked %d times", asked)
	}
}

func TestALoginIsNotRememberedPastItsExpiry(t *testing.T) {
	b, now, asked := New(nil, time.Hour, false), time.Now(), 0
	b.now = func() time.Time { return now }
	for range 3 {
		_, _ = b.get(question{}, func() (*auth.Account, error) {
			asked++
			return &auth.Account{Expires: now.Add(2 * time.Minute)}, nil
		})
		now = now.Add(time.Minute)
	}
	if asked != 2 {
		t.Errorf("it was asked %d times", asked)
	}
}

// TestALoginIsNoAnswerAboutAVHost, not even about one whose name is empty.
func TestALoginIsNoAnswerAboutAVHost(t *testing.T) {
	account, err := New(backend(func() {}), time.Hour, false).Login(t.Context(), &auth.Credentials{User: "bob"})
	if err != nil {
		t.Fatal(err)
	}
	if err := account.Check(t.Context(), auth.Question{VHost: ""}); !errors.Is(err, auth.ErrRefused) {
		t.Errorf("the answer is %v", err)
	}
}

// TestAFailureIsNotRememberedAsARefusalIs: the back end may be there again at once.
func TestAFailureIsNotRememberedAsARefusalIs(t *testing.T) {
	for answer, want := range map[error]int{auth.ErrRefused: 1, context.DeadlineExceeded: 2} {
		b, asked := New(nil, time.Hour, true), 0
		for range 2 {
			_, _ = b.get(question{}, func() (*auth.Account, error) { asked++; return nil, answer })
		}
		if asked != want {
			t.Errorf("%v: it was asked %d times", answer, asked)
		}
	}
}

// TestAnswersAreSharedByPortsButNotByHosts: a service may decide by the client's address.
func TestAnswersAreSharedByPortsButNotByHosts(t *testing.T) {
	from := func(host byte, port int) *auth.Credentials {
		return &auth.Credentials{User: "bob", Peer: &net.TCPAddr{IP: net.IPv4(192, 0, 2, host), Port: port}}
	}
	b := New(nil, time.Hour, false)
	if one := b.digest(from(1, 1)); one != b.digest(from(1, 2)) || one == b.digest(from(2, 1)) {
		t.Error("the key does not depend on the host alone")
	}
}
