package broker

import (
	"cmp"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"slices"
	"time"

	"github.com/rs/zerolog"
	"go.opentelemetry.io/otel/trace"

	"github.com/warrenmq/warren/broker/audit"
	"github.com/warrenmq/warren/broker/auth"
	"github.com/warrenmq/warren/broker/limits"
	"github.com/warrenmq/warren/broker/listen"
	"github.com/warrenmq/warren/broker/management"
	"github.com/warrenmq/warren/broker/metrics"
	"github.com/warrenmq/warren/broker/sealing"
	"github.com/warrenmq/warren/broker/session"
	"github.com/warrenmq/warren/broker/topology"
	"github.com/warrenmq/warren/protocol"
	"github.com/warrenmq/warren/store/format"
	"github.com/warrenmq/warren/store/meta"
	"github.com/warrenmq/warren/store/oplog"
)

// Config configures a [Broker]. The zero value of a field selects its default.
type Config struct {
	// Listen is the address for AMQP connections. Default 127.0.0.1:5672; port 0 picks a free one.
	Listen string
	// Listeners are the addresses for AMQP connections, optionally with TLS and the PROXY protocol. If set, they replace Listen.
	Listeners []listen.Spec
	// NoClients disables the AMQP listeners, regardless of Listen and Listeners.
	NoClients bool
	// Management are the addresses for the HTTP API. Default: none.
	Management []listen.Spec
	// ManagementPrefix is prepended to all paths of the HTTP API on those addresses. Default: none.
	ManagementPrefix string
	// ManagementRules are the operator's settings for the HTTP API. Default: none.
	ManagementRules management.Rules
	// Metrics are the addresses for Prometheus. Default: none.
	Metrics []listen.Spec
	// MetricsIfFree lets the broker start without metrics if their address is in use. It is meant for a default address that the operator did not ask for.
	MetricsIfFree bool
	// MetricsSettings specify what is exported to Prometheus.
	MetricsSettings metrics.Settings
	// Tracer creates spans for messages that have a traceparent header. Default: no tracing.
	Tracer trace.Tracer
	// Storage returns the disk statistics for Prometheus. Default: none are exported.
	Storage func() metrics.Storage
	// Node is this node's id. It must stay the same for stored data. Default 1.
	Node uint64
	// NodeName is the node's name. Default rabbit@localhost, because the tests of client libraries expect a name that begins that way.
	NodeName string
	// ClusterName is shown to clients. Default NodeName.
	ClusterName string
	// RenameCluster makes ClusterName replace, at the start, a name that was set over the HTTP API or by definitions. Default: that stays.
	RenameCluster bool
	// ClusterTags and NodeTags are labels that the HTTP API shows. Default: none.
	ClusterTags, NodeTags map[string]string
	// EventVHost is the vhost of the exchange for events. It is created if need be. Default: that of Defaults.
	EventVHost string
	// HideParameterValues leaves the values of runtime parameters out of events.
	HideParameterValues bool
	// RelaxedRedeclaration lets clients declare an existing quorum queue as a classic one. Default: that is refused.
	RelaxedRedeclaration bool

	// Log stores the messages of durable queues. Default: memory, so they are lost when the broker stops.
	Log oplog.Host
	// Meta stores the metadata. Default: memory.
	Meta meta.Store
	// Groups is how many groups durable queues are spread over if there is no Cluster. It must not shrink for stored data. Default 2.
	Groups int
	// Upgrade specifies which format the broker writes, and how it moves to a newer one. Default: it writes the newest.
	Upgrade format.Upgrade
	// Cluster connects the broker to those of other nodes. Default: it is standalone.
	Cluster *Cluster
	// TransientGroups is how many groups the queues that end with their node are spread over. Default 2.
	TransientGroups int

	// Session holds the limits of connections. Defaults: frame_max 131072 bytes, channel_max 2047, heartbeat 60 s, messages of at most 16
	// MiB, 10 s for the handshake.
	Session session.Settings
	// NoHeartbeat proposes to clients that heartbeats be disabled. Setting Session.Heartbeat to 0 selects the default instead.
	NoHeartbeat bool
	// MemoryLimit is the resident memory, in bytes, above which publishers are blocked. The budgets for data in transit are fractions of
	// it, and a message may be at most a sixteenth of it. Default 0: no limit.
	MemoryLimit uint64
	// DiskFreeLimit is the free space, in bytes, on the disk of DataDir below which publishers are blocked. Default 0: no limit.
	DiskFreeLimit uint64
	// DiskReserve is how many bytes Log may still write after publishers are blocked. It replaces DiskFreeLimit if that is set and smaller. Default 0.
	DiskReserve uint64
	// DataDir is where the disk's free space is measured.
	DataDir string
	// Stuck reports damage that prevents Log from reclaiming space, for the doctor. Default: none is reported.
	Stuck func() error
	// Stalled returns how long writes to Log have been blocked on the disk, for the doctor and the health checks. Default: no stall is reported.
	Stalled func() time.Duration

	// MaxConnections is the maximum number of connections. Default 0: no limit.
	MaxConnections int
	// Caps limits the number of other resources. Default: see [Caps].
	Caps Caps

	// TargetNodes is the intended number of nodes in the cluster, for a health check. Default 0: any.
	TargetNodes int

	// Defaults is the initial vhost and user of an empty broker. Default: vhost /, user guest with password guest and full rights.
	Defaults topology.Defaults
	// DefaultPassword is the password of Defaults.User if its record has no hash. It is hashed only when needed.
	DefaultPassword string
	// Newcomers are users that are created together with new vhosts. Default: none.
	Newcomers []topology.Newcomer
	// VHostLimits and VHostPolicies are the initial limits and operator policies of new vhosts. Default: none.
	VHostLimits   []topology.VHostLimits
	VHostPolicies []topology.VHostPolicy
	// Encryption configures vhosts whose messages are encrypted. Default: there are none.
	Encryption Encryption
	// WithoutDefaults prevents the creation of Defaults in an empty broker.
	WithoutDefaults bool
	// Definitions are imported at start-up, in the format of the HTTP API's /api/definitions. Default: none.
	Definitions []byte
	// DefinitionFiles are imported in order, after Definitions. Default: none.
	DefinitionFiles []Definitions
	// DefinitionsMark identifies the definitions, which are not imported again if it equals the mark of the last import. Default: they are
	// imported at every start.
	DefinitionsMark string
	// LoopbackOnly are the users that may connect only from this machine. Default: guest.
	LoopbackOnly []string
	// PasswordHash is the hash algorithm for new passwords, as named in package auth. Default: auth.Default, which is argon2id.
	PasswordHash string
	// LoginLimits bound the number of failed logins. Default: no limit.
	LoginLimits auth.Limits
	// Anonymous is the user that the ANONYMOUS mechanism logs in as, provided that AnonymousPassword is correct. Default: guest; "none"
	// disables the mechanism.
	Anonymous string
	// AnonymousPassword is the password that ANONYMOUS logs in with. Default: guest.
	AnonymousPassword string
	// Mechanisms are the SASL mechanisms that clients may use, a subset of auth.Mechanisms. Default: all.
	Mechanisms []string
	// Logins configures authentication other than by the broker's own users. Default: none.
	Logins Logins
	// DefaultQueueType is the type of a queue that does not name one. Default classic.
	DefaultQueueType string
	// ConsumerTimeout is how long a consumer of a quorum queue may take to acknowledge, unless the queue or a policy specifies that.
	// Default 30 minutes; negative: no limit.
	ConsumerTimeout time.Duration
	// Permit enables or disables RabbitMQ's deprecated features, by name. Features not listed have RabbitMQ's default.
	Permit map[string]bool

	// OwnVersion is Warren's version, for Prometheus. Default: none.
	OwnVersion string
	// LogFiles, ConfigFiles and Settings are shown by the HTTP API. Settings must omit secrets. Default: none.
	LogFiles, ConfigFiles []string
	Settings              func() map[string]string

	// Usage configures usage metering.
	Usage UsageSettings

	// Logger receives the broker's log. Default: nothing is logged.
	Logger *zerolog.Logger
	// Area returns the logger of an area: connection, channel, queue, user. Default: Logger for all.
	Area func(name string) zerolog.Logger
	// Audit records security-relevant events. Default: nothing is recorded.
	Audit *audit.Log
	// Clock returns Unix time in milliseconds. Default: the system time at start-up, advanced by the monotonic clock, so that setting the
	// system clock expires nothing. A persistent Log should use the same clock: Validate sets it.
	Clock func() int64
	// SystemClock is a clock that may jump away from Clock. It dates dead letters and events. Default: Clock if that is set, else the system time.
	SystemClock func() int64
	// FirstSession is the first session number of this run. It must be higher than all session numbers of earlier runs with the same Log.
	// Default: derived from Clock, which is safe if Log is not persistent or the clock is never set back.
	FirstSession uint64
	// Wrap is called with every accepted AMQP connection before any I/O. It returns the connection, possibly wrapped, or nil to close it. It is for tests.
	Wrap func(net.Conn) net.Conn
	// Nack is called for every message published in confirm mode. If it returns true, the message is answered with basic.nack. It is for tests.
	Nack func() bool
	// Delivered, if not nil, is called once, when the first of the messages that existed at start-up is delivered.
	Delivered func()
	// Fatal is called when the broker cannot continue. Default: panic.
	Fatal func(error)
}

