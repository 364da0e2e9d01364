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
		{Name: kind + ".tcp.ip", Text: "address for " + what + "; default, if a port is set: all interfaces"},
		{Name: kind + ".ssl.port", Kind: Number, Most: 65535, Text: "port for " + what + " over TLS"},
		{Name: kind + ".ssl.ip", Text: "address for " + what + " over TLS"},
		{Name: kind + ".ssl.cacertfile", Text: "as ssl_options.cacertfile, for " + what + "; without a certfile here, unset values come from ssl_options"},
		{Name: kind + ".ssl.certfile", Text: "as ssl_options.certfile"},
		{Name: kind + ".ssl.keyfile", Text: "as ssl_options.keyfile"},
		{Name: kind + ".ssl.password", Secret: true, Text: "as ssl_options.password"},
		{Name: kind + ".ssl.verify", Kind: Choice, Choices: verify, Default: "verify_none", Text: "as ssl_options.verify"},
		{Name: kind + ".ssl.versions.$n", Kind: Choice, Choices: protocol, Text: "as ssl_options.versions, which is also the default"},
		{Name: kind + ".ssl.fail_if_no_peer_cert", Kind: Boolean, Default: "false", Text: "as ssl_options.fail_if_no_peer_cert"},
	}
}

// List is every setting there is, in the order in which they are shown.
var List = slices.Concat(nodeSettings, web("management", "the HTTP API"), web("prometheus", "Prometheus"), furtherSettings, loginSettings)

