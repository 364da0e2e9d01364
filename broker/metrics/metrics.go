// Package metrics serves a node's metrics in Prometheus's text format. It uses the names and labels of RabbitMQ's plugin, so that
// dashboards and alerts for RabbitMQ work.
//
//  1. Serve accepts connections; ServeHTTP selects the page: the node's totals (aggregated), all metrics per object, or selected families (detailed).
//  2. collect.go reads what other packages keep: the counters of stats, the machines of the groups, the open connections.
//  3. A family is a table of metrics for one kind of object. It is written per object, or aggregated.
//
// Nothing is gathered between requests, and nothing is counted here.
package metrics

import (
	"cmp"
	"compress/gzip"
	"context"
	"errors"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/rs/zerolog"

	"github.com/warrenmq/warren/broker/auth"
	"github.com/warrenmq/warren/broker/browse"
	"github.com/warrenmq/warren/broker/group"
	"github.com/warrenmq/warren/broker/limits"
	"github.com/warrenmq/warren/broker/link"
	"github.com/warrenmq/warren/broker/logs"
	"github.com/warrenmq/warren/broker/queue"
	"github.com/warrenmq/warren/broker/sealing"
	"github.com/warrenmq/warren/broker/session"
	"github.com/warrenmq/warren/broker/topology"
)

// Options are the sources of the metrics.
type Options struct {
	Catalog  func() *topology.Catalog
	Registry *session.Registry
	Alarms   *limits.Alarms
	Groups   func() []*group.Group
	// Authority checks passwords if Authenticate is set.
	Authority *auth.Authority
	// Storage returns the disk statistics; nil if nothing is stored on disk.
	Storage func() Storage
	// Usage visits the usage per user and vhost since the start, as counted by groups while they were led here; nil: usage is not counted.
	Usage func(visit func(queue.Account, queue.Usage))
	// Keys are the keys of encrypted vhosts; nil: there are none.
	Keys *sealing.Keys
	// Ways returns the status of the routes to the groups; nil if there are no other nodes.
	Ways func() []link.RouteStatus
	// Unreachable returns how many other nodes of the cluster cannot be reached.
	Unreachable func() int
	Settings
	Identity
	// Limits returns how much memory may be used and how much disk must be free, in bytes; 0: no limit.
	Limits func() (memory, disk uint64)
	// DiskAlarmLimit returns the free disk space below which publishers are blocked just now. It can be more than Limits says. Nil: it is not shown.
	DiskAlarmLimit func() uint64
	// AwaitThaw waits until a node that was frozen knows which groups it still leads. Nil: it always does.
	AwaitThaw func(context.Context)
	Logger    zerolog.Logger
}

// Settings are the operator's settings.
type Settings struct {
	Path         string // of the pages. Default /metrics
	PerObject    bool   // Path serves per-object metrics
	Authenticate bool   // only users with the tag monitoring or administrator have access
}

// Identity is what the node reports about itself.
type Identity struct {
	Node, Cluster string // Cluster applies unless a user has set another name
	Version       string // of RabbitMQ, as clients expect it
	Own           string // Warren's
	DataDir       string
	Started       time.Time
}

// Storage is a node's disk statistics. The fields are counters since the start, except those marked "current".
type Storage struct {
	Syncs       uint64
	SyncSeconds float64
	LogBytes    uint64 // written to the log
	Written     uint64 // all bytes written
	DiskBytes   uint64 // current disk usage
	HeldBytes   uint64 // current size of the retained entries
	Groups      []GroupProgress
}

// GroupProgress is the progress of a group's log.
type GroupProgress struct {
	Group              uint64
	Term               uint64
	Written            uint64        // index of the newest entry that is on the disk
	Snapshot           uint64        // index of the newest snapshot
	Latency            time.Duration // from writing an entry to its commit, for a recent entry
	Committed, Applied uint64        // indexes
	Entries, Bytes     uint64        // applied
	ColdReads          uint64        // of entries that were not in memory
	// Leads means that the group is led here; it has Members voters. Behind is how many entries the slowest other member lacks. Silent is
	// the longest time since the last message from any other member.
	Leads   bool
	Members int
	Behind  uint64
	Silent  time.Duration
}

// Server answers Prometheus. It is safe for concurrent use.
type Server struct {
	Options
	http  *http.Server
	turn  chan struct{} // semaphore for the requests in progress
	heads *browse.Heads
}

// Limits on HTTP clients. Requests beyond requestsMax wait.
const (
	readTime    = 10 * time.Second
	writeTime   = 2 * time.Minute
	stallTime   = 10 * time.Second // of one write
	idleTime    = 2 * time.Minute
	headerMax   = 16 << 10
	requestsMax = 2
	filterMax   = 1024 // bytes of a pattern
)

// New creates a server. Call Serve to accept scrapes.
func New(o Options) *Server {
	o.Path = cmp.Or(o.Path, "/metrics")
	s := &Server{Options: o, turn: make(chan struct{}, requestsMax), heads: browse.NewHeads()}
	s.http = &http.Server{
		Handler: logs.Guard(o.Logger, s), ReadHeaderTimeout: readTime, ReadTimeout: readTime, WriteTimeout: writeTime, IdleTimeout: idleTime,
		MaxHeaderBytes: headerMax, ErrorLog: log.New(o.Logger, "", 0),
	}
	return s
}

