package settings

import "slices"

// Choices that several settings of logins share.
var (
	backends    = []string{"internal", "internal_loopback", "ldap", "http", "oauth2", "cache"}
	binds       = []string{"as_user", "anon"}
	revocations = []string{"false", "true", "peer", "best_effort"}
	syntaxes    = []string{"wildcard", "regex"}
)

// backendNames are RabbitMQ's long names of back ends, and its other short one.
var backendNames = map[string]string{
	"rabbit_auth_backend_internal": "internal", "rabbit_auth_backend_internal_loopback": "internal_loopback", "rabbit_auth_backend_ldap": "ldap",
	"rabbit_auth_backend_http": "http", "rabbit_auth_backend_oauth2": "oauth2", "rabbit_auth_backend_cache": "cache", "oauth": "oauth2",
}

func backend(name, what string) Setting {
	return Setting{Name: name, Kind: Choice, Choices: backends, Means: backendNames, Text: what}
}

// client returns the TLS settings for connections to a server, with RabbitMQ's keys.
func client(prefix, what string) []Setting {
	return []Setting{
		{Name: prefix + ".cacertfile", Text: "PEM file of the CAs that verify the certificate of " + what + "; default: the system's"},
		{Name: prefix + ".certfile", Text: "PEM file of the client certificate"},
		{Name: prefix + ".keyfile", Text: "PEM file of the client certificate's private key"},
		{Name: prefix + ".password", Secret: true, Text: "password of the private key, if it is encrypted"},
		{Name: prefix + ".verify", Kind: Choice, Choices: verify, Default: "verify_peer", Text: "verify_none: do not verify the server's certificate"},
		{Name: prefix + ".depth", Kind: Number, Most: 255, Text: "maximum number of intermediate certificates in the server's chain"},
		{Name: prefix + ".sni", Text: "server name to request and verify; default: the host of its address"},
		{Name: prefix + ".hostname_verification", Kind: Choice, Choices: []string{"wildcard", "none"}, Text: "has no effect: the certificate must always match the name, and wildcards are accepted"},
		{Name: prefix + ".fail_if_no_peer_cert", Kind: Boolean, Text: "has no effect: a server always has a certificate"},
		{Name: prefix + ".versions.$n", Kind: Choice, Choices: protocol, Text: "an allowed TLS version; default: 1.2 and 1.3"},
		{Name: prefix + ".ciphers.$n", Text: "as ssl_options.ciphers"},
		{Name: prefix + ".supported_groups.$n", Text: "as ssl_options.supported_groups"},
	}
}

// issuer returns the settings of a token issuer: the only one, or one of several.
func issuer(prefix string) []Setting {
	return append([]Setting{
		{Name: prefix + ".issuer", Kind: Secure, Text: "URL of the token issuer, from which its endpoints are discovered"},
		{Name: prefix + ".jwks_uri", Kind: Secure, Text: "URL of the tokens' signing keys; default: discovered from the issuer"},
		{Name: prefix + ".discovery_endpoint_path", Text: "path of the issuer's discovery document; default: .well-known/openid-configuration"},
		{Name: prefix + ".discovery_endpoint_params.$name", Text: "a query parameter of the discovery request"},
		{Name: prefix + ".discovery.verify_issuer", Kind: Boolean, Default: "false", Text: "reject a discovery document that names another issuer than its URL does"},
		{Name: prefix + ".discovery.verify_https_endpoints", Kind: Boolean, Text: "has no effect: the discovered endpoints that are used must always be https"},
		{Name: prefix + ".token_endpoint", Kind: Secure, Text: "accepted, and unused: clients get their tokens themselves"},
		{Name: prefix + ".authorization_endpoint", Kind: Secure, Text: "accepted, and unused: clients get their tokens themselves"},
		{Name: prefix + ".end_session_endpoint", Kind: Secure, Text: "accepted, and unused: clients get their tokens themselves"},
		{Name: prefix + ".introspection_endpoint", Kind: Secure, Text: "URL of the introspection endpoint for opaque tokens (RFC 7662)"},
		{Name: prefix + ".introspection_client_id", Text: "the broker's client ID for introspection"},
		{Name: prefix + ".introspection_client_secret", Secret: true, Text: "the broker's client secret for introspection"},
		{Name: prefix + ".default_key", Text: "ID of the key for tokens that name none"},
		{Name: prefix + ".signing_keys.$id", Text: "PEM file of the signing key with this ID"},
		{Name: prefix + ".algorithms.$n", Text: "an allowed signing algorithm, such as RS256; default: all that fit the key"},
		{Name: prefix + ".https.peer_verification", Kind: Choice, Choices: verify, Text: "as verify"},
	}, client(prefix+".https", "the issuer")...)
}

