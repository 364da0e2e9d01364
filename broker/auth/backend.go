package auth

import (
	"context"
	"encoding"
	"fmt"
	"net"
	"time"
)

// Secret is a password or a token. Whatever prints it prints ***.
type Secret string

const masked = "***"

var (
	_ fmt.Formatter          = Secret("")
	_ encoding.TextMarshaler = Secret("")
)

// String implements fmt.Stringer.
func (Secret) String() string { return masked }

// Format implements fmt.Formatter, for every verb.
func (Secret) Format(f fmt.State, _ rune) { _, _ = f.Write([]byte(masked)) }

// MarshalText implements encoding.TextMarshaler, and so JSON.
func (Secret) MarshalText() ([]byte, error) { return []byte(masked), nil }

// Credentials are what somebody says of themselves.
type Credentials struct {
	User     string
	Password Secret
	// Vouched tells that somebody else has found out who it is: a certificate, or the back end before this one.
	Vouched bool
	Peer    net.Addr
	// VHost is the vhost that a request over HTTP is about; "" if it is about none.
	VHost string
}

// Backend knows people: who they are, and what they may do. It is asked by many at a time, and answers before the context
// ends.
type Backend interface {
	// Name is what the log calls it.
	Name() string
	// Login finds somebody. An error that is ErrRefused is a no. Any other error says why there is no answer, which lets
	// nobody in either. Neither shows a secret.
	Login(ctx context.Context, c *Credentials) (*Account, error)
}

// Account is somebody as a back end knows them. It is not changed.
type Account struct {
	// Name is the user's name, which may be another than the one given.
	Name string
	// Tags are the user's tags, such as administrator.
	Tags []string
	// Check reports whether the user may do something: nil is yes, an ErrRefused no, any other error says why there is no answer.
	Check func(ctx context.Context, q Question) error
	// AtOnce tells that Check asks nobody, so that there is no need to remember its answers.
	AtOnce bool
	// Expires is when the login ends; zero is never.
	Expires time.Time
	// Renew returns the account that a new secret stands for. Nil: a new secret changes nothing.
	Renew func(ctx context.Context, secret Secret) (*Account, error)

	kept bool // the Catalog says what the user may do
}

// Question is what somebody wants to do. Without a Resource it is to enter the vhost.
type Question struct {
	VHost      string
	Resource   string // queue, exchange or topic
	Name       string // of the queue or exchange
	Permission string // configure, write or read
	RoutingKey string // of a topic
}

// Denied is an ErrRefused with a reason that clients may see.
type Denied struct{ Reason string }

// Error implements error.
func (d *Denied) Error() string { return d.Reason }

// Is makes it an ErrRefused.
func (d *Denied) Is(target error) bool { return target == ErrRefused }

// builtIn is a back end that needs nothing but the Catalog.
type builtIn string

// The back ends that are part of the broker.
const (
	// Internal knows the users of the Catalog.
	Internal = builtIn("internal")
	// InternalLoopback is Internal for whoever comes from this machine.
	InternalLoopback = builtIn("internal_loopback")
)

// Name implements Backend.
func (b builtIn) Name() string { return string(b) }

// Login implements Backend. The Authority answers in its place.
func (b builtIn) Login(context.Context, *Credentials) (*Account, error) {
	return nil, fmt.Errorf("the back end %s is asked by an Authority only", string(b))
}

// Step is a link of a chain: who finds out who somebody is, and who says what they may do. The first link that knows
// somebody holds.
type Step struct{ Who, May Backend }