// Serve serves the listener's connections until Close.
func (s *Server) Serve(l net.Listener) error {
	if err := s.http.Serve(l); !errors.Is(err, http.ErrServerClosed) {
		return err
	}
	return nil
}

// Close shuts the server down. Requests in progress get a second to finish.
func (s *Server) Close() error {
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	if err := s.http.Shutdown(ctx); err != nil {
		return s.http.Close()
	}
	return nil
}

// contentType is that of Prometheus's text format.
const contentType = "text/plain; version=0.0.4; charset=utf-8"

// ServeHTTP implements http.Handler.
func (s *Server) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	rest, found := strings.CutPrefix(r.URL.Path, s.Path)
	which := strings.TrimSuffix(strings.TrimPrefix(rest, "/"), "/")
	switch {
	case !found || rest != "" && rest[0] != '/':
		http.NotFound(w, r)
		return
	case r.Method != http.MethodGet && r.Method != http.MethodHead:
		w.Header().Set("Allow", "GET, HEAD")
		w.WriteHeader(http.StatusMethodNotAllowed)
		return
	case s.Authenticate && !s.mayLook(r):
		w.Header().Set("Www-Authenticate", `Basic realm="RabbitMQ Prometheus"`)
		w.WriteHeader(http.StatusUnauthorized)
		return
	}
	write := pages[which]
	if write == nil {
		http.Error(w, "Unknown Registry", http.StatusNotFound)
		return
	}
	f, err := readFilter(r)
	if err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}
	if s.AwaitThaw != nil {
		s.AwaitThaw(r.Context())
	}
	select {
	case s.turn <- struct{}{}:
		defer func() { <-s.turn }()
	case <-r.Context().Done():
		return
	}
	s.send(w, r, func(p *page) { write(s, p, f) })
}

// impatient gives up on a client that has stopped reading: other scrapes wait for its turn.
type impatient struct {
	to  http.ResponseWriter
	end time.Time // of the whole answer
}

// Write implements io.Writer.
func (w impatient) Write(b []byte) (int, error) {
	control := http.NewResponseController(w.to)
	_ = control.SetWriteDeadline(time.Now().Add(min(stallTime, time.Until(w.end)))) // without deadlines it just writes
	defer func() { _ = control.SetWriteDeadline(w.end) }()
	return w.to.Write(b)
}

// send writes a page, compressed if the client accepts gzip.
func (s *Server) send(w http.ResponseWriter, r *http.Request, write func(*page)) {
	w.Header().Set("Content-Type", contentType)
	out := io.Writer(impatient{w, time.Now().Add(writeTime)})
	if strings.Contains(r.Header.Get("Accept-Encoding"), "gzip") {
		w.Header().Set("Content-Encoding", "gzip")
		z, _ := gzip.NewWriterLevel(out, gzip.BestSpeed) // the level is valid
		defer func() { _ = z.Close() }()                 // fails only if the client is gone
		out = z
	}
	p := &page{ctx: r.Context(), out: out}
	write(p)
	p.flush()
}

// mayLook reports whether a request comes from a monitoring user or an administrator.
func (s *Server) mayLook(r *http.Request) bool {
	peer := &net.TCPAddr{}
	if host, _, err := net.SplitHostPort(r.RemoteAddr); err == nil {
		peer.IP = net.ParseIP(host)
	}
	principal, err := s.Authority.Request(r, peer, "")
	return err == nil && principal.HasTag(s.Catalog(), "administrator", "monitoring")
}

// filter selects families and objects. The zero value selects all objects and no family.
type filter struct {
	families map[string]bool
	vhosts   []string       // nil: all
	queue    *regexp.Regexp // nil: all
}

func readFilter(r *http.Request) (f filter, err error) {
	query, err := url.ParseQuery(strings.ReplaceAll(r.URL.RawQuery, ";", "%3B")) // Go takes no semicolon
	if err != nil {
		return f, fmt.Errorf("the query is invalid: %w", err)
	}
	f.families, f.vhosts = map[string]bool{}, query["vhost"]
	for _, name := range query["family"] {
		f.families[name] = true
	}
	patterns := query["queue"]
	switch {
	case len(patterns) > 1:
		return f, errors.New("Only one 'queue' query parameter is allowed") //nolint:staticcheck // RabbitMQ's words
	case len(patterns) == 0 || patterns[0] == "":
		return f, nil
	case len(patterns[0]) > filterMax:
		return f, errors.New("'queue' regex too long")
	}
	if f.queue, err = regexp.Compile(patterns[0]); err != nil {
		return f, fmt.Errorf("the 'queue' regex is invalid: %w", err)
	}
	return f, nil
}

// wants reports whether the filter selects the objects of a vhost. For queues, wantsQueue also matches the name.
func (f *filter) wants(vhost string) bool { return f.vhosts == nil || slices.Contains(f.vhosts, vhost) }

func (f *filter) wantsQueue(vhost, name string) bool {
	return f.wants(vhost) && (f.queue == nil || f.queue.MatchString(name))
}
