package api

import (
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/warrenmq/warren/broker/topology"
)

// Route is the handler for one method of one path.
type Route = RouteOf[*Request]

// RouteOf is a route whose handler takes an R: the request together with a subpackage's own state. If the handler's error is a *Failure, it
// is sent as the response.
type RouteOf[R any] struct {
	Method  string
	Path    string // below /api; {name} matches one segment
	Need    Need
	Handle  func(R) (*Answer, error)
	Summary string
}

// Get returns a GET route.
func Get[R any](path string, need Need, handle func(R) (*Answer, error), summary string) RouteOf[R] {
	return RouteOf[R]{http.MethodGet, path, need, handle, summary}
}

// Put returns a PUT route.
func Put[R any](path string, need Need, handle func(R) (*Answer, error), summary string) RouteOf[R] {
	return RouteOf[R]{http.MethodPut, path, need, handle, summary}
}

// Post returns a POST route.
func Post[R any](path string, need Need, handle func(R) (*Answer, error), summary string) RouteOf[R] {
	return RouteOf[R]{http.MethodPost, path, need, handle, summary}
}

// Delete returns a DELETE route.
func Delete[R any](path string, need Need, handle func(R) (*Answer, error), summary string) RouteOf[R] {
	return RouteOf[R]{http.MethodDelete, path, need, handle, summary}
}

// Of returns a handler that looks up the request's object with find and passes it to handle. If find fails, its error is the response.
func Of[R, T any](find func(R) (T, error), handle func(R, T) (*Answer, error)) func(R) (*Answer, error) {
	return func(q R) (*Answer, error) {
		one, err := find(q)
		if err != nil {
			return nil, err
		}
		return handle(q, one)
	}
}

// WithBody passes the JSON object in the body to a handler. The object must have the needed keys.
func WithBody[R interface {
	Body(...string) (Object, error)
}](handle func(R, Object) (*Answer, error), needed ...string) func(R) (*Answer, error) {
	return Of(func(q R) (Object, error) { return q.Body(needed...) }, handle)
}

// InVHosts passes the request's vhosts to a handler: see Request.VHosts.
func InVHosts[R interface {
	VHosts(Need) ([]*topology.VHost, error)
}](n Need, handle func(R, []*topology.VHost) (*Answer, error),
) func(R) (*Answer, error) {
	return Of(func(q R) ([]*topology.VHost, error) { return q.VHosts(n) }, handle)
}

// Bind converts a subpackage's routes to plain routes. with builds the argument of their handlers.
func Bind[R any](own []RouteOf[R], with func(*Request) R) []Route {
	routes := make([]Route, len(own))
	for i, r := range own {
		routes[i] = Route{r.Method, r.Path, r.Need, func(q *Request) (*Answer, error) { return r.Handle(with(q)) }, r.Summary}
	}
	return routes
}

// Router finds routes. It is built once and then only read.
type Router struct {
	Routes []Route
	bySize map[int][]*Place // by the number of segments
}

// Place is a path with its methods.
type Place struct {
	segments []string
	methods  map[string]*Route
}

// NewRouter checks and sorts the routes. The first matching path wins, so literal segments must come before variables. They do, because no
// literal sorts after "{".
func NewRouter(routes []Route) *Router {
	t := &Router{Routes: routes, bySize: map[int][]*Place{}}
	places := map[string]*Place{}
	for i := range routes {
		r := &routes[i]
		p := places[r.Path]
		if p == nil {
			segments := strings.Split(r.Path, "/")[1:]
			p = &Place{segments: segments, methods: map[string]*Route{}}
			places[r.Path] = p
			t.bySize[len(segments)] = append(t.bySize[len(segments)], p)
		}
		if p.methods[r.Method] != nil {
			bug("the route %s %s is there twice", r.Method, r.Path)
		}
		p.methods[r.Method] = r
	}
	for _, list := range t.bySize {
		slices.SortFunc(list, func(a, b *Place) int { return slices.Compare(a.segments, b.segments) })
	}
	return t
}

