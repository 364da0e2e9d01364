package check

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/warrenmq/warren/broker/erlang"
	"github.com/warrenmq/warren/protocol"
)

// parameterChecks are the known parameter components, with their validators.
var parameterChecks = map[string]func(name string, value map[string]any) string{
	"shovel":                  wrongShovel,
	"federation-upstream":     wrongUpstream,
	"federation-upstream-set": nil,
}

// Parameter validates a runtime parameter for its component; value is decoded JSON.
func Parameter(component, name string, value any) *protocol.Error {
	wrong, known := parameterChecks[component]
	if !known {
		return NoComponent(component)
	}
	if wrong == nil {
		return nil
	}
	wish, ok := value.(map[string]any)
	if !ok {
		return ValidationError(name + " should be a map, actually was " + erlang.Term(value))
	}
	if fault := wrong(name, wish); fault != "" {
		return ValidationError(fault)
	}
	return nil
}

// NoComponent returns the error for a parameter of an unknown component.
func NoComponent(component string) *protocol.Error {
	return ValidationError("component " + component + " not found")
}

// upstreamKeys are the valid keys of a federation upstream.
var upstreamKeys = []string{
	"uri", "prefetch-count", "reconnect-delay", "max-hops", "expires", "message-ttl", "trust-user-id", "ack-mode",
	"resource-cleanup-mode", "exchange", "queue", "consumer-tag", "bind-nowait", "ha-policy", "channel-use-mode", "queue-type",
}

func wrongUpstream(name string, value map[string]any) string {
	if _, ok := value["uri"]; !ok {
		return fmt.Sprintf("Key \"uri\" not found in %s", name)
	}
	if uri := value["uri"]; !isURI(uri) {
		return "uri should be a URI or a list of them, actually was " + erlang.Term(uri)
	}
	return unknownTerms(name, value, func(key string) bool { return slices.Contains(upstreamKeys, key) })
}

// isURI reports whether a value is an AMQP URI or a list of them.
func isURI(value any) bool {
	list, isList := value.([]any)
	if !isList {
		list = []any{value}
	}
	return len(list) > 0 && !slices.ContainsFunc(list, func(one any) bool {
		text, isText := one.(string)
		return !isText || !strings.HasPrefix(text, "amqp://") && !strings.HasPrefix(text, "amqps://")
	})
}

func wrongShovel(name string, value map[string]any) string {
	for _, key := range []string{"src-uri", "dest-uri"} {
		if _, ok := value[key]; !ok {
			return fmt.Sprintf("Key \"%s\" not found in %s", key, name)
		}
	}
	return unknownTerms(name, value, func(key string) bool {
		return strings.HasPrefix(key, "src-") || strings.HasPrefix(key, "dest-") || slices.Contains(shovelKeys, key)
	})
}

// unknownTerms returns the error text for unknown keys, "" if there are none.
func unknownTerms(name string, value map[string]any, known func(key string) bool) string {
	var unknown []string
	for _, key := range slices.Sorted(maps.Keys(value)) {
		if !known(key) {
			unknown = append(unknown, key)
		}
	}
	if len(unknown) == 0 {
		return ""
	}
	return "Unrecognised terms " + erlang.PropertyList(value, unknown) + " in " + name
}

// shovelKeys are the valid keys of a shovel, in addition to those for its source and destination.
var shovelKeys = []string{
	"add-forward-headers", "add-timestamp-header", "publish-properties", "ack-mode", "prefetch-count", "reconnect-delay", "delete-after", "predeclared",
}

// IsInertComponent reports whether a component is a feature that Warren does not implement. Its parameters are kept when definitions
// contain them, but have no effect.
func IsInertComponent(component string) bool { _, is := parameterChecks[component]; return is }
