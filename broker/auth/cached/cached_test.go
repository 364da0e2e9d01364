package cached

import (
	"context"
	"testing"
	"time"

	"github.com/warrenmq/warren/broker/auth"
)

// backend lets everybody in, and does something meanwhile.
type backend func()

func (backend) Name() string { return "test" }

func (b backend) Login(context.Context, *auth.Credentials) (*auth.Account, error) {
	b()
	return &auth.Account{Name: "bob"}, nil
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
