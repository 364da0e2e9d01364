package settings

import (
	"slices"
	"strings"
)

// oldListener is the prefix of the legacy keys for the HTTP API's listener, which RabbitMQ still accepts.
const oldListener = "management.listener."

// renameListener renames the legacy keys to the current ones: management.ssl. if the listener uses TLS, else management.tcp. A key without
// a current name is kept.
func renameListener(lines []placed) (renamed []placed, err error) {
	kind, secure := "management.tcp.", false
	if i := slices.IndexFunc(lines, func(one placed) bool { return one.key == oldListener+"ssl" }); i >= 0 {
		if secure, err = boolean(lines[i].value); err != nil {
			return nil, &ParseError{lines[i].where(), lines[i].key + " " + err.Error()}
		}
	}
	if secure {
		kind = "management.ssl."
	}
	renamed = slices.Clone(lines)
	portless := secure && !slices.ContainsFunc(lines, func(one placed) bool { return one.key == oldListener+"port" })
	for i := range renamed {
		one := &renamed[i]
		rest, is := strings.CutPrefix(one.key, oldListener)
		if !is {
			continue
		}
		if rest == "ssl" && portless {
			one.key, one.value = "management.ssl.port", "15672"
			continue
		}
		name := kind + strings.TrimPrefix(rest, "server.")
		if option, of := strings.CutPrefix(rest, "ssl_opts."); of && secure {
			name = "management.ssl." + option
		}
		if Find(name) != nil || isKnown(name) {
			one.key = name
		}
	}
	return slices.DeleteFunc(renamed, func(one placed) bool {
		return one.key == oldListener+"ssl" || one.key == oldListener+"ssl_opts" || !secure && strings.HasPrefix(one.key, oldListener+"ssl_opts.")
	}), nil
}