// Logins are ways to log in other than with the broker's own users and passwords. The fields are those of auth.Authority.
type Logins struct {
	Chain, WebChain []auth.Step
	Remember        time.Duration
	CertificateName func(*x509.Certificate) (string, error)
	WebCertificate  func(shown []*x509.Certificate) error
	WithoutBasic    bool
	Validate        func(password string) error
	Opened          auth.Opened
}

// Encryption specifies the service that holds the master key of encrypted vhosts.
type Encryption struct {
	Service sealing.Service
	// Always encrypts new vhosts unless their creator opts out.
	Always bool
}

// UsageSettings configure the metering of usage for billing: see package usage.
type UsageSettings struct {
	On bool
	// Keep is how long the hourly usage records are retained. Default 35 days.
	Keep time.Duration
}

// Caps are limits on the number of resources; 0 is no limit, except for Channels. All nodes of a cluster should have the same cluster-wide limits.
type Caps struct {
	VHosts, Exchanges, Queues int64 // in the whole cluster
	// Channels is the maximum number of channels on this node. Default: derived from Config.MemoryLimit.
	Channels int
}

// Definitions holds the contents of a definitions file.
type Definitions struct {
	Name string // for error messages
	Text []byte
}

// CompatibleVersion is the RabbitMQ version whose behaviour Warren matches. It is reported to clients that check the version.
const CompatibleVersion = "4.3.6"