// audience returns the settings of a resource server: the only one, or one of several.
func audience(prefix string) []Setting {
	return []Setting{
		{Name: prefix + ".scope_prefix", Text: "prefix of the scopes for this broker; default: its resource server ID and a dot"},
		{Name: prefix + ".resource_server_type", Text: "the type of authorization_details for this broker"},
		{Name: prefix + ".additional_scopes_key", Text: "further claims that hold scopes, separated by spaces; a dot selects a nested claim, unless a claim has the whole name"},
		{Name: prefix + ".scope_aliases.$alias", Text: "space-separated scopes that this alias stands for"},
		{Name: prefix + ".scope_aliases.$n.alias", Text: "an alias that cannot be part of a key; its scopes are in scope_aliases.$n.scope"},
		{Name: prefix + ".scope_aliases.$n.scope", Text: "the scopes of scope_aliases.$n.alias"},
		{Name: prefix + ".scope_pattern_syntax", Kind: Choice, Choices: syntaxes, Means: map[string]string{"regexpr": "regex"}, Text: "syntax of the patterns in scopes; default: wildcard"},
		{Name: prefix + ".verify_aud", Kind: Boolean, Text: "false: do not check that a token's audience is this broker"},
		{Name: prefix + ".require_exp", Kind: Boolean, Text: "false: accept tokens that never expire"},
		{Name: prefix + ".preferred_username_claims.$n", Text: "a claim to take the user name from; sub and client_id are tried last"},
	}
}

