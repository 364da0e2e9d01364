package management

import (
	"context"
	"net/http"
	"slices"
	"strings"
	"time"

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

// isKept tells whether the Catalog has the user, who can be given permissions there.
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

// isFixed tells whether a request would change what nobody may change over this API.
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

// Some answers are made as a whole before any of them is sent: definitions, consumers. What they take counts in a budget of their own, so that
// many who ask for them at once wait for each other, and nobody else does.

// What one object takes in such an answer, until it is sent, and how long an answer may be on its way once it has its memory.
const (
	wholeObjectBytes = 1500
	wholeWait        = 20 * time.Second
	wholeTime        = 2 * time.Minute
)

// isWhole tells whether a route's answer is made as a whole.
func isWhole(r *api.Route) bool {
	return r.Method == http.MethodGet && (strings.HasPrefix(r.Path, "/definitions") || r.Path == "/all-configuration" || strings.HasPrefix(r.Path, "/consumers"))
}

// claim takes the memory for an answer as soon as it is there, and gives a function that returns it.
func (q *request) claim(r *api.Route) (release func(), err error) {
	budget := q.answers
	if budget == nil || !isWhole(r) {
		return func() {}, nil
	}
	objects := int64(1)
	for v := range q.Catalog.VHosts {
		objects += int64(v.QueueCount() + v.ExchangeCount())
	}
	ctx, cancel := context.WithTimeout(q.HTTP.Context(), wholeWait)
	defer cancel()
	if !budget.Wait(objects*wholeObjectBytes, ctx.Done()) {
		return nil, &api.Failure{Status: http.StatusServiceUnavailable, Kind: "service_unavailable", Reason: "others have asked for so much that there is no memory for this answer: try again later"}
	}
	_ = http.NewResponseController(q.Writer).SetWriteDeadline(time.Now().Add(wholeTime)) // who does not read must not keep the memory
	return func() { budget.Return(objects * wholeObjectBytes) }, nil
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
