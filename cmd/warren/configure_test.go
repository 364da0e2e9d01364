package main

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/warrenmq/warren/broker"
	"github.com/warrenmq/warren/broker/settings"
	"github.com/warrenmq/warren/cmd/warren/internal/configure"
)

// configured makes a Config of lines of a file and of variables.
func configured(t *testing.T, from settings.Sources, file string) broker.Config {
	t.Helper()
	from.Files = []string{write(t, t.TempDir(), "c.conf", file)}
	v, err := settings.Load(from)
	if err != nil {
		t.Fatal(err)
	}
	c, err := configure.Broker(v, nil)
	if err != nil {
		t.Fatal(err)
	}
	return c
}

func TestWhatSettingsMean(t *testing.T) {
	c := configured(t, settings.Sources{}, strings.ReplaceAll(`heartbeat = 0; max_channels_per_connection = 9; max_message_size = 1MiB; consumer_timeout = undefined;
		handshake_timeout = 1500; loopback_users.app = true; loopback_users.guest = false; deprecated_features.permit.global_qos = false;
		total_memory_available_override_value = 1000; vm_memory_high_watermark.relative = 0.25; disk_free_limit.relative = 2;
		default_queue_type = quorum; cluster_name = hive; password_hash = sha256; anonymous_login_user = none; login_failures_user = 0`, ";", "\n"))
	if !c.NoHeartbeat || c.Session.ChannelMax != 9 || c.Session.MaxMessageSize != 1<<20 || c.ConsumerTimeout >= 0 || c.Session.HandshakeTimeout != 1500*time.Millisecond {
		t.Errorf("sessions: %+v, %v", c.Session, c.ConsumerTimeout)
	}
	if !slices.Equal(c.LoopbackOnly, []string{"app"}) || c.Permit["global_qos"] || c.Anonymous != "none" || c.LoginLimits.User != 0 || c.LoginLimits.Address != 60 {
		t.Errorf("logins: %q, %v, %q, %+v", c.LoopbackOnly, c.Permit, c.Anonymous, c.LoginLimits)
	}
	if c.MemoryLimit != 250 || c.DiskFreeLimit != 2000 || c.DefaultQueueType != "quorum" || c.ClusterName != "hive" || c.PasswordHash != "rabbit_password_hashing_sha256" {
		t.Errorf("limits %d, %d; %q, %q, %q", c.MemoryLimit, c.DiskFreeLimit, c.DefaultQueueType, c.ClusterName, c.PasswordHash)
	}
	if err := c.Validate(); err != nil || c.Session.Heartbeat != 0 {
		t.Errorf("heartbeat %d, %v", c.Session.Heartbeat, err)
	}
	if c = configured(t, settings.Sources{}, "total_memory_available_override_value = 1000\nvm_memory_high_watermark.absolute = 1TB"); c.MemoryLimit != 1000 {
		t.Errorf("more memory than there is: publishers are blocked at %d", c.MemoryLimit)
	}
	c = configured(t, settings.Sources{}, "")
	if c.NoHeartbeat || c.Session.Heartbeat != 60 || c.ConsumerTimeout != 30*time.Minute || !slices.Equal(c.LoopbackOnly, []string{"guest"}) || c.MemoryLimit == 0 ||
		c.DiskFreeLimit != 50_000_000 || c.WithoutDefaults || !slices.Equal(c.Defaults.Record.Tags, []string{"administrator"}) {
		t.Errorf("without a word: %+v", c)
	}
	if c = configured(t, settings.Sources{Flags: map[string]string{"ephemeral": "true"}}, "loopback_users = none"); c.DiskFreeLimit != 0 || len(c.LoopbackOnly) != 0 {
		t.Errorf("nothing on disk, everybody from everywhere: %d, %q", c.DiskFreeLimit, c.LoopbackOnly)
	}
}

