package configure

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/http"
	"slices"
	"strconv"
	"time"

	"github.com/warrenmq/warren/broker"
	"github.com/warrenmq/warren/broker/auth"
	"github.com/warrenmq/warren/broker/auth/cached"
	"github.com/warrenmq/warren/broker/auth/directory"
	"github.com/warrenmq/warren/broker/auth/httpservice"
	"github.com/warrenmq/warren/broker/listen"
	"github.com/warrenmq/warren/broker/pattern"
	"github.com/warrenmq/warren/broker/settings"
	"github.com/warrenmq/warren/store/pemfile"
)

// logins makes the back ends that the settings name, each once.
type logins struct {
	values *settings.Values
	failed func(error)
	made   map[string]auth.Backend
}

// uncachedRemember is how long a connection relies on a permission if auth_cache.cache_ttl is 0. It is also the interval at which idle
// connections are checked, so it cannot be 0.
const uncachedRemember = time.Second

// Logins configures authentication, including the back ends outside the broker.
func Logins(v *settings.Values, failed func(error)) (c broker.Logins, err error) {
	l := logins{v, failed, map[string]auth.Backend{}}
	if c.Chain, err = l.chain("auth_backends"); err != nil {
		return c, err
	}
	if c.WebChain, err = l.chain("http_dispatch.auth_backends"); err != nil {
		return c, err
	}
	c.Remember = cmp.Or(milliseconds(v, "auth_cache.cache_ttl"), uncachedRemember)
	c.WithoutBasic = v.Boolean("management.disable_basic_auth")
	switch v.Text("ssl_cert_login_from") {
	case "common_name":
		c.CertificateName = auth.CommonName
	case "distinguished_name":
		c.CertificateName = auth.DistinguishedName
	default:
		c.CertificateName = auth.AlternativeName(v.Text("ssl_cert_login_san_type"), v.Int("ssl_cert_login_san_index"))
	}
	c.Validate, err = passwordValidator(v)
	return c, err
}

// passwordValidator refuses new passwords that the settings do not allow.
func passwordValidator(v *settings.Values) (func(string) error, error) {
	switch v.Text("credential_validator.validation_backend") {
	case "min_password_length":
		least := v.Int("credential_validator.min_length")
		return func(password string) error {
			if len(password) < least {
				return fmt.Errorf("minimum required password length is %d", least)
			}
			return nil
		}, nil
	case "password_regexp":
		if !v.Said("credential_validator.regexp") {
			return nil, errors.New("credential_validator.validation_backend = password_regexp wants credential_validator.regexp")
		}
		p, err := pattern.Compile(v.Text("credential_validator.regexp"))
		return func(password string) error {
			if !p.Match(password) {
				return errors.New("provided password does not match the validator regular expression")
			}
			return nil
		}, err
	}
	return nil, nil
}

// chain reads PREFIX.N, or PREFIX.N.authn and PREFIX.N.authz, in the order of the numbers.
func (l *logins) chain(prefix string) (steps []auth.Step, err error) {
	var numbers []string
	for _, key := range []string{"$n", "$n.authn", "$n.authz"} {
		names, _ := l.values.Each(prefix + "." + key)
		numbers = append(numbers, names...)
	}
	slices.SortFunc(numbers, func(a, b string) int { return cmp.Or(cmp.Compare(number(a), number(b)), cmp.Compare(a, b)) })
	for _, n := range slices.Compact(numbers) {
		key := prefix + "." + n
		both, who, may := l.values.Text(key), l.values.Text(key+".authn"), l.values.Text(key+".authz")
		if both != "" && (who != "" || may != "") {
			return nil, fmt.Errorf("%s says both who is asked, and who is asked for one half of it", key)
		}
		who, may = cmp.Or(who, both, may), cmp.Or(may, both, who)
		step := auth.Step{}
		if step.Who, err = l.backend(who, ".authn"); err != nil {
			return nil, err
		}
		if step.May, err = l.backend(may, ".authz"); err != nil {
			return nil, err
		}
		steps = append(steps, step)
	}
	return steps, nil
}

func number(text string) int {
	n, _ := strconv.Atoi(text) // non-numbers sort first
	return n
}

