package management

import (
	"net/http"
	"slices"
	"strings"

	"github.com/warrenmq/warren/broker/audit"
	"github.com/warrenmq/warren/broker/limits"
	"github.com/warrenmq/warren/broker/management/api"
	"github.com/warrenmq/warren/broker/management/cluster"
	"github.com/warrenmq/warren/broker/topology"
)

// request is a request, and the server that answers it.
type request struct {
	*api.Request
	*Server
}

// route is a route of RabbitMQ's resources.
type route = api.RouteOf[*request]

// awaitTurn waits until the request may be heard, by the limits of its user and of the vhost that it is about. It gives the limit that
// forbids it. An operator on the machine always is heard.
func (q *request) awaitTurn() (refused *limits.Rate) {
	if q.Principal.Name() == "" || q.Principal.IsOperator() {
		return nil
	}
	return q.Registry.Rates.Admit(q.Catalog, topology.RequestRate, q.Principal.Name(), q.Values["vhost"], q.HTTP.Context().Done())
}

// isKept reports whether the Catalog has the user, who can be given permissions there.
func (q *request) isKept() bool {
	return !q.Principal.IsOperator() && q.Editor.Catalog().User(q.Principal.Name()) != nil
}

// node finds the node of the path.
func (q *request) node() (cluster.Node, error) { return q.NodeOf(q.Request) }

// Rules are what an operator may have set about the API. The zero value is how it is without a word.
type Rules struct {
	// BodyMax is the largest body there may be, in bytes, also that of definitions. 0: 20 MiB, and 256 MiB of definitions, which are
	// the most in any case.
	BodyMax int64
	// Headers are set in every answer.
	Headers map[string]string
	// PrivateReference shows the description of the API to users alone.
	PrivateReference bool
	// FixedOperatorPolicies refuses changes of operator policies to all but who administers the broker from its own machine.
	FixedOperatorPolicies bool
	// FixedReplicas does the same for adding and removing replicas of queues.
	FixedReplicas bool
	// Login is what a page has to know to log its user in. Nil: by name and password.
	Login map[string]any
	// Tokens answers below TokensPath, where a page gets tokens with a secret that it does not know. Nil: nobody does.
	Tokens http.Handler
	// Page makes of the API a handler that answers what a browser asks for besides, and hands on the rest. Nil: there is no page.
	Page func(api http.Handler) http.Handler
}

// TokensPath is where pages look for that, as they do with RabbitMQ.
const TokensPath = "/js/oidc-oauth/token-endpoint/"

// authorise refuses whom a route is not for, and tells the audit log who has logged in.
func (q *request) authorise(r *api.Route) *api.Failure {
	f := q.Authorise(q.Authority, q.need(r))
	if name := q.Principal.Name(); name != "" {
		audit.Identify(q.HTTP, name)
	}
	return f
}

// need is what somebody has to be for a route.
func (q *request) need(r *api.Route) api.Need {
	if r.Need == api.Nobody && q.PrivateReference && r.Path == referencePath {
		return api.AnyUser
	}
	ofOperator := q.Values["component"] == topology.ComponentOperator || q.Values["component"] == topology.ComponentLimits
	if ofOperator && r.Method != http.MethodGet { // as at their own routes: they bind those who make policies
		return api.Administrator
	}
	return r.Need
}

const referencePath = "/openapi.json"

// isFixed reports whether a request would change what nobody may change over this API.
func (q *request) isFixed(r *api.Route) bool {
	operatorPolicy := strings.HasPrefix(r.Path, "/operator-policies/") || q.Values["component"] == topology.ComponentOperator
	fixed := q.FixedOperatorPolicies && operatorPolicy || q.FixedReplicas && strings.Contains(r.Path, "/replicas/")
	return fixed && r.Method != http.MethodGet && !q.Principal.IsOperator()
}

// howToLogIn tells a page how its user logs in.
func (q *request) howToLogIn() (*api.Answer, error) {
	if q.Login == nil {
		return api.OK(api.Object{"oauth_enabled": false})
	}
	return api.OK(q.Login)
}

// wholeObjectBytes is what one object takes in an answer that is made as a whole, until it is sent.
const wholeObjectBytes = 1500

// isWhole reports whether a route's answer is made as a whole.
func isWhole(r *api.Route) bool {
	return r.Method == http.MethodGet && (strings.HasPrefix(r.Path, "/definitions") || r.Path == "/all-configuration" || strings.HasPrefix(r.Path, "/consumers"))
}

// claim takes the memory for such an answer.
func (q *request) claim(r *api.Route) error {
	if !isWhole(r) {
		return nil
	}
	objects := int64(1)
	for v := range q.Catalog.VHosts {
		objects += int64(v.QueueCount() + v.ExchangeCount())
	}
	return q.ClaimAnswer(objects*wholeObjectBytes, api.AnswerTime)
}

// routes are those of RabbitMQ's resources. Other rooms have more.
func (s *Server) routes() []api.Route {
	return api.Bind(slices.Concat(
		overviewRoutes(), definitionRoutes(), parameterRoutes(), policyRoutes(), exchangeRoutes(), bindingRoutes(), vhostRoutes(), userRoutes(),
		permissionRoutes(), variousRoutes(), usageRoutes(),
	), func(q *api.Request) *request { return &request{q, s} })
}

// openAPI describes the routes: the description is made of them, so it cannot say anything else than they do.
func (q *request) openAPI() (*api.Answer, error) {
	return api.OK(api.Object{
		"openapi": "3.1.0",
		"info": api.Object{
			"title": "Warren management API", "version": q.Version,
			"description": "Compatible with the management API of RabbitMQ. Names in paths are percent-encoded: the vhost / is %2F.",
		},
		"servers":    []api.Object{{"url": "/"}},
		"components": api.Object{"securitySchemes": api.Object{"basic": api.Object{"type": "http", "scheme": "basic"}}},
		"paths":      q.router.Describe("/api"),
	})
}
