// Package configure owns what settings mean: it turns their values into a broker's configuration. It starts no broker.
//
//  1. OwnSources or ContainerSources specify where settings.Load looks.
//  2. Broker makes a broker.Config from the values: listeners, logins, limits, the defaults of new vhosts. It runs again at each reload.
//  3. What is fetched from elsewhere has a call of its own, at the start: LoadDefinitions, OpenMaster, OpenTrustStore.
package configure

import (
	"cmp"
	"fmt"
	"math"
	"net"
	"slices"
	"strings"
	"time"

	"github.com/warrenmq/warren/broker"
	"github.com/warrenmq/warren/broker/auth"
	"github.com/warrenmq/warren/broker/limits"
	"github.com/warrenmq/warren/broker/listen"
	"github.com/warrenmq/warren/broker/metrics"
	"github.com/warrenmq/warren/broker/session"
	"github.com/warrenmq/warren/broker/settings"
	"github.com/warrenmq/warren/broker/topology"
	"github.com/warrenmq/warren/broker/truststore"
)

// Broker makes a broker's Config from the settings. What it opens belongs to the Config.
func Broker(v *settings.Values, failed func(error)) (broker.Config, error) {
	trusted, err := OpenTrustStore(v, failed)
	if err != nil {
		return broker.Config{}, err
	}
	return BrokerTrusting(v, trusted, failed)
}

// BrokerTrusting is like Broker, with a given trust store; nil for none.
func BrokerTrusting(v *settings.Values, trusted *truststore.Store, failed func(error)) (broker.Config, error) {
	c := broker.Config{
		NodeName: v.Text("node_name"), ClusterName: v.Text("cluster_name"), RenameCluster: v.Text("cluster_name") != "", DefaultQueueType: v.Text("default_queue_type"),
		MaxConnections: v.Int("max_connections"), Anonymous: anonymous(v), AnonymousPassword: v.Text("anonymous_login_pass"),
		TargetNodes: v.Int("cluster_formation.target_cluster_size_hint"), WithoutDefaults: HasDefinitions(v),
		ClusterTags: named(v, "cluster_tags.$name"), NodeTags: named(v, "node_tags.$name"), EventVHost: v.Text("event_exchange.vhost"),
		HideParameterValues:  !v.Boolean("event_exchange.runtime_parameters.include_value"),
		RelaxedRedeclaration: v.Boolean("quorum_queue.property_equivalence.relaxed_checks_on_redeclaration"),
		Caps: broker.Caps{
			VHosts: v.Number("vhost_max"), Exchanges: v.Number("cluster_exchange_limit"), Queues: v.Number("cluster_queue_limit"),
			Channels: v.Int("channel_max_per_node"),
		},
		Permit: permitted(v),
	}
	if c.ConsumerTimeout = milliseconds(v, "consumer_timeout"); c.ConsumerTimeout == 0 {
		c.ConsumerTimeout = -time.Millisecond // undefined, infinity
	}
	c.Mechanisms = texts(v, "auth_mechanisms.$name")
	c.Usage = broker.UsageSettings{On: v.Boolean("usage.enabled"), Keep: v.Duration("usage.keep")}
	c.Encryption.Always = v.Boolean("encryption.new_vhosts")
	defaults(v, &c)
	warnOfSkipped(v, failed)
	for _, warning := range v.Unmet() {
		if failed != nil {
			failed(warning)
		}
	}
	var err error
	if c.Logins, err = Logins(v, failed); err != nil {
		return c, err
	}
	if c.Newcomers, err = newcomers(v); err != nil {
		return c, err
	}
	if c.VHostLimits, err = vhostLimits(v); err != nil {
		return c, err
	}
	if c.VHostPolicies, err = vhostPolicies(v); err != nil {
		return c, err
	}
	if err = Reloadable(v, &c); err != nil {
		return c, err
	}
	if c.Listeners, err = listeners(v, trusted, failed); err != nil {
		return c, err
	}
	c.Logins.WebCertificate = webCertificate(v, c.Listeners)
	c.ManagementPrefix = PathPrefix(v)
	if c.ManagementRules, err = managementRules(v, failed); err != nil {
		return c, err
	}
	if c.Management, err = webListeners(v, &managementKeys, failed); err != nil {
		return c, err
	}
	c.MetricsSettings = metrics.Settings{
		Path: "/" + strings.Trim(v.Text("prometheus.path"), "/"), PerObject: v.Boolean("prometheus.return_per_object_metrics"),
		Authenticate: v.Boolean("prometheus.authentication.enabled"),
	}
	c.Metrics, err = webListeners(v, &metricsKeys, failed)
	c.MetricsIfFree = !v.Said("metrics_listen") && !v.Said("metrics_listen_tls") && !v.Said("prometheus.tcp.listener") &&
		!saidAny(v, "prometheus.tcp") && !saidAny(v, "prometheus.ssl") && !v.Said("prometheus.ssl.certfile")
	return c, err
}