// backend makes a back end on first use. half is ".authn" or ".authz", and selects which of the cache's own settings applies.
func (l *logins) backend(name, half string) (b auth.Backend, err error) {
	if name == "cache" {
		v := l.values
		of := cmp.Or(v.Text("auth_cache.cached_backend"+half), v.Text("auth_cache.cached_backend"),
			v.Text("auth_cache.cached_backend.authn"), v.Text("auth_cache.cached_backend.authz"), "internal")
		if of == "cache" {
			return nil, errors.New("auth_cache.cached_backend: the cache cannot remember its own answers")
		}
		if b, err = l.backend(of, half); err != nil || b == auth.Internal || b == auth.InternalLoopback {
			return b, err // the metadata is in memory anyway
		}
		name = "cache of " + of
		if l.made[name] == nil {
			l.made[name] = cached.New(b, milliseconds(v, "auth_cache.cache_ttl"), v.Boolean("auth_cache.cache_refusals"))
		}
		return l.made[name], nil
	}
	if l.made[name] != nil {
		return l.made[name], nil
	}
	switch name {
	case "internal_loopback":
		return auth.InternalLoopback, nil
	case "http":
		b, err = l.httpService()
	case "ldap":
		b, err = l.directory()
	case "oauth2":
		b, err = l.tokens()
	default:
		return auth.Internal, nil
	}
	l.made[name] = b
	return b, err
}

// unconfigured is a back end whose settings are incomplete. It knows no users. It is not an error: RabbitMQ starts with it, and there may
// be other back ends.
type unconfigured struct{ name, why string }

func (l *logins) newUnconfigured(name, why string) auth.Backend {
	b := unconfigured{name, why}
	if l.failed != nil {
		l.failed(fmt.Errorf("the back end %s lets nobody in: %s", name, why))
	}
	return b
}

// Name implements auth.Backend.
func (b unconfigured) Name() string { return b.name }

// Login implements auth.Backend.
func (b unconfigured) Login(context.Context, *auth.Credentials) (*auth.Account, error) {
	return nil, auth.Refused(b.why)
}

func (l *logins) httpService() (auth.Backend, error) {
	v := l.values
	config, err := ClientTLS(v, "auth_http.ssl_options")
	if err != nil {
		return nil, err
	}
	connect := cmp.Or(milliseconds(v, "auth_http.connection_timeout"), milliseconds(v, "auth_http.request_timeout"))
	return httpservice.New(httpservice.Config{
		User: v.Text("auth_http.user_path"), VHost: v.Text("auth_http.vhost_path"), Resource: v.Text("auth_http.resource_path"), Topic: v.Text("auth_http.topic_path"),
		Post: v.Text("auth_http.http_method") == "post", Timeout: milliseconds(v, "auth_http.request_timeout"),
		Disclose: v.Boolean("auth_http.authorization_failure_disclosure"), Transport: overHTTP(config, connect),
	}), nil
}

// connectionsMax bounds how many connections to a server are open at a time; further requests wait.
const connectionsMax = 128

const (
	// connectTime is the default timeout for connecting, and for the TLS handshake. Both outlive their request, and count against connectionsMax.
	connectTime = 10 * time.Second
	// pingTime is how long an HTTP/2 connection may be silent before it is pinged, and then again before it is closed.
	pingTime = 5 * time.Second
)

// pinging detects an HTTP/2 connection that hangs. All requests share it, and their timeouts do not close it.
func pinging() *http.HTTP2Config {
	return &http.HTTP2Config{SendPingTimeout: pingTime, PingTimeout: pingTime}
}

// overHTTP makes a transport for a server. connect is the timeout for connecting; 0: connectTime.
func overHTTP(config *tls.Config, connect time.Duration) *http.Transport {
	connect = cmp.Or(connect, connectTime)
	return &http.Transport{
		TLSClientConfig: config, DialContext: (&net.Dialer{Timeout: connect}).DialContext, TLSHandshakeTimeout: connect, ForceAttemptHTTP2: true, HTTP2: pinging(),
		MaxConnsPerHost: connectionsMax, MaxIdleConnsPerHost: connectionsMax, IdleConnTimeout: time.Minute,
	}
}

