// Package management implements the HTTP API, which is compatible with RabbitMQ's management API. It decides nothing itself: it changes
// metadata through the topology.Editor, authenticates through auth, and speaks AMQP to the broker to handle messages.
//
//  1. New assembles the routes of all subpackages. This package's own routes cover declared objects: vhosts, users, exchanges, policies, …
//  2. Serve accepts connections; ServeHTTP finds a request's route and authorises the user before anything else is read.
//  3. The route's handler reads the body and the path, queries or changes the broker, and returns an answer or a failure.
//  4. In the background the sampler records all statistics every few seconds, to compute rates (Sample).
package management

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/warrenmq/warren/broker/audit"
	"github.com/warrenmq/warren/broker/auth"
	"github.com/warrenmq/warren/broker/limits"
	"github.com/warrenmq/warren/broker/logs"
	"github.com/warrenmq/warren/broker/management/api"
	"github.com/warrenmq/warren/broker/management/clients"
	"github.com/warrenmq/warren/broker/management/cluster"
	"github.com/warrenmq/warren/broker/management/clusterapi"
	"github.com/warrenmq/warren/broker/management/history"
	"github.com/warrenmq/warren/broker/management/messages"
	"github.com/warrenmq/warren/broker/management/queues"
	"github.com/warrenmq/warren/broker/usage"
)

// Options are the API's dependencies and the operator's settings.
type Options struct {
	cluster.Broker
	Rules
	// PathPrefix is the prefix of all paths that Serve handles.
	PathPrefix string
	// Budgets limit the memory for large requests and responses. Nil: unlimited.
	Budgets *limits.Budgets
	// Abandoned reports whether the client of a connection disconnected while the node was frozen. Nil: never.
	Abandoned func(net.Conn) bool
}

// Server is the API of one node. It is safe for concurrent use.
type Server struct {
	*cluster.Self
	Rules
	budgets *limits.Budgets
	history *history.Sampler
	queues  *queues.API
	router  *api.Router
	guarded http.Handler // wraps serve
	web     *http.Server

	abandoned func(net.Conn) bool
	handovers api.Handovers

	askNode      *cluster.Question[nodeAsked, api.Object]
	prefix       string // see Options.PathPrefix
	askAttempts  *cluster.Question[bool, []auth.Attempts]
	askResealing *cluster.Question[string, cluster.Resealing]
	askUsage     *cluster.Question[struct{}, []usage.GroupUsage]
}

// Limits on HTTP clients. Reading a request and writing a response each have a timeout.
const (
	headerTime = 10 * time.Second
	idleTime   = 2 * time.Minute
	headerMax  = 64 << 10
	connsMax   = 1024 // connections at a time; more wait to be accepted
)

// New creates the API. Call Serve to accept clients.
func New(o Options) *Server {
	self := cluster.NewSelf(o.Broker)
	s := &Server{Self: self, Rules: o.Rules, budgets: o.Budgets, prefix: o.PathPrefix}
	s.history = history.New(self, func(ctx context.Context) { s.queues.Recount(ctx) })
	open := clients.New(self, s.history)
	s.queues = queues.New(self, s.history, open)
	s.askNode = cluster.NewQuestion(self, "node", 0, s.nodeHere)
	s.askResealing = cluster.NewQuestion(self, "resealing", 0, s.resealingHere)
	s.askAttempts = cluster.NewQuestion(self, "attempts", 0, s.attemptsHere)
	s.askUsage = cluster.NewQuestion(self, "usage", 0, s.usageHere)
	s.router = api.NewRouter(slices.Concat(s.routes(), open.Routes(), s.queues.Routes(), messages.New(self, open, o.Gets).Routes(), clusterapi.New(self).Routes()))
	s.abandoned = o.Abandoned
	s.guarded = logs.Guard(o.Logger, s.unlessAbandoned(s.serve))
	answers := audit.Handler(o.Audit, s)
	if o.Page != nil {
		answers = o.Page(answers)
	}
	s.web = &http.Server{
		Handler: below(o.PathPrefix, answers), ReadHeaderTimeout: headerTime, ReadTimeout: api.ReadTime, WriteTimeout: api.WriteTime, IdleTimeout: idleTime,
		MaxHeaderBytes: headerMax, ConnContext: WithConn, ErrorLog: log.New(o.Logger, "", 0),
	}
	return s
}