// loginSettings are the settings for authentication and its back ends.
var loginSettings = slices.Concat([]Setting{
	backend("auth_backends.$n", "a back end for authentication and authorisation; the first that accepts a user applies. Default: internal"),
	backend("auth_backends.$n.authn", "a back end for authentication only"),
	backend("auth_backends.$n.authz", "a back end for authorisation only"),
	backend("http_dispatch.auth_backends.$n", "a back end for HTTP requests; default: auth_backends"),
	backend("http_dispatch.auth_backends.$n.authn", "a back end for HTTP requests, for authentication only"),
	backend("http_dispatch.auth_backends.$n.authz", "a back end for HTTP requests, for authorisation only"),
	backend("auth_cache.cached_backend", "the back end whose answers are cached; default: internal"),
	backend("auth_cache.cached_backend.authn", "the cached back end for authentication"),
	backend("auth_cache.cached_backend.authz", "the cached back end for authorisation"),
	{Name: "auth_cache.cache_ttl", Kind: Number, Default: "15000", Text: "milliseconds for which an answer is cached; with 0, open connections still rely on a permission for a second"},
	{Name: "auth_cache.cache_refusals", Kind: Boolean, Default: "false", Text: "cache refusals too"},
	{Name: "auth_cache.cache_module", Text: "has no effect: there is only one cache"},

	{Name: "ssl_cert_login_from", Kind: Choice, Choices: []string{"distinguished_name", "common_name", "subject_alternative_name", "subject_alt_name"},
		Default: "distinguished_name", Text: "part of a client certificate that is the user name, for the mechanism EXTERNAL"},
	{Name: "ssl_cert_login_san_type", Kind: Choice, Choices: []string{"dns", "ip", "email", "uri", "other_name"}, Default: "dns", Text: "type of the subject alternative name that is the user name"},
	{Name: "ssl_cert_login_san_index", Kind: Number, Default: "0", Text: "which subject alternative name of that type is the user name, counted from 0"},

	{Name: "credential_validator.validation_backend", Kind: Choice, Default: "accept_everything", Choices: []string{"accept_everything", "min_password_length", "password_regexp"},
		Means: map[string]string{
			"rabbit_credential_validator_accept_everything": "accept_everything", "rabbit_credential_validator_min_password_length": "min_password_length",
			"rabbit_credential_validator_password_regexp": "password_regexp",
		}, Text: "how new passwords are validated"},
	{Name: "credential_validator.min_length", Kind: Number, Default: "5", Text: "minimum length of a password in bytes, with min_password_length"},
	{Name: "credential_validator.regexp", Kind: Pattern, Text: "pattern that a password must match, with password_regexp"},
	{Name: "management.certificate_login", Kind: Choice, Choices: []string{"as_amqp", "any", "none"}, Default: "as_amqp",
		Text: "which client certificates log in to the HTTP API if EXTERNAL is offered: those that AMQP accepts too, any that the API's listener accepts, or none"},
	{Name: "management.disable_basic_auth", Kind: Boolean, Default: "false", Text: "the HTTP API accepts only tokens and certificates, not passwords"},

	{Name: "management.oauth_enabled", Kind: Boolean, Default: "false", Text: "offer OAuth 2 login on the web page, through /api/auth. The API accepts tokens in any case"},
	{Name: "management.oauth_client_id", Text: "the web page's client ID at the issuer"},
	{Name: "management.oauth_client_secret", Secret: true, Text: "the web page's client secret; the broker adds it to the page's token requests, and the page never sees it"},
	{Name: "management.oauth_response_type", Text: "response type that the web page requests; default: code"},
	{Name: "management.oauth_scopes", Text: "space-separated scopes that the web page requests"},
	{Name: "management.oauth_provider_url", Text: "URL at which users of the web page log in; default: the issuer"},
	{Name: "management.oauth_metadata_url", Text: "URL of the issuer's discovery document; default: the standard path below the issuer"},
	{Name: "management.oauth_initiated_logon_type", Kind: Choice, Choices: []string{"sp_initiated", "idp_initiated"}, Text: "idp_initiated: users arrive at the web page with a token"},
	{Name: "management.oauth_disable_basic_auth", Kind: Boolean, Default: "true", Text: "the web page offers no login by password; for the API, see management.disable_basic_auth"},
	{Name: "management.oauth_authorization_endpoint_params.$name", Text: "a parameter that the web page adds to the authorisation request"},
	{Name: "management.oauth_token_endpoint_params.$name", Text: "a parameter that the web page adds to the token request"},
	{Name: "management.oauth_resource_servers.$name.oauth_client_secret", Secret: true, Text: "management.oauth_client_secret for one of several resource servers"},
	{Name: "management.oauth_resource_servers.$name.$part", Text: "a setting of the web page for one of several resource servers: id, label, disabled, oauth_client_id, oauth_provider_url, ..."},
	{Name: "management.oauth_resource_servers.$name.oauth_authorization_endpoint_params.$param", Text: "management.oauth_authorization_endpoint_params for one of several resource servers"},
	{Name: "management.oauth_resource_servers.$name.oauth_token_endpoint_params.$param", Text: "management.oauth_token_endpoint_params for one of several resource servers"},

	{Name: "auth_http.http_method", Kind: Choice, Choices: []string{"get", "post"}, Default: "get", Text: "HTTP method of the requests to the service; with get, passwords appear in its log"},
	{Name: "auth_http.user_path", Default: "http://localhost:8000/auth/user", Text: "URL that authenticates users"},
	{Name: "auth_http.vhost_path", Default: "http://localhost:8000/auth/vhost", Text: "URL that authorises access to a vhost"},
	{Name: "auth_http.resource_path", Default: "http://localhost:8000/auth/resource", Text: "URL that authorises access to a queue or exchange"},
	{Name: "auth_http.topic_path", Default: "http://localhost:8000/auth/topic", Text: "URL that authorises a routing key"},
	{Name: "auth_http.pool_size", Kind: Number, Text: "has no effect: connections are made as needed"},
	{Name: "auth_http.max_get_query_size", Kind: Size, Text: "has no effect: a query is sent whatever its size"},
	{Name: "auth_http.request_timeout", Kind: Number, Least: 1, Default: "15000", Text: "request timeout in milliseconds; a login takes at most four fifths of handshake_timeout"},
	{Name: "auth_http.connection_timeout", Kind: Number, Least: 1, Text: "connection timeout in milliseconds; default: request_timeout"},
	{Name: "auth_http.authorization_failure_disclosure", Kind: Boolean, Default: "false", Text: "tell clients the reason that follows deny"},

	{Name: "auth_http.ssl_options", Kind: Choice, Choices: []string{"none"}, Text: "none: no TLS options"},
	{Name: "auth_ldap.ssl_options", Kind: Choice, Choices: []string{"none"}, Text: "none: no TLS options"},

	{Name: "auth_ldap.servers.$n", Text: "host of an LDAP server; the first reachable one is used"},
	{Name: "auth_ldap.servers", Kind: Choice, Choices: []string{"none"}, Text: "none: no LDAP servers"},
	{Name: "auth_ldap.port", Kind: Number, Least: 1, Most: 65535, Default: "389", Text: "port of the LDAP servers"},
	{Name: "auth_ldap.connection_pool_size", Kind: Number, Least: 1, Most: 65535, Default: "64", Text: "maximum number of connections to the LDAP servers"},
	{Name: "auth_ldap.timeout", Kind: Number, Least: 1, Default: "15000", Means: map[string]string{"infinity": "86400000"}, Text: "request timeout in milliseconds; a login takes at most four fifths of handshake_timeout"},
	{Name: "auth_ldap.idle_timeout", Kind: Number, Least: 1, Default: "300000", Means: map[string]string{"infinity": "86400000"}, Text: "milliseconds after which an unused connection is closed"},
	{Name: "auth_ldap.log", Kind: Choice, Choices: []string{"false", "true", "network", "network_unsafe"}, Default: "false", Text: "unless false, log LDAP queries and their results, without passwords"},
	{Name: "auth_ldap.user_dn_pattern", Default: "${username}", Text: "the user's distinguished name, with ${username} in it"},
	{Name: "auth_ldap.user_bind_pattern", Text: "name to bind with, if it is not that of user_dn_pattern"},
	{Name: "auth_ldap.dn_lookup_attribute", Text: "attribute that holds the user's name, if the distinguished name has to be looked up"},
	{Name: "auth_ldap.dn_lookup_base", Text: "base entry for looking up distinguished names"},
	{Name: "auth_ldap.dn_lookup_bind", Kind: Choice, Choices: binds, Text: "whom to bind as for that lookup, instead of dn_lookup_bind.user_dn: as_user looks up after the login, bound by user_dn_pattern"},
	{Name: "auth_ldap.dn_lookup_bind.user_dn", Text: "distinguished name to bind as for the lookup before the login"},
	{Name: "auth_ldap.dn_lookup_bind.password", Secret: true, Text: "password of dn_lookup_bind.user_dn"},
	{Name: "auth_ldap.other_bind", Kind: Choice, Choices: binds, Text: "whom to bind as for all other queries, instead of other_bind.user_dn"},
	{Name: "auth_ldap.other_bind.user_dn", Text: "distinguished name to bind as for all other queries"},
	{Name: "auth_ldap.other_bind.password", Secret: true, Text: "password of other_bind.user_dn"},
	{Name: "auth_ldap.group_lookup_base", Text: "base entry for the groups of in_group_nested; default: dn_lookup_base"},
	{Name: "auth_ldap.use_ssl", Kind: Boolean, Default: "false", Text: "connect to the LDAP servers with TLS"},
	{Name: "auth_ldap.use_starttls", Kind: Boolean, Default: "false", Text: "upgrade connections to the LDAP servers with StartTLS"},
	{Name: "auth_ldap.queries.vhost_access", Text: "query that authorises access to a vhost; default: allow all"},
	{Name: "auth_ldap.queries.resource_access", Text: "query that authorises access to a queue or exchange; default: allow all"},
	{Name: "auth_ldap.queries.topic_access", Text: "query that authorises a routing key; default: allow all"},
	{Name: "auth_ldap.queries.tags", Text: "a query for each user tag; default: no tags"},

	{Name: "auth_oauth2.resource_server_id", Text: "this broker's ID in tokens (aud)"},
	{Name: "auth_oauth2.default_oauth_provider", Text: "the OAuth provider of resource servers that name none"},
	{Name: "auth_oauth2.jwks_url", Kind: Secure, Text: "older name of jwks_uri"},
	{Name: "auth_oauth2.resource_servers.$name.id", Text: "ID in tokens of one of several resource servers; default: $name"},
	{Name: "auth_oauth2.resource_servers.$name.oauth_provider_id", Text: "the OAuth provider that issues tokens for this resource server"},
},
	audience("auth_oauth2"), audience("auth_oauth2.resource_servers.$name"), issuer("auth_oauth2"), issuer("auth_oauth2.oauth_providers.$provider"),
	client("auth_http.ssl_options", "the HTTP service"), client("auth_ldap.ssl_options", "the LDAP servers"),
	trustStore, client("trust_store.ssl_options", "the server of trust_store.url"), client("definitions.tls", "the server of definitions"),
	tlsRestrictions("ssl_options"), tlsRestrictions("management.ssl"), tlsRestrictions("prometheus.ssl"),
)

