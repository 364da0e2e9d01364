package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/warrenmq/warren/broker/audit"
	"github.com/warrenmq/warren/broker/limits"
	"github.com/warrenmq/warren/broker/logs"
	"github.com/warrenmq/warren/broker/management"
	"github.com/warrenmq/warren/cmd/warren/internal/configure"
	"github.com/warrenmq/warren/cmd/warren/internal/datatools"
	"github.com/warrenmq/warren/cmd/warren/internal/nodes"
)

// controlSocket lets the process's user, and root, administer it without a password. It serves the requests about the process itself, and
// passes the rest to the broker while one runs.
type controlSocket struct {
	node    string
	path    string
	booting *atomic.Bool
	http    *http.Server
	serving sync.WaitGroup
	closing chan struct{} // closed when no more orders are accepted

	mu     sync.Mutex // guards what follows
	broker *attached  // nil: it is stopped
}

// attached is a broker that takes requests from the socket.
type attached struct {
	handler  http.Handler
	requests sync.WaitGroup
	ctx      context.Context // cancels the requests
}

// hasNoSockets reports whether the system refused to make a socket, for another reason than a rival or a lack of permission. File systems
// without sockets, such as Windows shares and folders shared with a virtual machine, each have an error of their own.
func hasNoSockets(err error) bool {
	_, refused := errors.AsType[*os.SyscallError](err)
	return refused && !errors.Is(err, syscall.EADDRINUSE) && !errors.Is(err, syscall.EACCES)
}

// operatorTime bounds reading a request's header, and requests in progress when the broker stops.
const operatorTime = 5 * time.Second

// openSocket listens; it returns nil if there is to be no socket. A data directory that cannot have one is no reason not to start.
func (p *program) openSocket(path string, listen func(string) (net.Listener, error)) (*controlSocket, error) {
	if path == "" {
		return nil, nil
	}
	l, err := listen(path)
	refused := hasNoSockets(err) && !p.values.Said("control_socket")
	if refused {
		p.logger.Info().Err(err).Msg("no socket can be made in the data directory: the control socket goes to the directory for temporary files")
		l, err = nodes.ListenElsewhere(path)
	}
	if refused && err != nil || errors.Is(err, nodes.ErrLongPath) {
		p.logger.Warn().Err(err).Msg("there is no control socket, which the command-line tools and joining by the cookie need: set control_socket to another path")
		return nil, nil
	}
	if err != nil {
		return nil, fmt.Errorf("cannot listen for the command-line tools: %w; give control_socket another path", err)
	}
	c := &controlSocket{node: p.values.Text("node_name"), path: path, booting: &p.booting, closing: make(chan struct{})}
	c.http = &http.Server{
		Handler: logs.Guard(p.logger, guardRemote(p.routes(c))), ReadHeaderTimeout: operatorTime, ErrorLog: log.New(p.logger, "", 0),
		ConnContext: management.WithConn,
	}
	for _, l := range []net.Listener{trustedListener{l}, p.remote} {
		c.serving.Go(func() {
			if err := c.http.Serve(l); err != nil && !errors.Is(err, http.ErrServerClosed) {
				p.logger.Error().Err(err).Msg("the control socket has ended")
			}
		})
	}
	return c, nil
}

// replaceable reports whether a new socket may take a file's place. Copying may have turned an old one into an empty file. A socket
// cannot be synced, so after a power cut its name may also lead to a file that was removed just before it was made.
func replaceable(info os.FileInfo) bool {
	return info.Mode()&(os.ModeDir|os.ModeDevice|os.ModeNamedPipe) == 0 && (!info.Mode().IsRegular() || info.Size() == 0 || info.Name() == configure.SocketName)
}

// listenAt creates a socket that only this user can open, replacing a stale one.
func listenAt(path string) (net.Listener, error) {
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		return nil, err
	}
	if conn, err := nodes.Dial(context.Background(), path); err == nil {
		_ = conn.Close()
		return nil, fmt.Errorf("%s: the control socket is in use by another process", path)
	}
	if info, err := os.Lstat(path); err == nil && !replaceable(info) {
		return nil, fmt.Errorf("%s is no socket, and stays as it is", path)
	}
	if err := removeIfThere(path); err != nil {
		return nil, err
	}
	l, err := nodes.Listen(path)
	if err != nil {
		return nil, err
	}
	if err := os.Chmod(path, 0o600); err != nil && !knowsPeers { // not every file system has modes
		return nil, errors.Join(err, l.Close())
	}
	return l, nil
}

// trustedListener accepts only clients that run as the broker's user, or as root.
type trustedListener struct{ net.Listener }