// below serves the paths below a prefix, and sends whoever asks for the root there.
func below(prefix string, h http.Handler) http.Handler {
	h = http.StripPrefix(prefix, h)
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if prefix != "" && r.URL.Path == "/" {
			http.Redirect(w, r, prefix+"/", http.StatusMovedPermanently)
			return
		}
		h.ServeHTTP(w, r)
	})
}

// Serve serves the listener's connections until Close.
func (s *Server) Serve(l net.Listener) error {
	err := s.web.Serve(&boundedListener{Listener: l, places: make(chan struct{}, connsMax), closed: make(chan struct{})})
	if errors.Is(err, http.ErrServerClosed) {
		return nil
	}
	return err
}

// Sample periodically drops the counters of what is deleted and, if they are wanted, records all statistics, until the context ends.
func (s *Server) Sample(ctx context.Context, wanted bool) { s.history.Run(ctx, wanted) }

// handoverTime is how long a stop waits for answers that hold the only copy of messages.
const handoverTime = 5 * time.Second

// Close shuts the API down. After the open handovers, requests in progress get a second to finish.
func (s *Server) Close() error {
	s.handovers.Close(handoverTime)
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	if err := s.web.Shutdown(ctx); err != nil {
		return s.web.Close()
	}
	return nil
}

// ServeHTTP implements http.Handler.
func (s *Server) ServeHTTP(w http.ResponseWriter, r *http.Request) { s.guarded.ServeHTTP(w, r) }

// routeOf returns the route for a request's method. It answers OPTIONS, and methods that the place lacks, itself; then it returns nil.
func (s *Server) routeOf(w http.ResponseWriter, r *http.Request, place *api.Place) *api.Route {
	h := w.Header()
	h.Set("Allow", place.Allowed())
	s.Origins.admit(h, r)
	route, options := place.Route(r.Method), r.Method == http.MethodOptions
	if route == nil && !options {
		w.WriteHeader(http.StatusMethodNotAllowed)
		return nil
	}
	if s.HideAllow {
		h.Del("Allow")
	}
	if options {
		w.WriteHeader(http.StatusOK)
		return nil
	}
	if route.Need != api.Nobody && s.Origins.forged(r) {
		const why = "HTTP access denied: cross-site request. Send it as application/json, from an origin in management.cors.allow_origins"
		(&api.Failure{Status: http.StatusForbidden, Kind: "forbidden", Reason: why}).Send(w)
		return nil
	}
	return route
}

