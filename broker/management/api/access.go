package api

import (
	"errors"
	"net/http"

	"github.com/warrenmq/warren/broker/auth"
	"github.com/warrenmq/warren/broker/topology"
)

// Need is the access level that a route requires.
type Need uint8

// Access levels.
const (
	Nobody        Need = iota // no login required
	AnyUser                   // any of the four tags
	VHostUser                 // plus access to the path's vhost; administrators can access all
	VHostMonitor              // the same, but monitoring users can access all too
	Monitor                   // a monitoring user or an administrator
	Policymaker               // a policymaker, with access to the path's vhost if it has one
	Administrator             // an administrator
	OwnUser                   // the user in the path, or a monitoring user
	OwnUserOrAdmin
	VHostUserIfAny // like VHostUser, but the vhost need not exist
)

// String returns the access level as shown in the API description.
func (n Need) String() string {
	return [...]string{
		"none", "management", "management with access to the vhost", "management with access to the vhost, or monitoring",
		"monitoring", "policymaker with access to the vhost", "administrator", "the user itself, or monitoring",
		"the user itself, or administrator", "management with access to the vhost",
	}[n]
}

// User tags that grant access to the API.
const (
	TagAdministrator = "administrator"
	TagMonitoring    = "monitoring"
	TagPolicymaker   = "policymaker"
	TagManagement    = "management"
)

// login authenticates the request.
func (q *Request) login(authority *auth.Authority) *Failure {
	vhost := q.Values["vhost"]
	if vhost == "" {
		vhost = q.HTTP.Header.Get("X-Vhost")
	}
	principal, err := authority.Request(q.HTTP, q.Peer(), vhost)
	switch {
	case errors.Is(err, auth.ErrNoCredentials):
		return &Failure{Status: http.StatusUnauthorized}
	case errors.Is(err, auth.ErrLoopback):
		return Unauthorised("User can only log in via localhost")
	case errors.Is(err, auth.ErrBasic):
		return Unauthorised(err.Error())
	case err != nil:
		return &Failure{Status: http.StatusUnauthorized, Kind: "not_authorized", Reason: "Not_Authorized"}
	}
	q.Principal, q.Actor = principal, principal
	q.Catalog = authority.Catalog()
	return nil
}

// Authorise authenticates the user and returns a failure unless the user has the access level n.
func (q *Request) Authorise(authority *auth.Authority, n Need) *Failure {
	if n == Nobody {
		q.Catalog = authority.Catalog()
		return nil
	}
	if f := q.login(authority); f != nil {
		return f
	}
	if !q.Principal.HasTag(q.Catalog, TagAdministrator, TagMonitoring, TagPolicymaker, TagManagement) {
		return Unauthorised("Not management user")
	}
	if f := q.authoriseTag(n); f != nil {
		return f
	}
	if name, given := q.Values["vhost"]; given && n != Administrator && n != Monitor {
		_, f := q.vhost(name, n)
		if f == ErrNotFound && n == VHostUserIfAny {
			return nil
		}
		if m := q.HTTP.Method; f == ErrNotFound && (m == http.MethodPut || m == http.MethodPost) {
			return ErrNoVHost
		}
		return f
	}
	return nil
}

func (q *Request) authoriseTag(n Need) *Failure {
	may, refusal := true, ErrObject
	switch n {
	case Monitor:
		may, refusal = q.Monitors(), Unauthorised("Not monitor user")
	case Administrator:
		may, refusal = q.Administrates(), Unauthorised("Not administrator user")
	case Policymaker:
		may = q.Principal.HasTag(q.Catalog, TagAdministrator, TagPolicymaker)
	case OwnUser:
		may = q.Values["user"] == q.Principal.Name() || q.Monitors()
	case OwnUserOrAdmin:
		may = q.Values["user"] == q.Principal.Name() || q.Administrates()
	}
	if !may {
		return refusal
	}
	return nil
}

// ErrObject is for a user who may perform the operation, but not on this object.
var ErrObject = Unauthorised("User not authorised to access object")

// vhost returns the named vhost if the user may see it at the access level n.
func (q *Request) vhost(name string, n Need) (*topology.VHost, *Failure) {
	v := q.Catalog.VHost(name)
	switch {
	case v == nil:
		return nil, ErrNotFound
	case !q.seesAll(n) && !q.Principal.MayEnter(q.Catalog, name):
		return nil, errHidden
	}
	return v, nil
}

// seesAll reports whether the user may see vhosts without having access to them. Administrators do. Monitoring users do only with
// VHostMonitor: they see their existence and resource usage, but not their contents.
func (q *Request) seesAll(n Need) bool { return q.Administrates() || n == VHostMonitor && q.Monitors() }

// Administrates reports whether the user is an administrator.
func (q *Request) Administrates() bool { return q.Principal.HasTag(q.Catalog, TagAdministrator) }

// Monitors reports whether the user may also see other users' objects.
func (q *Request) Monitors() bool {
	return q.Principal.HasTag(q.Catalog, TagAdministrator, TagMonitoring)
}

// VHosts returns the vhosts that the request refers to and that the user may see at the access level n: the one in the path or in the
// x-vhost header, or else all.
func (q *Request) VHosts(n Need) ([]*topology.VHost, error) {
	name, one := q.Values["vhost"]
	if header := q.HTTP.Header.Get("X-Vhost"); !one && header != "" {
		name, one = header, true
	}
	if !one {
		return q.Visible(n), nil
	}
	v, f := q.vhost(name, n)
	if f != nil {
		return nil, f
	}
	return []*topology.VHost{v}, nil
}

// Visible returns the vhosts that the user may see, sorted by name.
func (q *Request) Visible(n Need) (list []*topology.VHost) {
	all := q.seesAll(n)
	for v := range q.Catalog.VHosts {
		if all || q.Principal.MayEnter(q.Catalog, v.Name) {
			list = append(list, v)
		}
	}
	return list
}