// Zone returns the node's failure domain. RabbitMQ's settings have it in a tag.
func Zone(v *settings.Values) string {
	return cmp.Or(v.Text("zone"), named(v, "node_tags.$name")[v.Text("quorum_queue.member_placement_tag")])
}

// Reloadable sets the fields that broker.Broker.Reload takes. It reads none of the files that the settings name.
func Reloadable(v *settings.Values, c *broker.Config) (err error) {
	c.Session, c.LoopbackOnly, c.PasswordHash = connections(v), loopbackOnly(v), hashes[v.Text("password_hash")]
	c.NoHeartbeat, c.DataDir = c.Session.Heartbeat == 0, v.Text("data_dir")
	c.LoginLimits = auth.Limits{Address: v.Int("login_failures_address"), User: v.Int("login_failures_user")}
	c.MemoryLimit, c.DiskFreeLimit, err = Alarms(v)
	return err
}

// connections returns the settings of AMQP connections.
func connections(v *settings.Values) session.Settings {
	return session.Settings{
		FrameMax: uint32(v.Bytes("frame_max")), InitialFrameMax: uint32(v.Bytes("initial_frame_max")), ChannelMax: channelMax(v),
		MaxMessageSize: v.Size("max_message_size"), Heartbeat: uint16(v.Number("heartbeat")), ConnectionRates: connectionRates(v),
		HandshakeTimeout: milliseconds(v, "handshake_timeout"), ConsumerMax: v.Int("consumer_max_per_channel"), TxMessageMax: v.Int("channel_tx_message_max"),
		AddressConnectionMax: v.Int("max_connections_per_address"), CloseOnTimeout: v.Text("consumer_timeout_response") == "close_channel",
		Stamps: session.Stamps{Time: stamping(v, "set_header_timestamp"), Node: stamping(v, "set_header_routing_node"), NodeName: v.Text("node_name")},
	}
}

// stamping returns what an incoming message interceptor does. Setting it to either value turns it on.
func stamping(v *settings.Values, interceptor string) session.Stamping {
	switch key := "message_interceptors.incoming." + interceptor + ".overwrite"; {
	case !v.Said(key):
		return session.StampNever
	case v.Boolean(key):
		return session.StampAlways
	}
	return session.StampIfAbsent
}

// PathPrefix returns the prefix of the HTTP API's paths, with a leading slash and no trailing one; "" if there is none.
func PathPrefix(v *settings.Values) string {
	return strings.TrimSuffix("/"+strings.Trim(v.Text("management.path_prefix"), "/"), "/")
}

// texts returns the values of a setting with a placeholder in its name, ordered by the words that replace the placeholder.
func texts(v *settings.Values, name string) (list []string) {
	words, values := v.Each(name)
	for _, word := range words {
		list = append(list, values[word].Text)
	}
	return list
}

// named returns the values of such a setting by those words.
func named(v *settings.Values, name string) map[string]string {
	all := map[string]string{}
	_, values := v.Each(name)
	for word, value := range values {
		all[unescaped(word)] = value.Text
	}
	return all
}

