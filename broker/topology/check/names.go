package check

import (
	"math"
	"strings"

	"github.com/warrenmq/warren/protocol"
)

// nameMax is how many bytes a name and a routing key may have: AMQP has one byte for their length (section 4.2.5.3).
const nameMax = math.MaxUint8

// Overlong rejects a name too long to be sent to an AMQP client. Such a name cannot arrive in an AMQP name field, but can through HTTP,
// definitions, arguments and policies.
func Overlong(what, text string) *protocol.Error {
	if len(text) <= nameMax {
		return nil
	}
	return protocol.PreconditionFailed("%s '%.30s...' has %d octets, and may have %d", what, text, len(text), nameMax)
}

// Shortened truncates, at a character boundary, an overlong name or routing key that older versions accepted.
func Shortened(text string) string {
	if len(text) <= nameMax {
		return text
	}
	return strings.ToValidUTF8(text[:nameMax], "")
}

// QueueName formats a queue's name for error messages.
func QueueName(vhost, name string) string { return "queue '" + name + "' in vhost '" + vhost + "'" }

// ExchangeName formats an exchange's name for error messages.
func ExchangeName(vhost, name string) string {
	return "exchange '" + name + "' in vhost '" + vhost + "'"
}