func (l *logins) directory() (auth.Backend, error) {
	v := l.values
	c := directory.Config{
		Port: v.Int("auth_ldap.port"), Connections: v.Int("auth_ldap.connection_pool_size"),
		Timeout: milliseconds(v, "auth_ldap.timeout"), IdleTimeout: milliseconds(v, "auth_ldap.idle_timeout"),
		Secure: v.Boolean("auth_ldap.use_ssl"), StartTLS: v.Boolean("auth_ldap.use_starttls"),
		UserDN: v.Text("auth_ldap.user_dn_pattern"), UserBind: orNone(v.Text("auth_ldap.user_bind_pattern")),
		LookupAttribute: orNone(v.Text("auth_ldap.dn_lookup_attribute")), LookupBase: orNone(v.Text("auth_ldap.dn_lookup_base")),
		LookupBind: l.bind("auth_ldap.dn_lookup_bind"), OtherBind: l.bind("auth_ldap.other_bind"), GroupBase: orNone(v.Text("auth_ldap.group_lookup_base")),
	}
	if c.Servers = ordered(v, "auth_ldap.servers"); len(c.Servers) == 0 {
		return l.newUnconfigured("ldap", "it wants a server: auth_ldap.servers.1"), nil
	}
	var err error
	if c.TLS, err = ClientTLS(v, "auth_ldap.ssl_options"); err != nil {
		return nil, err
	}
	if v.Text("auth_ldap.log") != "false" {
		c.Log = func(text string) { l.failed(errors.New("LDAP: " + text)) }
	}
	for key, into := range map[string]*directory.Query{"vhost_access": &c.VHost, "resource_access": &c.Resource, "topic_access": &c.Topic} {
		if text := v.Text("auth_ldap.queries." + key); text != "" {
			if *into, err = directory.ParseQuery(text); err != nil {
				return nil, fmt.Errorf("auth_ldap.queries.%s: %w", key, err)
			}
		}
	}
	if text := v.Text("auth_ldap.queries.tags"); text != "" {
		if c.Tags, err = directory.ParseTags(text); err != nil {
			return nil, fmt.Errorf("auth_ldap.queries.tags: %w", err)
		}
	}
	return directory.New(c), nil
}

func orNone(text string) string {
	if text == "none" {
		return ""
	}
	return text
}

func (l *logins) bind(key string) directory.Bind {
	v := l.values
	if v.Text(key) != "" || !v.Said(key+".user_dn") || !v.Said(key+".password") {
		return directory.Bind{Anonymous: v.Text(key) == "anon"}
	}
	return directory.Bind{DN: v.Text(key + ".user_dn"), Password: auth.Secret(v.Text(key + ".password"))}
}

// ClientTLS returns the TLS configuration for connecting to a server. Its certificate is verified unless the settings say otherwise.
func ClientTLS(v *settings.Values, prefix string) (*tls.Config, error) {
	verify := prefix + ".verify"
	if older := prefix + ".peer_verification"; v.Said(older) && !v.Said(verify) {
		verify = older
	}
	config := &tls.Config{MinVersion: tls.VersionTLS12, ServerName: orNone(v.Text(prefix + ".sni"))}
	config.InsecureSkipVerify = v.Text(verify) == "verify_none" //nolint:gosec // the operator asked for it
	if key, err := loadFiles(v, prefix, config); err != nil {
		return nil, fmt.Errorf("%s: %w", key, err)
	}
	spoken, err := readTLSParams(v, prefix)
	if err != nil {
		return nil, err
	}
	config.MinVersion, config.MaxVersion, config.CipherSuites, config.CurvePreferences = spoken.least, spoken.most, spoken.ciphers, spoken.groups
	return config, nil
}

// loadFiles loads a client's trusted authorities with their depth, and its own certificate. If that fails, key is the setting that names the file.
func loadFiles(v *settings.Values, prefix string, config *tls.Config) (key string, err error) {
	var trusted []byte
	if file := v.Text(prefix + ".cacertfile"); file != "" {
		if trusted, err = pemfile.Read(file); err == nil {
			config.RootCAs, err = pemfile.Pool(file, trusted)
		}
		if err != nil {
			return prefix + ".cacertfile", err
		}
	}
	if v.Said(prefix + ".depth") {
		config.VerifyConnection = listen.LimitDepth(v.Int(prefix+".depth"), trusted)
	}
	if file := v.Text(prefix + ".certfile"); file != "" {
		pair, err := (listen.Pair{Cert: file, Key: v.Text(prefix + ".keyfile")}).Load(v.Text(prefix + ".password"))
		if err != nil {
			return prefix + ".certfile", err
		}
		config.Certificates = []tls.Certificate{pair}
	}
	return "", nil
}
