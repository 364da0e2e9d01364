package auth

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"net/http"
	"testing"
	"time"

	"github.com/warrenmq/warren/broker/topology"
)

// fixed gives everybody the same name.
type fixed string

func (fixed) Name() string { return "fixed" }

func (f fixed) Login(context.Context, *Credentials) (*Account, error) {
	return &Account{Name: string(f)}, nil
}

func TestWhomAChainKeepsOut(t *testing.T) {
	w := newWorld(t)
	w.user("ann", "secret", SHA256)
	w.SetLoopbackOnly([]string{"guest"})
	for name, c := range map[string]struct {
		chain []Step
		want  error
	}{
		"nobody":                        {[]Step{{Who: Internal}}, nil},
		"remote, for internal_loopback": {[]Step{{Who: InternalLoopback}}, ErrRefused},
		"remote, whatever follows":      {[]Step{{Who: fixed("guest")}, {Who: Internal}}, ErrLoopback},
		"not authorised":                {[]Step{{Who: fixed("bob"), May: Internal}}, ErrRefused},
		"without a name":                {[]Step{{Who: fixed("")}}, ErrUnanswered},
	} {
		w.Chain, w.WebChain = []Step{{Who: away{}}}, c.chain
		if _, err := w.Password("ann", "secret", at("192.0.2.1")); !errors.Is(err, c.want) {
			t.Errorf("%s: %v", name, err)
		}
	}
}

// TestBothAccountsOfALoginCount: each gives its tags, the first expiry holds, and each can refuse a new secret.
func TestBothAccountsOfALoginCount(t *testing.T) {
	w, soon := newWorld(t), time.Now().Add(time.Hour)
	token := &Account{Tags: []string{"monitoring"}, Expires: soon, Renew: func(context.Context, Secret) (*Account, error) { return nil, ErrRefused }}
	later := &Account{Expires: soon.Add(time.Hour)}
	for i, both := range [][2]*Account{{token, {}}, {{}, token}, {token, later}, {later, token}} {
		r := newRights(&w.Authority, both[0], both[1])
		_, err := r.renew("wrong")
		if tagged := r.hasTag(w.Catalog(), token.Tags); !tagged || !r.expires().Equal(soon) || !errors.Is(err, ErrRefused) {
			t.Errorf("%d: tagged %v, expires %v, renewal: %v", i, tagged, r.expires(), err)
		}
	}
}

// TestOnlyAVerifiedCertificateLogsIn, and over HTTP only for a request that is the user's own and has no other credentials.
func TestOnlyAVerifiedCertificateLogsIn(t *testing.T) {
	w := newWorld(t)
	w.record("app", topology.UserRecord{})
	w.CertificateName = func(*x509.Certificate) (string, error) { return "app", nil }
	shown := []*x509.Certificate{{}}
	verified := &tls.ConnectionState{PeerCertificates: shown, VerifiedChains: [][]*x509.Certificate{shown}}
	if _, err := w.Request(&http.Request{TLS: verified}, home, ""); !errors.Is(err, ErrNoCredentials) {
		t.Errorf("without EXTERNAL: %v", err)
	}
	w.Allowed = []string{External}
	for i, state := range []*tls.ConnectionState{nil, {}, {PeerCertificates: shown}, verified} {
		_, amqp := w.Login(External, nil, home, state)
		_, web := w.Request(&http.Request{TLS: state}, home, "")
		if want := state == verified; (amqp == nil) != want || (web == nil) != want {
			t.Errorf("%d: over AMQP: %v; over HTTP: %v", i, amqp, web)
		}
	}
	for _, header := range []http.Header{{"Sec-Fetch-Site": {"cross-site"}}, {"Authorization": {"Negotiate x"}}} {
		if _, err := w.Request(&http.Request{TLS: verified, Header: header}, home, ""); !errors.Is(err, ErrNoCredentials) {
			t.Errorf("with %v: %v", header, err)
		}
	}
}

func TestNothingIsDoneBeforeTheBackEndAllowsIt(t *testing.T) {
	for revoked, want := range map[bool]int{false: 1, true: 0} {
		g, done := newGranting(t, 0), 0
		g.revoked.Store(revoked)
		err := g.user.Act(func(by topology.Actor) error {
			if refusal := by.Authorize(g.Catalog(), "/", topology.Read, "queue", "q"); refusal != nil {
				return refusal
			}
			done++
			return nil
		})
		if done != want || (err != nil) != revoked {
			t.Errorf("revoked %v: done %d times, %v", revoked, done, err)
		}
	}
}

func TestBackgroundChecksAreBoundedAndEnd(t *testing.T) {
	var a Authority
	wait := func(ctx context.Context) { <-ctx.Done() }
	a.Patience = time.Hour
	for i := range backgroundMax + 1 {
		if started := a.inBackground(wait); started != (i < backgroundMax) {
			t.Errorf("check %d: started %v", i, started)
		}
	}
	if a.Close(); a.inBackground(wait) {
		t.Error("a check starts after Close")
	}
}

// TestALoginGetsNothingOfAnotherUser: neither the tags of a namesake in the Catalog, nor the rights of somebody else's secret.
func TestALoginGetsNothingOfAnotherUser(t *testing.T) {
	w, tags := newWorld(t), []string{"administrator"}
	w.record("ann", topology.UserRecord{Tags: tags})
	ann := &Account{Name: "ann", Renew: func(context.Context, Secret) (*Account, error) { return &Account{Name: "bob", Tags: tags}, nil }}
	p := Principal{user: "ann", rights: newRights(&w.Authority, ann, ann)}
	if _, err := p.Renew("of bob"); err == nil {
		t.Error("another user's secret is accepted")
	}
	if p.HasTag(w.Catalog(), tags...) || len(p.Tags(w.Catalog())) > 0 {
		t.Error("the user has another's tag")
	}
}
