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
		{Name: prefix + ".cacertfile", Text: "PEM file of the authorities that the certificate of " + what + " is checked with; without it the system's"},
		{Name: prefix + ".certfile", Text: "PEM file of the certificate that it is shown"},
		{Name: prefix + ".keyfile", Text: "PEM file of its private key"},
		{Name: prefix + ".password", Secret: true, Text: "the key's password, if it is encrypted"},
		{Name: prefix + ".verify", Kind: Choice, Choices: verify, Default: "verify_peer", Text: "verify_none: its certificate is not checked"},
		{Name: prefix + ".depth", Kind: Number, Most: 255, Text: "how many certificates may stand between its own and its authority's"},
		{Name: prefix + ".sni", Text: "the name it is asked for and checked by; without it that of its address"},
		{Name: prefix + ".hostname_verification", Kind: Choice, Choices: []string{"wildcard", "none"}, Text: "changes nothing: the certificate has to have the name, where wildcards count"},
		{Name: prefix + ".fail_if_no_peer_cert", Kind: Boolean, Text: "changes nothing: a server always has a certificate"},
		{Name: prefix + ".versions.$n", Kind: Choice, Choices: protocol, Text: "a version of TLS that is spoken; without any 1.2 and 1.3"},
		{Name: prefix + ".ciphers.$n", Text: "as ssl_options.ciphers"},
	}
}

// issuer returns the settings of a token issuer: the only one, or one of several.
func issuer(prefix string) []Setting {
	return append([]Setting{
		{Name: prefix + ".issuer", Kind: Secure, Text: "URL of the issuer of tokens, where its other addresses are found out"},
		{Name: prefix + ".jwks_uri", Kind: Secure, Text: "URL of the keys that tokens are signed with; without it the issuer says"},
		{Name: prefix + ".discovery_endpoint_path", Text: "path below the issuer that tells its addresses; without it .well-known/openid-configuration"},
		{Name: prefix + ".discovery_endpoint_params.$name", Text: "a parameter of that request"},
		{Name: prefix + ".token_endpoint", Kind: Secure, Text: "taken, and of no use here: clients get their tokens themselves"},
		{Name: prefix + ".authorization_endpoint", Kind: Secure, Text: "as above"},
		{Name: prefix + ".end_session_endpoint", Kind: Secure, Text: "as above"},
		{Name: prefix + ".introspection_endpoint", Kind: Secure, Text: "URL that says what a token stands for that is none of JSON (RFC 7662)"},
		{Name: prefix + ".introspection_client_id", Text: "whom it knows the broker as"},
		{Name: prefix + ".introspection_client_secret", Secret: true, Text: "and by which secret"},
		{Name: prefix + ".default_key", Text: "the key of tokens that name none"},
		{Name: prefix + ".signing_keys.$id", Text: "PEM file of a key that tokens are signed with, by the key's id"},
		{Name: prefix + ".algorithms.$n", Text: "an algorithm that tokens may be signed with, such as RS256; without any all that fit the key"},
		{Name: prefix + ".https.peer_verification", Kind: Choice, Choices: verify, Text: "as verify"},
	}, client(prefix+".https", "the issuer")...)
}

// audience returns the settings of a resource server: the only one, or one of several.
func audience(prefix string) []Setting {
	return []Setting{
		{Name: prefix + ".scope_prefix", Text: "what scopes for this broker begin with; without it its id and a dot"},
		{Name: prefix + ".resource_server_type", Text: "the type of authorization_details for this broker"},
		{Name: prefix + ".additional_scopes_key", Text: "further claims with scopes, with spaces between them; a dot leads into a claim, unless one has the whole name"},
		{Name: prefix + ".scope_aliases.$alias", Text: "the scopes that another one stands for, with spaces between them"},
		{Name: prefix + ".scope_aliases.$n.alias", Text: "the same for an alias that cannot stand in a key, with scope_aliases.$n.scope"},
		{Name: prefix + ".scope_aliases.$n.scope", Text: "its scopes"},
		{Name: prefix + ".scope_pattern_syntax", Kind: Choice, Choices: syntaxes, Means: map[string]string{"regexpr": "regex"}, Text: "how scopes name what they are for; without it wildcard"},
		{Name: prefix + ".verify_aud", Kind: Boolean, Text: "false: a token need not be for this broker"},
		{Name: prefix + ".require_exp", Kind: Boolean, Text: "false: a token may hold for ever"},
		{Name: prefix + ".preferred_username_claims.$n", Text: "a claim that the user's name is taken from; after them, sub and client_id"},
	}
}