// Accept implements net.Listener.
func (l trustedListener) Accept() (net.Conn, error) {
	for {
		conn, err := limits.Accept(l.Listener)
		if err != nil || trusted(conn) {
			return conn, err
		}
		_ = conn.Close()
	}
}

// order holds the parameters of an operator's request about the process.
type order struct {
	Force        bool   // reset: without asking the cluster
	Node, Cookie string // join: the node to join, and a cookie that overrides the settings
	Far          bool   // become-first: the joining node is on another machine; it expects this one to be Node
	From         string // become-first: the name of the node that joins
}

// routes are the requests that need no broker.
func (p *program) routes(c *controlSocket) http.Handler {
	mux := http.NewServeMux()
	mux.Handle("/", c)
	for path, do := range map[string]func(context.Context, order) (string, error){
		"stop-app":     func(context.Context, order) (string, error) { return "", p.stopApp() },
		"start-app":    func(ctx context.Context, _ order) (string, error) { return "", p.startApp(ctx) },
		"reset":        p.reset,
		"join":         p.join,
		"become-first": p.becomeFirst,
	} {
		mux.Handle("POST /control/"+path, audit.Handler(p.journal.Audit, p.ordered(c, do)))
	}
	mux.HandleFunc("GET /control/profile/{kind}", serveProfile)
	mux.HandleFunc("POST /control/stop", func(w http.ResponseWriter, r *http.Request) {
		if a := c.enter(); a != nil { // the broker records who asks, and knows the other nodes
			a.serve(w, r)
			return
		}
		w.WriteHeader(http.StatusAccepted)
		p.stop()
	})
	return mux
}

// ordered has program.run carry out a request, and responds with its message.
func (p *program) ordered(c *controlSocket, do func(context.Context, order) (string, error)) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		var o order
		err := json.NewDecoder(http.MaxBytesReader(w, r.Body, 4<<10)).Decode(&o)
		if r.Header.Get(datatools.HeaderNode) != "" {
			err = errors.New("a node that is stopped cannot be reached through another one: run the command on the node itself")
		}
		if o.From == c.node { // it would wait for its own order to end
			err = errItself
		} else if o.From != "" && err == nil { // the two might wait for each other
			err = p.takesNodes(c.node)
		}
		if err != nil {
			answer(w, err)
			return
		}
		said, done := "", make(chan struct{})
		select {
		case p.orders <- func(ctx context.Context) { said, err = do(ctx, o); close(done) }:
			<-done
		case <-c.closing:
			err = errors.New("the process is about to end")
		case <-r.Context().Done():
			return
		}
		giveJSON(w, map[string]string{"said": said}, err)
	}
}

// attach passes requests to a broker until detach is called. detach waits for the requests in progress, and cancels them after operatorTime.
func (c *controlSocket) attach(handler http.Handler) (detach func() error) {
	ctx, cancel := context.WithCancel(context.Background())
	a := &attached{handler: handler, ctx: ctx}
	c.set(a)
	return func() error {
		defer cancel()
		c.set(nil)
		answered := make(chan struct{})
		go func() {
			a.requests.Wait()
			close(answered)
		}()
		select {
		case <-answered:
		case <-time.After(operatorTime):
		}
		return nil
	}
}

func (c *controlSocket) set(a *attached) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.broker = a
}

// enter counts a request and returns the broker that must serve it; nil if it is stopped.
func (c *controlSocket) enter() *attached {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.broker != nil {
		c.broker.requests.Add(1)
	}
	return c.broker
}

// ServeHTTP implements http.Handler for what needs the broker.
func (c *controlSocket) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if a := c.enter(); a != nil {
		a.serve(w, r)
		return
	}
	reason, booting := "the broker is stopped: see rabbitmqctl start_app", c.booting.Load()
	if booting {
		reason = "the broker is starting: see rabbitmqctl await_startup"
	}
	reply(w, http.StatusServiceUnavailable, map[string]any{
		"error": "stopped", "reason": reason, "booting": booting, "node": c.node, "pid": os.Getpid(),
	})
}

func (a *attached) serve(w http.ResponseWriter, r *http.Request) {
	defer a.requests.Done()
	ctx, cancel := context.WithCancel(r.Context())
	defer cancel()
	defer context.AfterFunc(a.ctx, cancel)()
	a.handler.ServeHTTP(w, r.WithContext(ctx))
}

func (c *controlSocket) close() error {
	close(c.closing)
	ctx, cancel := context.WithTimeout(context.Background(), time.Second) // the broker has waited for its requests
	defer cancel()
	err := c.http.Shutdown(ctx)
	if err != nil {
		err = c.http.Close()
	}
	c.serving.Wait()
	return err
}
