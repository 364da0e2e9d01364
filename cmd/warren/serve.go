package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/rs/zerolog"

	"github.com/warrenmq/warren/broker"
	"github.com/warrenmq/warren/broker/auth"
	"github.com/warrenmq/warren/broker/limits"
	"github.com/warrenmq/warren/broker/metrics"
	"github.com/warrenmq/warren/broker/sealing"
	"github.com/warrenmq/warren/broker/settings"
	"github.com/warrenmq/warren/broker/truststore"
	"github.com/warrenmq/warren/cluster/raftlog"
	"github.com/warrenmq/warren/cmd/warren/internal/backup"
	"github.com/warrenmq/warren/cmd/warren/internal/budget"
	"github.com/warrenmq/warren/cmd/warren/internal/clustered"
	"github.com/warrenmq/warren/cmd/warren/internal/configure"
	"github.com/warrenmq/warren/cmd/warren/internal/ctl"
	"github.com/warrenmq/warren/cmd/warren/internal/journal"
	"github.com/warrenmq/warren/store"
	"github.com/warrenmq/warren/store/entries"
	"github.com/warrenmq/warren/store/format"
	"github.com/warrenmq/warren/store/metadb"
)

// server is a broker from its start to its stop.
type server struct {
	stop       context.CancelFunc
	journal    *journal.Journal
	logger     zerolog.Logger
	broker     *broker.Broker
	store      *store.Store    // nil if nothing is kept on disk
	dir        string          // the store's directory, whatever the settings say later
	logs       *raftlog.Host   // of the groups in the store
	cluster    *clustered.Node // nil if the node is alone
	closeAll   []func() error  // in the order in which they were opened
	pacer      *budget.Pacer
	damage     *damage
	remote     *remote
	founds     bool                                      // if it is new, it issues itself a certificate even without a cookie
	again      bool                                      // this process has run a broker before, as after stop_app
	master     sealing.Service                           // nil: there are no encrypted vhosts
	trusted    *truststore.Store                         // nil: only authorities are trusted
	inTurn     func(context.Context, func() error) error // runs a function on the goroutine of program.run, and waits for it
	hangUp     func() error                              // what SIGHUP does; called through inTurn
	from       settings.Sources                          // of the settings in force; used only through inTurn
	waits      func() error                              // called when the node holds its data directory and may wait long for other nodes
	takesNodes func(name string) error                   // fails while no node can join this one
	configured *settings.Values                          // the settings in force, without overrides; used only through inTurn
	overrides  map[string]string                         // what commands have set, by key; the same

	mu     sync.Mutex // guards what follows
	values *settings.Values
}

// settings returns the settings in force.
func (s *server) settings() *settings.Values {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.values
}

// shown returns every setting in force, without secrets.
func (s *server) shown() map[string]string {
	shown := map[string]string{}
	for _, v := range s.settings().All() {
		shown[v.Key] = v.Shown()
	}
	return shown
}

// start opens everything, the listeners last.
func (s *server) start(ctx context.Context) (err error) {
	s.logStart()
	memory, err := budget.Memory(s.values)
	if err != nil {
		return err
	}
	budget.LimitHeap(memory)
	s.pacer = budget.OpenPacer(memory)
	s.closeAll = append(s.closeAll, s.pacer.Close)
	config, err := s.configure()
	if err != nil {
		return err
	}
	if s.master, err = configure.OpenMaster(ctx, s.values); err != nil {
		return err
	}
	config.Encryption.Service = s.master
	config.OwnVersion = strings.TrimPrefix(version(), "warren ")
	config.Logger, config.Area, config.Audit = &s.logger, s.journal.Area, s.journal.Audit
	config.Delivered = func() {
		s.logger.Info().Msgf("First delivery of a stored message; %d ms after the process began", time.Since(began).Milliseconds())
	}
	config.Fatal, config.ConfigFiles, config.LogFiles, config.Settings = s.fatal, s.values.Files, s.journal.Names, s.shown
	if config.DefinitionFiles, config.DefinitionsMark, err = configure.LoadDefinitions(ctx, s.values); err != nil {
		return err
	}
	if !s.values.Boolean("ephemeral") {
		if err := s.openStore(ctx, s.values.Text("data_dir"), memory, &config); err != nil {
			return err
		}
	} else if dir := s.values.Text("data_dir"); s.values.Said("cluster_listen") && clustered.Known(dir) {
		return fmt.Errorf("%s is a node of a cluster, and with ephemeral its clients would come to an empty broker: unset that, or cluster_listen", dir)
	}
	s.addPage(&config)
	tracer, closeTracer, err := openTracer(ctx, s.values, config.NodeName, s.logger)
	if err != nil {
		return err
	}
	if tracer != nil {
		config.Tracer = tracer
		s.closeAll = append(s.closeAll, closeTracer)
	}
	s.logger.Info().Str("data_dir", s.dataDir()).Str("node", s.values.Text("node_name")).Int("pid", os.Getpid()).Msgf("%s starts", version())
	if s.broker, err = broker.Start(ctx, config); err != nil {
		return err
	}
	s.closeAll = append(s.closeAll, s.broker.Close)
	if s.cluster != nil {
		s.cluster.Serve(s.broker)
		s.closeAll = append(s.closeAll, s.cluster.Rest)
	}
	s.warnOfFileSystem()
	time.AfterFunc(time.Second/2, budget.ReleaseProgram) // not while the first clients wait
	return nil
}

