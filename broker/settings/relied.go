package settings

import (
	"slices"
	"strings"
)

// safetyKey is a RabbitMQ key that has no effect here, but that an operator may rely on for safety. Start-up fails with the reason, unless
// the value matches what Warren does anyway.
type safetyKey struct {
	name   string
	anyway []string // accepted values
	why    string
}

const notLookedUp = "lists of revoked certificates are read for clients (ssl_options.crl_check), not for servers"

var safetyKeys = []safetyKey{
	{"auth_http.ssl_options.crl_check", []string{"false"}, notLookedUp},
	{"auth_ldap.ssl_options.crl_check", []string{"false"}, notLookedUp},
	{"definitions.tls.crl_check", []string{"false"}, notLookedUp},
	{"log.syslog.ssl_options.crl_check", []string{"false"}, notLookedUp},
	{"trust_store.ssl_options.crl_check", []string{"false"}, notLookedUp},
	{"auth_oauth2.https.crl_check", []string{"false"}, notLookedUp},
	{"auth_oauth2.oauth_providers.$name.https.crl_check", []string{"false"}, notLookedUp},
	{"management.listener.ssl_opts.$option", nil, "the HTTP API over TLS has no such setting; warren config list has those of management.ssl"},
	{"queue_types.$type.enabled", []string{"true"}, "queues of every type can be declared; permissions and limits say by whom, and how many"},
	{"exchange_types.$type.enabled", []string{"true"}, "exchanges of every type can be declared; permissions say by whom"},
	{"ranch_connection_max", []string{"infinity"}, "max_connections bounds the connections of a node"},
	{"prevent_startup_if_node_was_reset", []string{"false"}, "a node whose data directory is empty begins anew"},
}

// checkUnsupported returns the reason to reject a line, "" if there is none. so means that the line matches what Warren does anyway.
func checkUnsupported(key, value string) (why string, so bool) {
	words := Split(key)
	for _, r := range safetyKeys {
		if !fits(strings.Split(r.name, "."), words) {
			continue
		}
		if slices.Contains(r.anyway, value) {
			return "", true
		}
		return r.why, false
	}
	return "", slices.Contains(harmlessValues[key], value)
}
