package check

import (
	"math"
	"strings"

	"github.com/warrenmq/warren/protocol"
)

// nameMax is how many bytes a name and a routing key may have: AMQP has one byte for their length (section 4.2.5.3).
const nameMax = math.MaxUint8

// Overlong refuses a name that no client could be told. AMQP has no way to send one; HTTP, definitions, arguments and policies have.
func Overlong(what, text string) *protocol.Error {
	if len(text) <= nameMax {
		return nil
	}
	return protocol.PreconditionFailed("%s '%.30s...' has %d octets, and may have %d", what, text, len(text), nameMax)
}

// Shortened cuts a name or routing key that older versions took though no client could be told it. No character is cut in two.
func Shortened(text string) string {
	if len(text) <= nameMax {
		return text
	}
	return strings.ToValidUTF8(text[:nameMax], "")
}

// QueueName is how refusals name a queue.
func QueueName(vhost, name string) string { return "queue '" + name + "' in vhost '" + vhost + "'" }

// ExchangeName is how refusals name an exchange.
func ExchangeName(vhost, name string) string {
	return "exchange '" + name + "' in vhost '" + vhost + "'"
}