// logStart logs the configuration files, and warnings about them.
func (s *server) logStart() {
	for _, file := range s.values.Files {
		s.logger.Info().Msg("config file(s) : " + file) // RabbitMQ's wording: third-party tests look for it
	}
	for _, warning := range s.values.Warnings {
		s.logger.Warn().Msg(warning)
	}
	if idle := s.values.Idle; len(idle) > 0 {
		s.logger.Info().Strs("settings", idle).Msg("settings of RabbitMQ that have no meaning here")
	}
	missing, err := ctl.MissingPlugins(pluginsFile())
	if err != nil {
		s.logger.Warn().Err(err).Msg("the file of enabled plugins cannot be read: only administrators may read events")
	}
	for _, name := range missing {
		s.logger.Warn().Str("plugin", name).Str("file", pluginsFile()).Msg("there is no such plugin, and nothing in its place")
	}
}

// warnOfFileSystem says so if the data directory's file system does not keep synced files through a power cut.
func (s *server) warnOfFileSystem() {
	if s.dir != "" && store.LacksJournal(s.dir) {
		s.logger.Warn().Str("data_dir", s.dir).Msg("the file system has no journal, so a power cut can destroy confirmed messages: " +
			`see "File systems" in docs/reliability.md`)
	}
}

// warn logs a problem that the broker can tolerate.
func (s *server) warn(err error) { s.logger.Warn().Msg(err.Error()) }

// configure makes the broker's Config, and begins to read what its listeners need.
func (s *server) configure() (c broker.Config, err error) {
	if s.trusted, err = configure.OpenTrustStore(s.values, s.warn); err != nil {
		return c, err
	}
	if s.trusted != nil {
		following, stop := context.WithCancel(context.Background())
		go s.trusted.Follow(following)
		s.closeAll = append(s.closeAll, func() error { stop(); return nil })
	}
	c, err = configure.BrokerTrusting(s.values, s.trusted, s.warn)
	c.Logins.Opened = auth.Opened{
		Events: ctl.PluginEnabled(pluginsFile(), "rabbitmq_event_exchange"), Log: s.values.Said("log.exchange") && s.values.Boolean("log.exchange"),
	}
	return c, err
}

// announce attaches the broker to the control socket, if there is one, and writes the ready file.
func (s *server) announce(socket *controlSocket) error {
	if socket != nil {
		o := &operator{s}
		s.closeAll = append(s.closeAll, socket.attach(o.handler()))
	}
	if s.store != nil {
		if err := s.store.Served(); err != nil {
			return err
		}
	}
	file := s.values.Text("ready_file")
	if file == "" {
		return nil
	}
	remove, err := writeRunFile("ready_file", file, s.readyText())
	if err != nil {
		return err
	}
	s.closeAll = append(s.closeAll, remove)
	return nil
}

// readyText returns the contents of a ready file: NAME=ADDRESS for each listener, and NAME_2=ADDRESS and so on for further ones of a kind.
func (s *server) readyText() (text string) {
	seen := map[string]int{}
	for _, l := range s.broker.Listeners() {
		name := readyNames[l.Protocol]
		if seen[name]++; seen[name] > 1 {
			name = fmt.Sprintf("%s_%d", name, seen[name])
		}
		text += fmt.Sprintf("%s=%s\n", name, l.Addr)
	}
	return text
}

