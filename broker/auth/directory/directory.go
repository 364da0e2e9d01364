// Package directory is the back end that authenticates and authorises users against LDAP servers, as RabbitMQ does.
//
//  1. Directory.Login finds the user's distinguished name, from a pattern or by a lookup, and binds with it and the password. A successful
//     bind authenticates the user.
//  2. The tag queries determine the user's tags.
//  3. The account's Check runs the queries for vhosts, resources and topics.
//
// A query is an Erlang term (term.go) compiled to functions (query.go). Connections are pooled.
package directory

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"time"

	"github.com/go-ldap/ldap/v3"

	"github.com/warrenmq/warren/broker/auth"
)

// Bind is the identity used for queries. The zero value means the user's own.
type Bind struct {
	Anonymous bool
	DN        string
	Password  auth.Secret
}

func (b *Bind) asUser() bool { return !b.Anonymous && b.DN == "" }

// Config specifies the servers and the queries. Durations and numbers have no defaults.
type Config struct {
	Servers              []string // hosts
	Port                 int
	Connections          int
	Timeout, IdleTimeout time.Duration
	// Secure uses TLS from the start, StartTLS upgrades an open connection. TLS is the configuration; nil uses the system's authorities.
	Secure, StartTLS bool
	TLS              *tls.Config

	// UserDN and UserBind are patterns with ${username}: the user's distinguished name, and what to bind with if it is not that.
	UserDN, UserBind string
	// LookupAttribute, if set, enables the lookup of the distinguished name: it finds the entry below LookupBase in which this attribute
	// equals the filled-in UserDN. LookupBind is the identity for the lookup.
	LookupAttribute, LookupBase string
	LookupBind                  Bind
	// OtherBind is the identity for all other queries.
	OtherBind Bind
	// GroupBase is the search base for nested groups. "": LookupBase.
	GroupBase string

	// VHost, Resource and Topic are the authorisation queries. nil: allow all.
	VHost, Resource, Topic Query
	Tags                   []Tag
	// Log receives queries and results, without passwords. It may be nil.
	Log func(string)
}

// Directory is the back end.
type Directory struct {
	Config
	pool *pool
}

// New returns the back end. It does not connect yet.
func New(c Config) *Directory {
	d := &Directory{Config: c}
	d.GroupBase = cmp.Or(d.GroupBase, d.LookupBase)
	d.pool = newPool(&d.Config)
	return d
}

// Name implements auth.Backend.
func (d *Directory) Name() string { return "ldap" }

// Login implements auth.Backend.
func (d *Directory) Login(ctx context.Context, c *auth.Credentials) (*auth.Account, error) {
	p := &person{directory: d, name: c.User, password: c.Password}
	switch {
	case c.User == "":
		return nil, auth.ErrRefused
	case c.Password == "" && !c.Vouched: // a bind without a password succeeds but proves nothing (RFC 4513, 5.1.2)
		return nil, auth.ErrRefused
	case c.Password == "" && d.OtherBind.asUser():
		return nil, errors.New("a login without a password, such as by certificate, needs auth_ldap.other_bind")
	}
	tags, err := p.login(ctx)
	d.log("login of %q: %v", c.User, err)
	if err != nil {
		return nil, err
	}
	return &auth.Account{Name: c.User, Tags: tags, Check: p.check}, nil
}

func (d *Directory) log(format string, values ...any) {
	if d.Log != nil {
		d.Log(fmt.Sprintf(format, values...))
	}
}

// person is a user as the directory knows them.
type person struct {
	directory *Directory
	name, dn  string
	password  auth.Secret
}

// login finds the distinguished name, has the server check the password, and returns the tags.
func (p *person) login(ctx context.Context) (tags []string, err error) {
	d := p.directory
	e := evaluation{args: p.args()}
	p.dn = e.fillBind(d.UserDN)
	if d.LookupAttribute != "" && (!d.LookupBind.asUser() || p.password == "") {
		as := d.LookupBind
		if as.asUser() {
			as = d.OtherBind
		}
		if err := p.as(ctx, as, p.lookUp); err != nil {
			return nil, err
		}
	}
	if p.password != "" {
		bind := p.dn
		if d.UserBind != "" && (d.LookupAttribute == "" || d.LookupBind.asUser()) {
			bind = e.fillBind(d.UserBind)
		}
		err := d.pool.use(ctx, func(conn *ldap.Conn) error {
			if err := refusal(conn.Bind(bind, string(p.password))); err != nil {
				return err
			}
			if d.LookupAttribute != "" && d.LookupBind.asUser() {
				return p.lookUp(conn)
			}
			return nil
		})
		if err != nil {
			return nil, err
		}
	}
	if len(d.Tags) == 0 {
		return nil, nil
	}
	return tags, p.as(ctx, d.OtherBind, func(conn *ldap.Conn) error {
		tags = nil
		e := p.about(conn, p.args())
		for _, tag := range d.Tags {
			has, err := tag.Has(e)
			if broke(conn, err) {
				return fmt.Errorf("the query for the tag %s: %w", tag.Name, err)
			}
			d.log("has %q the tag %s: %t, %v", p.name, tag.Name, has, err)
			if has && err == nil {
				tags = append(tags, tag.Name)
			}
		}
		return nil
	})
}