// Find returns the Place for an escaped path and the values of its variables, or nil if no path matches.
func (t *Router) Find(escaped string) (*Place, map[string]string) {
	segments := strings.Split(strings.TrimSuffix(escaped, "/"), "/")
	if segments[0] != "" { // /apix/users is not /api/users, neither for the audit log nor for a proxy's rules
		return nil, nil
	}
	segments = segments[1:]
	names := make([]string, len(segments))
	for i, s := range segments {
		name, err := url.PathUnescape(s)
		if err != nil {
			return nil, nil
		}
		names[i] = name
	}
	for _, p := range t.bySize[len(segments)] {
		if values, ok := p.match(names); ok {
			return p, values
		}
	}
	return nil, nil
}

func (p *Place) match(names []string) (map[string]string, bool) {
	var values map[string]string
	for i, s := range p.segments {
		if !strings.HasPrefix(s, "{") {
			if s != names[i] {
				return nil, false
			}
			continue
		}
		if values == nil {
			values = map[string]string{}
		}
		values[s[1:len(s)-1]] = names[i]
	}
	return values, true
}

// Allowed lists the methods in the order in which RabbitMQ does.
func (p *Place) Allowed() string {
	var list []string
	for _, m := range []string{http.MethodHead, http.MethodGet, http.MethodPut, http.MethodPost, http.MethodDelete, http.MethodOptions} {
		if m == http.MethodOptions || p.Route(m) != nil {
			list = append(list, m)
		}
	}
	return strings.Join(list, ", ")
}

// Route returns the route for a method, or nil if the method is not allowed. HEAD is a GET without the body.
func (p *Place) Route(method string) *Route {
	if method == http.MethodHead {
		method = http.MethodGet
	}
	return p.methods[method]
}

// Describe returns the OpenAPI "paths" object. It is generated from the routes, so it always matches them.
func (t *Router) Describe(prefix string) Object {
	paths := Object{}
	for i := range t.Routes {
		r := &t.Routes[i]
		path, known := paths[prefix+r.Path].(Object)
		if !known {
			path = Object{}
			paths[prefix+r.Path] = path
		}
		path[strings.ToLower(r.Method)] = describe(r)
	}
	return paths
}

// describe returns the OpenAPI operation of a route.
func describe(r *Route) Object {
	o := Object{
		"operationId": operation(r), "summary": r.Summary, "x-required-tag": r.Need.String(),
		"responses": Object{"2XX": Object{"description": "Success"}, "4XX": Object{"description": "Refused: error and reason say why"}},
	}
	if r.Need != Nobody {
		o["security"] = []Object{{"basic": []any{}}}
	}
	parameters := []Object{}
	for s := range strings.SplitSeq(r.Path, "/") {
		if name, isVariable := strings.CutPrefix(s, "{"); isVariable {
			parameters = append(parameters, Object{
				"name": strings.TrimSuffix(name, "}"), "in": "path", "required": true, "schema": Object{"type": "string"},
			})
		}
	}
	if r.Method == "GET" {
		parameters = append(parameters, Object{"name": "columns", "in": "query", "schema": Object{"type": "string"}})
	}
	o["parameters"] = parameters
	if r.Method == "PUT" || r.Method == "POST" {
		o["requestBody"] = Object{"content": Object{"application/json": Object{"schema": Object{"type": "object"}}}}
	}
	return o
}

// operation returns a route's operationId, for client generators.
func operation(r *Route) string {
	var b strings.Builder
	b.WriteString(strings.ToLower(r.Method))
	for _, s := range strings.FieldsFunc(r.Path, func(c rune) bool { return strings.ContainsRune("/{}-._", c) }) {
		b.WriteString(strings.ToUpper(s[:1]) + s[1:])
	}
	return b.String()
}
