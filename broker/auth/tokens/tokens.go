// Package tokens is the back end that accepts OAuth 2 tokens, as RabbitMQ does.
//
//  1. Tokens.Login receives a token as the password. It finds the token's resource server (aud), whose Issuer checks it: by signature or,
//     if it is not a JSON web token, by introspection.
//  2. The token's scopes determine its bearer's permissions (scopes.go). These checks are local (Account.AtOnce).
//  3. Renew does the same with a fresh token. Permissions that the new token lacks are revoked.
package tokens

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/golang-jwt/jwt/v5"

	"github.com/warrenmq/warren/broker/auth"
)

// Server is a resource server, the audience of tokens.
type Server struct {
	ID     string // in the claim aud
	Issuer *Issuer
	// Prefix is the prefix of this server's scopes. Type is the type of its authorization_details.
	Prefix, Type string
	// MoreScopes are the paths of claims with additional scopes.
	MoreScopes []string
	// Aliases maps a scope to the scopes that it implies.
	Aliases map[string][]string
	// Regex means that the patterns in scopes are regular expressions.
	Regex bool
	// AnyAudience accepts tokens whose audience names no configured Server. Endless accepts tokens that do not expire.
	AnyAudience, Endless bool
	// NameClaims are the claims for the user's name; the first one present is used.
	NameClaims []string
}

// Tokens is the back end.
type Tokens struct{ Servers []*Server }

// Name implements auth.Backend.
func (t *Tokens) Name() string { return "oauth2" }

// Login implements auth.Backend.
func (t *Tokens) Login(ctx context.Context, c *auth.Credentials) (*auth.Account, error) {
	if c.Password == "" {
		return nil, auth.ErrRefused
	}
	return t.account(ctx, c.Password)
}

// account checks a token and returns its account.
func (t *Tokens) account(ctx context.Context, token auth.Secret) (*auth.Account, error) {
	claims := jwt.MapClaims{}
	_, _, err := jwt.NewParser(jwt.WithPaddingAllowed()).ParseUnverified(string(token), claims)
	var server *Server
	if err == nil {
		if server, err = t.serverOf(claims); err == nil {
			claims, err = server.Issuer.verify(ctx, string(token))
		}
	} else {
		server, claims, err = t.introspect(ctx, string(token))
	}
	if err != nil {
		return nil, err
	}
	return t.accept(server, claims)
}

// accept builds an account from the claims of a verified token.
func (t *Tokens) accept(s *Server, claims jwt.MapClaims) (*auth.Account, error) {
	expires, err := s.expiry(claims)
	if err != nil {
		return nil, err
	}
	g, err := s.grants(claims)
	if err != nil {
		return nil, err
	}
	return &auth.Account{
		Name: s.userOf(claims), Tags: g.tags, AtOnce: true, Expires: expires, Renew: t.account,
		Check: func(_ context.Context, q auth.Question) error {
			if !expires.IsZero() && !time.Now().Before(expires) {
				return auth.Refused("the token has expired")
			}
			if !g.allow(q) {
				return auth.ErrRefused
			}
			return nil
		},
	}, nil
}

// serverOf finds a token's resource server. There must be exactly one.
func (t *Tokens) serverOf(claims jwt.MapClaims) (*Server, error) {
	audience := textsOf(claims["aud"])
	var named, open []*Server
	for _, s := range t.Servers {
		if s.ID != "" && slices.Contains(audience, s.ID) {
			named = append(named, s)
		}
		if s.AnyAudience {
			open = append(open, s)
		}
	}
	if len(named) == 0 {
		named = open
	}
	switch len(named) {
	case 0:
		return nil, auth.Refused(fmt.Sprintf("the token is for %q, and not for this broker (auth_oauth2.resource_server_id)", audience))
	case 1:
		return named[0], nil
	}
	return nil, auth.Refused("the token is for more than one resource server")
}

// timeMax is the last second that a token may name: the end of the year 9999.
const timeMax = 253402300799

// expiry returns when a token expires, and rejects one that has expired or is not valid yet. The latter check allows a minute of clock skew.
func (s *Server) expiry(claims jwt.MapClaims) (time.Time, error) {
	seconds, given, err := numberOf(claims, "exp")
	switch {
	case err != nil:
		return time.Time{}, err
	case !given && !s.Endless:
		return time.Time{}, auth.Refused("the token does not say when it expires (exp)")
	}
	now := time.Now()
	if err := checkBegun(claims["nbf"], now.Add(time.Minute)); err != nil || !given {
		return time.Time{}, err
	}
	end := time.Unix(seconds, 0)
	if !now.Before(end) {
		return end, auth.Refused("the token has expired at " + end.UTC().Format(time.RFC3339))
	}
	return end, nil
}

// checkBegun rejects a claim nbf that is after latest. RabbitMQ ignores the claim, so it may be null, negative, or a number in a string.
func checkBegun(nbf any, latest time.Time) error {
	switch seconds, err := strconv.ParseFloat(fmt.Sprint(nbf), 64); {
	case nbf == nil:
	case err != nil || math.IsNaN(seconds) || seconds > timeMax:
		return noTime("nbf")
	case math.Floor(seconds) > float64(latest.Unix()):
		return auth.Refused("the token does not hold yet (nbf)")
	}
	return nil
}

// numberOf reads a time claim in seconds, dropping any fraction.
func numberOf(claims jwt.MapClaims, name string) (seconds int64, given bool, err error) {
	value, given := claims[name]
	if !given {
		return 0, false, nil
	}
	f, isNumber := value.(float64)
	if !isNumber || math.IsNaN(f) || f < 0 || f > timeMax {
		return 0, true, noTime(name)
	}
	return int64(f), true, nil
}

func noTime(name string) error {
	return auth.Refused("the token's " + name + " is no time: its issuer has to write a number of seconds since 1970")
}

// userOf returns the user's name.
func (s *Server) userOf(claims jwt.MapClaims) string {
	for _, name := range append(slices.Clone(s.NameClaims), "sub", "client_id") {
		if text, isText := claims[name].(string); isText && text != "" {
			return text
		}
	}
	return "unknown"
}

// introspect asks the issuers that support introspection about an opaque token. An issuer cannot vouch for another issuer's resource server.
func (t *Tokens) introspect(ctx context.Context, token string) (*Server, jwt.MapClaims, error) {
	refusal := auth.Refused("what was given for a password is no token")
	var asked []*Issuer
	for _, s := range t.Servers {
		if s.Issuer.IntrospectionID == "" || slices.Contains(asked, s.Issuer) {
			continue
		}
		asked = append(asked, s.Issuer)
		claims, err := s.Issuer.introspect(ctx, token)
		if err == nil {
			server, err := t.serverOf(claims)
			if err == nil && server.Issuer != s.Issuer {
				err = auth.Refused("the token is for a resource server of another issuer")
			}
			return server, claims, err
		}
		if !errors.Is(err, auth.ErrRefused) || errors.Is(refusal, auth.ErrRefused) {
			refusal = err
		}
	}
	return nil, nil, refusal
}

// textsOf returns the words of a string, or the strings of a list and of the lists in it.
func textsOf(value any) (texts []string) {
	switch v := value.(type) {
	case string:
		return strings.Fields(v)
	case []any:
		for _, one := range v {
			texts = append(texts, listOf(one)...)
		}
	}
	return texts
}