// unescaped returns the name that a word of a key stands for.
func unescaped(word string) string { return strings.ReplaceAll(word, `\.`, ".") }

// anonymous returns the user that ANONYMOUS logs in as; "none" if the user or the password is empty.
func anonymous(v *settings.Values) string {
	if v.Text("anonymous_login_user") == "" || v.Text("anonymous_login_pass") == "" {
		return "none"
	}
	return v.Text("anonymous_login_user")
}

// hashes are the password algorithms, by their names in a configuration file.
var hashes = map[string]string{"argon2id": auth.Argon2, "sha256": auth.SHA256, "sha512": auth.SHA512, "pbkdf2_sha256": auth.PBKDF2}

func milliseconds(v *settings.Values, key string) time.Duration { return v.Time(key, time.Millisecond) }

func channelMax(v *settings.Values) uint16 {
	key := "channel_max"
	if other := "max_channels_per_connection"; v.Said(other) && !v.Said(key) {
		key = other
	}
	return uint16(v.Number(key))
}

// defaults sets the first user and vhost.
func defaults(v *settings.Values, c *broker.Config) {
	c.Defaults = topology.Defaults{
		VHost: v.Text("default_vhost"), User: v.Text("default_user"), Configure: v.Text("default_permissions.configure"),
		Write: v.Text("default_permissions.write"), Read: v.Text("default_permissions.read"),
	}
	if d := &c.Defaults; d.Configure+d.Write+d.Read == "" { // a Config takes that for unset, and grants everything
		d.Configure, d.Write, d.Read = nothing, nothing, nothing
	}
	c.DefaultPassword = v.Text("default_pass")
	tags, values := v.Each("default_user_tags.$tag")
	for _, tag := range tags {
		if values[tag].True() {
			c.Defaults.Record.Tags = append(c.Defaults.Record.Tags, unescaped(tag))
		}
	}
	if len(tags) == 0 {
		c.Defaults.Record.Tags = []string{"administrator"}
	}
}

// loopbackOnly returns the users that may connect only from this machine: guest, and those that the settings name.
func loopbackOnly(v *settings.Values) []string {
	only := []string{}
	names, values := v.Each("loopback_users.$user")
	if v.Text("loopback_users") != "none" && !slices.Contains(names, "guest") {
		only = append(only, "guest")
	}
	for _, name := range names {
		if values[name].True() {
			only = append(only, unescaped(name))
		}
	}
	return only
}

func permitted(v *settings.Values) map[string]bool {
	permit := map[string]bool{}
	names, values := v.Each("deprecated_features.permit.$name")
	for _, name := range names {
		permit[name] = values[name].True()
	}
	return permit
}

// TotalMemory returns the total memory in bytes.
func TotalMemory(v *settings.Values) (uint64, error) {
	if total := v.Size("total_memory_available_override_value"); total > 0 {
		return total, nil
	}
	return limits.TotalMemory()
}

// Alarms are the limits on memory and disk, in bytes; 0 is none.
func Alarms(v *settings.Values) (memory, disk uint64, err error) {
	share := func(key string) (uint64, error) {
		ratio := v.Ratio(key)
		if ratio == 0 {
			return 0, nil
		}
		total, err := TotalMemory(v)
		if err != nil && v.Said(key) { // the default just sets no alarm
			return 0, fmt.Errorf("%s: the memory there is cannot be measured: %w", key, err)
		}
		return uint64(math.Round(ratio * float64(total))), nil
	}
	memory = v.Size("vm_memory_high_watermark.absolute")
	if total, err := TotalMemory(v); err == nil {
		memory = min(memory, total) // a higher limit could never be reached
	}
	if !v.Said("vm_memory_high_watermark.absolute") {
		if memory, err = share("vm_memory_high_watermark.relative"); err != nil {
			return 0, 0, err
		}
	}
	disk = v.Size("disk_free_limit.absolute")
	if v.Said("disk_free_limit.relative") && !v.Said("disk_free_limit.absolute") {
		if disk, err = share("disk_free_limit.relative"); err != nil {
			return 0, 0, err
		}
	}
	if v.Boolean("ephemeral") {
		disk = 0
	}
	return memory, disk, nil
}

