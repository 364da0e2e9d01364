package tokens

import (
	"cmp"
	"net/url"
	"regexp"
	"slices"
	"strings"

	"github.com/golang-jwt/jwt/v5"

	"github.com/warrenmq/warren/broker/auth"
	"github.com/warrenmq/warren/broker/pattern"
	"github.com/warrenmq/warren/broker/topology"
)

// grants are what the scopes of a token allow.
type grants struct {
	tags   []string
	scopes []scope
	claims jwt.MapClaims
	regex  bool
}

// scope is a permission for whatever its patterns match, such as read:VHOST/NAME or write:VHOST/NAME/ROUTING_KEY.
type scope struct {
	permission string
	patterns   []string // vhost, name, and optionally routing key
}

const (
	scopesMax  = 2048
	patternMax = 2048 // bytes of a regular expression
)

// umaScopesPath is the claim path of the scopes in User-Managed Access tokens.
const umaScopesPath = "authorization.permissions.scopes"

// grants collects a token's scopes from all claims that may hold them.
func (s *Server) grants(claims jwt.MapClaims) (*grants, error) {
	all := textsOf(claims["scope"])
	for _, path := range append([]string{umaScopesPath}, s.MoreScopes...) {
		steps := strings.Split(path, ".")
		if _, whole := claims[path]; whole { // claims are often named by URLs
			steps = []string{path}
		}
		all = append(all, s.scopesAt(map[string]any(claims), steps)...)
	}
	for _, one := range all {
		all = append(all, s.Aliases[one]...)
	}
	all = append(all, s.detailed(claims["authorization_details"])...)
	g := &grants{claims: claims, regex: s.Regex}
	slices.Sort(all)
	all = slices.Compact(all)
	if len(all) > scopesMax {
		return nil, auth.Refused("the token has too many scopes")
	}
	for _, one := range all {
		text, ours := strings.CutPrefix(one, s.Prefix)
		if !ours {
			continue
		}
		permission, rest, _ := strings.Cut(text, ":")
		switch patterns := strings.Split(rest, "/"); {
		case permission == "tag":
			g.tags = append(g.tags, rest)
		case slices.Contains([]string{"configure", "write", "read"}, permission) && (len(patterns) == 2 || len(patterns) == 3):
			g.scopes = append(g.scopes, scope{permission, patterns})
		}
	}
	return g, nil
}

// scopesAt returns the scopes that a path leads to, through objects and lists of them.
func (s *Server) scopesAt(value any, path []string) (scopes []string) {
	if len(path) > 0 {
		switch v := value.(type) {
		case map[string]any:
			return s.scopesAt(v[path[0]], path[1:])
		case []any:
			for _, one := range v {
				scopes = append(scopes, s.scopesAt(one, path)...)
			}
			if len(path) == 1 { // only here does RabbitMQ split the strings of a list
				return strings.Fields(strings.Join(scopes, " "))
			}
		}
		return scopes
	}
	byServer, isObject := value.(map[string]any)
	if !isObject {
		return textsOf(value)
	}
	for _, one := range textsOf(byServer[s.ID]) {
		scopes = append(scopes, s.ID+"."+one)
	}
	return scopes
}

// detailed converts the rich authorisation requests (RFC 9396) for this server to scopes.
func (s *Server) detailed(value any) (scopes []string) {
	details, _ := value.([]any)
	for _, one := range details {
		d, _ := one.(map[string]any)
		if kind, _ := d["type"].(string); s.Type == "" || kind != s.Type {
			continue
		}
		locations := listOf(d["locations"])
		for _, action := range listOf(d["actions"]) {
			for _, location := range locations {
				where, ours := s.locate(location)
				switch {
				case !ours:
				case slices.Contains([]string{"configure", "write", "read"}, action):
					scopes = append(scopes, s.Prefix+action+":"+where)
				case slices.Contains([]string{"administrator", "monitoring", "policymaker", "management"}, action):
					scopes = append(scopes, s.Prefix+"tag:"+action)
				}
			}
		}
	}
	return scopes
}