// lookUp finds the distinguished name. Unless there is exactly one match, the name from the pattern is kept.
func (p *person) lookUp(conn *ldap.Conn) error {
	d := p.directory
	e := p.about(conn, p.args())
	name := e.fill(d.UserDN, verbatim)
	entries, err := e.search(d.LookupBase, ldap.ScopeWholeSubtree, "("+d.LookupAttribute+"="+ldap.EscapeFilter(name)+")", "distinguishedName")
	if unlessUndecided(err) != nil {
		return fmt.Errorf("looking up the distinguished name: %w", err)
	}
	if len(entries) == 1 {
		p.dn = entries[0].DN
	}
	d.log("the distinguished name of %q is %q, of %d found", p.name, p.dn, len(entries))
	return nil
}

// args are the variables that every query may use.
func (p *person) args() map[string]string {
	args := map[string]string{"username": p.name}
	if domain, user, split := splitDomain(p.name); split {
		args["ad_domain"], args["ad_user"] = domain, user
	}
	return args
}

func (p *person) about(conn *ldap.Conn, args map[string]string) *evaluation {
	args["user_dn"] = p.dn
	return &evaluation{conn: conn, args: args, userDN: p.dn, groups: p.directory.GroupBase}
}

// as runs do on a pooled connection that is bound as who.
func (p *person) as(ctx context.Context, who Bind, do func(*ldap.Conn) error) error {
	return p.directory.pool.use(ctx, func(conn *ldap.Conn) error {
		switch {
		case who.Anonymous:
			if err := conn.UnauthenticatedBind(""); err != nil {
				return fmt.Errorf("the server refuses an anonymous bind: %w", err)
			}
		case who.DN != "":
			if err := conn.Bind(who.DN, string(who.Password)); err != nil {
				return fmt.Errorf("the server refuses the broker itself, as %s: %w", who.DN, err)
			}
		default:
			if err := refusal(conn.Bind(p.dn, string(p.password))); err != nil {
				return err
			}
		}
		return do(conn)
	})
}

// refusalCodes are the result codes that deny a login; all others count as no answer.
var refusalCodes = []uint16{
	ldap.LDAPResultInvalidCredentials, ldap.LDAPResultInappropriateAuthentication, ldap.LDAPResultInvalidDNSyntax, ldap.LDAPResultNoSuchObject,
	ldap.LDAPResultUnwillingToPerform, ldap.LDAPResultConstraintViolation, ldap.LDAPResultInsufficientAccessRights,
}

func refusal(err error) error {
	if ldap.IsErrorAnyOf(err, refusalCodes...) {
		return auth.Refused(err.Error())
	}
	return err
}

// check runs the authorisation query for q.
func (p *person) check(ctx context.Context, q auth.Question) error {
	d := p.directory
	args, ask := p.args(), d.VHost
	args["vhost"] = q.VHost
	if q.Resource != "" {
		ask = d.Resource
		args["resource"], args["name"], args["permission"] = q.Resource, q.Name, q.Permission
	}
	if q.Resource == "topic" {
		ask = d.Topic
		args["routing_key"], args["variable_map.vhost"], args["variable_map.username"] = q.RoutingKey, q.VHost, p.name
	}
	if ask == nil {
		return nil
	}
	yes := false
	err := p.as(ctx, d.OtherBind, func(conn *ldap.Conn) (err error) {
		yes, err = ask(p.about(conn, args))
		return err
	})
	d.log("may %q do %+v: %t, %v", p.name, q, yes, err)
	if unlessUndecided(err) == nil && !yes {
		err = auth.ErrRefused
	}
	return err
}