// nodeSettings are the settings for start-up, the cluster, AMQP listeners and TLS.
var nodeSettings = []Setting{
	// Start-up.
	{Name: "config", FlagOnly: true, Also: []string{"RABBITMQ_CONFIG_FILE"}, Text: "configuration file; default: /etc/warren/warren.conf, if it exists"},
	{Name: "config_dir", FlagOnly: true, Also: []string{"RABBITMQ_CONFIG_FILES"}, Text: "directory whose *.conf files are read after the main file, or a pattern; default: conf.d next to that file"},
	{Name: decoderPassphrase, Secret: true, Text: "passphrase for values that begin with encrypted:, or prompt to ask for it at the start"},
	{Name: decoderFile, Text: "file whose first line is the passphrase for encrypted values"},
	{Name: decoderCipher, Kind: Choice, Choices: []string{"aes_128_cbc", "aes_192_cbc", "aes_256_cbc"}, Text: "cipher of encrypted values; by default, RabbitMQ's defaults are tried"},
	{Name: decoderHash, Kind: Choice, Choices: []string{"sha", "sha256", "sha384", "sha512"}, Text: "hash that derives the key of encrypted values from the passphrase"},
	{Name: decoderIterations, Kind: Number, Least: 1, Most: 10_000_000, Text: "iterations of the hash that derives the key of encrypted values"},
	{Name: "listen", Kind: Addresses, Default: "127.0.0.1:5672", Text: "addresses for AMQP; port 0 picks a free one. If this is not set, listeners.tcp replaces the default"},
	{Name: "listen_tls", Kind: Addresses, Text: "addresses for AMQP over TLS"},
	{Name: "management_listen", Kind: Addresses, Default: "127.0.0.1:15672", Text: "addresses for the HTTP API; empty for none"},
	{Name: "management_listen_tls", Kind: Addresses, Text: "addresses for the HTTP API over TLS"},
	{Name: "metrics_listen", Kind: Addresses, Default: "127.0.0.1:15692", Text: "addresses for Prometheus; empty for none. If the default address is in use, the broker starts without it"},
	{Name: "metrics_listen_tls", Kind: Addresses, Text: "addresses for Prometheus over TLS"},
	{Name: "data_dir", Default: "warren-data", Also: []string{"RABBITMQ_MNESIA_BASE", "RABBITMQ_MNESIA_DIR"}, Text: "directory for messages and metadata"},
	{Name: "ephemeral", Kind: Boolean, Default: "false", Text: "keep nothing on disk"},
	{Name: "ready_file", Text: "file that is written atomically when the broker is ready, with a line NAME=ADDRESS for each listener"},
	{Name: "pid_file", Also: []string{"RABBITMQ_PID_FILE"}, Text: "file that holds the process id while the broker runs"},
	{Name: "control_socket", Text: "Unix socket through which this user and root administer the broker without a password, or none; default: control.sock in data_dir"},
	{Name: "node_name", Default: "rabbit@localhost", Also: []string{"RABBITMQ_NODENAME"}, Text: "name of the node"},
	{Name: "cluster_name", Text: "cluster name that clients see; default: the node's name"},

	// The cluster.
	{Name: "cluster_listen", Kind: Address, Text: "address to listen on for other nodes; without it or peer discovery, the node runs alone until rabbitmqctl join_cluster"},
	{Name: "cluster_address", Text: "address at which other nodes reach this one; default: cluster_listen"},
	{Name: "distributed_cookie", Secret: true, Also: []string{"RABBITMQ_ERLANG_COOKIE"}, Text: "shared secret of 20 or more random characters with which nodes join each other, by peer discovery or rabbitmqctl join_cluster"},
	{Name: "distributed_cookie_file", Text: "file that holds the cookie; default for rabbitmq-server: .erlang.cookie in the home directory"},
	{Name: "cluster_insecure", Kind: Boolean, Default: "false", Text: "allow unencrypted, unauthenticated connections between nodes on addresses that others could reach"},
	{Name: "cluster_tls.cacertfile", Text: "PEM file of the CA that issues the certificates of the cluster's nodes"},
	{Name: "cluster_tls.certfile", Text: "PEM file of this node's certificate"},
	{Name: "cluster_tls.keyfile", Text: "PEM file of this node's private key"},
	{Name: "cluster_tls.lifetime", Kind: Duration, Default: "2160h", Text: "validity of the certificates that this node signs; nodes renew theirs after two thirds of it"},
	{Name: "cluster_lease", Kind: Duration, Default: "10s", Text: "how long a silent node counts as alive; only a few seconds if its port is closed too"},
	{Name: "cluster_patience", Kind: Duration, Default: "10s", Text: "how long a group of queues may be without a leader before new messages and requests for it are rejected; at least 3s"},
	{Name: "cluster_backlog", Kind: Size, Default: "64MiB", Text: "bytes that may wait on this node for one group of queues; at least 1MiB"},
	{Name: "finalise_upgrade", Kind: Choice, Choices: []string{"second_start", "at_once", "manual"}, Default: "second_start", Text: "when to switch to a newer version's format, which rules out a rollback. second_start: a single broker at its second start with that version, a cluster as with manual; at_once: as soon as all nodes support it; manual: on enable_feature_flag all"},
	{Name: "role", Kind: Choice, Choices: []string{"both", "frontend", "backend"}, Default: "both", Text: "role of the node: a frontend holds no durable queues, a backend accepts no AMQP connections"},
	{Name: "quorum_queue.initial_cluster_size", Kind: Number, Least: 1, Default: "3", Text: "default number of replicas of a durable queue of any type; even numbers are rounded up, and the maximum is 7"},
	{Name: "quorum_queue.continuous_membership_reconciliation.enabled", Kind: Boolean, Default: "false", Text: "grow existing quorum queues, with their groups, to the target-group-size of their policies"},
	{Name: "quorum_queue.continuous_membership_reconciliation.target_group_size", Kind: Number, Least: 1, Text: "minimum number of replicas to which continuous membership reconciliation grows quorum queues"},
	{Name: "cluster_formation.peer_discovery_backend", Default: "classic_config", Text: "how a new node finds its cluster: classic_config, dns or k8s"},
	{Name: "cluster_formation.classic_config.nodes.$node", Text: "a node of the cluster, as NAME@HOST"},
	{Name: "cluster_formation.dns.hostname", Text: "DNS name that resolves to the addresses of the nodes"},
	{Name: "cluster_formation.k8s.ordinal_start", Kind: Number, Default: "0", Text: "number of the first pod of the StatefulSet"},
	{Name: "cluster_formation.k8s.seed_node", Text: "the node that founds the cluster; default: the node of the first pod"},
	{Name: "cluster_formation.discovery_retry_interval", Kind: Number, Default: "1000", Text: "milliseconds between a new node's attempts to reach its peers"},
	{Name: "cluster_formation.target_cluster_size_hint", Kind: Number, Least: 1, Default: "1", Text: "number of nodes that the health check reached-target-cluster-size expects; if set, peer discovery also waits for that many before it founds a cluster"},
	{Name: "distribution.listener.enabled", Kind: Boolean, Default: "true", Text: "a single broker with a cookie accepts connections from nodes and tools that have the same cookie"},
	{Name: "distribution.listener.interface", Text: "IP address to listen on for other nodes; default: that for AMQP, or with peer discovery the one in the node's name, else all"},
	{Name: "distribution.listener.port_range.min", Kind: Number, Most: 65535, Also: []string{"RABBITMQ_DIST_PORT"}, Text: "port for other nodes; default: node_port plus 20000, else 25672. etcd uses the ports 100 and 200 above it"},
	{Name: "zone", Text: "failure domain of this node; groups are spread over zones"},
	{Name: "zone_leads", Kind: Boolean, Default: "false", Text: "keep the leaders of groups in this node's zone whenever possible; set it alike on all nodes of the zone"},
	{Name: "etcd_endpoints", Kind: Words, Text: "URLs of etcd; default: those of the embedded member"},
	{Name: "etcd_user", Text: "user name for etcd; by default the node authenticates with its certificate alone"},
	{Name: "etcd_password", Secret: true, Text: "password of etcd_user"},
	{Name: "etcd_tls.cacertfile", Text: "PEM file of the CA of an external etcd; default: the cluster's CA"},
	{Name: "etcd_tls.certfile", Text: "PEM file of the client certificate for an external etcd"},
	{Name: "etcd_tls.keyfile", Text: "PEM file of the private key for an external etcd"},
	{Name: "etcd_prefix", Default: "/warren/", Text: "prefix of the cluster's keys in etcd"},
	{Name: "etcd_embed", Kind: Boolean, Default: "false", Text: "run a member of etcd in this process"},
	{Name: "etcd_listen", Kind: Address, Default: "127.0.0.1:2379", Text: "address on which the embedded etcd member listens for clients"},
	{Name: "etcd_peer_listen", Kind: Address, Default: "127.0.0.1:2380", Text: "address on which the embedded etcd member listens for other members"},
	{Name: "etcd_address", Text: "client address that the embedded etcd member advertises; default: etcd_listen"},
	{Name: "etcd_peer_address", Text: "peer address that the embedded etcd member advertises; default: etcd_peer_listen"},
	{Name: "etcd_members", Text: "initial members of the embedded etcd, as comma-separated NAME=PEER_URL, the same on all of them; default: this node alone"},

	// Listeners, with RabbitMQ's keys.
	{Name: "listeners.tcp.$name", Kind: Address, Text: "an address for AMQP; a port without a host listens on all interfaces"},
	{Name: "listeners.tcp", Kind: Choice, Choices: []string{"none"}, Text: "none: no AMQP without TLS, even if a file also has listeners.tcp.NAME"},
	{Name: "listeners.ssl.$name", Kind: Address, Text: "an address for AMQP over TLS"},
	{Name: "listeners.ssl", Kind: Choice, Choices: []string{"none"}, Text: "none: no AMQP over TLS"},
	{Name: "node_port", Kind: Number, Most: 65535, Also: []string{"RABBITMQ_NODE_PORT"}, FlagOnly: true, Text: "port for AMQP, with node_ip_address"},
	{Name: "node_ip_address", Also: []string{"RABBITMQ_NODE_IP_ADDRESS"}, FlagOnly: true, Text: "address for AMQP, with node_port; default: all interfaces"},
	{Name: "proxy_protocol", Kind: Boolean, Default: "false", Text: "expect a PROXY protocol header (version 1 or 2) with the client's address on each connection"},
	{Name: "proxy_protocol_trusted", Kind: Networks, Default: "127.0.0.0/8,::1,10.0.0.0/8,172.16.0.0/12,192.168.0.0/16,fc00::/7",
		Text: "networks of the proxies whose PROXY header is trusted; other peers count under their own address"},

	// TLS.
	{Name: "ssl_options", Kind: Choice, Choices: []string{"none"}, Text: "none: no TLS options"},
	{Name: "ssl_options.cacertfile", Also: []string{"RABBITMQ_SSL_CACERTFILE"}, Text: "PEM file of the CAs whose client certificates are trusted, and of the server certificate's intermediate CAs"},
	{Name: "ssl_options.certfile", Also: []string{"RABBITMQ_SSL_CERTFILE"}, Text: "PEM file of the server certificate and its chain; reloaded when it changes"},
	{Name: "ssl_options.keyfile", Also: []string{"RABBITMQ_SSL_KEYFILE"}, Text: "PEM file of the certificate's private key"},
	{Name: "ssl_options.password", Secret: true, Text: "password of encrypted private keys"},
	{Name: "ssl_options.verify", Also: []string{"RABBITMQ_SSL_VERIFY"}, Kind: Choice, Choices: verify, Default: "verify_none", Text: "verify_peer: verify client certificates"},
	{Name: "ssl_options.fail_if_no_peer_cert", Also: []string{"RABBITMQ_SSL_FAIL_IF_NO_PEER_CERT"}, Kind: Boolean, Default: "false", Text: "with verify_peer: refuse clients that have no certificate"},
	{Name: "ssl_options.versions.$n", Kind: Choice, Choices: protocol, Text: "an allowed TLS version; default: 1.2 and 1.3"},
	{Name: "ssl_options.sni.$name.certfile", Text: "certificate for clients that request one of its host names by SNI; $name is only a label"},
	{Name: "ssl_options.sni.$name.keyfile", Text: "private key of ssl_options.sni.$name.certfile"},
	{Name: "ssl_handshake_timeout", Kind: Number, Default: "5000", Least: 1, Text: "milliseconds that a TLS handshake may take"},
}