// readyNames are the names of listeners in a ready file, by their protocols.
var readyNames = map[string]string{
	"amqp": "AMQP", "amqp/ssl": "AMQPS", "http": "HTTP", "https": "HTTPS",
	"http/prometheus": "METRICS", "https/prometheus": "METRICSS",
}

func (s *server) close() error { return closeAll(s.closeAll) }

// fatalLogTime bounds logging a fatal error: the log's reader may be stuck.
const fatalLogTime = 2 * time.Second

// fatal ends the process: its state can no longer be relied on.
func (s *server) fatal(err error) {
	time.AfterFunc(fatalLogTime, func() { os.Exit(1) })
	s.logger.Error().Err(err).Msg("the broker cannot go on")
	fmt.Fprintln(os.Stderr, "warren:", err)
	os.Exit(1)
}

// lifeSessions is more sessions than a node can have in one life.
const lifeSessions = 1 << 40

// readPatience is how long a file may fail with an input/output error before its messages are given up.
const readPatience = 30 * time.Second

// openStore opens the data directory with its share of the memory, and configures the broker to keep its messages and metadata there.
func (s *server) openStore(ctx context.Context, dir string, memory uint64, config *broker.Config) error {
	options := store.Options{
		Fatal: config.Fatal, Stuck: s.damage.note, Log: func(format string, args ...any) { s.logger.Error().Msgf("store: "+format, args...) },
		Patience: readPatience, Stop: ctx.Done(), Exposed: func(err error) { s.logger.Warn().Msg(err.Error()) },
	}
	budget.SizeStore(memory, &options)
	budget.FitFiles(limits.FilesKept(), &options)
	config.DiskReserve = budget.FitDisk(budget.DiskSize(dir), &options)
	alone := s.values.Text("cluster_listen") == ""
	if !alone {
		options.Begins = format.V2 // the cluster determines the format
	}
	if err := config.Validate(); err != nil {
		return err
	}
	if err := backup.Check(dir); err != nil {
		return err
	}
	if alone {
		if err := clustered.CheckAlone(dir); err != nil {
			return err
		}
	}
	metadata, err := s.openData(ctx, dir, &options, config)
	if errors.Is(err, store.ErrDamaged) && !alone && clustered.Known(dir) {
		if err = s.setAsideDamaged(dir, err); err == nil {
			metadata, err = s.openData(ctx, dir, &options, config)
		}
	}
	if err != nil {
		return err
	}
	s.dir = dir
	s.closeAll, config.Stuck, config.Stalled = append(s.closeAll, s.store.Close), s.store.Stuck, s.store.Stalled
	logs := raftlog.Options{
		Node: config.Node, Store: s.store, Clock: config.Clock, Fatal: config.Fatal, Logger: s.journal.Area("ra"),
	}
	budget.SizeLog(memory, &logs)
	config.Storage = func() metrics.Storage { return usage(s.store, s.logs) }
	if !alone {
		return s.openCluster(ctx, metadata, logs, config)
	}
	upgrade := upgrade{s}
	if err := upgrade.begin(); err != nil {
		return err
	}
	config.Upgrade = upgrade
	s.logs = raftlog.NewHost(logs)
	s.closeAll = append(s.closeAll, s.logs.Close)
	groups, err := entries.Groups(s.store.DB)
	if err != nil {
		return err
	}
	if len(groups) > 0 { // restored data may have more groups than the default
		config.Groups = max(config.Groups, int(slices.Max(groups)))
	}
	config.Meta, config.Log, metadata.AfterLogs = metadata, s.logs, s.logs.AfterRound
	return nil
}

// openData opens the store and the node's local metadata, and starts a new life.
func (s *server) openData(ctx context.Context, dir string, o *store.Options, config *broker.Config) (metadata *metadb.DB, err error) {
	if s.store, err = store.Open(dir, *o); err != nil {
		return nil, err
	}
	begin := s.store.BeginLife
	if s.values.Text("cluster_listen") != "" { // the cluster may know of a newer life
		begin = s.store.NextLife
	}
	if metadata, err = metadb.Open(ctx, s.store); err == nil {
		chance := rand.Uint64N(broker.SessionsOf(1)) // two copies of a directory must not begin the same life
		config.FirstSession, err = begin(broker.SessionsOf(config.Clock())+chance, lifeSessions+chance)
	}
	if err != nil {
		return nil, errors.Join(err, s.store.Close())
	}
	return metadata, nil
}
