package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/coreos/go-systemd/v22/daemon"
	"github.com/mattn/go-isatty"
	"github.com/rs/zerolog"

	"github.com/warrenmq/warren/broker/settings"
	"github.com/warrenmq/warren/cluster/etcdmeta"
	"github.com/warrenmq/warren/cluster/membership"
	"github.com/warrenmq/warren/cmd/warren/internal/budget"
	"github.com/warrenmq/warren/cmd/warren/internal/clustered"
	"github.com/warrenmq/warren/cmd/warren/internal/configure"
	"github.com/warrenmq/warren/cmd/warren/internal/interrupt"
	"github.com/warrenmq/warren/cmd/warren/internal/journal"
	"github.com/warrenmq/warren/cmd/warren/internal/nodes"
	"github.com/warrenmq/warren/store"
)

// program is this process: its log and its control socket, which outlive a broker that is stopped and started again.
//
// owner: program.run
type program struct {
	from    settings.Sources
	values  *settings.Values // as last read
	journal *journal.Journal
	logger  zerolog.Logger
	stop    context.CancelFunc
	heard   func() bool // whether a signal has asked the process to stop
	hangups chan os.Signal
	orders  chan func(context.Context) // the operator's requests
	damage  damage
	socket  *controlSocket // nil: there is none
	remote  *remote
	opened  func() error   // calls open the first time
	booting atomic.Bool    // a broker is being started; any goroutine may read it
	joining atomic.Bool    // it is joining another node's cluster; any goroutine may read it
	address string         // where other nodes reach this one; "": nowhere
	unlist  func()         // removes the node from this machine's list; nil: it is not listed
	running *server        // nil: the broker is stopped
	search  *search        // nil: the node does not wait for its peers
	last    clustered.Last // what the stopped node last knew of its cluster
	served  bool           // a broker has been ready in this process
	founds  bool           // a reset removed its certificate; it makes a new one when it starts
	undo    []func() error // in the order in which they were opened
}

// serve runs a broker until it is told to stop.
func serve(args []string, from settings.Sources) (err error) {
	budget.DeferCollection()
	budget.AvoidHugePages()
	configure.IgnoreProxies()
	var rest []string
	if from.Flags, rest, err = settings.ReadFlags(args); err != nil {
		return err
	}
	if len(rest) > 0 {
		return unexpectedArgument(rest[0])
	}
	from.Prompt = sync.OnceValues(askPassphrase) // at the start, and not at each reload
	p := &program{from: from, hangups: make(chan os.Signal, 1), orders: make(chan func(context.Context))}
	p.damage.hopeless = make(chan error, 1)
	if p.values, err = loadAndClaim(from); err != nil {
		return err
	}
	signal.Notify(p.hangups, syscall.SIGHUP)
	signal.Notify(make(chan os.Signal, 1), syscall.SIGPIPE) // the log's reader may exit; ignoring the signal would be inherited by child processes
	if p.journal, err = journal.Open(p.values); err != nil {
		return err
	}
	ctx := p.hearSignals() // only now: opening a pipe may wait for ever
	p.logger = p.journal.Area("default")
	if err := p.finishAside(); err != nil {
		return errors.Join(err, p.journal.Close())
	}
	p.remote = newRemote(p.logger)
	p.undo = []func() error{p.journal.Close, p.remote.end}
	p.opened = sync.OnceValue(p.open)
	err = p.begin(ctx)
	if errors.Is(err, membership.ErrOldCopy) || errors.Is(err, etcdmeta.ErrSetBack) {
		return p.reexec(err)
	}
	if errors.Is(err, errNeedsReset) && p.socket != nil { // the reset needs a running process
		p.logger.Error().Msgf("the broker stays stopped: %v", err)
		p.remote.hold()
		p.tellSupervisor(daemon.SdNotifyReady) // for commands, as after stop_app
		return p.run(ctx)
	}
	if errors.Is(err, store.ErrInUse) && p.values.DirBeside() != "" {
		err = fmt.Errorf("%w; a second node needs its own RABBITMQ_NODENAME and RABBITMQ_NODE_PORT, or its own RABBITMQ_MNESIA_DIR or --data-dir", err)
	}
	if err != nil && ctx.Err() == nil { // else it was told to stop meanwhile
		return errors.Join(err, p.close())
	}
	return p.run(ctx)
}