func TestWhereClientsComeIn(t *testing.T) {
	both := "listeners.tcp.a = 1\nlisteners.tcp.b = ::1:2\n"
	both = strings.Replace(both, "::1:2", "[::1]:2", 1)
	for _, c := range []struct {
		what, file string
		environ    []string
		flags      map[string]string
		amqp, api  string
	}{
		{"nothing is said", "", nil, nil, "127.0.0.1:5672", "127.0.0.1:15672"},
		{"a file", both, nil, nil, ":1 [::1]:2", "127.0.0.1:15672"},
		{"a flag wins over a file", both, nil, map[string]string{"listen": "h:3"}, "h:3", "127.0.0.1:15672"},
		{"a variable wins over a file", both, []string{"WARREN_LISTEN=h:4,h:5"}, nil, "h:4 h:5", "127.0.0.1:15672"},
		{"RabbitMQ's port", "", []string{"RABBITMQ_NODE_PORT=6"}, nil, ":6", "127.0.0.1:15672"},
		{"RabbitMQ's address", "", []string{"RABBITMQ_NODE_IP_ADDRESS=1.2.3.4"}, nil, "1.2.3.4:5672", "127.0.0.1:15672"},
		{"a file wins over RabbitMQ's port", both, []string{"RABBITMQ_NODE_PORT=6"}, nil, ":1 [::1]:2", "127.0.0.1:15672"},
		{"a flag wins over none", "listeners.tcp = none", nil, map[string]string{"listen": "h:3"}, "h:3", "127.0.0.1:15672"},
		{"the API's port", "management.tcp.port = 7", nil, nil, "127.0.0.1:5672", ":7"},
		{"the API's address", "management.tcp.ip = 1.2.3.4", nil, nil, "127.0.0.1:5672", "1.2.3.4:15672"},
		{"further addresses of the API", "management.listeners.tcp.a = 8\nmanagement.listeners.tcp.b = 1.2.3.4:9", nil, nil, "127.0.0.1:5672", "127.0.0.1:15672 :8 1.2.3.4:9"},
		{"a flag wins over these", "management.listeners.tcp.a = 8", nil, map[string]string{"management_listen": "h:3"}, "127.0.0.1:5672", "h:3"},
		{"no API", "", nil, map[string]string{"management_listen": ""}, "127.0.0.1:5672", ""},
		{"free ports", "", nil, map[string]string{"listen": "127.0.0.1:0"}, "127.0.0.1:0", "127.0.0.1:0"},
	} {
		config := configured(t, settings.Sources{Environ: c.environ, Flags: c.flags}, c.file)
		var amqp, api []string
		for _, l := range config.Listeners {
			amqp = append(amqp, l.Address)
		}
		for _, l := range config.Management {
			api = append(api, l.Address)
		}
		if strings.Join(amqp, " ") != c.amqp || strings.Join(api, " ") != c.api {
			t.Errorf("%s: AMQP on %q, the API on %q", c.what, amqp, api)
		}
	}
}

// TestNoneClosesAListener, whatever else gives it a port.
func TestNoneClosesAListener(t *testing.T) {
	for _, from := range []settings.Sources{
		{Files: []string{write(t, t.TempDir(), "c.conf", "listeners.tcp.default = 1\nlisteners.tcp = none")}},
		{Files: []string{write(t, t.TempDir(), "c.conf", "listeners.tcp.default = 1")}, Environ: []string{"WARREN_LISTENERS_TCP=none"}},
		{Files: []string{write(t, t.TempDir(), "c.conf", "listen = 127.0.0.1:1")}, Environ: []string{"WARREN_LISTENERS_TCP=none"}},
		{Files: []string{write(t, t.TempDir(), "c.conf", "listeners.tcp = none")}, Environ: []string{"RABBITMQ_NODE_PORT=6"}},
		{Files: []string{write(t, t.TempDir(), "c.conf", "listeners.tcp = none\nlisteners.ssl.a = 1\nlisteners.ssl = none")}},
	} {
		v, err := settings.Load(from)
		if err != nil {
			t.Fatal(err)
		}
		if c, err := configure.Broker(v, nil); err == nil || !strings.Contains(err.Error(), "no address to listen on") {
			t.Errorf("%v: %+v, %v", from.Environ, c.Listeners, err)
		}
	}
	for listener, want := range map[string]string{"none": "", "127.0.0.1": "127.0.0.1:9419"} {
		got := ""
		for _, l := range configured(t, settings.Sources{}, "prometheus.tcp.port = 9419\nprometheus.tcp.listener = "+listener).Metrics {
			got += l.Address
		}
		if got != want {
			t.Errorf("prometheus.tcp.listener = %s: the metrics are on %q", listener, got)
		}
	}
}