// trustStore are the settings for individually trusted certificates.
var trustStore = []Setting{
	{Name: "trust_store.directory", Text: "directory of trusted client certificates, one in each file; with it, every client must present a certificate"},
	{Name: "trust_store.url", Text: "URL of a server that lists the trusted certificates"},
	{Name: "trust_store.providers.$n", Kind: Choice, Choices: []string{"file", "http"},
		Means: map[string]string{"rabbit_trust_store_file_provider": "file", "rabbit_trust_store_http_provider": "http"},
		Text:  "source of the trusted certificates: the directory (file) or the server (http); default: whichever is configured"},
	{Name: "trust_store.refresh_interval", Kind: Number, Default: "30", Text: "seconds between reloads of the trust store; 0: only at the start"},
	{Name: "trust_store.https_request_timeout", Kind: Number, Least: 1, Default: "20000", Text: "timeout of requests to the trust store's server, in milliseconds"},
	{Name: "trust_store.ssl_options", Kind: Choice, Choices: []string{"none"}, Text: "none: no TLS options"},
}

// tlsRestrictions returns the settings that restrict what a TLS listener accepts.
func tlsRestrictions(prefix string) []Setting {
	return []Setting{
		{Name: prefix + ".ciphers.$n", Text: "an allowed cipher suite, by its OpenSSL or IANA name; default: all secure ones. Those of TLS 1.3 are allowed all or none"},
		{Name: prefix + ".supported_groups.$n", Text: "an allowed group for the key exchange, in TLS 1.2 too, such as x25519, secp384r1 or x25519mlkem768; default: all secure ones"},
		{Name: prefix + ".reuse_sessions", Kind: Boolean, Default: "true", Text: "false: no session resumption"},
		{Name: prefix + ".crl_check", Kind: Choice, Choices: revocations, Default: "false",
			Text: "refuse clients with revoked certificates; peer: do not check the CAs in the chain; best_effort: accept if there is no list"},
		{Name: prefix + ".crl_sources.$n", Kind: Choice, Choices: []string{"http", "dir"}, Text: "source of revocation lists: the URLs in certificates (http), or crl_sources.$n.path (dir); default: http"},
		{Name: prefix + ".crl_sources.$n.path", Text: "directory of revocation lists, PEM or DER"},
		{Name: prefix + ".crl_sources.$n.timeout", Kind: Number, Least: 1, Text: "timeout for fetching a revocation list, in milliseconds; default: 5000"},
		{Name: prefix + ".depth", Kind: Number, Most: 255, Text: "maximum number of intermediate certificates in a client's chain"},
	}
}