// Validate fills in defaults and returns an error if the configuration is invalid.
func (c *Config) Validate() error {
	c.setDefaults()
	for _, l := range slices.Concat(c.Listeners, c.Management, c.Metrics) {
		if _, _, err := net.SplitHostPort(l.Address); err != nil {
			return fmt.Errorf("listen address %q: %w", l.Address, err)
		}
	}
	if !auth.Known(c.PasswordHash) {
		return fmt.Errorf("password hashing algorithm %q is not known", c.PasswordHash)
	}
	if c.Session.FrameMax < protocol.FrameMinSize {
		return fmt.Errorf("frame_max is %d, the least is %d", c.Session.FrameMax, protocol.FrameMinSize)
	}
	if c.Cluster != nil {
		if err := c.Cluster.Validate(); err != nil {
			return err
		}
	}
	if c.Groups < 1 || c.TransientGroups < 1 {
		return errors.New("there must be at least one group for durable and one for other queues")
	}
	return nil
}

// setIfZero gives a field its default.
func setIfZero[T comparable](field *T, value T) { *field = cmp.Or(*field, value) }

func (c *Config) setDefaults() {
	setIfZero(&c.Listen, "127.0.0.1:5672")
	if c.NoClients {
		c.Listeners = nil
	} else if len(c.Listeners) == 0 {
		c.Listeners = []listen.Spec{{Address: c.Listen}}
	}
	setIfZero(&c.Node, 1)
	setIfZero(&c.NodeName, "rabbit@localhost")
	setIfZero(&c.ClusterName, c.NodeName)
	setIfZero[format.Upgrade](&c.Upgrade, format.Done{})
	setIfZero(&c.Groups, 2)
	setIfZero(&c.TransientGroups, 2)
	s := &c.Session
	setIfZero(&s.FrameMax, 131072)
	setIfZero(&s.ChannelMax, 2047)
	if !c.NoHeartbeat {
		setIfZero(&s.Heartbeat, 60)
	}
	setIfZero(&s.MaxMessageSize, 16<<20)
	s.MaxMessageSize = limits.LargestMessage(c.MemoryLimit, s.MaxMessageSize)
	setIfZero(&c.Caps.Channels, limits.Channels(c.MemoryLimit))
	setIfZero(&s.AddressConnectionMax, limits.Connections(c.MemoryLimit))
	setIfZero(&s.HandshakeTimeout, 10*time.Second)
	setIfZero(&s.RefusalDelay, 3*time.Second)
	setIfZero(&s.Product, "RabbitMQ")
	setIfZero(&s.Version, CompatibleVersion)
	setIfZero(&s.Platform, "Warren")
	s.ClusterName = c.ClusterName
	if c.LoopbackOnly == nil {
		c.LoopbackOnly = []string{"guest"}
	}
	setIfZero(&c.PasswordHash, auth.Default)
	setIfZero(&c.Usage.Keep, 35*24*time.Hour)
	setIfZero(&c.Anonymous, "guest")
	setIfZero(&c.AnonymousPassword, "guest")
	setIfZero(&c.Logger, new(zerolog.Nop()))
	c.defaultClocks()
	if c.Fatal == nil {
		c.Fatal = func(err error) { bug("%v", err) }
	}
	c.defaultUser()
}

