package cached

import (
	"context"
	"errors"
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