func (s *Server) serve(w http.ResponseWriter, r *http.Request) {
	if r.Body != nil && r.Body != http.NoBody {
		defer drainLater(w, r)()
	}
	h := w.Header()
	h.Set("Cache-Control", "no-cache")
	h.Set("Vary", "accept, accept-encoding, origin")
	h.Set("X-Content-Type-Options", "nosniff")
	h.Set("Content-Security-Policy", "script-src 'self'; object-src 'self'")
	for name, value := range s.Headers {
		h.Set(name, value)
	}
	if s.Tokens != nil && strings.HasPrefix(r.URL.Path, TokensPath) {
		s.Tokens.ServeHTTP(w, r)
		return
	}
	path, found := strings.CutPrefix(r.URL.EscapedPath(), "/api")
	place, values := s.router.Find(path)
	if !found || place == nil {
		s.serveNonAPI(w, r)
		return
	}
	route := s.routeOf(w, r, place)
	if route == nil {
		return
	}
	r.URL.RawQuery = api.Escaped(r.URL.RawQuery)
	q := &request{&api.Request{HTTP: r, Writer: w, Values: values, BodyMax: s.BodyMax, Budgets: s.budgets, Handovers: &s.handovers}, s}
	defer q.Release()
	behind := q.catchUp()
	if f := q.authorise(route); f != nil {
		unlessBehind(f, behind).Send(w)
		return
	}
	if by := q.awaitRateLimit(); by != nil {
		h.Set("Retry-After", "1")
		(&api.Failure{Status: http.StatusTooManyRequests, Kind: "too_many_requests", Reason: by.With(by.Limit()) + " is reached"}).Send(w)
		return
	}
	if f := q.refuseFixed(route); f != nil {
		f.Send(w)
		return
	}
	q.countRequest()
	if err := q.claim(route); err != nil {
		api.AsFailure(err).Send(w)
		return
	}
	a, err := route.Handle(q.Request)
	if err == nil && r.Method != http.MethodGet && r.Method != http.MethodHead && !q.HandsOver() {
		err = s.Editor.Settled(r.Context())
	}
	if err == nil {
		err = a.Send(q.Request)
	}
	if err != nil {
		f := api.AsFailure(err)
		if f == api.ErrInternal {
			s.Logger.Error().Err(err).Str("method", r.Method).Str("path", r.URL.Path).Msg("a request failed")
		}
		unlessBehind(f, behind).Send(w)
	}
}

// catchUp brings the Catalog up to date before a change in a vhost is prepared from it. The request goes on after an error: it may need no
// change of the metadata.
func (q *request) catchUp() error {
	if _, inVHost := q.Values["vhost"]; !inVHost || q.HTTP.Method == http.MethodGet || q.HTTP.Method == http.MethodHead {
		return nil
	}
	return q.Editor.CatchUp(q.HTTP.Context())
}

// unlessBehind returns f, unless it says that something does not exist and the node could not catch up.
func unlessBehind(f *api.Failure, behind error) *api.Failure {
	if behind != nil && (f.Status == http.StatusNotFound || f == api.ErrNoVHost) {
		return api.AsFailure(behind)
	}
	return f
}

// After the response, the unread rest of the request body is discarded, up to this size and time. Otherwise a client that is still sending
// would get a connection reset instead of the response.
const (
	dropMax  = 64 << 20
	dropTime = 5 * time.Second
)

// trackedBody is a request body that records whether it was read to the end.
type trackedBody struct {
	io.ReadCloser
	ended bool
}

// Read implements io.Reader.
func (u *trackedBody) Read(b []byte) (int, error) {
	n, err := u.ReadCloser.Read(b)
	u.ended = u.ended || errors.Is(err, io.EOF)
	return n, err
}

// drainLater allows the response to be sent before the request body is complete. It returns a function that drains the body, to be called
// after the response.
func drainLater(w http.ResponseWriter, r *http.Request) func() {
	control := http.NewResponseController(w)
	if control.EnableFullDuplex() != nil {
		return func() {} // not an HTTP/1 connection
	}
	body := &trackedBody{ReadCloser: r.Body}
	r.Body = body
	return func() {
		if body.ended {
			return
		}
		_ = control.Flush() // the client may be gone
		_ = control.SetReadDeadline(time.Now().Add(dropTime))
		_, _ = io.CopyN(io.Discard, body, dropMax)
	}
}

// serveNonAPI handles paths that match no route: it shows that the server is up, and points to the API description.
func (s *Server) serveNonAPI(w http.ResponseWriter, r *http.Request) {
	switch r.URL.Path {
	case "", "/", "/index.html":
		w.Header().Set("Content-Type", "text/html; charset=utf-8")
		fmt.Fprintf(w, "<!DOCTYPE html>\n<title>%s management</title>\n<p>The management API is at /api, its description at <a href=\"api/openapi.json\">/api/openapi.json</a>.</p>\n", s.Product)
	case "/api", "/api/", "/api/index.html":
		http.Redirect(w, r, s.prefix+"/api/openapi.json", http.StatusMovedPermanently)
	default:
		api.ErrNotFound.Send(w)
	}
}
