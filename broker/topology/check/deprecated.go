package check

import (
	"errors"
	"strings"

	"github.com/warrenmq/warren/protocol"
)

// Deprecated features of RabbitMQ that the configuration may permit or forbid (deprecated_features.permit.NAME), and whether each is permitted by default.
var deprecatedByDefault = map[string]bool{
	"transient_nonexcl_queues": true,
	"global_qos":               true,
	"queue_master_locator":     false,
}

// Forbidden returns the deprecated features that are not permitted, given the configured overrides.
func Forbidden(permit map[string]bool) map[string]bool {
	forbidden := map[string]bool{}
	for name, permitted := range deprecatedByDefault {
		if said, ok := permit[name]; ok {
			permitted = said
		}
		forbidden[name] = !permitted
	}
	return forbidden
}

// deprecation is the prefix of the error text for a forbidden feature.
const deprecation = "Feature `"

// IsDeprecated reports whether err is the error for a forbidden deprecated feature.
func IsDeprecated(err error) bool {
	refusal, is := errors.AsType[*protocol.Error](err)
	return is && strings.HasPrefix(refusal.Text, deprecation)
}

// Deprecated returns the error for a forbidden deprecated feature.
func Deprecated(name string) *protocol.Error {
	if deprecatedByDefault[name] {
		return protocol.Errorf(protocol.CodeInternalError, deprecation+"%s` is deprecated.\nIts use is not permitted per the configuration (overriding the default, which is permitted):\n    \"deprecated_features.permit.%s = false\"\nIts use will not be permitted by default in a future minor version and the feature will be removed from a future major version; actual versions to be determined.", name, name)
	}
	return protocol.Errorf(protocol.CodeInternalError, deprecation+"%s` is deprecated.\nBy default, this feature is not permitted anymore.\nThe feature will be removed from a future major RabbitMQ version, regardless of the configuration; actual version to be determined.\nTo continue using this feature when it is not permitted by default, set the following parameter in your configuration:\n    \"deprecated_features.permit.%s = true\"", name, name)
}