// furtherSettings are the rest: other HTTP settings, the first user, access control, limits, logs.
var furtherSettings = []Setting{
	// HTTP endpoints.
	{Name: "prometheus.tcp.listener", Text: "none: no Prometheus listener without TLS; or an address, as prometheus.tcp.ip"},
	{Name: "prometheus.path", Default: "/metrics", Text: "URL path of the metrics"},
	{Name: "prometheus.return_per_object_metrics", Kind: Boolean, Default: "false", Text: "serve metrics for each queue, channel and connection at the main path"},
	{Name: "prometheus.authentication.enabled", Kind: Boolean, Default: "false", Text: "serve metrics only to users with the tag monitoring or administrator"},
	{Name: "management.path_prefix", Text: "prefix of all paths of the HTTP API"},
	{Name: "management.page", Kind: Boolean, Default: "true", Text: "serve the web page at the address of the HTTP API"},
	{Name: "management.login_session_timeout", Kind: Number, Default: "480", Least: 1, Text: "minutes after which users of the web page must log in again"},
	{Name: "management.http.max_body_size", Kind: Number, Least: 1, Text: "maximum size of a request body in bytes; default: 20 MiB, and 256 MiB for definitions"},
	{Name: "management.require_auth_for_api_reference", Kind: Boolean, Default: "false", Text: "require a login to read the description of the HTTP API"},
	{Name: "management.restrictions.operator_policy_changes.disabled", Kind: Boolean, Default: "false", Text: "forbid changes to operator policies over HTTP, where imports skip them; rabbitmqctl on the node still works"},
	{Name: "management.restrictions.quorum_queue_replica_operations.disabled", Kind: Boolean, Default: "false", Text: "forbid adding and removing replicas over HTTP; rabbitmq-queues on a node still works"},
	{Name: "management.hsts.policy", Text: "the header Strict-Transport-Security"},
	{Name: "management.csp.policy", Text: "the header Content-Security-Policy"},
	{Name: "management.headers.content_type_options", Text: "the header X-Content-Type-Options"},
	{Name: "management.headers.frame_options", Text: "the header X-Frame-Options"},
	{Name: "management.headers.xss_protection", Text: "the header X-XSS-Protection"},
	{Name: "management.headers.referrer_policy", Text: "the header Referrer-Policy"},
	{Name: "management.load_definitions", Text: "as load_definitions"},

	// Traces.
	{Name: "tracing.otlp.endpoint", Text: "URL to send spans to, by OTLP over HTTP, such as http://127.0.0.1:4318; default: OTEL_EXPORTER_OTLP_ENDPOINT, and without that no tracing"},

	// Initial contents of an empty broker.
	{Name: "default_user", Default: "guest", Also: []string{"RABBITMQ_DEFAULT_USER"}, Text: "first user of an empty broker"},
	{Name: "default_pass", Default: "guest", Secret: true, Also: []string{"RABBITMQ_DEFAULT_PASS"}, Text: "password of the first user"},
	{Name: "default_vhost", Default: "/", Also: []string{"RABBITMQ_DEFAULT_VHOST"}, Text: "first vhost of an empty broker"},
	{Name: "default_user_tags.$tag", Kind: Boolean, Text: "give the first user this tag; default: administrator"},
	{Name: "default_permissions.configure", Kind: Pattern, Default: ".*", Text: "the first user's configure permission in the first vhost"},
	{Name: "default_permissions.write", Kind: Pattern, Default: ".*", Text: "the first user's write permission in the first vhost"},
	{Name: "default_permissions.read", Kind: Pattern, Default: ".*", Text: "the first user's read permission in the first vhost"},
	{Name: "default_users.$name.password", Secret: true, Text: "password of a default user, which is created with each new vhost; without one it cannot log in"},
	{Name: "default_users.$name.tags", Text: "comma-separated tags of a default user"},
	{Name: "default_users.$name.vhost_pattern", Kind: Pattern, Text: "pattern of the new vhosts that a default user is created for; default: all"},
	{Name: "default_users.$name.configure", Kind: Pattern, Text: "a default user's configure permission; default: everything"},
	{Name: "default_users.$name.write", Kind: Pattern, Text: "a default user's write permission"},
	{Name: "default_users.$name.read", Kind: Pattern, Text: "a default user's read permission"},
	{Name: "default_limits.vhosts.$id.pattern", Kind: Pattern, Text: "pattern of the new vhosts that get these limits; default: all. If several match, the $id that sorts first as text applies"},
	{Name: "default_limits.vhosts.$id.max_connections", Kind: Number, Least: 1, Text: "maximum number of connections of a new vhost"},
	{Name: "default_limits.vhosts.$id.max_queues", Kind: Number, Least: 1, Text: "maximum number of queues of a new vhost"},
	{Name: "default_limits.vhosts.$id.max_publish_rate", Kind: Number, Least: 1, Text: "messages per second that may be published in a new vhost"},
	{Name: "default_limits.vhosts.$id.max_publish_bytes_rate", Kind: Number, Least: 1, Text: "bytes per second that may be published in a new vhost"},
	{Name: "default_limits.vhosts.$id.max_deliver_rate", Kind: Number, Least: 1, Text: "messages per second that are delivered in a new vhost"},
	{Name: "default_limits.vhosts.$id.max_deliver_bytes_rate", Kind: Number, Least: 1, Text: "bytes per second that are delivered in a new vhost"},
	{Name: "default_limits.vhosts.$id.max_declare_rate", Kind: Number, Least: 1, Text: "declarations, bindings and deletions per second in a new vhost"},
	{Name: "default_limits.vhosts.$id.max_connection_rate", Kind: Number, Least: 1, Text: "new connections per second to a new vhost"},
	{Name: "default_limits.vhosts.$id.max_request_rate", Kind: Number, Least: 1, Text: "HTTP API requests per second that concern a new vhost"},
	{Name: "default_limits.vhosts.$id.max_stored_messages", Kind: Number, Least: 1, Text: "messages that the queues of a new vhost may hold"},
	{Name: "default_limits.vhosts.$id.max_stored_bytes", Kind: Number, Least: 1, Text: "bytes that the queues of a new vhost may hold"},
	{Name: "default_limits.connection.max_publish_rate", Kind: Number, Least: 1, Reload: true, Text: "messages per second that each connection may publish; default: unlimited"},
	{Name: "default_limits.connection.max_publish_bytes_rate", Kind: Number, Least: 1, Reload: true, Text: "bytes per second that each connection may publish; default: unlimited"},
	{Name: "default_limits.connection.max_deliver_rate", Kind: Number, Least: 1, Reload: true, Text: "messages per second that are delivered to each connection; default: unlimited"},
	{Name: "default_limits.connection.max_deliver_bytes_rate", Kind: Number, Least: 1, Reload: true, Text: "bytes per second that are delivered to each connection; default: unlimited"},
	{Name: "default_limits.connection.max_declare_rate", Kind: Number, Least: 1, Reload: true, Text: "declarations, bindings and deletions per second for each connection; default: unlimited"},
	{Name: "encryption.key_file", Text: "file with the master key of encrypted vhosts: 32 random bytes, raw or in Base64. Several keys go on one line each, the newest first"},
	{Name: "encryption.key_command", Text: "shell command that prints the master key, instead of a file"},
	{Name: "encryption.transit.url", Text: "URL of a Vault or OpenBao whose transit engine holds a master key for each encrypted vhost, instead of a file"},
	{Name: "encryption.transit.mount", Default: "transit", Text: "mount path of the transit engine"},
	{Name: "encryption.transit.namespace", Text: "namespace of the transit engine"},
	{Name: "encryption.transit.key_prefix", Default: "warren-", Text: "prefix of the key names in the transit engine"},
	{Name: "encryption.transit.token", Secret: true, Text: "token for the transit engine"},
	{Name: "encryption.transit.token_file", Text: "file with the token for the transit engine; it is read for each request, so an agent may replace it"},
	{Name: "encryption.transit.cacertfile", Text: "PEM file of the CAs that verify the transit server; default: the system's"},
	{Name: "encryption.transit.outage", Kind: Duration, Default: "24h", Text: "how long open vhosts keep working while the transit engine is unreachable, before they are closed"},
	{Name: "encryption.new_vhosts", Kind: Boolean, Default: "false", Text: "encrypt new vhosts by default; set it alike on all nodes"},
	{Name: "usage.enabled", Kind: Boolean, Default: "false", Text: "count what users publish, receive, store and request in each vhost; set it alike on all nodes"},
	{Name: "usage.keep", Kind: Duration, Default: "840h", Text: "how long the hourly usage records are kept"},
	{Name: "default_policies.operator.$id.vhost_pattern", Kind: Pattern, Text: "pattern of the new vhosts that get an operator policy called $id; default: all"},
	{Name: "default_policies.operator.$id.queue_pattern", Kind: Pattern, Text: "pattern of the queues that the default operator policy applies to; default: all"},
	{Name: "default_policies.operator.$id.apply_to", Kind: Choice, Choices: appliesTo, Text: "kind of queues that the default operator policy applies to; default: all"},
	{Name: "default_policies.operator.$id.expires", Kind: Span, Text: "expires of the default operator policy"},
	{Name: "default_policies.operator.$id.message_ttl", Kind: Span, Text: "message-ttl of the default operator policy"},
	{Name: "default_policies.operator.$id.max_length", Kind: Number, Least: 1, Text: "max-length of the default operator policy"},
	{Name: "default_policies.operator.$id.max_length_bytes", Kind: Bytes, Text: "max-length-bytes of the default operator policy"},
	{Name: "default_policies.operator.$id.max_in_memory_length", Kind: Number, Least: 1, Text: "max-in-memory-length of the default operator policy; has no effect"},
	{Name: "default_policies.operator.$id.max_in_memory_bytes", Kind: Bytes, Text: "max-in-memory-bytes of the default operator policy; has no effect"},
	{Name: "default_policies.operator.$id.delivery_limit", Kind: Number, Least: 1, Text: "delivery-limit of the default operator policy"},
	{Name: "default_policies.operator.$id.classic_queues.queue_version", Kind: Number, Least: 1, Most: 2, Text: "queue-version of the default operator policy; has no effect"},
	{Name: "load_definitions", Also: []string{"RABBITMQ_LOAD_DEFINITIONS"}, Text: "JSON file of definitions, or a directory of them, to import at every start; no first user is created then"},
	{Name: "definitions.local.path", Text: "as load_definitions"},
	{Name: "definitions.import_backend", Kind: Choice, Choices: []string{"local_filesystem", "local", "https", "http"}, Text: "https: also import definitions from definitions.https.url"},
	{Name: "definitions.https.url", Secret: true, Text: "URL of definitions, with definitions.import_backend = https"},
	{Name: "definitions.tls.cacertfile", Text: "PEM file of the CAs that verify the server of definitions; default: the system's"},
	{Name: "definitions.tls.certfile", Text: "PEM file of the client certificate for the server of definitions"},
	{Name: "definitions.tls.keyfile", Text: "PEM file of the private key for the server of definitions"},
	{Name: "definitions.tls.password", Secret: true, Text: "password of definitions.tls.keyfile, if it is encrypted"},
	{Name: "definitions.tls.verify", Kind: Choice, Choices: verify, Default: "verify_peer", Text: "verify_none: do not verify the server of definitions"},
	{Name: "definitions.skip_if_unchanged", Kind: Boolean, Default: "false", Text: "skip the import if the definitions have not changed since the last one"},
	{Name: "definitions.hashing.algorithm", Kind: Choice, Choices: []string{"sha", "sha224", "sha256", "sha384", "sha512"}, Default: "sha256", Text: "hash that detects changed definitions"},
	{Name: "default_queue_type", Kind: Choice, Choices: queueOf, Default: "classic", Text: "type of queues that are declared without one"},

	// Access control and its limits.
	{Name: "loopback_users.$user", Kind: Boolean, Reload: true, Text: "the user may connect only from this machine; default: guest"},
	{Name: "loopback_users", Kind: Choice, Choices: []string{"none"}, Reload: true, Text: "none: all users may connect from anywhere"},
	{Name: "auth_mechanisms.$name", Kind: Choice, Choices: []string{"PLAIN", "AMQPLAIN", "ANONYMOUS", "EXTERNAL"}, Text: "an allowed SASL mechanism; default: all except EXTERNAL, which logs in by client certificate"},
	{Name: "anonymous_login_user", Default: "guest", Text: "user that the mechanism ANONYMOUS logs in as; none disables it"},
	{Name: "anonymous_login_pass", Default: "guest", Secret: true, Text: "password that ANONYMOUS logs in with; it must be that of anonymous_login_user"},
	{Name: "password_hash", Kind: Choice, Default: "argon2id", Choices: []string{"argon2id", "sha256", "sha512"}, Reload: true,
		Means: map[string]string{"rabbit_password_hashing_sha256": "sha256", "rabbit_password_hashing_sha512": "sha512"},
		Text:  "hash for new passwords, also called password_hashing_module; RabbitMQ can import those of sha256 and sha512"},
	{Name: "login_failures_address", Kind: Number, Default: "60", Reload: true, Text: "failed logins per minute from one address, after which it is refused without a check; 0: unlimited"},
	{Name: "login_failures_user", Kind: Number, Default: "20", Reload: true, Text: "failed logins per minute for one user from one address; 0: unlimited"},
	{Name: "max_connections", Kind: Number, Default: "0", Means: map[string]string{"infinity": "0"}, Text: "maximum number of connections; 0: unlimited"},

	{Name: "channel_max_per_node", Kind: Number, Least: 1, Means: endless, Text: "maximum number of channels on this node; default: one for each 8 KiB of vm_memory_high_watermark"},
	{Name: "consumer_max_per_channel", Kind: Number, Least: 1, Means: endless, Reload: true, Text: "maximum number of consumers on a channel; default: unlimited"},
	{Name: "vhost_max", Kind: Number, Least: 1, Means: noneOrEndless, Text: "maximum number of vhosts; default: unlimited. Set it alike on all nodes"},
	{Name: "cluster_exchange_limit", Kind: Number, Least: 1, Means: noneOrEndless, Text: "maximum number of exchanges, including the predeclared ones. Set it alike on all nodes"},
	{Name: "cluster_queue_limit", Kind: Number, Least: 1, Means: endless, Text: "maximum number of queues. Set it alike on all nodes"},

	// Connections.
	{Name: "heartbeat", Kind: Number, Most: 65535, Default: "60", Reload: true, Text: "heartbeat timeout in seconds that is proposed to clients"},
	{Name: "frame_max", Kind: Bytes, Least: 8192, Most: 1 << 31, Default: "131072", Means: map[string]string{"0": "131072"}, Reload: true, Text: "maximum frame size in bytes"},
	{Name: "channel_max", Kind: Number, Least: 1, Most: 65535, Default: "2047", Means: noBound, Reload: true, Text: "maximum number of channels on a connection"},
	{Name: "max_channels_per_connection", Kind: Number, Least: 1, Most: 65535, Means: noBound, Reload: true, Text: "another name of channel_max"},
	{Name: "max_connections_per_address", Kind: Number, Least: 1, Means: endless, Reload: true, Text: "maximum number of connections from one address; default: one for each 256 KiB of vm_memory_high_watermark"},
	{Name: "max_message_size", Kind: Size, Default: "16777216", Reload: true, Text: "maximum message size in bytes; at most 512 MiB"},
	{Name: "handshake_timeout", Kind: Number, Least: 1, Default: "10000", Means: map[string]string{"infinity": "86400000"}, Reload: true, Text: "milliseconds within which a client must complete the AMQP handshake"},
	{Name: "consumer_timeout", Default: "1800000", Text: "milliseconds a consumer of a quorum queue may take to acknowledge, or undefined"},

	// Alarms.
	{Name: "vm_memory_high_watermark.relative", Kind: Ratio, Most: 1, Default: "0.6", Reload: true, Text: "share of the memory at which publishers are blocked; 0: never"},
	{Name: "vm_memory_high_watermark.absolute", Kind: Size, Reload: true, Text: "bytes of memory at which publishers are blocked"},
	{Name: "total_memory_available_override_value", Kind: Size, Reload: true, Text: "total memory in bytes, instead of the detected amount"},
	{Name: "disk_free_limit.absolute", Kind: Size, Default: "50MB", Reload: true, Text: "free bytes on the data disk below which publishers are blocked; 0: no limit"},
	{Name: "disk_free_limit.relative", Kind: Ratio, Reload: true, Text: "free disk space below which publishers are blocked, as a multiple of the memory"},

	// Deprecated features.
	{Name: "deprecated_features.permit.$name", Kind: Boolean, Text: "permit or forbid a deprecated feature"},

	// Logs.
	{Name: "log.console", Kind: Boolean, Default: "true", Text: "log to standard output"},
	{Name: "log.console.level", Kind: Level, Reload: true, Text: "minimum level of the log on standard output"},
	{Name: "log.console.formatter", Kind: Choice, Choices: outputs, Default: "plaintext", Text: "format of the log lines"},
	{Name: "log.dir", Also: []string{"RABBITMQ_LOG_BASE"}, Text: "directory of log files"},
	{Name: "log.file", Also: []string{"RABBITMQ_LOGS"}, Text: "also log to this file; false, or - in the environment, for none"},
	{Name: "log.file.level", Kind: Level, Reload: true, Text: "minimum level of the log file"},
	{Name: "log.file.formatter", Kind: Choice, Choices: outputs, Default: "plaintext", Text: "format of the log lines"},
	{Name: "log.exchange", Kind: Boolean, Default: "true", Text: "true: permissions alone decide who may bind to amq.rabbitmq.log; otherwise only administrators may"},
	{Name: "log.default.level", Kind: Level, Reload: true, Text: "minimum level of areas that have no level of their own; default: the lowest level of an output, where one without a level counts as info"},
	{Name: "log.connection.level", Kind: Level, Reload: true, Text: "log level of connections"},
	{Name: "log.channel.level", Kind: Level, Reload: true, Text: "log level of channels"},
	{Name: "log.queue.level", Kind: Level, Reload: true, Text: "log level of queues and their groups"},
	{Name: "log.user.level", Kind: Level, Reload: true, Text: "log level of logins"},
	{Name: "log.ra.level", Kind: Level, Reload: true, Text: "log level of raft"},
	{Name: "log.federation.level", Kind: Level, Reload: true, Text: "log level of federation"},
	{Name: "log.audit", Text: "file for the audit log, one JSON object per line, or - for the main log; default: no audit log"},
}