// hearSignals returns a context that ends with a signal, or with p.stop. A second Ctrl-C ends the process at once. A second SIGTERM does
// not: scripts repeat it until the process is gone.
func (p *program) hearSignals() (ctx context.Context) {
	signal.Notify(make(chan os.Signal, 1), syscall.SIGTERM)
	signalled, _ := interrupt.By(syscall.SIGTERM, os.Interrupt) // for the life of the process
	p.heard = func() bool { return signalled.Err() != nil }
	ctx, p.stop = context.WithCancel(signalled)
	return ctx
}

// begin starts a broker, unless the node has to find its cluster first.
func (p *program) begin(ctx context.Context) (err error) {
	if p.search, err = p.openSearch(); err != nil {
		return err
	}
	if p.search == nil {
		return p.startBroker(ctx)
	}
	if err := p.opened(); err != nil {
		return errors.Join(err, p.endSearch())
	}
	p.register(clusterAddress(p.values))
	return nil
}

// open opens the resources of the process, once its first broker holds the data directory, or the node waits for its peers.
func (p *program) open() (err error) {
	if err := keepClaim(p.values); err != nil {
		return err
	}
	if p.socket, err = p.openSocket(configure.ControlSocket(p.values), listenAt); err != nil {
		return err
	}
	if p.socket != nil {
		p.undo = append(p.undo, p.socket.close)
	}
	file := p.values.Text("pid_file")
	if file == "" {
		return nil
	}
	_ = store.MakeDir(filepath.Dir(file), 0o755) // as RabbitMQ does; the write reports a failure
	remove, err := writeRunFile("pid_file", file, fmt.Sprintln(os.Getpid()))
	if err != nil {
		return err
	}
	p.undo = append(p.undo, remove)
	return nil
}

// run handles signals and the operator's requests, one at a time.
func (p *program) run(ctx context.Context) error {
	for ctx.Err() == nil {
		select {
		case <-p.hangups:
			_ = p.reload() // errors are logged
		case order := <-p.orders:
			order(ctx)
		case <-p.search.due():
			if err := p.askPeers(ctx); err != nil && ctx.Err() == nil {
				return errors.Join(err, p.close())
			}
		case why := <-p.damage.hopeless:
			p.stop()
			return p.reexec(why)
		case <-ctx.Done():
		}
	}
	p.logger.Info().Msg("stopping")
	p.tellSupervisor(daemon.SdNotifyStopping)
	return p.close()
}

// startBroker starts a broker, and announces that it is ready. If that fails, nothing of the broker is left open.
func (p *program) startBroker(ctx context.Context) error {
	s := &server{
		from: p.from, configured: p.values, values: p.values, journal: p.journal, logger: p.logger,
		stop: p.stop, damage: &p.damage, founds: p.founds, remote: p.remote, hangUp: p.reload,
		takesNodes: p.takesNodes, again: p.served,
	}
	s.inTurn = func(ctx context.Context, do func() error) error { return p.inTurn(ctx, s, do) }
	s.waits = func() error { // probes must be answered, or the other nodes may never be started
		err := p.opened()
		p.register(clusterAddress(p.values))
		return err
	}
	p.booting.Store(true)
	defer p.booting.Store(false)
	err := s.start(ctx)
	if err == nil {
		err = p.expose(s)
	}
	if err != nil {
		return errors.Join(err, s.close())
	}
	p.running, p.last, p.founds, p.served = s, clustered.Last{}, false, true
	p.logger.Info().Msgf("Server startup complete; ready %d ms after the process began", time.Since(began).Milliseconds())
	p.tellSupervisor(daemon.SdNotifyReady)
	if isatty.IsTerminal(os.Stdout.Fd()) {
		fmt.Print(s.greeting())
	}
	return nil
}

// expose lets tools and other nodes reach a broker that has started.
func (p *program) expose(s *server) (err error) {
	if err := p.opened(); err != nil {
		return err
	}
	var address string
	if s.cluster != nil {
		address = s.cluster.Advertise
	} else if address, err = p.listenAlone(); err != nil {
		return err
	}
	p.register(address)
	return s.announce(p.socket)
}

