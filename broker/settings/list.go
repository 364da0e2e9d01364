package settings

import "slices"

// Choices that several settings share.
var (
	outputs   = []string{"plaintext", "json"}
	verify    = []string{"verify_none", "verify_peer"}
	queueOf   = []string{"classic", "quorum", "stream"}
	appliesTo = []string{"all", "exchanges", "queues", "classic_queues", "quorum_queues", "streams"}
	protocol  = []string{"tlsv1.2", "tlsv1.3"}
	noBound   = map[string]string{"0": "65535", "infinity": "65535"} // for channels: the highest channel number
	endless   = map[string]string{"infinity": "9007199254740992"}    // beyond any real count
	// As in RabbitMQ, 0 allows no more to be created. It maps to 1, which has the same effect because one exists from the start.
	noneOrEndless = map[string]string{"0": "1", "infinity": endless["infinity"]}
)

// web returns the settings of an HTTP listener, plain and TLS, with RabbitMQ's keys.
func web(kind, what string) []Setting {
	return []Setting{
		{Name: kind + ".tcp.port", Kind: Number, Most: 65535, Text: "port for " + what + ", with " + kind + ".tcp.ip"},
		{Name: kind + ".tcp.ip", Text: "address for " + what + "; without it, where there is a port, all interfaces"},
		{Name: kind + ".ssl.port", Kind: Number, Most: 65535, Text: "port for " + what + " over TLS"},
		{Name: kind + ".ssl.ip", Text: "address for " + what + " over TLS"},
		{Name: kind + ".ssl.cacertfile", Text: "as ssl_options.cacertfile, for " + what + "; without a certfile here, ssl_options hold for all that is not said here"},
		{Name: kind + ".ssl.certfile", Text: "as ssl_options.certfile"},
		{Name: kind + ".ssl.keyfile", Text: "as ssl_options.keyfile"},
		{Name: kind + ".ssl.password", Secret: true, Text: "as ssl_options.password"},
		{Name: kind + ".ssl.verify", Kind: Choice, Choices: verify, Default: "verify_none", Text: "as ssl_options.verify"},
		{Name: kind + ".ssl.versions.$n", Kind: Choice, Choices: protocol, Text: "as ssl_options.versions, which hold if there are none"},
		{Name: kind + ".ssl.fail_if_no_peer_cert", Kind: Boolean, Default: "false", Text: "as ssl_options.fail_if_no_peer_cert"},
	}
}

// List is every setting there is, in the order in which they are shown.
var List = slices.Concat(nodeSettings, web("management", "the HTTP API"), web("prometheus", "Prometheus"), furtherSettings, loginSettings)