// TestEmptyAndZeroAreNotTheDefault where the default is more permissive.
func TestEmptyAndZeroAreNotTheDefault(t *testing.T) {
	from := settings.Sources{Environ: []string{"RABBITMQ_DEFAULT_USER=admin", "RABBITMQ_DEFAULT_PASS=", "RABBITMQ_DEFAULT_PASS_FILE=" + write(t, t.TempDir(), "p", "s3cret")}}
	c := configured(t, from, `default_permissions.configure = ''
default_permissions.write = ''
default_permissions.read = ''
default_users.ops.configure = ''
default_users.ops.write = ''
auth_cache.cache_ttl = 0`)
	if d := c.Defaults; d.Configure != "^$" || d.Write != "^$" || d.Read != "^$" || c.DefaultPassword != "s3cret" {
		t.Errorf("the first user: %+v, with the password %q", d, c.DefaultPassword)
	}
	if ops := c.Newcomers[0]; ops.Configure != "" || ops.Write != "" || ops.Read != ".*" {
		t.Errorf("a default user: %+v", ops)
	}
	if c.Logins.Remember != time.Second {
		t.Errorf("permissions are remembered for %v", c.Logins.Remember)
	}
	v, err := settings.Load(settings.Sources{Files: []string{write(t, t.TempDir(), "c.conf",
		"encryption.transit.url = http://127.0.0.1:1\nencryption.transit.token = t\nencryption.transit.outage = 0")}})
	if err != nil {
		t.Fatal(err)
	}
	if master, err := configure.OpenMaster(t.Context(), v); err != nil || master.Lasts() != time.Millisecond {
		t.Errorf("an outage of the transit engine: %v, %v", master, err)
	}
}

func TestAPathPrefixWithAnySlashes(t *testing.T) {
	for prefix, want := range map[string]string{"/rabbit": "/rabbit", "/rabbit/": "/rabbit", "rabbit": "/rabbit", "a/b/": "/a/b", "/": ""} {
		if got := configured(t, settings.Sources{}, "management.path_prefix = "+prefix).ManagementPrefix; got != want {
			t.Errorf("%s: %q", prefix, got)
		}
	}
}

func TestWhoComesInWithWhatMechanism(t *testing.T) {
	for _, c := range []struct {
		file, anonymous, password string
		mechanisms                []string
	}{
		{"", "guest", "guest", nil},
		{"anonymous_login_user = app\nanonymous_login_pass = s3cret", "app", "s3cret", nil},
		{"anonymous_login_user = none", "none", "guest", nil},
		{"anonymous_login_user =", "none", "guest", nil},
		{"anonymous_login_pass =", "none", "guest", nil},
		{"auth_mechanisms.1 = PLAIN\nauth_mechanisms.2 = AMQPLAIN", "guest", "guest", []string{"PLAIN", "AMQPLAIN"}},
	} {
		config := configured(t, settings.Sources{}, c.file)
		if err := config.Validate(); err != nil {
			t.Fatal(err)
		}
		anonymous := config.Anonymous
		if anonymous == "" {
			anonymous = "none"
		}
		if anonymous != c.anonymous || config.AnonymousPassword != c.password || !slices.Equal(config.Mechanisms, c.mechanisms) {
			t.Errorf("%q: %q, %q, %q", c.file, config.Anonymous, config.AnonymousPassword, config.Mechanisms)
		}
	}
}