// register lets tools and other nodes on this machine find the node by its name. address is where it listens for nodes, if it does.
func (p *program) register(address string) {
	if p.address = address; p.socket == nil {
		return
	}
	n := nodes.Node{Name: p.socket.node, Socket: p.socket.path, Address: address}
	var err error
	if p.unlist, err = nodes.OwnList().Enter(n); err != nil {
		p.logger.Debug().Err(err).Msg("rabbitmqctl -n does not find this node by its name")
	}
}

// startApp starts the broker again, with the current settings.
func (p *program) startApp(ctx context.Context) error {
	if p.running != nil {
		return nil
	}
	if err := errors.Join(p.endSearch(), p.finishAside(), p.readSettings()); err != nil {
		return err
	}
	err := p.begin(ctx)
	if err == nil {
		err = p.awaitPeers(ctx)
	}
	if err != nil && p.search == nil {
		p.remote.hold()
	}
	if errors.Is(err, membership.ErrOldCopy) {
		p.damage.requestRestart(err)
	}
	return err
}

// stopApp stops the broker as SIGTERM does, but leaves the process running.
func (p *program) stopApp() error {
	s := p.running
	if s == nil && p.search != nil {
		defer p.remote.hold()
	}
	if s == nil {
		return p.endSearch()
	}
	if s.cluster != nil {
		p.last = s.cluster.Last()
	}
	p.running = nil
	err := s.close()
	p.remote.hold()
	p.logger.Info().Msg("the broker is stopped until rabbitmqctl start_app")
	return err
}

// readSettings rereads the settings for a broker that is to start. The data directory and name, for which the control socket was opened, must not change.
func (p *program) readSettings() error {
	values, err := loadSettings(p.from)
	if err != nil {
		return err
	}
	for _, key := range []string{"data_dir", "node_name", "ephemeral"} {
		if values.Text(key) != p.values.Text(key) {
			return fmt.Errorf("%s has changed, which takes a new process: stop this one", key)
		}
	}
	p.values = values
	return p.journal.Reload(values)
}

// reload reopens the log files, even if the new settings are invalid, and rereads the settings. It logs failures and returns them.
func (p *program) reload() error {
	reopened := p.journal.Reopen()
	if reopened != nil {
		p.logger.Error().Err(reopened).Msg("the log goes on in the file that was open")
	}
	var err error
	switch {
	case p.running != nil:
		err = p.running.reload()
	case p.search != nil:
		p.logger.Warn().Msg("the node waits for its peers: rabbitmqctl start_app reads the settings again")
	default:
		err = p.readSettings()
	}
	if err != nil {
		p.logger.Error().Err(err).Msg("the settings stay as they are")
		err = fmt.Errorf("the settings stay as they are: %w", err)
	}
	return errors.Join(reopened, err)
}

// inTurn calls do on the goroutine of run, unless the broker s has stopped by then. Any other goroutine may call it.
func (p *program) inTurn(ctx context.Context, s *server, do func() error) error {
	ctx, cancel := context.WithTimeout(ctx, operatorTime) // a broker that is being stopped waits for the request
	defer cancel()
	done := make(chan error, 1)
	order := func(context.Context) {
		if p.running != s {
			done <- errors.New("the broker has stopped")
			return
		}
		done <- do()
	}
	select {
	case p.orders <- order:
		return <-done
	case <-ctx.Done():
		return fmt.Errorf("the node is starting or stopping: %w", ctx.Err())
	}
}

// tellSupervisor reports a state to systemd, if systemd has started the broker.
func (p *program) tellSupervisor(state string) {
	if _, err := daemon.SdNotify(false, state); err != nil {
		p.logger.Warn().Err(err).Msg("systemd cannot be told: " + state)
	}
}

// close closes the broker, and then the resources of the process.
func (p *program) close() (err error) {
	if p.running != nil {
		err = p.running.close()
	}
	if p.unlist != nil {
		p.unlist()
	}
	return errors.Join(err, p.endSearch(), closeAll(p.undo))
}

// closeAll calls the close functions in reverse order.
func closeAll(opened []func() error) (err error) {
	for _, end := range slices.Backward(opened) {
		err = errors.Join(err, end())
	}
	return err
}
