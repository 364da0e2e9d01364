package configure

import (
	"cmp"
	"slices"
	"strings"

	"github.com/warrenmq/warren/broker/auth/tokens"
	"github.com/warrenmq/warren/broker/settings"
)

// pageSettings is the prefix of the settings for pages that use the HTTP API.
const pageSettings = "management."

// pageParameters are the settings with parameters that a page adds to its requests to the issuer.
var pageParameters = []string{"oauth_authorization_endpoint_params", "oauth_token_endpoint_params"}

// pageParts are the settings of a resource server that are sent to a page. They are public, so this is an allowlist: a secret under a
// misspelt name is not sent.
var pageParts = []string{
	"id", "label", "disabled", "oauth_client_id", "oauth_initiated_logon_type", "oauth_metadata_url", "oauth_provider_url", "oauth_response_type", "oauth_scopes",
}

// pageLogin returns what a page needs to get tokens for its users, under RabbitMQ's names, and the proxy that adds the secrets that the
// page must not know. Nil without OAuth 2.
func pageLogin(v *settings.Values, failed func(error)) (map[string]any, *tokenProxy, error) {
	if !v.Boolean(pageSettings + "oauth_enabled") {
		return nil, nil, nil
	}
	servers, proxy := map[string]any{}, &tokenProxy{sources: map[string]tokenSource{}, failed: failed}
	for id, provider := range resourceServers(v) {
		server, secret := pageServer(v, id, provider)
		if server == nil {
			continue
		}
		servers[id] = server
		if secret == "" {
			continue
		}
		config, err := ClientTLS(v, provider+".https")
		if err != nil {
			return nil, nil, err
		}
		server["use_token_endpoint_proxy"] = true
		about, _ := server["oauth_metadata_url"].(string)
		proxy.sources[id] = newTokenSource(about, secret, overHTTP(config, 0))
	}
	if len(servers) == 0 {
		return nil, nil, nil
	}
	told := map[string]any{"oauth_enabled": true, "oauth_resource_servers": servers, "oauth_disable_basic_auth": v.Boolean(pageSettings + "oauth_disable_basic_auth")}
	for _, key := range []string{"oauth_client_id", "oauth_scopes", "oauth_response_type", "oauth_initiated_logon_type"} {
		if text := v.Text(pageSettings + key); text != "" {
			told[key] = text
		}
	}
	addParameters(v, pageSettings, told)
	return told, proxy, nil
}

// resourceServers returns the prefix of the settings of each resource server's issuer, by its id.
func resourceServers(v *settings.Values) map[string]string {
	provider := func(id string) string {
		if id = cmp.Or(id, v.Text(oauth+".default_oauth_provider")); id == "" {
			return oauth
		}
		return oauth + ".oauth_providers." + strings.ReplaceAll(id, ".", `\.`)
	}
	servers := map[string]string{}
	if id := v.Text(oauth + ".resource_server_id"); id != "" {
		servers[id] = provider("")
	}
	for _, name := range namesBelow(v, oauth+".resource_servers") {
		key := oauth + ".resource_servers." + name
		servers[cmp.Or(v.Text(key+".id"), unescaped(name))] = provider(v.Text(key + ".oauth_provider_id"))
	}
	return servers
}

// pageServer returns the page's description of a resource server, and the page's client secret, if the issuer requires one. Nil: users
// cannot log in for this server on a page.
func pageServer(v *settings.Values, id, provider string) (server map[string]any, secret string) {
	server = map[string]any{"id": id}
	if issuer := issuerConfig(v, provider); issuer.URL != "" {
		server["oauth_provider_url"], server["oauth_metadata_url"] = issuer.URL, issuer.About()
	}
	if at := v.Text(provider + ".end_session_endpoint"); at != "" {
		server["end_session_endpoint"] = at
	}
	sendTo(server, v.Text(pageSettings+"oauth_provider_url"), v.Text(pageSettings+"oauth_metadata_url"))
	addParameters(v, pageSettings, server)
	own := map[string]string{}
	for _, name := range namesBelow(v, pageSettings+"oauth_resource_servers") {
		prefix := pageSettings + "oauth_resource_servers." + name
		if cmp.Or(v.Text(prefix+".id"), unescaped(name)) == id {
			own = below(v, prefix)
			addParameters(v, prefix+".", server)
		}
	}
	for part, text := range own {
		if slices.Contains(pageParts, part) {
			server[part] = text
		}
	}
	sendTo(server, own["oauth_provider_url"], own["oauth_metadata_url"])
	client := cmp.Or(own["oauth_client_id"], v.Text(pageSettings+"oauth_client_id"))
	comes := cmp.Or(own["oauth_initiated_logon_type"], v.Text(pageSettings+"oauth_initiated_logon_type")) == "idp_initiated"
	if own["disabled"] == "true" || server["oauth_provider_url"] == nil || client == "" && !comes {
		return nil, ""
	}
	if secret = own["oauth_client_secret"]; secret == "" && client != "" {
		secret = v.Text(pageSettings + "oauth_client_secret")
	}
	return server, secret
}

// sendTo overrides where users log in: at issuer, whose metadata are at the standard path, or at the URL about.
func sendTo(server map[string]any, issuer, about string) {
	if issuer != "" {
		server["oauth_provider_url"], server["oauth_metadata_url"] = issuer, tokens.IssuerConfig{URL: issuer}.About()
	}
	if about != "" {
		server["oauth_metadata_url"] = about
	}
}

// addParameters adds the parameters for a page's requests, if any are set under the prefix.
func addParameters(v *settings.Values, prefix string, into map[string]any) {
	for _, key := range pageParameters {
		if added := below(v, prefix+key); len(added) > 0 {
			into[key] = added
		}
	}
}