// nodeSettings are the settings for start-up, the cluster, AMQP listeners and TLS.
var nodeSettings = []Setting{
	// Start-up.
	{Name: "config", FlagOnly: true, Also: []string{"RABBITMQ_CONFIG_FILE"}, Text: "configuration file; without it /etc/warren/warren.conf, if there is one"},
	{Name: "config_dir", FlagOnly: true, Also: []string{"RABBITMQ_CONFIG_FILES"}, Text: "directory whose *.conf are read after the file, or a pattern; without it conf.d beside the file"},
	{Name: decoderPassphrase, Secret: true, Text: "passphrase of values that begin with encrypted:, or prompt: whoever starts the broker is asked"},
	{Name: decoderFile, Text: "file whose first line is that passphrase"},
	{Name: decoderCipher, Kind: Choice, Choices: []string{"aes_128_cbc", "aes_192_cbc", "aes_256_cbc"}, Text: "cipher of such values; without it RabbitMQ's defaults are tried"},
	{Name: decoderHash, Kind: Choice, Choices: []string{"sha", "sha256", "sha384", "sha512"}, Text: "hash that makes their key"},
	{Name: decoderIterations, Kind: Number, Least: 1, Most: 10_000_000, Text: "how often it is applied"},
	{Name: "listen", Kind: Addresses, Default: "127.0.0.1:5672", Text: "addresses for AMQP; port 0 takes a free one. What listeners.tcp says holds instead, unless this is said too"},
	{Name: "listen_tls", Kind: Addresses, Text: "addresses for AMQP over TLS"},
	{Name: "management_listen", Kind: Addresses, Default: "127.0.0.1:15672", Text: "addresses for the HTTP API; empty for none"},
	{Name: "management_listen_tls", Kind: Addresses, Text: "addresses for the HTTP API over TLS"},
	{Name: "metrics_listen", Kind: Addresses, Default: "127.0.0.1:15692", Text: "addresses for Prometheus; empty for none. If nobody says it and it is taken, there are none"},
	{Name: "metrics_listen_tls", Kind: Addresses, Text: "addresses for Prometheus over TLS"},
	{Name: "data_dir", Default: "warren-data", Also: []string{"RABBITMQ_MNESIA_BASE", "RABBITMQ_MNESIA_DIR"}, Text: "directory for messages and metadata"},
	{Name: "ephemeral", Kind: Boolean, Default: "false", Text: "keep nothing on disk"},
	{Name: "ready_file", Text: "file that appears, complete, when the broker is ready: a line NAME=ADDRESS for each listener"},
	{Name: "pid_file", Also: []string{"RABBITMQ_PID_FILE"}, Text: "file that holds the process id while the broker runs"},
	{Name: "control_socket", Text: "unix socket over which this user and root administer the broker without a password; without it control.sock in data_dir; none for none"},
	{Name: "node_name", Default: "rabbit@localhost", Also: []string{"RABBITMQ_NODENAME"}, Text: "what the node is called"},
	{Name: "cluster_name", Text: "what clients are told the cluster is called; without it the node's name"},

	// The cluster.
	{Name: "cluster_listen", Kind: Address, Text: "address for other nodes; without it or peer discovery the node is alone until rabbitmqctl join_cluster"},
	{Name: "cluster_address", Text: "where other nodes reach it; without it cluster_listen"},
	{Name: "distributed_cookie", Secret: true, Also: []string{"RABBITMQ_ERLANG_COOKIE"}, Text: "secret of 20 or more random characters by which nodes join each other: peer discovery, rabbitmqctl join_cluster"},
	{Name: "distributed_cookie_file", Text: "file that holds it; for rabbitmq-server .erlang.cookie in the home directory"},
	{Name: "cluster_insecure", Kind: Boolean, Default: "false", Text: "nodes may talk in the clear where others could listen"},
	{Name: "cluster_tls.cacertfile", Text: "PEM file of the authority whose certificates make a node one of the cluster"},
	{Name: "cluster_tls.certfile", Text: "PEM file of this node's certificate"},
	{Name: "cluster_tls.keyfile", Text: "PEM file of its private key"},
	{Name: "cluster_tls.lifetime", Kind: Duration, Default: "2160h", Text: "how long a certificate holds that this node signs; nodes renew theirs when two thirds are over"},
	{Name: "cluster_lease", Kind: Duration, Default: "10s", Text: "how long a node counts as alive when nothing is heard of it; if its port is closed too, only a few seconds"},
	{Name: "cluster_patience", Kind: Duration, Default: "10s", Text: "how long a group of queues may have no leader until what is new for it is refused; 3s at least"},
	{Name: "cluster_backlog", Kind: Size, Default: "64MiB", Text: "bytes that may wait on this node for one group of queues; 1MiB at least"},
	{Name: "finalise_upgrade", Kind: Choice, Choices: []string{"second_start", "at_once", "manual"}, Default: "second_start", Text: "when the format of a newer version is written, which closes the way back: a broker alone at its second start with it, or as soon as all nodes know it, or when enable_feature_flag all says so, which a cluster else waits for"},
	{Name: "role", Kind: Choice, Choices: []string{"both", "frontend", "backend"}, Default: "both", Text: "a frontend holds no durable queues, a backend takes no AMQP connections"},
	{Name: "quorum_queue.initial_cluster_size", Kind: Number, Least: 1, Default: "3", Text: "on how many nodes of a cluster a durable queue of any type lies that does not say; even numbers count as the next odd one, 7 is the most"},
	{Name: "quorum_queue.continuous_membership_reconciliation.enabled", Kind: Boolean, Default: "false", Text: "quorum queues that exist grow to the target-group-size of their policies, with their groups"},
	{Name: "quorum_queue.continuous_membership_reconciliation.target_group_size", Kind: Number, Least: 1, Text: "and to so many replicas at least"},
	{Name: "cluster_formation.peer_discovery_backend", Default: "classic_config", Text: "how a new node finds its cluster: classic_config, dns or k8s"},
	{Name: "cluster_formation.classic_config.nodes.$node", Text: "a node of the cluster, as NAME@HOST"},
	{Name: "cluster_formation.dns.hostname", Text: "name in the DNS whose addresses are those of the nodes"},
	{Name: "cluster_formation.k8s.ordinal_start", Kind: Number, Default: "0", Text: "number of the first pod of the StatefulSet"},
	{Name: "cluster_formation.k8s.seed_node", Text: "the node that begins the cluster; without it that of the first pod"},
	{Name: "cluster_formation.discovery_retry_interval", Kind: Number, Default: "1000", Text: "milliseconds after which a new node asks its peers again"},
	{Name: "cluster_formation.target_cluster_size_hint", Kind: Number, Least: 1, Default: "1", Text: "how many nodes there have to be for the health check reached-target-cluster-size; if it is set, also for peer discovery to begin a cluster"},
	{Name: "distribution.listener.enabled", Kind: Boolean, Default: "true", Text: "a single broker with a cookie listens for nodes and tools that have it"},
	{Name: "distribution.listener.interface", Text: "IP address on which other nodes are listened for; without it that for AMQP, or with peer discovery that in the node's name, else all"},
	{Name: "distribution.listener.port_range.min", Kind: Number, Most: 65535, Also: []string{"RABBITMQ_DIST_PORT"}, Text: "port for other nodes; without it node_port plus 20000, else 25672. Those 100 and 200 above it are for etcd"},
	{Name: "zone", Text: "what fails together with this node: groups are spread over zones"},
	{Name: "zone_leads", Kind: Boolean, Default: "false", Text: "groups are led in this node's zone as long as they can be; the same for all nodes of the zone"},
	{Name: "etcd_endpoints", Kind: Words, Text: "URLs of etcd; without any the embedded member's"},
	{Name: "etcd_user", Text: "whom etcd knows this node as; without it by its certificate alone"},
	{Name: "etcd_password", Secret: true, Text: "password of etcd_user"},
	{Name: "etcd_tls.cacertfile", Text: "PEM file of the authority of an etcd outside; without it the cluster's"},
	{Name: "etcd_tls.certfile", Text: "PEM file of the certificate that such an etcd is shown"},
	{Name: "etcd_tls.keyfile", Text: "PEM file of its private key"},
	{Name: "etcd_prefix", Default: "/warren/", Text: "what the cluster's keys in etcd begin with"},
	{Name: "etcd_embed", Kind: Boolean, Default: "false", Text: "run a member of etcd in this process"},
	{Name: "etcd_listen", Kind: Address, Default: "127.0.0.1:2379", Text: "address of the embedded member for clients"},
	{Name: "etcd_peer_listen", Kind: Address, Default: "127.0.0.1:2380", Text: "address of the embedded member for other members"},
	{Name: "etcd_address", Text: "where others reach the embedded member as clients; without it etcd_listen"},
	{Name: "etcd_peer_address", Text: "where other members reach it; without it etcd_peer_listen"},
	{Name: "etcd_members", Text: "the first members of the embedded etcd, as NAME=PEER_URL between commas, the same for all; without it this one alone"},

	// Listeners, with RabbitMQ's keys.
	{Name: "listeners.tcp.$name", Kind: Address, Text: "an address for AMQP; a port alone is on all interfaces"},
	{Name: "listeners.tcp", Kind: Choice, Choices: []string{"none"}, Text: "none: no AMQP without TLS"},
	{Name: "listeners.ssl.$name", Kind: Address, Text: "an address for AMQP over TLS"},
	{Name: "listeners.ssl", Kind: Choice, Choices: []string{"none"}, Text: "none: no AMQP over TLS"},
	{Name: "node_port", Kind: Number, Most: 65535, Also: []string{"RABBITMQ_NODE_PORT"}, FlagOnly: true, Text: "port for AMQP, with node_ip_address"},
	{Name: "node_ip_address", Also: []string{"RABBITMQ_NODE_IP_ADDRESS"}, FlagOnly: true, Text: "address for AMQP, with node_port; without it all interfaces"},
	{Name: "proxy_protocol", Kind: Boolean, Default: "false", Text: "connections come through a proxy that says in the PROXY protocol, version 1 or 2, from where"},
	{Name: "proxy_protocol_trusted", Kind: Networks, Default: "127.0.0.0/8,::1,10.0.0.0/8,172.16.0.0/12,192.168.0.0/16,fc00::/7",
		Text: "where such proxies are; others are taken for who they are"},

	// TLS.
	{Name: "ssl_options", Kind: Choice, Choices: []string{"none"}, Text: "none: there are none"},
	{Name: "ssl_options.cacertfile", Also: []string{"RABBITMQ_SSL_CACERTFILE"}, Text: "PEM file of authorities whose clients' certificates are trusted, and of those between the server's own certificate and its root"},
	{Name: "ssl_options.certfile", Also: []string{"RABBITMQ_SSL_CERTFILE"}, Text: "PEM file of the certificate, with what links it to its authority; read again when it changes"},
	{Name: "ssl_options.keyfile", Also: []string{"RABBITMQ_SSL_KEYFILE"}, Text: "PEM file of the certificate's private key"},
	{Name: "ssl_options.password", Secret: true, Text: "the password of private keys that are encrypted"},
	{Name: "ssl_options.verify", Also: []string{"RABBITMQ_SSL_VERIFY"}, Kind: Choice, Choices: verify, Default: "verify_none", Text: "verify_peer: a client's certificate is checked"},
	{Name: "ssl_options.fail_if_no_peer_cert", Also: []string{"RABBITMQ_SSL_FAIL_IF_NO_PEER_CERT"}, Kind: Boolean, Default: "false", Text: "with verify_peer: a client without a certificate is refused"},
	{Name: "ssl_options.versions.$n", Kind: Choice, Choices: protocol, Text: "a version of TLS that is spoken; without any 1.2 and 1.3"},
	{Name: "ssl_options.sni.$name.certfile", Text: "certificate for clients that ask for a host name; $name is free, the names are those in the certificate"},
	{Name: "ssl_options.sni.$name.keyfile", Text: "private key of that certificate"},
	{Name: "ssl_handshake_timeout", Kind: Number, Default: "5000", Least: 1, Text: "milliseconds that a TLS handshake may take"},
}