// listOf returns a string, or the strings of a list, without splitting them.
func listOf(value any) []string {
	if text, isText := value.(string); isText {
		return []string{text}
	}
	return textsOf(value)
}

// locate parses a location: cluster:ID/vhost:VHOST/queue:NAME, or exchange:NAME with routing-key:KEY. Omitted parts other than the cluster match anything.
func (s *Server) locate(location string) (where string, ours bool) {
	parts := map[string]string{}
	for part := range strings.SplitSeq(location, "/") {
		if name, value, found := strings.Cut(part, ":"); found {
			parts[name] = value
		}
	}
	queue, hasQueue := parts["queue"]
	exchange, hasExchange := parts["exchange"]
	if cluster, named := parts["cluster"]; !named || !matchWildcard(s.ID, cluster) || hasQueue && hasExchange && queue != exchange {
		return "", false
	}
	return cmp.Or(parts["vhost"], "*") + "/" + cmp.Or(queue, exchange, "*") + "/" + cmp.Or(parts["routing-key"], "*"), true
}

// allow reports whether a scope covers the request.
func (g *grants) allow(q auth.Question) bool {
	return slices.ContainsFunc(g.scopes, func(s scope) bool {
		switch {
		case !g.match(q.VHost, s.patterns[0], q.VHost):
			return false
		case q.Resource == "":
			return true
		case s.permission != q.Permission || !g.match(q.Name, s.patterns[1], q.VHost):
			return false
		}
		return q.Resource != "topic" || len(s.patterns) == 3 && g.match(q.RoutingKey, s.patterns[2], q.VHost) && !g.widens(s, q.VHost)
	})
}

// widens reports whether a variable puts a wildcard into the binding keys that a scope allows.
func (g *grants) widens(s scope, vhost string) bool {
	return s.permission == "read" && slices.ContainsFunc(variable.FindAllString(s.patterns[2], -1), func(found string) bool {
		value, _ := g.valueOf(found, vhost)
		return topology.HasWildcard(value)
	})
}

// valueOf returns what a variable stands for. If no claim has a string for it, that is its name.
func (g *grants) valueOf(placeholder, vhost string) (value string, known bool) {
	name := placeholder[1 : len(placeholder)-1]
	if name == "vhost" {
		return vhost, true
	}
	if value, known = g.claims[name].(string); !known {
		value = name
	}
	return value, known
}

// variable matches a placeholder in a scope: a claim of the token, or the vhost.
var variable = regexp.MustCompile(`\{[^{}]*\}`)

// match matches text against a pattern, whose variables are quoted so that no value can widen it.
func (g *grants) match(text, wanted, vhost string) bool {
	quote := func(value string) string { return strings.ReplaceAll(url.QueryEscape(value), "*", "%2A") }
	if g.regex {
		quote = regexp.QuoteMeta
	}
	wanted = variable.ReplaceAllStringFunc(wanted, func(found string) string {
		value, known := g.valueOf(found, vhost)
		if !known && g.regex { // a quantifier, such as {2}
			return found
		}
		return quote(value)
	})
	if !g.regex {
		return matchWildcard(text, wanted)
	}
	if len(wanted) > patternMax {
		return false
	}
	p, err := pattern.Compile(`\A(?:` + wanted + `)\z`)
	return err == nil && p.Match(text)
}

// matchWildcard matches text against a pattern in which * matches anything. Special characters in the pattern are percent-encoded.
func matchWildcard(text, wanted string) bool {
	parts := strings.Split(wanted, "*")
	for i, part := range parts {
		decoded, err := url.QueryUnescape(part)
		if err != nil {
			return false
		}
		parts[i] = decoded
	}
	first, last := parts[0], parts[len(parts)-1]
	if len(parts) == 1 {
		return text == first
	}
	rest, begins := strings.CutPrefix(text, first)
	rest, ends := strings.CutSuffix(rest, last)
	if !begins || !ends {
		return false
	}
	for _, part := range parts[1 : len(parts)-1] {
		_, after, found := strings.Cut(rest, part)
		if !found {
			return false
		}
		rest = after
	}
	return true
}
