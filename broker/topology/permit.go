package topology

import (
	"cmp"
	"regexp"
	"strings"

	"github.com/warrenmq/warren/broker/pattern"
)

// Operation is what a permission pattern is for.
type Operation uint8

// Operations.
const (
	Configure Operation = iota
	Write
	Read
)

// String returns the operation's name as used in error messages.
func (o Operation) String() string { return [...]string{"configure", "write", "read"}[o] }

// Permits reports whether the permission covers a name. The default exchange is checked as amq.default.
func (p *Permission) Permits(o Operation, name string) bool {
	if p == nil {
		return false
	}
	return [...]*pattern.Pattern{p.Configure, p.Write, p.Read}[o].Match(name)
}

// filled substitutes a topic permission's variables, quoted so that no user or vhost name can widen the pattern.
func (p *TopicPermission) filled(text string) string {
	fill := strings.NewReplacer("{username}", regexp.QuoteMeta(p.User), "{vhost}", regexp.QuoteMeta(p.VHost))
	return cmp.Or(fill.Replace(text), "^$") // an empty pattern permits only the empty name
}

// Permits reports whether the permission covers a routing key, for writing or reading.
func (p *TopicPermission) Permits(o Operation, routingKey string) bool {
	if o == Write {
		return p.write.Match(routingKey)
	}
	widens := func(variable, value string) bool { return strings.Contains(p.Read, variable) && HasWildcard(value) }
	return p.read.Match(routingKey) && !widens("{username}", p.User) && !widens("{vhost}", p.VHost)
}

// HasWildcard reports whether a name would select other names' messages as part of a binding's key.
func HasWildcard(name string) bool {
	for word := range strings.SplitSeq(name, ".") {
		if word == "*" || word == "#" {
			return true
		}
	}
	return false
}