// TestWhatIsSafeHasAnEffect: a setting that makes something safer works, or the start is refused with the reason.
func TestWhatIsSafeHasAnEffect(t *testing.T) {
	c := configured(t, settings.Sources{}, `vhost_max = 2
cluster_queue_limit = 3
cluster_exchange_limit = infinity
channel_max_per_node = 5
consumer_max_per_channel = 6
channel_tx_message_max = 7
management.http.hide_allow_header = true
management.http.max_body_size = 1000
management.hsts.policy = max-age=31536000; includeSubDomains
management.restrictions.operator_policy_changes.disabled = true
management.restrictions.quorum_queue_replica_operations.disabled = true
management.disable_basic_auth = true
credential_validator.validation_backend = rabbit_credential_validator_password_regexp
credential_validator.regexp = ^[a-z0-9]{3,}$
`)
	if caps := c.Caps; caps.VHosts != 2 || caps.Queues != 3 || caps.Exchanges < 1<<40 || caps.Channels != 5 || c.Session.ConsumerMax != 6 || c.Session.TxMessageMax != 7 {
		t.Errorf("limits %+v, %+v", caps, c.Session)
	}
	if r := c.ManagementRules; r.BodyMax != 1000 || !r.HideAllow || !r.FixedOperatorPolicies || !r.FixedReplicas || r.Headers["Strict-Transport-Security"] != "max-age=31536000; includeSubDomains" {
		t.Errorf("the API %+v", r)
	}
	if !c.Logins.WithoutBasic || c.Logins.Validate("abc") != nil || c.Logins.Validate("ab") == nil || c.Logins.Validate("ABC") == nil {
		t.Error("passwords")
	}
	for lines, why := range map[string]string{
		"auth_http.ssl_options.crl_check = true":                                                             "not for servers",
		"auth_oauth2.oauth_providers.a.https.crl_check = peer":                                               "not for servers",
		"management.listener.ssl = true":                                                                     "certfile",
		"queue_types.classic.enabled = false":                                                                "every type",
		"exchange_types.local_random.enabled = false":                                                        "every type",
		"ranch_connection_max = 10":                                                                          "max_connections",
		"prevent_startup_if_node_was_reset = true":                                                           "begins anew",
		"auth_backends.1 = rabbit_auth_backend_ip_range":                                                     "none of internal",
		"credential_validator.validation_backend = password_regexp":                                          "credential_validator.regexp",
		"auth_backends.1 = ldap\nauth_ldap.servers.1 = x\nauth_ldap.queries.vhost_access = {in_grup, \"x\"}": "no query {in_grup",
		"auth_backends.1 = http\nauth_http.ssl_options.ciphers.1 = NULL-MD5":                                 "no version of TLS",
	} {
		v, err := settings.Load(settings.Sources{Files: []string{write(t, t.TempDir(), "c.conf", lines)}})
		if err == nil {
			_, err = configure.Broker(v, nil)
		}
		if err == nil || !strings.Contains(err.Error(), why) {
			t.Errorf("%s: %v", lines, err)
		}
	}
}

// TestABackEndThatLacksSettings lets nobody in, and says so at the start. The others are asked, as in RabbitMQ.
func TestABackEndThatLacksSettings(t *testing.T) {
	for lines, why := range map[string]string{
		"auth_backends.1 = ldap":                                       "auth_ldap.servers.1",
		"auth_backends.1 = oauth2":                                     "resource_server_id",
		"auth_backends.1 = oauth2\nauth_oauth2.resource_server_id = x": "nobody could check a token",
	} {
		e := enter(t, lines+"\nauth_backends.2 = internal\n")
		e.logs("lets nobody in", why)
		e.mustDial("app", "app", "/")
		if _, err := e.dial("ann", "ann1", "/"); err == nil {
			t.Errorf("%s: somebody is in whom nobody knows", lines)
		}
	}
}

func TestTheZoneMayBeATagOfTheNode(t *testing.T) {
	const tags = "node_tags.k8s\\.io/zone = a\nnode_tags.rack = 7\n"
	for file, want := range map[string]string{
		tags: "", tags + "quorum_queue.member_placement_tag = k8s.io/zone": "a", tags + "quorum_queue.member_placement_tag = room": "",
		tags + "quorum_queue.member_placement_tag = rack\nzone = b": "b",
	} {
		v, err := settings.Load(settings.Sources{Files: []string{write(t, t.TempDir(), "c.conf", file)}})
		if err != nil {
			t.Fatal(err)
		}
		if got := configure.Zone(v); got != want {
			t.Errorf("%q: zone %q, want %q", file, got, want)
		}
	}
}