// loginSettings are the settings for authentication and its back ends.
var loginSettings = slices.Concat([]Setting{
	backend("auth_backends.$n", "who is asked who somebody is and what they may do: the first that knows them holds; without any internal"),
	backend("auth_backends.$n.authn", "who is asked who somebody is"),
	backend("auth_backends.$n.authz", "who is asked what they may do"),
	backend("http_dispatch.auth_backends.$n", "the same for requests over HTTP; without any auth_backends"),
	backend("http_dispatch.auth_backends.$n.authn", "the same"),
	backend("http_dispatch.auth_backends.$n.authz", "the same"),
	backend("auth_cache.cached_backend", "whose answers the back end cache remembers; without it internal"),
	backend("auth_cache.cached_backend.authn", "the same, for who somebody is"),
	backend("auth_cache.cached_backend.authz", "the same, for what they may do"),
	{Name: "auth_cache.cache_ttl", Kind: Number, Default: "15000", Text: "milliseconds for which an answer is remembered"},
	{Name: "auth_cache.cache_refusals", Kind: Boolean, Default: "false", Text: "a no is remembered, too"},
	{Name: "auth_cache.cache_module", Text: "changes nothing: there is one cache"},

	{Name: "ssl_cert_login_from", Kind: Choice, Choices: []string{"distinguished_name", "common_name", "subject_alternative_name", "subject_alt_name"},
		Default: "distinguished_name", Text: "what of a client's certificate is the user's name, for the mechanism EXTERNAL"},
	{Name: "ssl_cert_login_san_type", Kind: Choice, Choices: []string{"dns", "ip", "email", "uri", "other_name"}, Default: "dns", Text: "the kind of alternative name"},
	{Name: "ssl_cert_login_san_index", Kind: Number, Default: "0", Text: "which of that kind, counted from 0"},

	{Name: "credential_validator.validation_backend", Kind: Choice, Default: "accept_everything", Choices: []string{"accept_everything", "min_password_length", "password_regexp"},
		Means: map[string]string{
			"rabbit_credential_validator_accept_everything": "accept_everything", "rabbit_credential_validator_min_password_length": "min_password_length",
			"rabbit_credential_validator_password_regexp": "password_regexp",
		}, Text: "what new passwords have to be"},
	{Name: "credential_validator.min_length", Kind: Number, Default: "5", Text: "the least octets of a password, with min_password_length"},
	{Name: "credential_validator.regexp", Kind: Pattern, Text: "what a password has to match, with password_regexp"},
	{Name: "management.disable_basic_auth", Kind: Boolean, Default: "false", Text: "the HTTP API takes tokens and certificates, but no names and passwords"},

	{Name: "management.oauth_enabled", Kind: Boolean, Default: "false", Text: "/api/auth tells a page how its users get tokens. The API takes them in any case"},
	{Name: "management.oauth_client_id", Text: "whom the issuer knows the page as"},
	{Name: "management.oauth_client_secret", Secret: true, Text: "and by which secret; the page is never told, the broker adds it to what the page asks the issuer for"},
	{Name: "management.oauth_response_type", Text: "what the page asks the issuer for; without it code"},
	{Name: "management.oauth_scopes", Text: "scopes that it asks for, with spaces between them"},
	{Name: "management.oauth_provider_url", Text: "where its users log in; without it the issuer"},
	{Name: "management.oauth_metadata_url", Text: "where the issuer tells its addresses; without it where issuers do"},
	{Name: "management.oauth_initiated_logon_type", Kind: Choice, Choices: []string{"sp_initiated", "idp_initiated"}, Text: "idp_initiated: users come with a token"},
	{Name: "management.oauth_disable_basic_auth", Kind: Boolean, Default: "true", Text: "the page takes no names and passwords; for the API there is management.disable_basic_auth"},
	{Name: "management.oauth_authorization_endpoint_params.$name", Text: "what the page adds when it sends users to the issuer"},
	{Name: "management.oauth_token_endpoint_params.$name", Text: "what the page adds when it asks the issuer for a token"},
	{Name: "management.oauth_resource_servers.$name.oauth_client_secret", Secret: true, Text: "management.oauth_client_secret for one of several resource servers"},
	{Name: "management.oauth_resource_servers.$name.$part", Text: "the same for one of several resource servers: id, label, disabled, oauth_client_id, oauth_provider_url, ..."},
	{Name: "management.oauth_resource_servers.$name.oauth_authorization_endpoint_params.$param", Text: "management.oauth_authorization_endpoint_params for one of them"},
	{Name: "management.oauth_resource_servers.$name.oauth_token_endpoint_params.$param", Text: "management.oauth_token_endpoint_params for one of them"},

	{Name: "auth_http.http_method", Kind: Choice, Choices: []string{"get", "post"}, Default: "get", Text: "how the HTTP service is asked; with get its log shows passwords"},
	{Name: "auth_http.user_path", Default: "http://localhost:8000/auth/user", Text: "URL that says who somebody is"},
	{Name: "auth_http.vhost_path", Default: "http://localhost:8000/auth/vhost", Text: "URL that says who may enter a vhost"},
	{Name: "auth_http.resource_path", Default: "http://localhost:8000/auth/resource", Text: "URL that says who may use a queue or exchange"},
	{Name: "auth_http.topic_path", Default: "http://localhost:8000/auth/topic", Text: "URL that says who may use a routing key"},
	{Name: "auth_http.request_timeout", Kind: Number, Least: 1, Default: "15000", Text: "milliseconds that an answer may take; a login takes four fifths of handshake_timeout at most"},
	{Name: "auth_http.connection_timeout", Kind: Number, Least: 1, Text: "milliseconds that connecting may take; without it request_timeout"},
	{Name: "auth_http.authorization_failure_disclosure", Kind: Boolean, Default: "false", Text: "clients are told the reason behind deny"},

	{Name: "auth_http.ssl_options", Kind: Choice, Choices: []string{"none"}, Text: "none: there are none"},
	{Name: "auth_ldap.ssl_options", Kind: Choice, Choices: []string{"none"}, Text: "none: there are none"},

	{Name: "auth_ldap.servers.$n", Text: "host of an LDAP server; the first that can be reached is asked"},
	{Name: "auth_ldap.servers", Kind: Choice, Choices: []string{"none"}, Text: "none: there is none"},
	{Name: "auth_ldap.port", Kind: Number, Least: 1, Most: 65535, Default: "389", Text: "port of the LDAP servers"},
	{Name: "auth_ldap.connection_pool_size", Kind: Number, Least: 1, Most: 65535, Default: "64", Text: "connections to them at a time"},
	{Name: "auth_ldap.timeout", Kind: Number, Least: 1, Default: "15000", Means: map[string]string{"infinity": "86400000"}, Text: "milliseconds that an answer may take; a login takes four fifths of handshake_timeout at most"},
	{Name: "auth_ldap.idle_timeout", Kind: Number, Least: 1, Default: "300000", Means: map[string]string{"infinity": "86400000"}, Text: "milliseconds after which an unused connection is closed"},
	{Name: "auth_ldap.log", Kind: Choice, Choices: []string{"false", "true", "network", "network_unsafe"}, Default: "false", Text: "other than false: the log shows what is asked and answered, never a password"},
	{Name: "auth_ldap.user_dn_pattern", Default: "${username}", Text: "the user's distinguished name, with ${username} in it"},
	{Name: "auth_ldap.user_bind_pattern", Text: "what is logged in with, if it is not that name"},
	{Name: "auth_ldap.dn_lookup_attribute", Text: "attribute that holds the user's name, if the distinguished name has to be looked up"},
	{Name: "auth_ldap.dn_lookup_base", Text: "below which entry it is looked for"},
	{Name: "auth_ldap.dn_lookup_bind", Kind: Choice, Choices: binds, Text: "as whom, if not as dn_lookup_bind.user_dn: as_user is after the login, with what user_dn_pattern gives"},
	{Name: "auth_ldap.dn_lookup_bind.user_dn", Text: "distinguished name of who looks it up before the login"},
	{Name: "auth_ldap.dn_lookup_bind.password", Secret: true, Text: "and the password"},
	{Name: "auth_ldap.other_bind", Kind: Choice, Choices: binds, Text: "as whom everything else is asked, if not as other_bind.user_dn"},
	{Name: "auth_ldap.other_bind.user_dn", Text: "distinguished name of who asks everything else"},
	{Name: "auth_ldap.other_bind.password", Secret: true, Text: "and the password"},
	{Name: "auth_ldap.group_lookup_base", Text: "below which entry in_group_nested looks for groups; without it dn_lookup_base"},
	{Name: "auth_ldap.use_ssl", Kind: Boolean, Default: "false", Text: "the servers speak TLS from the start"},
	{Name: "auth_ldap.use_starttls", Kind: Boolean, Default: "false", Text: "TLS begins on an open connection"},
	{Name: "auth_ldap.queries.vhost_access", Text: "query that says who may enter a vhost; without it everybody"},
	{Name: "auth_ldap.queries.resource_access", Text: "query that says who may use a queue or exchange; without it everybody"},
	{Name: "auth_ldap.queries.topic_access", Text: "query that says who may use a routing key; without it everybody"},
	{Name: "auth_ldap.queries.tags", Text: "a query for each tag; without it nobody has one"},

	{Name: "auth_oauth2.resource_server_id", Text: "what tokens call this broker (aud)"},
	{Name: "auth_oauth2.default_oauth_provider", Text: "the issuer for whoever names none"},
	{Name: "auth_oauth2.jwks_url", Kind: Secure, Text: "older name of jwks_uri"},
	{Name: "auth_oauth2.resource_servers.$name.id", Text: "what tokens call one of several resource servers; without it $name"},
	{Name: "auth_oauth2.resource_servers.$name.oauth_provider_id", Text: "whose tokens are for it"},
},
	audience("auth_oauth2"), audience("auth_oauth2.resource_servers.$name"), issuer("auth_oauth2"), issuer("auth_oauth2.oauth_providers.$provider"),
	client("auth_http.ssl_options", "the HTTP service"), client("auth_ldap.ssl_options", "the LDAP servers"),
	trustStore, client("trust_store.ssl_options", "the server of trust_store.url"),
	tlsRestrictions("ssl_options"), tlsRestrictions("management.ssl"), tlsRestrictions("prometheus.ssl"),
)

