package topology

import (
	"net/url"
	"strings"
)

// Metadata keys: a section, then names with / and % escaped.
//
//	vhost/V                    user/U                    global/N
//	permission/V/U             topic-permission/V/U/X    parameter/V/COMPONENT/N
//	policy/V/N                 operator-policy/V/N
//	exchange/V/X               queue/V/Q
//	binding/V/SOURCE/KIND/DESTINATION/KEY/ARGUMENTS
//
// KIND is q or x; ARGUMENTS are the canonical bytes of the table.
const (
	sectionVHost      = "vhost"
	sectionUser       = "user"
	sectionGlobal     = "global"
	sectionPermission = "permission"
	sectionTopic      = "topic-permission"
	sectionParameter  = "parameter"
	sectionPolicy     = "policy"
	sectionOperator   = "operator-policy"
	sectionExchange   = "exchange"
	sectionQueue      = "queue"
	sectionBinding    = "binding"
)

// order is the order in which sections are applied: a record comes after those it refers to.
var order = map[string]int{
	sectionGlobal: 0, sectionUser: 1, sectionVHost: 2, sectionPermission: 3, sectionTopic: 4, sectionParameter: 5,
	sectionPolicy: 6, sectionOperator: 7, sectionExchange: 8, sectionQueue: 9, sectionBinding: 10,
}

func key(section string, names ...string) string {
	var b strings.Builder
	b.WriteString(section)
	for _, name := range names {
		b.WriteByte('/')
		b.WriteString(escape(name))
	}
	return b.String()
}

// escape keeps names readable: it escapes only names that contain '/', '%' or anything but printable ASCII.
func escape(name string) string {
	if strings.ContainsFunc(name, func(c rune) bool { return c == '/' || c == '%' || c < ' ' || c > '~' }) {
		return url.PathEscape(name)
	}
	return name
}

// splitKey is the inverse of key. It returns no names for a malformed key.
func splitKey(k string) (section string, names []string) {
	parts := strings.Split(k, "/")
	for _, part := range parts[1:] {
		name, err := url.PathUnescape(part)
		if err != nil {
			return parts[0], nil
		}
		names = append(names, name)
	}
	return parts[0], names
}