// furtherSettings are the rest: other HTTP settings, the first user, access control, limits, logs.
var furtherSettings = []Setting{
	// HTTP endpoints.
	{Name: "prometheus.tcp.listener", Text: "none: there is nothing for Prometheus without TLS; or an address, as prometheus.tcp.ip"},
	{Name: "prometheus.path", Default: "/metrics", Text: "path of what Prometheus reads"},
	{Name: "prometheus.return_per_object_metrics", Kind: Boolean, Default: "false", Text: "the path gives the numbers of each queue, channel and connection"},
	{Name: "prometheus.authentication.enabled", Kind: Boolean, Default: "false", Text: "only users with the tag monitoring or administrator may read it"},
	{Name: "management.path_prefix", Text: "prefix of all paths of the HTTP API"},
	{Name: "management.page", Kind: Boolean, Default: "true", Text: "there is a web page at the address of the HTTP API"},
	{Name: "management.login_session_timeout", Kind: Number, Default: "480", Least: 1, Text: "minutes after which users of the page log in again"},
	{Name: "management.http.max_body_size", Kind: Number, Least: 1, Text: "bytes of the largest body that the HTTP API takes; without it 20 MiB, and 256 MiB of definitions"},
	{Name: "management.require_auth_for_api_reference", Kind: Boolean, Default: "false", Text: "only users may read the description of the HTTP API"},
	{Name: "management.restrictions.operator_policy_changes.disabled", Kind: Boolean, Default: "false", Text: "nobody may change operator policies over HTTP, and imports there skip them; rabbitmqctl on the node can"},
	{Name: "management.restrictions.quorum_queue_replica_operations.disabled", Kind: Boolean, Default: "false", Text: "nobody may add or remove replicas over HTTP; rabbitmq-queues on a node can"},
	{Name: "management.hsts.policy", Text: "the header Strict-Transport-Security of its answers"},
	{Name: "management.csp.policy", Text: "the header Content-Security-Policy"},
	{Name: "management.headers.content_type_options", Text: "the header X-Content-Type-Options"},
	{Name: "management.headers.frame_options", Text: "the header X-Frame-Options"},
	{Name: "management.headers.xss_protection", Text: "the header X-XSS-Protection"},
	{Name: "management.headers.referrer_policy", Text: "the header Referrer-Policy"},
	{Name: "management.load_definitions", Text: "as load_definitions"},

	// Traces.
	{Name: "tracing.otlp.endpoint", Text: "URL of a receiver of spans by OTLP over HTTP, such as http://127.0.0.1:4318; without it OTEL_EXPORTER_OTLP_ENDPOINT says where, and without that there are none"},

	// Initial contents of an empty broker.
	{Name: "default_user", Default: "guest", Also: []string{"RABBITMQ_DEFAULT_USER"}, Text: "first user of an empty broker"},
	{Name: "default_pass", Default: "guest", Secret: true, Also: []string{"RABBITMQ_DEFAULT_PASS"}, Text: "password of the first user"},
	{Name: "default_vhost", Default: "/", Also: []string{"RABBITMQ_DEFAULT_VHOST"}, Text: "first vhost of an empty broker"},
	{Name: "default_user_tags.$tag", Kind: Boolean, Text: "the first user has the tag; without any: administrator"},
	{Name: "default_permissions.configure", Kind: Pattern, Default: ".*", Text: "what the first user may configure in the first vhost"},
	{Name: "default_permissions.write", Kind: Pattern, Default: ".*", Text: "what the first user may write to"},
	{Name: "default_permissions.read", Kind: Pattern, Default: ".*", Text: "what the first user may read from"},
	{Name: "default_users.$name.password", Secret: true, Text: "password of a user that a new vhost brings with it; without one it cannot log in"},
	{Name: "default_users.$name.tags", Text: "its tags, with commas between them"},
	{Name: "default_users.$name.vhost_pattern", Kind: Pattern, Text: "which new vhosts bring it; without it all"},
	{Name: "default_users.$name.configure", Kind: Pattern, Text: "what it may configure there; without it everything"},
	{Name: "default_users.$name.write", Kind: Pattern, Text: "what it may write to"},
	{Name: "default_users.$name.read", Kind: Pattern, Text: "what it may read from"},
	{Name: "default_limits.vhosts.$id.pattern", Kind: Pattern, Text: "which new vhosts begin with these limits; without it all. Of several that fit, the first $id holds, as text"},
	{Name: "default_limits.vhosts.$id.max_connections", Kind: Number, Least: 1, Text: "connections such a vhost may have"},
	{Name: "default_limits.vhosts.$id.max_queues", Kind: Number, Least: 1, Text: "queues it may have"},
	{Name: "default_limits.vhosts.$id.max_publish_rate", Kind: Number, Least: 1, Text: "messages a second that may be published there"},
	{Name: "default_limits.vhosts.$id.max_publish_bytes_rate", Kind: Number, Least: 1, Text: "octets of them a second"},
	{Name: "default_limits.vhosts.$id.max_deliver_rate", Kind: Number, Least: 1, Text: "messages a second that are delivered there"},
	{Name: "default_limits.vhosts.$id.max_deliver_bytes_rate", Kind: Number, Least: 1, Text: "octets of them a second"},
	{Name: "default_limits.vhosts.$id.max_declare_rate", Kind: Number, Least: 1, Text: "declarations, bindings and deletions a second"},
	{Name: "default_limits.vhosts.$id.max_connection_rate", Kind: Number, Least: 1, Text: "new connections a second"},
	{Name: "default_limits.vhosts.$id.max_request_rate", Kind: Number, Least: 1, Text: "requests of the HTTP API a second that are about it"},
	{Name: "default_limits.vhosts.$id.max_stored_messages", Kind: Number, Least: 1, Text: "messages that its queues may keep"},
	{Name: "default_limits.vhosts.$id.max_stored_bytes", Kind: Number, Least: 1, Text: "octets of them"},
	{Name: "default_limits.connection.max_publish_rate", Kind: Number, Least: 1, Reload: true, Text: "messages a second that each connection may publish; without it any number, as for the next four"},
	{Name: "default_limits.connection.max_publish_bytes_rate", Kind: Number, Least: 1, Reload: true, Text: "octets of them a second"},
	{Name: "default_limits.connection.max_deliver_rate", Kind: Number, Least: 1, Reload: true, Text: "messages a second that each connection is sent"},
	{Name: "default_limits.connection.max_deliver_bytes_rate", Kind: Number, Least: 1, Reload: true, Text: "octets of them a second"},
	{Name: "default_limits.connection.max_declare_rate", Kind: Number, Least: 1, Reload: true, Text: "declarations, bindings and deletions a second of each connection"},
	{Name: "encryption.key_file", Text: "file with the master key of encrypted vhosts: 32 random octets, as they are or in Base64. Several stand in lines, the newest first"},
	{Name: "encryption.key_command", Text: "command for the shell that says the master key, in place of a file"},
	{Name: "encryption.transit.url", Text: "URL of a Vault or OpenBao whose transit engine keeps a master key for each encrypted vhost, in place of a file"},
	{Name: "encryption.transit.mount", Default: "transit", Text: "where the engine is mounted"},
	{Name: "encryption.transit.namespace", Text: "and in which namespace"},
	{Name: "encryption.transit.key_prefix", Default: "warren-", Text: "begins the names of these keys"},
	{Name: "encryption.transit.token", Secret: true, Text: "the broker's token"},
	{Name: "encryption.transit.token_file", Text: "file that has it, read for each request, as agents write it"},
	{Name: "encryption.transit.cacertfile", Text: "PEM file of the authorities that the server's certificate is checked with; without it the system's"},
	{Name: "encryption.transit.outage", Kind: Duration, Default: "24h", Text: "how long open vhosts go on when the engine does not answer; then they are closed"},
	{Name: "encryption.new_vhosts", Kind: Boolean, Default: "false", Text: "new vhosts are encrypted unless somebody says otherwise; the same on all nodes"},
	{Name: "usage.enabled", Kind: Boolean, Default: "false", Text: "it is counted what users publish to vhosts, are sent, store and ask for; the same on all nodes of a cluster"},
	{Name: "usage.keep", Kind: Duration, Default: "840h", Text: "how long it is kept what was used in an hour"},
	{Name: "default_policies.operator.$id.vhost_pattern", Kind: Pattern, Text: "which new vhosts begin with an operator policy called $id; without it all"},
	{Name: "default_policies.operator.$id.queue_pattern", Kind: Pattern, Text: "to which queues it applies; without it to all"},
	{Name: "default_policies.operator.$id.apply_to", Kind: Choice, Choices: appliesTo, Text: "to what kind; without it to all"},
	{Name: "default_policies.operator.$id.expires", Kind: Span, Text: "its expires"},
	{Name: "default_policies.operator.$id.message_ttl", Kind: Span, Text: "its message-ttl"},
	{Name: "default_policies.operator.$id.max_length", Kind: Number, Least: 1, Text: "its max-length"},
	{Name: "default_policies.operator.$id.max_length_bytes", Kind: Bytes, Text: "its max-length-bytes"},
	{Name: "default_policies.operator.$id.max_in_memory_length", Kind: Number, Least: 1, Text: "its max-in-memory-length, which does nothing"},
	{Name: "default_policies.operator.$id.max_in_memory_bytes", Kind: Bytes, Text: "its max-in-memory-bytes, which does nothing"},
	{Name: "default_policies.operator.$id.delivery_limit", Kind: Number, Least: 1, Text: "its delivery-limit"},
	{Name: "default_policies.operator.$id.classic_queues.queue_version", Kind: Number, Least: 1, Most: 2, Text: "its queue-version, which does nothing"},
	{Name: "load_definitions", Also: []string{"RABBITMQ_LOAD_DEFINITIONS"}, Text: "JSON file of definitions that every start imports, or a directory of them; then there is no first user"},
	{Name: "definitions.local.path", Text: "as load_definitions"},
	{Name: "definitions.import_backend", Kind: Choice, Choices: []string{"local_filesystem", "local", "https", "http"}, Text: "https: definitions come from definitions.https.url too"},
	{Name: "definitions.https.url", Secret: true, Text: "URL of definitions, with definitions.import_backend = https"},
	{Name: "definitions.tls.cacertfile", Text: "PEM file of the authorities that the server's certificate is checked with; without it the system's"},
	{Name: "definitions.tls.certfile", Text: "PEM file of the certificate that the server is shown"},
	{Name: "definitions.tls.keyfile", Text: "PEM file of its private key"},
	{Name: "definitions.tls.password", Secret: true, Text: "the key's password, if it is encrypted"},
	{Name: "definitions.tls.verify", Kind: Choice, Choices: verify, Default: "verify_peer", Text: "verify_none: the server's certificate is not checked"},
	{Name: "definitions.skip_if_unchanged", Kind: Boolean, Default: "false", Text: "definitions that are those of the last import are not imported again"},
	{Name: "definitions.hashing.algorithm", Kind: Choice, Choices: []string{"sha", "sha224", "sha256", "sha384", "sha512"}, Default: "sha256", Text: "what tells them from others"},
	{Name: "default_queue_type", Kind: Choice, Choices: queueOf, Default: "classic", Text: "type of a queue that does not say"},

	// Access control and its limits.
	{Name: "loopback_users.$user", Kind: Boolean, Reload: true, Text: "the user may come from this machine only; without any: guest"},
	{Name: "loopback_users", Kind: Choice, Choices: []string{"none"}, Reload: true, Text: "none: every user may come from everywhere"},
	{Name: "auth_mechanisms.$name", Kind: Choice, Choices: []string{"PLAIN", "AMQPLAIN", "ANONYMOUS", "EXTERNAL"}, Text: "a SASL mechanism that clients may use; without any all but EXTERNAL, which takes a client's certificate"},
	{Name: "anonymous_login_user", Default: "guest", Text: "whom the mechanism ANONYMOUS logs in; none switches it off"},
	{Name: "anonymous_login_pass", Default: "guest", Secret: true, Text: "password that ANONYMOUS logs in with: if it is not that user's, nobody gets in this way"},
	{Name: "password_hash", Kind: Choice, Default: "argon2id", Choices: []string{"argon2id", "sha256", "sha512"}, Reload: true,
		Means: map[string]string{"rabbit_password_hashing_sha256": "sha256", "rabbit_password_hashing_sha512": "sha512"},
		Text:  "how new passwords are kept, also called password_hashing_module; with sha256 and sha512 a RabbitMQ can import them"},
	{Name: "login_failures_address", Kind: Number, Default: "60", Reload: true, Text: "failed logins a minute from one address, beyond which it is refused unheard; 0: no bound"},
	{Name: "login_failures_user", Kind: Number, Default: "20", Reload: true, Text: "failed logins a minute as one user from one address; 0: no bound"},
	{Name: "max_connections", Kind: Number, Default: "0", Means: map[string]string{"infinity": "0"}, Text: "connections there may be; 0: no bound"},

	{Name: "channel_max_per_node", Kind: Number, Least: 1, Means: endless, Text: "channels there may be on this node; without it one for each 8 KiB of vm_memory_high_watermark"},
	{Name: "consumer_max_per_channel", Kind: Number, Least: 1, Means: endless, Reload: true, Text: "consumers of a channel; without it any number"},
	{Name: "vhost_max", Kind: Number, Least: 1, Means: noneOrEndless, Text: "vhosts there may be; without it any number. The same on all nodes, as are the next two"},
	{Name: "cluster_exchange_limit", Kind: Number, Least: 1, Means: noneOrEndless, Text: "exchanges there may be, those that vhosts begin with included"},
	{Name: "cluster_queue_limit", Kind: Number, Least: 1, Means: endless, Text: "queues there may be"},

	// Connections.
	{Name: "heartbeat", Kind: Number, Most: 65535, Default: "60", Reload: true, Text: "seconds of silence that are suggested to clients"},
	{Name: "frame_max", Kind: Bytes, Least: 8192, Most: 1 << 31, Default: "131072", Means: map[string]string{"0": "131072"}, Reload: true, Text: "bytes of the largest frame"},
	{Name: "channel_max", Kind: Number, Least: 1, Most: 65535, Default: "2047", Means: noBound, Reload: true, Text: "channels of one connection"},
	{Name: "max_channels_per_connection", Kind: Number, Least: 1, Most: 65535, Means: noBound, Reload: true, Text: "another name of channel_max"},
	{Name: "max_connections_per_address", Kind: Number, Least: 1, Means: endless, Reload: true, Text: "connections from one address; without it one for each 256 KiB of vm_memory_high_watermark"},
	{Name: "max_message_size", Kind: Size, Default: "16777216", Reload: true, Text: "bytes of the largest message; 512 MiB at most"},
	{Name: "handshake_timeout", Kind: Number, Least: 1, Default: "10000", Means: map[string]string{"infinity": "86400000"}, Reload: true, Text: "milliseconds from connecting to being open"},
	{Name: "consumer_timeout", Default: "1800000", Text: "milliseconds a consumer of a quorum queue may take to acknowledge, or undefined"},

	// Alarms.
	{Name: "vm_memory_high_watermark.relative", Kind: Ratio, Most: 1, Default: "0.6", Reload: true, Text: "share of the memory from which on publishers are blocked; 0: never"},
	{Name: "vm_memory_high_watermark.absolute", Kind: Size, Reload: true, Text: "bytes of memory from which on publishers are blocked"},
	{Name: "total_memory_available_override_value", Kind: Size, Reload: true, Text: "bytes of memory there are, if the machine is not to be asked"},
	{Name: "disk_free_limit.absolute", Kind: Size, Default: "50MB", Reload: true, Text: "bytes that must be free where the data is, else publishers are blocked; 0: none"},
	{Name: "disk_free_limit.relative", Kind: Ratio, Reload: true, Text: "the same as a share of the memory"},

	// Deprecated features.
	{Name: "deprecated_features.permit.$name", Kind: Boolean, Text: "a deprecated feature may be used, or must not"},

	// Logs.
	{Name: "log.console", Kind: Boolean, Default: "true", Text: "the log goes to standard output"},
	{Name: "log.console.level", Kind: Level, Reload: true, Text: "least level of what goes there"},
	{Name: "log.console.formatter", Kind: Choice, Choices: outputs, Default: "plaintext", Text: "how it looks"},
	{Name: "log.dir", Also: []string{"RABBITMQ_LOG_BASE"}, Text: "directory of log files"},
	{Name: "log.file", Also: []string{"RABBITMQ_LOGS"}, Text: "file that the log goes to, too; false, or - in the environment: none"},
	{Name: "log.file.level", Kind: Level, Reload: true, Text: "least level of what goes there"},
	{Name: "log.file.formatter", Kind: Choice, Choices: outputs, Default: "plaintext", Text: "how it looks"},
	{Name: "log.exchange", Kind: Boolean, Default: "true", Text: "if it is set to true, permissions alone say who may bind to amq.rabbitmq.log; otherwise only administrators may"},
	{Name: "log.default.level", Kind: Level, Reload: true, Text: "least level of what has no level of its own below; without it the least of the two above, else info"},
	{Name: "log.connection.level", Kind: Level, Reload: true, Text: "level of what connections do"},
	{Name: "log.channel.level", Kind: Level, Reload: true, Text: "level of what channels do"},
	{Name: "log.queue.level", Kind: Level, Reload: true, Text: "level of what queues and their groups do"},
	{Name: "log.user.level", Kind: Level, Reload: true, Text: "level of logins"},
	{Name: "log.ra.level", Kind: Level, Reload: true, Text: "level of the replicated log"},
	{Name: "log.federation.level", Kind: Level, Reload: true, Text: "level of federation"},
	{Name: "log.audit", Text: "file that the audit log goes to, a JSON object a line; - puts it in the log; without it there is none"},
}