// trustStore are the settings for individually trusted certificates.
var trustStore = []Setting{
	{Name: "trust_store.directory", Text: "directory of clients' certificates that are trusted for their own sake, one in each file; with it every client has to show one"},
	{Name: "trust_store.url", Text: "URL of a server that tells which there are"},
	{Name: "trust_store.providers.$n", Kind: Choice, Choices: []string{"file", "http"},
		Means: map[string]string{"rabbit_trust_store_file_provider": "file", "rabbit_trust_store_http_provider": "http"},
		Text:  "where they come from: the directory, or the server; without any, whichever is said"},
	{Name: "trust_store.refresh_interval", Kind: Number, Default: "30", Text: "seconds after which they are read anew; 0: only at the start"},
	{Name: "trust_store.https_request_timeout", Kind: Number, Least: 1, Default: "20000", Text: "milliseconds that a request to the server may take"},
	{Name: "trust_store.ssl_options", Kind: Choice, Choices: []string{"none"}, Text: "none: there are none"},
}

// tlsRestrictions returns the settings that restrict what a TLS listener accepts.
func tlsRestrictions(prefix string) []Setting {
	return []Setting{
		{Name: prefix + ".ciphers.$n", Text: "a cipher that may be used, by OpenSSL's name or its own; without any all that are safe. Of TLS 1.3 all or none"},
		{Name: prefix + ".reuse_sessions", Kind: Boolean, Default: "true", Text: "false: every connection has a whole handshake"},
		{Name: prefix + ".crl_check", Kind: Choice, Choices: revocations, Default: "false",
			Text: "a client whose certificate was revoked is refused; peer: those above it are not looked up; best_effort: no list is no reason"},
		{Name: prefix + ".crl_sources.$n", Kind: Choice, Choices: []string{"http", "dir"}, Text: "where lists are: where certificates say, or in crl_sources.$n.path; without any http"},
		{Name: prefix + ".crl_sources.$n.path", Text: "directory of lists, PEM or DER"},
		{Name: prefix + ".crl_sources.$n.timeout", Kind: Number, Least: 1, Text: "milliseconds that fetching a list may take; without it 5000"},
		{Name: prefix + ".depth", Kind: Number, Most: 255, Text: "how many certificates may stand between a client's and its authority's"},
	}
}
