package auth

import (
	"context"
	"encoding"
	"fmt"
	"net"
	"time"
)

// Secret is a password or a token. It always prints as ***.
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

// Credentials are what a client presents to log in.
type Credentials struct {
	User     string
	Password Secret
	// Vouched means that the user is already authenticated, by a certificate or by the preceding back end.
	Vouched bool
	// Authenticated means that it was the preceding back end, which has given the user these Tags.
	Authenticated bool
	Tags          []string
	Peer          net.Addr
	// VHost is the vhost that an HTTP request refers to; "" if none.
	VHost string
}

// Backend authenticates and authorises users. It is called concurrently and must return before the context ends.
type Backend interface {
	// Name identifies the back end in the log.
	Name() string
	// Login authenticates a user. An ErrRefused is a denial. Any other error means that there is no answer, which admits no user either.
	// Errors must not contain secrets.
	Login(ctx context.Context, c *Credentials) (*Account, error)
}

// Account is a user as a back end knows it. It is immutable.
type Account struct {
	// Name is the user's name, which may differ from the one presented.
	Name string
	// Tags are the user's tags, such as administrator.
	Tags []string
	// Check reports whether the user may do something: nil allows it, an ErrRefused denies it, and any other error means that there is no answer.
	Check func(ctx context.Context, q Question) error
	// AtOnce means that Check decides locally, so its answers need no caching.
	AtOnce bool
	// Expires is when the login ends; zero is never.
	Expires time.Time
	// Renew returns the account for a new secret. nil: a new secret changes nothing.
	Renew func(ctx context.Context, secret Secret) (*Account, error)

	kept bool // the permissions are in the Catalog
}

// Question is an access request. Without a Resource it asks for access to the vhost.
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
	// Internal is the back end for the users in the Catalog.
	Internal = builtIn("internal")
	// InternalLoopback is Internal, restricted to clients on this machine.
	InternalLoopback = builtIn("internal_loopback")
)

// Name implements Backend.
func (b builtIn) Name() string { return string(b) }

// Login implements Backend. The Authority answers in its place.
func (b builtIn) Login(context.Context, *Credentials) (*Account, error) {
	return nil, fmt.Errorf("the back end %s is asked by an Authority only", string(b))
}

// Step is a link of a chain: Who authenticates and May authorises. The first link that accepts the user wins.
type Step struct{ Who, May Backend }
