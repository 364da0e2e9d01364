package management

import (
	"cmp"
	"net/http"
	"slices"
	"strings"

	"github.com/warrenmq/warren/broker/audit"
	"github.com/warrenmq/warren/broker/limits"
	"github.com/warrenmq/warren/broker/management/api"
	"github.com/warrenmq/warren/broker/management/cluster"
	"github.com/warrenmq/warren/broker/management/messages"
	"github.com/warrenmq/warren/broker/topology"
)

// request is a request, and the server that answers it.
type request struct {
	*api.Request
	*Server
}

// route is a route handled by this package.
type route = api.RouteOf[*request]

// awaitRateLimit waits until the request rate limits of the user and the vhost admit the request. If they reject it, it returns the
// exceeded limit. The local operator is exempt.
func (q *request) awaitRateLimit() (refused *limits.Rate) {
	if q.Principal.Name() == "" || q.Principal.IsOperator() {
		return nil
	}
	return q.Registry.Rates.Admit(q.Catalog, topology.RequestRate, q.Principal.Name(), q.Values["vhost"], q.HTTP.Context().Done())
}

// isCatalogUser reports whether the user is in the Catalog, and so can be granted permissions there.
func (q *request) isCatalogUser() bool {
	return !q.Principal.IsOperator() && q.Editor.Catalog().User(q.Principal.Name()) != nil
}

// node finds the node of the path.
func (q *request) node() (cluster.Node, error) { return q.NodeOf(q.Request) }

// GetLimits are the most messages and bytes that one request takes out of a queue.
type GetLimits = messages.GetLimits

// Rules are the operator's settings for the API. The zero value is the default.
type Rules struct {
	// BodyMax is the maximum size of a request body in bytes, including definitions. 0: 20 MiB, and 256 MiB for definitions, which are also
	// the upper bounds.
	BodyMax int64
	// Gets limits what one request takes out of a queue.
	Gets GetLimits
	// Headers are set in every response.
	Headers map[string]string
	// HideAllow leaves the header Allow out of all responses but 405.
	HideAllow bool
	// Origins are the other sites whose pages may use the API.
	Origins Origins
	// PrivateReference restricts the API description to logged-in users.
	PrivateReference bool
	// FixedOperatorPolicies allows only the local operator to change operator policies.
	FixedOperatorPolicies bool
	// FixedReplicas does the same for adding and removing replicas of queues.
	FixedReplicas bool
	// Login is what the web page needs to log its user in. Nil: by name and password.
	Login map[string]any
	// Tokens serves the paths below TokensPath, where the web page obtains tokens without knowing the client secret. Nil: disabled.
	Tokens http.Handler
	// Page wraps the API in a handler that serves the web page and passes other requests on. Nil: there is no page.
	Page func(api http.Handler) http.Handler
}

// TokensPath is where the web page requests tokens, as with RabbitMQ.
const TokensPath = "/js/oidc-oauth/token-endpoint/"

// authorise checks that the user may use the route, and reports the user's name to the audit log.
func (q *request) authorise(r *api.Route) *api.Failure {
	f := q.Authorise(q.Authority, q.need(r))
	if name := q.Principal.Name(); name != "" {
		audit.Identify(q.HTTP, name)
	}
	return f
}

// need returns the access level that the route requires for this request.
func (q *request) need(r *api.Route) api.Need {
	if r.Need == api.Nobody && q.PrivateReference && r.Path == referencePath {
		return api.AnyUser
	}
	ofOperator := q.Values["component"] == topology.ComponentOperator || q.Values["component"] == topology.ComponentLimits
	if ofOperator && r.Method != http.MethodGet { // as on their own routes: they restrict policymakers
		return api.Administrator
	}
	return r.Need
}

const referencePath = "/openapi.json"

// refuseFixed returns a failure if the request would make a change that FixedOperatorPolicies or FixedReplicas forbids.
func (q *request) refuseFixed(r *api.Route) *api.Failure {
	what := ""
	switch {
	case r.Method == http.MethodGet || q.Principal.IsOperator():
		return nil
	case q.FixedOperatorPolicies && (strings.HasPrefix(r.Path, "/operator-policies/") || q.Values["component"] == topology.ComponentOperator):
		what = "editing of operator policies"
	case q.FixedReplicas && strings.Contains(r.Path, "/replicas/"):
		what = "quorum queue replica operations"
	default:
		return nil
	}
	return &api.Failure{Status: http.StatusMethodNotAllowed, Kind: "method_not_allowed", Reason: "Broker settings disallow " + what + "."}
}

// howToLogIn tells the web page how its user logs in.
func (q *request) howToLogIn() (*api.Answer, error) {
	if q.Login == nil {
		return api.OK(api.Object{"oauth_enabled": false})
	}
	return api.OK(q.Login)
}

// bufferedObjectBytes is the memory that one object of a buffered response occupies until the response is sent.
const bufferedObjectBytes = 1500

// isBuffered reports whether a route's response is built completely in memory.
func isBuffered(r *api.Route) bool {
	return r.Method == http.MethodGet && (strings.HasPrefix(r.Path, "/definitions") || r.Path == "/all-configuration" || strings.HasPrefix(r.Path, "/consumers"))
}

// claim reserves the memory for a buffered response.
func (q *request) claim(r *api.Route) error {
	if !isBuffered(r) {
		return nil
	}
	objects := int64(1)
	for v := range q.Catalog.VHosts {
		objects += int64(v.QueueCount() + v.ExchangeCount())
	}
	return q.ClaimAnswer(objects*bufferedObjectBytes, api.AnswerTime)
}

// routes returns this package's routes. The subpackages add their own.
func (s *Server) routes() []api.Route {
	return api.Bind(slices.Concat(
		overviewRoutes(), definitionRoutes(), parameterRoutes(), policyRoutes(), exchangeRoutes(), bindingRoutes(), vhostRoutes(), userRoutes(),
		permissionRoutes(), variousRoutes(), usageRoutes(),
	), func(q *api.Request) *request { return &request{q, s} })
}

// openAPI returns the API description. It is generated from the routes, so it always matches them.
func (q *request) openAPI() (*api.Answer, error) {
	return api.OK(api.Object{
		"openapi": "3.1.0",
		"info": api.Object{
			"title": "Warren management API", "version": q.Version,
			"description": "Compatible with the management API of RabbitMQ. Names in paths are percent-encoded: the vhost / is %2F.",
		},
		"servers":    []api.Object{{"url": cmp.Or(q.prefix, "/")}},
		"components": api.Object{"securitySchemes": api.Object{"basic": api.Object{"type": "http", "scheme": "basic"}}},
		"paths":      q.router.Describe("/api"),
	})
}
