package configure

import (
	"cmp"
	"fmt"
	"net/url"
	"slices"
	"strings"

	"github.com/warrenmq/warren/broker/auth"
	"github.com/warrenmq/warren/broker/auth/tokens"
	"github.com/warrenmq/warren/broker/settings"
)

// oauth is the prefix of the settings for tokens.
const oauth = "auth_oauth2"

// tokens makes the back end oauth2: a resource server for resource_server_id, and one for each of resource_servers.
func (l *logins) tokens() (auth.Backend, error) {
	v := l.values
	issuers := map[string]*tokens.Issuer{}
	for _, name := range namesBelow(v, oauth+".oauth_providers") {
		issuer, err := l.issuer(oauth + ".oauth_providers." + name)
		if err != nil {
			return nil, err
		}
		issuers[unescaped(name)] = issuer
	}
	own, err := l.issuer(oauth)
	if err != nil {
		return nil, err
	}
	issuers[""] = own
	first := &tokens.Server{ID: v.Text(oauth + ".resource_server_id")}
	first.Prefix = first.ID + "."
	readServer(v, oauth, first)
	provider := v.Text(oauth + ".default_oauth_provider")
	t := &tokens.Tokens{}
	if first.ID != "" {
		if first.Issuer = issuers[provider]; first.Issuer == nil {
			return nil, fmt.Errorf("%s.default_oauth_provider: there is no %s.oauth_providers.%s", oauth, oauth, provider)
		}
		t.Servers = append(t.Servers, first)
	}
	for _, name := range namesBelow(v, oauth+".resource_servers") {
		key := oauth + ".resource_servers." + name
		s := *first
		s.ID = cmp.Or(v.Text(key+".id"), unescaped(name))
		if !v.Said(oauth + ".scope_prefix") {
			s.Prefix = s.ID + "."
		}
		readServer(v, key, &s)
		id := cmp.Or(v.Text(key+".oauth_provider_id"), provider)
		if s.Issuer = issuers[id]; s.Issuer == nil {
			return nil, fmt.Errorf("%s.oauth_provider_id: there is no %s.oauth_providers.%s", key, oauth, id)
		}
		t.Servers = append(t.Servers, &s)
	}
	if len(t.Servers) == 0 {
		return l.newUnconfigured("oauth2", "it wants auth_oauth2.resource_server_id: what tokens call this broker"), nil
	}
	for _, s := range t.Servers {
		if i := s.Issuer; i.URL == "" && i.Keys == "" && i.Introspection == "" && !i.HasKeys() {
			return l.newUnconfigured("oauth2", "nobody could check a token for "+s.ID+": there is no issuer, jwks_uri or signing_keys"), nil
		}
	}
	return t, nil
}

// namesBelow returns the words that follow a prefix in the keys that are set.
func namesBelow(v *settings.Values, prefix string) (names []string) {
	for _, value := range v.All() {
		if rest, is := strings.CutPrefix(value.Key, prefix+"."); is {
			names = append(names, settings.Split(rest)[0])
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// below returns the values that are set under a prefix, by the rest of the key.
func below(v *settings.Values, prefix string) map[string]string {
	found := map[string]string{}
	for _, value := range v.All() {
		if rest, is := strings.CutPrefix(value.Key, prefix+"."); is {
			found[unescaped(rest)] = value.Text
		}
	}
	return found
}

// ordered returns values in the order of their numbers.
func ordered(v *settings.Values, prefix string) (list []string) {
	values := below(v, prefix)
	names := namesBelow(v, prefix)
	slices.SortStableFunc(names, func(a, b string) int { return cmp.Compare(number(a), number(b)) })
	for _, name := range names {
		list = append(list, values[unescaped(name)])
	}
	return list
}

// readServer applies the settings of a resource server. Fields whose settings are not set keep their values.
func readServer(v *settings.Values, key string, s *tokens.Server) {
	if v.Said(key + ".scope_prefix") {
		s.Prefix = v.Text(key + ".scope_prefix")
	}
	if v.Said(key + ".resource_server_type") {
		s.Type = v.Text(key + ".resource_server_type")
	}
	if v.Said(key + ".additional_scopes_key") {
		s.MoreScopes = strings.Fields(v.Text(key + ".additional_scopes_key"))
	}
	if v.Said(key + ".scope_pattern_syntax") {
		s.Regex = v.Text(key+".scope_pattern_syntax") == "regex"
	}
	if v.Said(key + ".verify_aud") {
		s.AnyAudience = !v.Boolean(key + ".verify_aud")
	}
	if v.Said(key + ".require_exp") {
		s.Endless = !v.Boolean(key + ".require_exp")
	}
	if names := ordered(v, key+".preferred_username_claims"); len(names) > 0 {
		s.NameClaims = names
	}
	names := namesBelow(v, key+".scope_aliases")
	if len(names) > 0 {
		s.Aliases = map[string][]string{}
	}
	for _, name := range names {
		at := key + ".scope_aliases." + name
		if v.Said(at) {
			s.Aliases[unescaped(name)] = strings.Fields(v.Text(at))
		}
		if v.Said(at + ".alias") {
			s.Aliases[v.Text(at+".alias")] = strings.Fields(v.Text(at + ".scope"))
		}
	}
}

// issuer makes the issuer that the settings under a prefix describe.
func (l *logins) issuer(key string) (*tokens.Issuer, error) {
	v := l.values
	config, err := ClientTLS(v, key+".https")
	if err != nil {
		return nil, err
	}
	c := issuerConfig(v, key)
	c.Transport, c.Failed = overHTTP(config, 0), l.failed
	i, err := tokens.NewIssuer(c, below(v, key+".signing_keys"))
	if err != nil {
		return nil, fmt.Errorf("%s.signing_keys: %w", key, err)
	}
	return i, nil
}

// issuerConfig reads the issuer's addresses and parameters.
func issuerConfig(v *settings.Values, key string) tokens.IssuerConfig {
	c := tokens.IssuerConfig{
		URL: v.Text(key + ".issuer"), Keys: v.Text(key + ".jwks_uri"), Discovery: v.Text(key + ".discovery_endpoint_path"), Parameters: url.Values{},
		DefaultKey: v.Text(key + ".default_key"), Algorithms: ordered(v, key+".algorithms"), Introspection: v.Text(key + ".introspection_endpoint"),
		IntrospectionID: v.Text(key + ".introspection_client_id"), IntrospectionSecret: auth.Secret(v.Text(key + ".introspection_client_secret")),
		VerifyIssuer: v.Boolean(key + ".discovery.verify_issuer"),
	}
	if key == oauth && c.Keys == "" {
		c.Keys = v.Text(oauth + ".jwks_url")
	}
	for name, value := range below(v, key+".discovery_endpoint_params") {
		c.Parameters.Set(name, value)
	}
	return c
}