// listeners returns the listeners for AMQP. The command line and the environment override those of the file.
func listeners(v *settings.Values, trusted *truststore.Store, failed func(error)) (list []listen.Spec, err error) {
	proxy, proxies := v.Boolean("proxy_protocol"), v.Networks("proxy_protocol_trusted")
	timeout := milliseconds(v, "ssl_handshake_timeout")
	add := func(certificates *listen.Certificates, addresses []string, purpose, ours, theirs string) {
		for _, address := range addresses {
			list = append(list, listen.Spec{
				Address: address, Purpose: purpose, Setting: amqpSetting(v, ours, theirs, address),
				TLS: certificates, Proxy: proxy, Trusted: proxies, PrepareTimeout: timeout,
			})
		}
	}
	add(nil, addresses(v, "listen", "listeners.tcp", true), "AMQP", "listen", "listeners.tcp")
	if secure := addresses(v, "listen_tls", "listeners.ssl", false); len(secure) > 0 {
		certificates, err := certificates(v, "ssl_options", trusted, failed)
		if err != nil {
			return nil, err
		}
		add(certificates, secure, "AMQP over TLS", "listen_tls", "listeners.ssl")
	}
	if len(list) == 0 {
		return nil, fmt.Errorf("there is no address to listen on for AMQP: listeners.tcp and listeners.ssl are none")
	}
	return list, nil
}

// Interface returns the host that the broker listens on for AMQP, "" for all. Of several, it returns the most widely reachable.
func Interface(v *settings.Values) string {
	widest := "127.0.0.1"
	for _, address := range slices.Backward(slices.Concat(addresses(v, "listen", "listeners.tcp", true), addresses(v, "listen_tls", "listeners.ssl", false))) {
		host, _, err := net.SplitHostPort(address)
		switch ip := net.ParseIP(host); {
		case err != nil || strings.HasPrefix(address, "unix:") || host == "localhost":
		case host == "" || ip.IsUnspecified():
			return ""
		case !ip.IsLoopback() || net.ParseIP(widest).IsLoopback():
			widest = host
		}
	}
	return widest
}

// webKeys are the settings of a listener for HTTP: Warren's, RabbitMQ's KIND.tcp and KIND.ssl, RabbitMQ's ports, and what it is for.
type webKeys struct{ ours, kind, port, secure, purpose string }

var (
	managementKeys = webKeys{"management_listen", "management", "15672", "15671", "the HTTP API"}
	metricsKeys    = webKeys{"metrics_listen", "prometheus", "15692", "15691", "Prometheus"}
)

// webListeners are the addresses for the HTTP API, or for Prometheus.
func webListeners(v *settings.Values, keys *webKeys, failed func(error)) (list []listen.Spec, err error) {
	list = webSpecs(v, keys.ours, keys.kind, "tcp", keys.port, keys.purpose)
	secure := webSpecs(v, keys.ours+"_tls", keys.kind, "ssl", keys.secure, keys.purpose+" over TLS")
	if len(secure) == 0 {
		return list, nil
	}
	certificates, err := certificates(v, keys.kind+".ssl", nil, failed)
	for i := range secure {
		secure[i].TLS = certificates
	}
	return append(list, secure...), err
}

// webSpecs returns the listeners of one transport: the main ones, and those of KIND.listeners, unless a source of higher precedence sets ours.
func webSpecs(v *settings.Values, ours, kind, transport, port, purpose string) (list []listen.Spec) {
	add := func(addresses []string, setting string) {
		for _, address := range addresses {
			list = append(list, listen.Spec{Address: address, Purpose: purpose, Setting: setting, PrepareTimeout: milliseconds(v, "ssl_handshake_timeout")})
		}
	}
	add(webAddresses(v, ours, kind+"."+transport, port), webSetting(v, ours, kind+"."+transport))
	further := kind + ".listeners." + transport + "."
	names, values := v.Each(further + "$name")
	for _, name := range names {
		if !v.Above(ours, further+name) {
			add(values[name].Addresses(), located(v, further+name))
		}
	}
	return list
}

