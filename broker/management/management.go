// Package management owns the HTTP API: what RabbitMQ's management API answers, this one answers. It decides nothing
// itself: it changes metadata through the topology.Editor, asks auth who somebody is, and speaks AMQP to the broker when
// it handles messages.
//
//  1. New puts the rooms of the API together, and their routes. Those here are of what is declared: vhosts, users, exchanges, policies, …
//  2. Serve takes connections; ServeHTTP finds the route of a request, and refuses whom it is not for before anything is looked at.
//  3. The route's handler reads body and path, asks or changes the broker, and gives an answer or a failure.
//  4. Meanwhile the sampler notes the numbers of everything every few seconds, for rates (Sample).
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

// Options are what the API needs, and what an operator has set about it.
type Options struct {
	cluster.Broker
	Rules
	// PathPrefix stands before all paths that Serve answers.
	PathPrefix string
	// Budgets have the memory for large requests and answers. Nil: there is any amount.
	Budgets *limits.Budgets
	// Abandoned reports whether the client of a connection has left while the node was frozen. Nil: none has.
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
	guarded http.Handler // serve
	web     *http.Server

	abandoned func(net.Conn) bool

	askNode      *cluster.Question[nodeAsked, api.Object]
	askResealing *cluster.Question[string, cluster.Resealing]
	askUsage     *cluster.Question[struct{}, []usage.GroupUsage]
}

// Bounds on what a client may do to the server. A request has its time to arrive, and an answer to leave.
const (
	headerTime = 10 * time.Second
	idleTime   = 2 * time.Minute
	headerMax  = 64 << 10
	connsMax   = 1024 // connections at a time; more wait to be accepted
)

// New makes the API. Serve lets clients reach it.
func New(o Options) *Server {
	self := cluster.NewSelf(o.Broker)
	s := &Server{Self: self, Rules: o.Rules, budgets: o.Budgets}
	s.history = history.New(self, func(ctx context.Context) { s.queues.Recount(ctx) })
	open := clients.New(self, s.history)
	s.queues = queues.New(self, s.history, open)
	s.askNode = cluster.NewQuestion(self, "node", 0, s.nodeHere)
	s.askResealing = cluster.NewQuestion(self, "resealing", 0, s.resealingHere)
	s.askUsage = cluster.NewQuestion(self, "usage", 0, s.usageHere)
	s.router = api.NewRouter(slices.Concat(s.routes(), open.Routes(), s.queues.Routes(), messages.New(self, open).Routes(), clusterapi.New(self).Routes()))
	s.abandoned = o.Abandoned
	s.guarded = logs.Guard(o.Logger, s.unlessAbandoned(s.serve))
	answers := audit.Handler(o.Audit, s)
	if o.Page != nil {
		answers = o.Page(answers)
	}
	s.web = &http.Server{
		Handler: http.StripPrefix(o.PathPrefix, answers), ReadHeaderTimeout: headerTime, ReadTimeout: api.ReadTime, WriteTimeout: api.WriteTime, IdleTimeout: idleTime,
		MaxHeaderBytes: headerMax, ConnContext: WithConn, ErrorLog: log.New(o.Logger, "", 0),
	}
	return s
}

// Serve answers what comes to the listener, until Close.
func (s *Server) Serve(l net.Listener) error {
	err := s.web.Serve(&boundedListener{Listener: l, places: make(chan struct{}, connsMax)})
	if errors.Is(err, http.ErrServerClosed) {
		return nil
	}
	return err
}

// Sample notes the numbers of everything from time to time, until the context ends.
func (s *Server) Sample(ctx context.Context) { s.history.Run(ctx) }

// Close ends the API. Requests under way have a moment to end.
func (s *Server) Close() error {
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	if err := s.web.Shutdown(ctx); err != nil {
		return s.web.Close()
	}
	return nil
}

// ServeHTTP implements http.Handler.
func (s *Server) ServeHTTP(w http.ResponseWriter, r *http.Request) { s.guarded.ServeHTTP(w, r) }

func (s *Server) serve(w http.ResponseWriter, r *http.Request) {
	if r.Body != nil && r.Body != http.NoBody {
		defer letGo(w, r)()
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
		s.outside(w, r)
		return
	}
	h.Set("Allow", place.Allowed())
	route := place.Route(r.Method)
	switch {
	case r.Method == http.MethodOptions:
		w.WriteHeader(http.StatusOK)
		return
	case route == nil:
		w.WriteHeader(http.StatusMethodNotAllowed)
		return
	}
	r.URL.RawQuery = api.Escaped(r.URL.RawQuery)
	q := &request{&api.Request{HTTP: r, Writer: w, Values: values, BodyMax: s.BodyMax, Budgets: s.budgets}, s}
	defer q.Release()
	if f := q.authorise(route); f != nil {
		f.Send(w)
		return
	}
	if by := q.awaitTurn(); by != nil {
		h.Set("Retry-After", "1")
		(&api.Failure{Status: http.StatusTooManyRequests, Kind: "too_many_requests", Reason: by.With(by.Limit()) + " is reached"}).Send(w)
		return
	}
	if q.isFixed(route) {
		w.WriteHeader(http.StatusMethodNotAllowed)
		return
	}
	q.pay()
	if err := q.claim(route); err != nil {
		api.AsFailure(err).Send(w)
		return
	}
	a, err := route.Handle(q.Request)
	if err == nil && r.Method != http.MethodGet && r.Method != http.MethodHead {
		err = s.Editor.Settled(r.Context())
	}
	if err == nil {
		err = a.Send(w, r)
	}
	if err != nil {
		f := api.AsFailure(err)
		if f == api.ErrInternal {
			s.Logger.Error().Err(err).Str("method", r.Method).Str("path", r.URL.Path).Msg("a request failed")
		}
		f.Send(w)
	}
}

// What is left of a body when the answer is made is read and dropped, so much and for so long: a client that still sends would find
// its connection reset, and no answer.
const (
	dropMax  = 64 << 20
	dropTime = 5 * time.Second
)

// unread is a body, and whether its end was reached.
type unread struct {
	io.ReadCloser
	ended bool
}

// Read implements io.Reader.
func (u *unread) Read(b []byte) (int, error) {
	n, err := u.ReadCloser.Read(b)
	u.ended = u.ended || errors.Is(err, io.EOF)
	return n, err
}

// letGo lets the answer leave before the body is there, and gives what to do when it is made.
func letGo(w http.ResponseWriter, r *http.Request) func() {
	control := http.NewResponseController(w)
	if control.EnableFullDuplex() != nil {
		return func() {} // no connection of HTTP/1
	}
	body := &unread{ReadCloser: r.Body}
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

// outside answers what is asked about nothing in the API: whether somebody is here, and where to read on.
func (s *Server) outside(w http.ResponseWriter, r *http.Request) {
	switch r.URL.Path {
	case "", "/", "/index.html":
		w.Header().Set("Content-Type", "text/html; charset=utf-8")
		fmt.Fprintf(w, "<!DOCTYPE html>\n<title>%s management</title>\n<p>The management API is at /api, its description at <a href=\"api/openapi.json\">/api/openapi.json</a>.</p>\n", s.Product)
	case "/api", "/api/", "/api/index.html":
		http.Redirect(w, r, "/api/openapi.json", http.StatusMovedPermanently)
	default:
		api.ErrNotFound.Send(w)
	}
}