// consumerTimeoutMs returns the timeout in milliseconds: 0 for the default, negative for none.
func (c *Config) consumerTimeoutMs() int64 {
	if c.ConsumerTimeout < 0 {
		return -1
	}
	return c.ConsumerTimeout.Milliseconds()
}

// area returns the logger of an area.
func (c *Config) area(name string) zerolog.Logger {
	if c.Area == nil {
		return *c.Logger
	}
	return c.Area(name)
}

// defaultUser fills in Defaults, with guest if no user is named.
func (c *Config) defaultUser() {
	d := &c.Defaults
	setIfZero(&d.VHost, "/")
	if d.User == "" {
		d.User, c.DefaultPassword = "guest", "guest"
		d.Record = topology.UserRecord{Tags: []string{"administrator"}}
	}
	if d.Configure == "" && d.Write == "" && d.Read == "" {
		d.Configure, d.Write, d.Read = ".*", ".*", ".*"
	}
}

// hashDefaultPassword completes the record of the initial user. The password guest is public, so it gets a cheap hash.
func (c *Config) hashDefaultPassword() (err error) {
	r := &c.Defaults.Record
	if r.PasswordHash != "" || c.DefaultPassword == "" {
		return nil
	}
	r.Algorithm = c.PasswordHash
	if c.DefaultPassword == "guest" {
		r.Algorithm = auth.SHA256
	}
	r.PasswordHash, err = auth.Hash(r.Algorithm, c.DefaultPassword)
	return err
}

// old reports whether the upgrade to format.V3 is not yet finalised.
func (c *Config) old() bool { return c.Upgrade.Format() < format.V3 }