// webAddresses returns the addresses of Warren's setting, or of RabbitMQ's KIND.ip and KIND.port. A broker that takes a free port for AMQP
// does so by default for the other listeners too, so that several can run side by side.
func webAddresses(v *settings.Values, ours, kind, port string) []string {
	listener := ""
	if kind == "prometheus.tcp" {
		listener = v.Text("prometheus.tcp.listener")
	}
	base, transport, _ := strings.Cut(kind, ".")
	plain := transport == "tcp"
	own := strings.TrimSuffix(ours, "_tls")
	// A certificate asks for TLS on RabbitMQ's port, unless Warren's own settings say where to listen.
	certified := v.Text(base+".ssl.certfile") != "" && !v.Said(own) && !v.Said(own+"_tls")
	switch {
	case listener == "none" && (!v.Said(ours) || v.Above(kind+".listener", ours)):
		return nil
	case v.Said(ours):
		return v.Addresses(ours)
	case listener != "" || saidAny(v, kind):
		return []string{net.JoinHostPort(cmp.Or(v.Text(kind+".ip"), listener), cmp.Or(v.Text(kind+".port"), port))}
	case plain && (saidAny(v, base+".ssl") || certified):
		return nil // over TLS only
	case certified && takesFreePorts(v):
		return onFreePorts(v.Addresses(own))
	case certified: // no wider than the plain listener is set to be
		host := cmp.Or(v.Text(base+".tcp.ip"), plainHost(v, base))
		return []string{net.JoinHostPort(host, port)}
	case takesFreePorts(v):
		return onFreePorts(v.Addresses(ours))
	}
	return v.Addresses(ours)
}

// plainHost returns the host of prometheus.tcp.listener. The HTTP API has no such setting.
func plainHost(v *settings.Values, base string) string {
	if host := v.Text("prometheus.tcp.listener"); base == "prometheus" && host != "none" {
		return host
	}
	return ""
}

func takesFreePorts(v *settings.Values) bool {
	return v.Said("listen") && !slices.ContainsFunc(v.Addresses("listen"), func(a string) bool { return !strings.HasSuffix(a, ":0") })
}

func onFreePorts(list []string) []string {
	for i, address := range list {
		host, _, _ := net.SplitHostPort(address) // it was checked
		list[i] = net.JoinHostPort(host, "0")
	}
	return list
}

// saidAny reports whether the port or IP address of one of RabbitMQ's listeners is set.
func saidAny(v *settings.Values, kind string) bool { return v.Said(kind+".port") || v.Said(kind+".ip") }

// addresses returns those of Warren's setting, or of RabbitMQ's listeners.KIND.$name. node_port, which RABBITMQ_NODE_PORT sets, replaces
// the default port of listeners.tcp. "none" overrides both, unless a listener is named in a source of higher precedence.
func addresses(v *settings.Values, ours, theirs string, plain bool) (list []string) {
	names, values := v.Each(theirs + ".$name")
	for _, name := range names {
		list = append(list, values[name].Addresses()...)
	}
	switch {
	case v.Said(ours) && !v.Above(theirs, ours) && (len(names) == 0 || v.Above(ours, theirs+"."+names[0])):
		return v.Addresses(ours)
	case v.Text(theirs) == "none" && !slices.ContainsFunc(names, func(name string) bool { return v.Above(theirs+"."+name, theirs) }):
		return nil
	case len(names) > 0:
		return list
	case plain && (v.Said("node_port") || v.Said("node_ip_address")):
		return []string{net.JoinHostPort(v.Text("node_ip_address"), cmp.Or(v.Text("node_port"), "5672"))}
	}
	return v.Addresses(ours)
}
